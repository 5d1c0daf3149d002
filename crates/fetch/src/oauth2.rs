//! Access tokens of OAuth 2.0, obtained with client credentials or a signed JWT and cached until shortly before they
//! expire.
mod assertion;

use std::{sync::Arc, time::Duration};

use base64::Engine as _;
use bytes::Bytes;
use config::{Grant, JwtBearer, OAuth2};
use http::{StatusCode, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::{client::legacy, rt::TokioExecutor};
use model::quote::quote;
use runtime::{Components, Offload};
use serde::Deserialize;
use tokio::{sync::Mutex, time::Instant};
use url::form_urlencoded;

pub use self::assertion::KeyError;
use super::{connect::Connector, secret::read_source, tls::Tls};

/// A token is renewed this long before it expires, as in Go.
const MARGIN: Duration = Duration::from_secs(10);
/// The maximum size of a token response in bytes.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// The reason why no token could be obtained.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// The client secret or the private key could not be read.
    #[error("oauth2: {0}")]
    Secret(std::io::Error),
    /// The private key cannot sign a JWT.
    #[error("oauth2: {0}")]
    Key(#[from] KeyError),
    /// `endpoint_params` contains a parameter that the request already has.
    #[error("oauth2: cannot overwrite parameter {}", quote(.0))]
    Parameter(String),
    /// The token endpoint did not return a valid response.
    #[error("oauth2: cannot fetch token: {0}")]
    Fetch(String),
    /// The token endpoint rejected the request.
    #[error("oauth2: cannot fetch token: {status}\nResponse: {text}")]
    Rejected {
        /// The status of the response.
        status: StatusCode,
        /// The body of the response.
        text: String,
    },
}

/// Obtains access tokens and caches the latest one.
pub struct TokenSource {
    settings: OAuth2,
    hyper: legacy::Client<Connector, Full<Bytes>>,
    components: Components,
    offload: Offload,
    state: Mutex<TokenState>,
}

/// The cached token and what is known about the token endpoint.
#[derive(Default)]
struct TokenState {
    last: Option<Token>,
    /// The authentication style that the token endpoint accepted before.
    auth_style: Option<AuthStyle>,
}

/// How the client authenticates at the token endpoint.
#[derive(Clone, Copy)]
enum AuthStyle {
    /// In the `Authorization` header, which the standard recommends.
    Header,
    /// In the form, which some servers require.
    Form,
}

#[derive(Clone)]
struct Token {
    /// The value of the `Authorization` header.
    header: Arc<str>,
    expires: Option<Instant>,
}

#[derive(Deserialize)]
struct TokenResponse {
    access_token: String,
    #[serde(default)]
    token_type: String,
    #[serde(default)]
    expires_in: Option<f64>,
}

impl TokenSource {
    /// Creates a source without a cached token.
    pub fn new(settings: OAuth2, components: &Components) -> Self {
        let tls = Tls::new(settings.tls.clone(), true, components.offload);
        let network = components.network.clone();
        let connector = Connector::new(network, tls, settings.proxy.clone());
        Self {
            hyper: legacy::Client::builder(TokioExecutor::new()).build(connector),
            settings,
            components: components.clone(),
            offload: components.offload,
            state: Mutex::default(),
        }
    }

    /// Returns the value of the `Authorization` header. Concurrent callers wait for a single request.
    ///
    /// # Errors
    /// [`TokenError`] if there is no valid token and none can be obtained.
    pub async fn header(&self) -> Result<Arc<str>, TokenError> {
        let mut state = self.state.lock().await;
        if let Some(token) = &state.last
            && token.expires.is_none_or(|at| Instant::now() < at)
        {
            return Ok(Arc::clone(&token.header));
        }
        let token = match &self.settings.grant {
            Grant::ClientCredentials(secret) => {
                let secret = read_source(secret, self.offload).await;
                let secret = secret.map_err(TokenError::Secret)?;
                self.fetch_with_secret(&secret, &mut state.auth_style)
                    .await?
            }
            Grant::JwtBearer(jwt) => self.fetch_with_assertion(jwt).await?,
        };
        Ok(Arc::clone(&state.last.insert(token).header))
    }

    /// Requests a token with the client secret. Like Go, it tries both authentication styles until the server has
    /// accepted one.
    async fn fetch_with_secret(
        &self,
        secret: &str,
        auth_style: &mut Option<AuthStyle>,
    ) -> Result<Token, TokenError> {
        let styles = match *auth_style {
            Some(style) => &[style][..],
            None => &[AuthStyle::Header, AuthStyle::Form],
        };
        let mut rejected = None;
        for style in styles {
            match self.fetch(self.credentials_request(secret, *style)?).await {
                Ok(token) => {
                    *auth_style = Some(*style);
                    return Ok(token);
                }
                Err(error @ TokenError::Rejected { .. }) => rejected = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(rejected.expect("there is at least one style"))
    }

    fn credentials_request(
        &self,
        secret: &str,
        style: AuthStyle,
    ) -> Result<http::Request<Full<Bytes>>, TokenError> {
        let id = self.settings.client_id.as_str();
        let mut form = vec![("grant_type", "client_credentials")];
        let mut request = http::Request::post(&self.settings.token_url);
        match style {
            AuthStyle::Header => {
                let escaped = |text: &str| {
                    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>()
                };
                let pair = format!("{}:{}", escaped(id), escaped(secret));
                let pair = base64::engine::general_purpose::STANDARD.encode(pair);
                request = request.header(header::AUTHORIZATION, format!("Basic {pair}"));
            }
            AuthStyle::Form => {
                form.push(("client_id", id));
                if !secret.is_empty() {
                    form.push(("client_secret", secret));
                }
            }
        }
        self.token_request(request, form)
    }

    async fn fetch_with_assertion(&self, jwt: &JwtBearer) -> Result<Token, TokenError> {
        let pem = read_source(&jwt.key, self.offload).await;
        let pem = pem.map_err(TokenError::Secret)?;
        let now = self.components.clock.now();
        let assertion = assertion::assertion(&self.settings, jwt, &pem, now, &random_uuid()?)?;
        let form = vec![
            ("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"),
            ("assertion", &assertion),
        ];
        let request = http::Request::post(&self.settings.token_url);
        self.fetch(self.token_request(request, form)?).await
    }

    /// Builds a token request with `fields`, the scopes and `endpoint_params`.
    fn token_request(
        &self,
        request: http::request::Builder,
        fields: Vec<(&str, &str)>,
    ) -> Result<http::Request<Full<Bytes>>, TokenError> {
        let scopes = self.settings.scopes.join(" ");
        let scopes = (!scopes.is_empty()).then_some(("scope", scopes.as_str()));
        let fields: Vec<(&str, &str)> = fields.into_iter().chain(scopes).collect();
        let mut form = form_urlencoded::Serializer::new(String::new());
        let added = &self.settings.endpoint_params;
        // A grant type in `endpoint_params` takes precedence, since some servers use one of their own.
        for (name, value) in fields {
            if !added.contains_key(name) {
                form.append_pair(name, value);
            } else if name != "grant_type" {
                return Err(TokenError::Parameter(name.to_owned()));
            }
        }
        form.extend_pairs(added);
        let request = request
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::from(form.finish()));
        request.map_err(|e| TokenError::Fetch(e.to_string()))
    }

    async fn fetch(&self, request: http::Request<Full<Bytes>>) -> Result<Token, TokenError> {
        let requested_at = Instant::now();
        let response = self.hyper.request(request).await;
        let response = response.map_err(|e| TokenError::Fetch(runtime::Chain(&e).to_string()))?;
        let status = response.status();
        let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES)
            .collect()
            .await;
        let body = body
            .map_err(|e| TokenError::Fetch(e.to_string()))?
            .to_bytes();
        if !status.is_success() {
            let text = String::from_utf8_lossy(&body).into_owned();
            return Err(TokenError::Rejected { status, text });
        }
        let response: TokenResponse =
            serde_json::from_slice(&body).map_err(|e| TokenError::Fetch(e.to_string()))?;
        let scheme = match response.token_type.to_ascii_lowercase().as_str() {
            "" | "bearer" => "Bearer",
            _ => &response.token_type,
        };
        let lifetime = response.expires_in.filter(|seconds| *seconds > 0.0);
        let lifetime = lifetime.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        Ok(Token {
            header: format!("{scheme} {}", response.access_token).into(),
            expires: lifetime.map(|lifetime| requested_at + lifetime.saturating_sub(MARGIN)),
        })
    }
}

/// Returns a random UUID.
fn random_uuid() -> Result<String, TokenError> {
    let mut bytes = [0; 16];
    let random = rustls::crypto::ring::default_provider().secure_random;
    let result = random.fill(&mut bytes);
    result.map_err(|_| TokenError::Fetch("random number generator failed".to_owned()))?;
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    Ok([
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    ]
    .join("-"))
}
