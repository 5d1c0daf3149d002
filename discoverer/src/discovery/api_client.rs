//! Requests JSON from discovery servers within a memory limit. A response that killed the leader would kill each next leader, too.
use std::{sync::Arc, time::Duration};

use config::{HttpClient, TargetGroup};
use fetch::{BodyError, Client, FetchError, Request, Response};
use http::{HeaderValue, header};
use runtime::{Components, MemoryLimits, Offload, RequestMemory};
use serde::de::DeserializeOwned;

use super::{USER_AGENT, size};

/// The maximum memory of the responses and targets of one discovery section.
const MAX_BYTES: u64 = 256 << 20;
const MAX_RETRIES: u32 = 4;
const FIRST_RETRY: Duration = Duration::from_millis(400);
/// If a server asks for a longer pause, the refresh fails.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);
/// The memory of a parsed JSON object, and of any other value, without their texts.
const BYTES_PER_OBJECT: usize = 512;
const BYTES_PER_VALUE: usize = 128;

/// Why a discovery server provided no usable response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiError {
    #[error(transparent)]
    Fetch(FetchError),
    #[error("parse the response")]
    Json(#[from] serde_json::Error),
    #[error("parse the response")]
    Xml(#[from] quick_xml::DeError),
    /// The status, and the server's explanation.
    #[error("{1}")]
    Refused(http::StatusCode, String),
    #[error("{0}")]
    Invalid(String),
    #[error("the response needs more than {} MiB of memory, or more than --memory.limit leaves; split its targets among several sections, or raise the limit", MAX_BYTES >> 20)]
    TooLarge,
}

impl ApiError {
    /// Returns whether the server responded, though with an error or unusable data.
    pub(super) fn is_response(&self) -> bool {
        matches!(
            self,
            Self::Json(_) | Self::TooLarge | Self::Fetch(FetchError::Status(_))
        )
    }
}

/// Returns a request with the `User-Agent` of discovery.
pub(super) fn request(url: String, timeout: Duration) -> Request {
    let mut request = Request::new(url, timeout);
    let user_agent = HeaderValue::from_static(USER_AGENT);
    request.headers.insert(header::USER_AGENT, user_agent);
    request
}

/// Returns true if a request that got `status` may succeed a moment later.
pub(super) fn is_transient(status: http::StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 429 | 500 | 502..=504)
}

/// Returns when a request is repeated that got `answer` after `n_retries`.
fn retry_delay(answer: &Result<Response, FetchError>, n_retries: u32) -> Option<Duration> {
    let asked = match answer {
        Ok(response) if is_transient(response.status) => response
            .header("retry-after")
            .and_then(|seconds| seconds.parse().ok()),
        Err(FetchError::Get { .. } | FetchError::Post { .. } | FetchError::Broken(_)) => None,
        _ => return None,
    };
    let backoff = (FIRST_RETRY * 2_u32.pow(n_retries)).mul_f64(0.5 + fastrand::f64());
    Some(backoff.max(Duration::from_secs(asked.unwrap_or(0))))
        .filter(|delay| n_retries < MAX_RETRIES && *delay <= MAX_RETRY_DELAY)
}

/// Encodes the pairs with a value as a query or a form.
pub(super) fn query(pairs: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> String {
    let pairs = pairs
        .into_iter()
        .filter(|(_, value)| !value.as_ref().is_empty());
    url::form_urlencoded::Serializer::new(String::new())
        .extend_pairs(pairs)
        .finish()
}

/// The client of the server of one discovery section.
pub(super) struct ApiClient {
    pub(super) client: Client,
    pub(super) memory: Arc<MemoryLimits>,
    offload: Offload,
}

/// A response that is not parsed yet.
pub(super) struct ApiResponse {
    response: Response,
    memory: RequestMemory,
    offload: Offload,
}

impl ApiClient {
    pub(super) fn new(settings: HttpClient, components: &Components) -> Self {
        Self {
            client: Client::new(settings, components),
            memory: MemoryLimits::within(&components.memory, None, MAX_BYTES),
            offload: components.offload,
        }
    }

    /// Sends a GET request.
    pub(super) async fn get(&self, request: &Request) -> Result<ApiResponse, ApiError> {
        let (memory, offload) = (self.memory.new_request(), self.offload);
        match self.client.get(request, Vec::new(), &memory).await {
            Ok(response) => Ok(ApiResponse {
                response,
                memory,
                offload,
            }),
            Err(FetchError::Body(BodyError::TooMuchMemory)) => Err(ApiError::TooLarge),
            Err(error) => Err(ApiError::Fetch(error)),
        }
    }

    /// Sends a GET request, or a POST request with a `form`, to a server that explains its errors. Like the SDKs of clouds, it repeats
    /// a request that was throttled or has failed for the moment.
    pub(super) async fn call(
        &self,
        request: &Request,
        form: Option<String>,
    ) -> Result<ApiResponse, ApiError> {
        let content = form.map(|form| ("application/x-www-form-urlencoded", form.into()));
        let (offload, mut n_retries) = (self.offload, 0);
        let (answer, memory) = loop {
            let memory = self.memory.new_request();
            let answer = self
                .client
                .exchange(request, content.clone(), Some(&memory))
                .await;
            match retry_delay(&answer, n_retries) {
                Some(delay) => tokio::time::sleep(delay).await,
                None => break (answer, memory),
            }
            n_retries += 1;
        };
        match answer {
            Ok(response) if response.status.is_success() => Ok(ApiResponse {
                response,
                memory,
                offload,
            }),
            Ok(response) => Err(ApiError::Refused(response.status, response.error())),
            Err(FetchError::Body(BodyError::TooMuchMemory)) => Err(ApiError::TooLarge),
            Err(error) => Err(ApiError::Fetch(error)),
        }
    }

    /// Reserves the memory that `groups` take once each target has the labels of its group.
    pub(super) fn admit(&self, groups: &[TargetGroup]) -> Result<RequestMemory, ApiError> {
        let n_bytes = groups.iter().map(size::of_group).sum();
        let memory = self.memory.new_request();
        memory.reserve(n_bytes).map_err(|_| ApiError::TooLarge)?;
        Ok(memory)
    }
}

impl ApiResponse {
    /// Returns the value of a header, or an empty string.
    pub(super) fn header(&self, name: &str) -> &str {
        self.response.header(name).unwrap_or_default()
    }

    /// Like [`Self::parse`], for XML whose lists consist of `item`s.
    pub(super) async fn parse_xml<T: DeserializeOwned + Send + 'static>(
        self,
    ) -> Result<T, ApiError> {
        let (body, memory) = (self.response.body, self.memory);
        let parse = move || {
            let n_items = body.windows(4).filter(|text| text == b"item").count();
            memory
                .reserve(body.len() + n_items * BYTES_PER_OBJECT)
                .map_err(|_| ApiError::TooLarge)?;
            Ok(quick_xml::de::from_reader(&body[..])?)
        };
        self.offload.run(parse).await
    }

    /// Parses the body off the reactor.
    pub(super) async fn parse<T: DeserializeOwned + Send + 'static>(self) -> Result<T, ApiError> {
        let (body, memory) = (self.response.body, self.memory);
        let parse = move || {
            // Counts these characters within strings, too, which is safe.
            let sizes = body.iter().map(|byte| match byte {
                b'{' | b'[' => BYTES_PER_OBJECT,
                b',' => BYTES_PER_VALUE,
                _ => 0,
            });
            memory
                .reserve(sizes.sum())
                .map_err(|_| ApiError::TooLarge)?;
            Ok(serde_json::from_slice(&body)?)
        };
        self.offload.run(parse).await
    }
}
