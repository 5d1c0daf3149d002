//! The requests for tokens of Microsoft Entra ID.
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use bytes::Bytes;
use config::{AzureAuth, AzureCloud, AzureIdentity, Secret, SignatureAlgorithm};
use model::Timestamp;
use ring::digest;
use rustls::pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::json;

use super::{TokenRequest, Variables, form, post, read_text};
use crate::oauth2::{assertion::signed, random_uuid};

const TOKEN_FILE: &str = "/var/run/secrets/azure/tokens/azure-identity-token";
const INSTANCE_SERVICE: &str = "http://169.254.169.254/metadata/identity/oauth2/token";

pub(super) fn request(auth: &AzureAuth, variable: Variables<'_>, now: Timestamp) -> TokenRequest {
    let or_variable = |value: &str, name| {
        Some(value.to_owned())
            .filter(|value| !value.is_empty())
            .or_else(|| variable(name))
    };
    let client = or_variable(&auth.client_id, "AZURE_CLIENT_ID").unwrap_or_default();
    let tenant = or_variable(&auth.tenant_id, "AZURE_TENANT_ID").unwrap_or_default();
    let authority = variable("AZURE_AUTHORITY_HOST").filter(|_| auth.cloud == AzureCloud::PUBLIC);
    let authority = authority
        .as_deref()
        .unwrap_or(auth.cloud.authority)
        .trim_end_matches('/');
    let url = format!("{authority}/{tenant}/oauth2/v2.0/token");
    let grant = [
        ("grant_type", "client_credentials"),
        ("client_id", &client),
        ("scope", &auth.scope),
    ];
    let assertion = match &auth.identity {
        AzureIdentity::Environment => {
            return request(
                &AzureAuth {
                    identity: from_environment(variable),
                    client_id: client,
                    ..auth.clone()
                },
                variable,
                now,
            );
        }
        AzureIdentity::Managed => {
            // App Service and Container Apps have a service of their own.
            let (service, version, header, value) =
                match variable("IDENTITY_ENDPOINT").zip(variable("IDENTITY_HEADER")) {
                    Some((service, secret)) => (service, "2019-08-01", "x-identity-header", secret),
                    None => (
                        INSTANCE_SERVICE.to_owned(),
                        "2018-02-01",
                        "metadata",
                        "true".to_owned(),
                    ),
                };
            let query = form(&[
                ("api-version", version),
                ("resource", auth.scope.trim_end_matches("/.default")),
                ("client_id", &auth.client_id),
            ]);
            return Ok(http::Request::get(format!("{service}?{query}"))
                .header(header, value)
                .body(Bytes::new())?);
        }
        AzureIdentity::Secret(secret) => {
            return post(
                &url,
                &[&grant[..], &[("client_secret", secret.reveal())]].concat(),
            );
        }
        AzureIdentity::Workload(path) => read_text(
            or_variable(path, "AZURE_FEDERATED_TOKEN_FILE")
                .as_deref()
                .unwrap_or(TOKEN_FILE),
        )?,
        AzureIdentity::Certificate {
            path,
            key_path,
            sends_chain,
        } => {
            let chain = Vec::from_iter(
                CertificateDer::pem_slice_iter(read_text(path)?.as_bytes()).map_while(Result::ok),
            );
            let own = chain.first().ok_or_else(|| {
                format!(
                    "{path} has no certificate as PEM; `openssl pkcs12 -nodes` converts a PFX file"
                )
            })?;
            let thumbprint =
                URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, own));
            let mut head = json!({"alg": "RS256", "typ": "JWT", "x5t": thumbprint});
            if *sends_chain {
                head["x5c"] = chain
                    .iter()
                    .map(|certificate| STANDARD.encode(certificate))
                    .collect();
            }
            let seconds = now.as_millis() / 1000;
            let claims = json!({"aud": url, "iss": client, "sub": client, "jti": random_uuid()?, "nbf": seconds, "exp": seconds + 600});
            signed(
                head,
                claims,
                SignatureAlgorithm::Rs256,
                &read_text(if key_path.is_empty() { path } else { key_path })?,
            )?
        }
    };
    let proof = [
        (
            "client_assertion_type",
            "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        ),
        ("client_assertion", &assertion),
    ];
    post(&url, &[&grant[..], &proof].concat())
}

fn from_environment(variable: Variables<'_>) -> AzureIdentity {
    let certificate = |path| AzureIdentity::Certificate {
        path,
        key_path: String::new(),
        sends_chain: false,
    };
    (variable("AZURE_CLIENT_SECRET").map(|secret| AzureIdentity::Secret(Secret::new(secret))))
        .or_else(|| variable("AZURE_CLIENT_CERTIFICATE_PATH").map(certificate))
        .or_else(|| variable("AZURE_FEDERATED_TOKEN_FILE").map(AzureIdentity::Workload))
        .unwrap_or(AzureIdentity::Managed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_names_the_servers_of_tokens() {
        let auth = AzureAuth {
            cloud: AzureCloud::PUBLIC,
            scope: "s/.default".to_owned(),
            tenant_id: "t".to_owned(),
            client_id: String::new(),
            identity: AzureIdentity::Environment,
        };
        let with = |all: [(&str, &str); 2]| {
            let variable = |name: &str| Some(all.iter().find(|one| one.0 == name)?.1.to_owned());
            request(&auth, &variable, Timestamp::default()).unwrap()
        };
        let of_app = with([
            ("IDENTITY_ENDPOINT", "http://127.0.0.1/msi"),
            ("IDENTITY_HEADER", "h"),
        ]);
        assert_eq!(
            of_app.uri(),
            "http://127.0.0.1/msi?api-version=2019-08-01&resource=s"
        );
        assert_eq!(of_app.headers()["x-identity-header"], "h");
        let of_secret = with([
            ("AZURE_AUTHORITY_HOST", "https://127.0.0.1/"),
            ("AZURE_CLIENT_SECRET", "x"),
        ]);
        assert_eq!(of_secret.uri(), "https://127.0.0.1/t/oauth2/v2.0/token");
    }
}
