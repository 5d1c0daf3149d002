//! The requests for tokens of Google Cloud, with a file of an account or with the application default credentials.
use bytes::Bytes;
use config::{GoogleAuth, SignatureAlgorithm};
use model::Timestamp;
use serde_json::{Value, json};

use super::{TokenRequest, Variables, form, post, read_text};
use crate::oauth2::assertion::signed;

pub(super) fn request(auth: &GoogleAuth, variable: Variables<'_>, now: Timestamp) -> TokenRequest {
    let of_gcloud = || {
        Some(format!(
            "{}/.config/gcloud/application_default_credentials.json",
            variable("HOME")?
        ))
        .filter(|path| std::fs::metadata(path).is_ok())
    };
    let path = Some(auth.credentials_file.clone()).filter(|path| !path.is_empty());
    let Some(path) = path
        .or_else(|| variable("GOOGLE_APPLICATION_CREDENTIALS"))
        .or_else(of_gcloud)
    else {
        let host = variable("GCE_METADATA_HOST").unwrap_or_else(|| "169.254.169.254".to_owned());
        let url = format!(
            "http://{host}/computeMetadata/v1/instance/service-accounts/default/token?{}",
            form(&[("scopes", auth.scope)])
        );
        return Ok(http::Request::get(url)
            .header("metadata-flavor", "Google")
            .body(Bytes::new())?);
    };
    let account: Value = serde_json::from_str(&read_text(&path)?)
        .map_err(|error| format!("{path} is not JSON: {error}"))?;
    let text = |name| account[name].as_str().unwrap_or_default();
    let url = account["token_uri"]
        .as_str()
        .unwrap_or("https://oauth2.googleapis.com/token");
    match text("type") {
        "service_account" => {
            let (head, seconds) = (json!({"alg": "RS256", "typ": "JWT", "kid": text("private_key_id")}), now.as_millis() / 1000);
            let claims = json!({"iss": text("client_email"), "scope": auth.scope, "aud": url, "iat": seconds, "exp": seconds + 3600});
            let assertion = signed(head, claims, SignatureAlgorithm::Rs256, text("private_key"))?;
            post(url, &[("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"), ("assertion", &assertion)])
        }
        "authorized_user" => {
            let [id, secret, token] = ["client_id", "client_secret", "refresh_token"].map(|name| (name, text(name)));
            post(url, &[("grant_type", "refresh_token"), id, secret, token])
        }
        other => Err(format!("{path} has credentials of the type {other:?}; use a service_account or an authorized_user").into()),
    }
}
