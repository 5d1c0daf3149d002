//! HTTP requests with redirects, authentication, a timeout and a limit for the body.
use std::{error::Error as _, time::Duration};

use base64::Engine as _;
use bytes::Bytes;
use config::{Auth, HttpClient, SecretSource};
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use http_body_util::{BodyExt as _, Full};
use hyper::{body::Incoming, ext::ReasonPhrase};
use hyper_util::{
    client::legacy,
    rt::{TokioExecutor, TokioTimer},
};
use model::quote::quote;
use runtime::{Components, Offload, RequestMemory};
use tokio::time::{Instant, timeout_at};
use url::Url;

use super::{
    body::{Body, BodyError},
    connect::Connector,
    oauth2::{TokenError, TokenSource},
    secret::read_source,
    tls::Tls,
};

/// Idle connections are kept for longer than most scrape intervals.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// The size of a connection's read buffer in bytes. Each connection keeps its buffer while it is idle, which is most of
/// the time between two scrapes.
const READ_BUFFER_BYTES: usize = 32 << 10;
/// The maximum number of redirects, as in Go.
const MAX_REDIRECTS: usize = 10;
const DEADLINE: &str = "context deadline exceeded";

/// A request and its limits.
#[derive(Clone, Debug)]
pub struct Request {
    /// The URL to request.
    pub url: String,
    /// Headers in addition to those of the client's settings.
    pub headers: HeaderMap,
    /// The timeout, which covers redirects and the body.
    pub timeout: Duration,
    /// The size in bytes that the decoded body must stay below.
    pub body_limit: u64,
}

impl Request {
    /// Creates a request without additional headers and without a limit for the body.
    pub fn new(url: String, timeout: Duration) -> Self {
        Self {
            url,
            headers: HeaderMap::new(),
            timeout,
            body_limit: u64::MAX,
        }
    }
}

/// A response with its whole body.
#[derive(Debug)]
pub struct Response {
    /// The status, which is 200 except for [`Client::call`].
    pub status: StatusCode,
    /// The decoded body.
    pub body: Vec<u8>,
    /// The headers of the response.
    pub headers: HeaderMap,
}

impl Response {
    /// Returns the value of a header if it is valid text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

/// The reason why a request failed. The messages are those that Prometheus shows on its targets page.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// No response was received for a GET request.
    #[error("Get {}: {reason}", quote(.url))]
    Get {
        /// The requested URL, possibly after redirects.
        url: String,
        /// Go's error message.
        reason: String,
    },
    /// No response was received for a POST request.
    #[error("Post {}: {reason}", quote(.url))]
    Post {
        /// The requested URL.
        url: String,
        /// Go's error message.
        reason: String,
    },
    /// A secret or a certificate could not be read.
    #[error("Get {}: {cause}", quote(.url))]
    Secret {
        /// The requested URL.
        url: String,
        /// The underlying error.
        cause: std::io::Error,
    },
    /// No access token could be obtained.
    #[error("Get {}: {cause}", quote(.url))]
    Token {
        /// The requested URL.
        url: String,
        /// The underlying error.
        cause: TokenError,
    },
    /// The response has an unexpected status.
    #[error("server returned HTTP status {0}")]
    Status(String),
    /// The body was not received before the timeout.
    #[error("context deadline exceeded")]
    Deadline,
    /// The connection failed while the body was received.
    #[error("{0}")]
    Broken(String),
    /// The body is too large or invalid.
    #[error(transparent)]
    Body(#[from] BodyError),
}

impl FetchError {
    /// Returns whether the request timed out, before or during the response.
    pub fn is_timeout(&self) -> bool {
        match self {
            Self::Deadline => true,
            Self::Get { reason, .. } => reason == DEADLINE,
            _ => false,
        }
    }
}

/// An HTTP client for the targets of a job, or for other servers that share settings.
pub struct Client {
    hyper: legacy::Client<Connector, Full<Bytes>>,
    /// The source of access tokens if the settings use OAuth 2.0.
    tokens: Option<TokenSource>,
    settings: HttpClient,
    offload: Offload,
}

impl Client {
    /// Creates a client. Secrets are read for each request rather than here.
    pub fn new(settings: HttpClient, components: &Components) -> Self {
        let tls = Tls::new(
            settings.tls.clone(),
            settings.enable_http2,
            components.offload,
        );
        let network = components.network.clone();
        let connector = Connector::new(network, tls, settings.proxy.clone());
        let hyper = legacy::Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .http1_max_buf_size(READ_BUFFER_BYTES)
            .build(connector);
        let tokens = match &settings.auth {
            Auth::OAuth2(oauth2) => Some(TokenSource::new((**oauth2).clone(), components)),
            Auth::None | Auth::Basic { .. } | Auth::Authorization { .. } => None,
        };
        Self {
            hyper,
            tokens,
            settings,
            offload: components.offload,
        }
    }

