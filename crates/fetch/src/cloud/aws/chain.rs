//! Where the credentials of AWS come from.
use std::time::Duration;

use reqsign_aws_v4::{
    AssumeRoleWithWebIdentityCredentialProvider, Credential, DefaultCredentialProvider,
    ECSCredentialProvider, IMDSv2CredentialProvider, ProcessCredentialProvider,
};
use reqsign_core::{Context, Error, ProvideCredential, ProvideCredentialDyn, time::Timestamp};

/// The lifetime of keys from a file, which an agent may replace. `reqsign` reads them again two minutes before its end.
const KEYS_LIFETIME: Duration = Duration::from_secs(120 + 15);

/// The sources in the order in which they are asked. A source that is configured and fails ends the search, as in the SDKs: otherwise a pod
/// would silently act with the role of its node.
#[derive(Debug)]
pub(super) struct CredentialChain(Vec<Box<dyn ProvideCredentialDyn<Credential = Credential>>>);

impl CredentialChain {
    /// A `profile` that is not empty takes the place of the keys and the profile in the environment.
    pub(super) fn new(profile: &str) -> Self {
        let mut keys = DefaultCredentialProvider::builder()
            .no_web_identity()
            .no_process()
            .no_ecs()
            .no_imds();
        let web_identity = AssumeRoleWithWebIdentityCredentialProvider::default();
        let mut process = ProcessCredentialProvider::default();
        if !profile.is_empty() {
            keys = keys.with_profile(profile).no_env();
            process = process.with_profile(profile);
        }
        Self(vec![
            Box::new(keys.build()),
            Box::new(web_identity),
            Box::new(process),
            Box::new(ECSCredentialProvider::default()),
            Box::new(IMDSv2CredentialProvider::default()),
        ])
    }
}

impl ProvideCredential for CredentialChain {
    type Credential = Credential;

    async fn provide_credential(&self, context: &Context) -> Result<Option<Credential>, Error> {
        for (index, source) in self.0.iter().enumerate() {
            if let Some(mut credential) = source.provide_credential_dyn(context).await? {
                // The first source reads the files.
                if index == 0 {
                    credential
                        .expires_in
                        .get_or_insert(Timestamp::now() + KEYS_LIFETIME);
                }
                return Ok(Some(credential));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, sync::Arc};

    use bytes::Bytes;
    use reqsign_core::{HttpSend, StaticEnv};

    use super::*;
    use crate::cloud::{Issuers, aws::Host};

    /// Stands for the network. STS refuses, and no other server may be asked.
    #[derive(Debug)]
    struct RefusingSts;

    impl HttpSend for RefusingSts {
        async fn http_send(
            &self,
            request: http::Request<Bytes>,
        ) -> Result<http::Response<Bytes>, Error> {
            assert!(request.uri().host().unwrap().starts_with("sts."));
            Ok(http::Response::builder()
                .status(403)
                .body(Bytes::new())
                .unwrap())
        }
    }

    async fn key(variables: &[(&str, &str)]) -> Result<String, Error> {
        let host = Host(Arc::new(Issuers::new(
            &Default::default(),
            &runtime::Components::system(),
        )));
        let envs = variables
            .iter()
            .map(|(name, value)| (name.to_string(), value.to_string()))
            .collect();
        let context = host
            .context()
            .with_http_send(RefusingSts)
            .with_env(StaticEnv {
                home_dir: None,
                envs,
            });
        Ok(CredentialChain::new("")
            .provide_credential(&context)
            .await?
            .unwrap()
            .access_key_id)
    }

    #[tokio::test]
    async fn a_process_gives_keys_and_a_failing_source_does_not_fall_through() {
        let dir = tempfile::tempdir().unwrap();
        let [config, keys] =
            ["config", "keys"].map(|name| dir.path().join(name).display().to_string());
        fs::write(
            &keys,
            r#"{"Version": 1, "AccessKeyId": "k", "SecretAccessKey": "s"}"#,
        )
        .unwrap();
        fs::write(&config, format!("[profile a]\ncredential_process = cat {keys}\n[profile b]\ncredential_process = false")).unwrap();
        assert_eq!(
            key(&[("AWS_CONFIG_FILE", &config), ("AWS_PROFILE", "a")])
                .await
                .unwrap(),
            "k"
        );
        assert!(
            key(&[("AWS_CONFIG_FILE", &config), ("AWS_PROFILE", "b")])
                .await
                .is_err()
        );
        assert!(
            key(&[
                ("AWS_ROLE_ARN", "arn:aws:iam::1:role/r"),
                ("AWS_WEB_IDENTITY_TOKEN_FILE", &keys)
            ])
            .await
            .is_err()
        );
    }
}
