//! The responses of token endpoints, which deviate from the standard in several ways.
use std::time::Duration;

use serde_json::{Map, Value};
use url::form_urlencoded;

#[derive(Debug, PartialEq)]
pub(super) struct TokenResponse {
    pub(super) access_token: String,
    token_type: String,
    pub(super) lifetime: Option<Duration>,
    /// Some servers report an error with the status 200.
    pub(super) error: String,
}

impl TokenResponse {
    /// Parses JSON or a form, whatever the content type says.
    pub(super) fn parse(body: &[u8]) -> Result<Self, serde_json::Error> {
        let body = body.trim_ascii();
        let fields: Map<String, Value> = if body.starts_with(b"{") {
            serde_json::from_slice(body)?
        } else {
            let pairs = form_urlencoded::parse(body);
            pairs
                .map(|(name, value)| (name.into(), value.into()))
                .collect()
        };
        let text = |name: &str| match fields.get(name) {
            Some(Value::String(text)) => text.clone(),
            Some(Value::Number(number)) => number.to_string(),
            _ => String::new(),
        };
        let seconds = text("expires_in")
            .parse()
            .ok()
            .filter(|seconds| *seconds != 0.0)
            // App Service of Azure names only the end of a token. Its local service caches tokens, so asking again is cheap.
            .or_else(|| fields.contains_key("expires_on").then_some(60.0));
        let lifetime =
            |seconds: f64| Duration::try_from_secs_f64(seconds.clamp(0.0, i32::MAX.into()));
        Ok(Self {
            access_token: text("access_token"),
            token_type: text("token_type"),
            lifetime: seconds.and_then(|seconds| lifetime(seconds).ok()),
            error: text("error"),
        })
    }

    /// Returns the value of the `Authorization` header.
    pub(super) fn header(&self) -> String {
        let scheme = match self.token_type.to_ascii_lowercase().as_str() {
            "" | "bearer" => "Bearer",
            "basic" => "Basic",
            "mac" => "MAC",
            _ => &self.token_type,
        };
        format!("{scheme} {}", self.access_token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_and_quoted_numbers_are_read() {
        for body in [
            r#"{"access_token": "a b", "token_type": null, "expires_in": 60}"#,
            r#"{"access_token": "a b", "token_type": "BEARER", "expires_in": "60"}"#,
            "access_token=a+b&token_type=bearer&expires_in=60\n",
        ] {
            let response = TokenResponse::parse(body.as_bytes()).unwrap();
            assert_eq!(response.header(), "Bearer a b");
            assert_eq!(response.lifetime, Some(Duration::from_secs(60)));
        }
    }
}