    /// Sends a GET request. The body of the response is decoded into `buffer` and counted in `memory`.
    ///
    /// # Errors
    /// [`FetchError`] if there is no response with status 200 and a valid body.
    pub async fn get(
        &self,
        request: &Request,
        buffer: Vec<u8>,
        memory: &RequestMemory,
    ) -> Result<Response, FetchError> {
        let deadline = Instant::now() + request.timeout;
        let response = self.follow_until(deadline, request).await?;
        if response.status() != StatusCode::OK {
            return Err(FetchError::Status(status_text(&response)));
        }
        read_until(
            deadline,
            response,
            request.body_limit,
            buffer,
            Some(memory),
            self.offload,
        )
        .await
    }

    /// Calls an HTTP API: sends a GET request, or a POST request if there is a URL-encoded `form`. Returns the response
    /// whatever its status is, since its body describes the error.
    ///
    /// # Errors
    /// [`FetchError`] if there is no response with a valid body.
    pub async fn call(
        &self,
        request: &Request,
        form: Option<String>,
    ) -> Result<Response, FetchError> {
        let deadline = Instant::now() + request.timeout;
        let response = match form {
            None => self.follow_until(deadline, request).await?,
            Some(form) => {
                let mut headers = request.headers.clone();
                let encoding = HeaderValue::from_static("application/x-www-form-urlencoded");
                headers.insert(header::CONTENT_TYPE, encoding);
                self.post(deadline, &request.url, &headers, form.into())
                    .await?
            }
        };
        read_until(
            deadline,
            response,
            request.body_limit,
            Vec::new(),
            None,
            self.offload,
        )
        .await
    }

    /// Sends a POST request with `body`, a JSON document. The body of the response is ignored.
    ///
    /// # Errors
    /// [`FetchError`] if there is no response with a 2xx status.
    pub async fn post_json(
        &self,
        url: &str,
        body: Vec<u8>,
        timeout: Duration,
    ) -> Result<(), FetchError> {
        let json = HeaderValue::from_static("application/json");
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, json)]);
        let deadline = Instant::now() + timeout;
        let response = self.post(deadline, url, &headers, body.into()).await?;
        if response.status().is_success() {
            Ok(())
        } else {
            Err(FetchError::Status(status_text(&response)))
        }
    }

    /// Sends a POST request.
    async fn post(
        &self,
        deadline: Instant,
        url: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<http::Response<Incoming>, FetchError> {
        let post = self.follow(Method::POST, url, headers, body);
        let response = timeout_at(deadline, post).await;
        let response = response.unwrap_or_else(|_| Err(get_error(url, DEADLINE)));
        response.map_err(|error| match error {
            FetchError::Get { url, reason } => FetchError::Post { url, reason },
            other => other,
        })
    }

    /// Like [`Self::follow`], but fails at `deadline`.
    async fn follow_until(
        &self,
        deadline: Instant,
        request: &Request,
    ) -> Result<http::Response<Incoming>, FetchError> {
        let get = self.follow(Method::GET, &request.url, &request.headers, Bytes::new());
        let response = timeout_at(deadline, get).await;
        response.unwrap_or_else(|_| Err(get_error(&request.url, DEADLINE)))
    }

    /// Sends a request and follows redirects. Returns the first response that is not followed.
    ///
    /// A POST follows only 307 and 308. For other codes, Go would send a GET without the body, and take its answer for success.
    async fn follow(
        &self,
        method: Method,
        url: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<http::Response<Incoming>, FetchError> {
        let first = Url::parse(url).map_err(|e| get_error(url, &e.to_string()))?;
        let mut url = first.clone();
        let mut location = String::new();
        for _ in 0..MAX_REDIRECTS {
            let response = self
                .send(method.clone(), &url, &first, headers, body.clone())
                .await?;
            let keeps_method =
                method == Method::GET || matches!(response.status().as_u16(), 307 | 308);
            let next = if self.settings.follow_redirects && keeps_method {
                redirect_target(&url, &response)?
            } else {
                None
            };
            match next {
                Some(next) => (url, location) = next,
                None => return Ok(response),
            }
        }
        // Like Go, report the URL as the last `Location` header contained it.
        Err(get_error(&location, "stopped after 10 redirects"))
    }

    fn send<'a>(
        &'a self,
        method: Method,
        url: &'a Url,
        first: &'a Url,
        headers: &'a HeaderMap,
        body: Bytes,
    ) -> BoxFuture<'a, Result<http::Response<Incoming>, FetchError>> {
        Box::pin(async move {
            let uri: Uri = url
                .as_str()
                .parse()
                .map_err(|e: http::uri::InvalidUri| get_error(url.as_str(), &e.to_string()))?;
            // Secrets must not be sent to the hosts that a target redirects to.
            let secrets = if is_same_site(first, url) {
                self.secrets(url).await?
            } else {
                HeaderMap::new()
            };
            // A connection that the server closed while it was idle fails only when it is used, so the request is sent once
            // more.
            for last in [false, true] {
                let mut message = http::Request::new(Full::from(body.clone()));
                *message.method_mut() = method.clone();
                *message.uri_mut() = uri.clone();
                *message.headers_mut() = headers.clone();
                for name in secrets.keys() {
                    message.headers_mut().remove(name);
                }
                message.headers_mut().extend(secrets.clone());
                match self.hyper.request(message).await {
                    Ok(response) => return Ok(response),
                    Err(error) if !last && !error.is_connect() && is_disconnected(&error) => {}
                    Err(error) => return Err(get_error(url.as_str(), &reason(&error))),
                }
            }
            Err(get_error(url.as_str(), "EOF"))
        })
    }

    async fn secrets(&self, url: &Url) -> Result<HeaderMap, FetchError> {
        let mut headers = HeaderMap::new();
        let mut put = |name: &str, value: &str| {
            let invalid = || {
                get_error(
                    url.as_str(),
                    &format!("net/http: invalid header field value for {}", quote(name)),
                )
            };
            let key = HeaderName::from_bytes(name.as_bytes()).map_err(|_| invalid())?;
            let mut value = HeaderValue::from_str(value).map_err(|_| invalid())?;
            value.set_sensitive(true);
            headers.append(key, value);
            Ok::<_, FetchError>(())
        };
        match &self.settings.auth {
            Auth::None | Auth::OAuth2(_) => {}
            Auth::Basic { username, password } => {
                let pair = format!(
                    "{}:{}",
                    self.read(url, username).await?,
                    self.read(url, password).await?
                );
                let pair = base64::engine::general_purpose::STANDARD.encode(pair);
                put("Authorization", &format!("Basic {pair}"))?;
            }
            Auth::Authorization {
                scheme,
                credentials,
            } => {
                let credentials = self.read(url, credentials).await?;
                put("Authorization", &format!("{scheme} {credentials}"))?;
            }
        }
        if let Some(tokens) = &self.tokens {
            let token = tokens.header().await.map_err(|cause| FetchError::Token {
                url: without_password(url.as_str()),
                cause,
            })?;
            put("Authorization", &token)?;
        }
        for (name, header) in &self.settings.headers {
            for value in &header.values {
                put(name, value)?;
            }
            for value in &header.secrets {
                put(name, value.reveal())?;
            }
            for file in &header.files {
                let file = SecretSource::File(file.clone());
                put(name, &self.read(url, &file).await?)?;
            }
        }
        Ok(headers)
    }

    async fn read(
        &self,
        url: &Url,
        source: &SecretSource,
    ) -> Result<std::sync::Arc<str>, FetchError> {
        let value = read_source(source, self.offload).await;
        value.map_err(|cause| FetchError::Secret {
            url: without_password(url.as_str()),
            cause,
        })
    }
}

/// Returns whether `to` may receive the secrets for `first`: it must have the same host or a subdomain of it, as in Go.
fn is_same_site(first: &Url, to: &Url) -> bool {
    match (first.host_str(), to.host_str()) {
        (Some(first), Some(to)) => {
            to == first || to.strip_suffix(first).is_some_and(|sub| sub.ends_with('.'))
        }
        _ => false,
    }
}

/// Returns the target of a redirect and the `Location` header that contains it, or `None` if the response is no
/// redirect.
fn redirect_target<B>(
    from: &Url,
    response: &http::Response<B>,
) -> Result<Option<(Url, String)>, FetchError> {
    if !matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308) {
        return Ok(None);
    }
    let Some(location) = response.headers().get(header::LOCATION) else {
        return Ok(None);
    };
    let location = String::from_utf8_lossy(location.as_bytes());
    let bad = || {
        get_error(
            from.as_str(),
            &format!("failed to parse Location header {}", quote(&location)),
        )
    };
    match from.join(&location) {
        Ok(url) => Ok(Some((url, location.into_owned()))),
        Err(_) => Err(bad()),
    }
}

/// Decodes the body of `response` into `buffer`. Fails at `deadline`, and if the decoded body reaches `limit` bytes.
async fn read_until(
    deadline: Instant,
    response: http::Response<Incoming>,
    limit: u64,
    buffer: Vec<u8>,
    memory: Option<&RequestMemory>,
    offload: Offload,
) -> Result<Response, FetchError> {
    let (head, wire) = response.into_parts();
    let encoding = head.headers.get(header::CONTENT_ENCODING);
    let body = Body::new(encoding.map(HeaderValue::as_bytes), buffer, limit);
    let body = timeout_at(deadline, read(wire, body, memory, offload)).await;
    // A process that was paused finds both the response and the expired timer. The response may have been made at any time since.
    if Instant::now() > deadline {
        return Err(FetchError::Deadline);
    }
    Ok(Response {
        status: head.status,
        body: body.unwrap_or(Err(FetchError::Deadline))?,
        headers: head.headers,
    })
}

async fn read(
    mut wire: Incoming,
    mut body: Body,
    memory: Option<&RequestMemory>,
    offload: Offload,
) -> Result<Vec<u8>, FetchError> {
    while let Some(frame) = wire.frame().await {
        let frame = frame.map_err(|error| FetchError::Broken(body_error_text(&error)))?;
        let data = frame.into_data().unwrap_or_default();
        body = body.extend(data, memory, offload).await?;
    }
    Ok(body.finish()?)
}

fn body_error_text(error: &hyper::Error) -> String {
    if error.is_incomplete_message() || error.is_closed() || error.is_body_write_aborted() {
        "unexpected EOF".to_owned()
    } else {
        runtime::Chain(error).to_string()
    }
}

/// Returns the status as Go formats it, such as `500 Internal Server Error`, with the server's own phrase if it sent
/// one.
fn status_text<B>(response: &http::Response<B>) -> String {
    let status = response.status();
    let phrase = match response.extensions().get::<ReasonPhrase>() {
        Some(phrase) => String::from_utf8_lossy(phrase.as_bytes()).into_owned(),
        None => status.canonical_reason().unwrap_or_default().to_owned(),
    };
    format!("{} {phrase}", status.as_u16())
}

/// Returns `url` with its password replaced by `***`, as Go's errors have it.
pub fn without_password(url: &str) -> String {
    if let Ok(mut url) = Url::parse(url)
        && url.password().is_some()
        && url.set_password(Some("***")).is_ok()
    {
        return url.into();
    }
    url.to_owned()
}

fn get_error(url: &str, reason: &str) -> FetchError {
    FetchError::Get {
        url: without_password(url),
        reason: reason.to_owned(),
    }
}

/// Returns whether the connection was closed before a response was received.
fn is_disconnected(error: &legacy::Error) -> bool {
    let cause = error
        .source()
        .and_then(|e| e.downcast_ref::<hyper::Error>());
    cause.is_some_and(|e| e.is_incomplete_message() || e.is_canceled() || e.is_closed())
}

/// Returns Go's message for an error.
fn reason(error: &legacy::Error) -> String {
    let Some(cause) = error.source() else {
        return error.to_string();
    };
    match cause.downcast_ref::<hyper::Error>() {
        _ if error.is_connect() => runtime::Chain(cause).to_string(),
        Some(e) if e.is_incomplete_message() => "EOF".to_owned(),
        Some(e) if e.is_parse() => {
            format!("net/http: HTTP/1.x transport connection broken: malformed HTTP response: {e}")
        }
        _ => runtime::Chain(cause).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_sent_to_the_host_and_its_subdomains() {
        let same = |a: &str, b: &str| is_same_site(&a.parse().unwrap(), &b.parse().unwrap());
        assert!(same("http://a.org/x", "https://a.org:9/y"));
        assert!(same("http://a.org", "http://b.a.org"));
        assert!(!same("http://a.org", "http://ba.org"));
        assert!(!same("http://b.a.org", "http://a.org"));
    }

    #[test]
    fn a_redirect_may_be_relative() {
        let response = http::Response::builder()
            .status(302)
            .header("location", "../new?a=b")
            .body(())
            .unwrap();
        let next = redirect_target(&"http://h:1/x/y".parse().unwrap(), &response).unwrap();
        let (url, location) = next.unwrap();
        assert_eq!(url.as_str(), "http://h:1/new?a=b");
        assert_eq!(location, "../new?a=b");
    }
}
