//! Queries to a Consul agent.
use std::{sync::Arc, time::Duration};

use config::ConsulDiscovery;
use http::HeaderValue;
use runtime::{Components, UnixSocket};
use serde::de::DeserializeOwned;

use super::endpoint::Endpoint;
use crate::discovery::{
    Failure, Publisher,
    api_client::{self, ApiClient, ApiError},
};

/// How long Consul may block a query.
const WAIT: Duration = Duration::from_secs(120);
/// Additional time for the response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

/// The client of a Consul agent.
pub(super) struct Agent {
    pub(super) discovery: ConsulDiscovery,
    pub(super) client: ApiClient,
    endpoint: Endpoint,
    publisher: Publisher,
}

impl Agent {
    pub(super) fn new(
        discovery: ConsulDiscovery,
        endpoint: Endpoint,
        mut components: Components,
        publisher: Publisher,
    ) -> Self {
        if let Some(path) = &endpoint.unix_socket {
            components.network = Arc::new(UnixSocket::new(path));
        }
        Self {
            client: ApiClient::new(discovery.http.clone(), &components),
            endpoint,
            publisher,
            discovery,
        }
    }

    /// Returns the data at `path` and its index. With `after` the query blocks until the index has changed or the time
    /// limit is reached.
    pub(super) async fn get<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &str,
        params: &[(&str, &str)],
        after: Option<u64>,
    ) -> Result<(T, u64), ApiError> {
        let url = self.url(path, params, after);
        let mut request = api_client::request(url, WAIT + RESPONSE_TIMEOUT);
        if let Ok(mut token) = HeaderValue::from_str(self.endpoint.token.reveal())
            && !token.is_empty()
        {
            token.set_sensitive(true);
            request.headers.insert("x-consul-token", token);
        }
        let response = async {
            let fetched = self.client.get(&request).await?;
            let index = fetched.header("x-consul-index").parse().unwrap_or(0);
            // The index may decrease when Consul is restored. Then the query starts over.
            let index = if Some(index) < after { 0 } else { index };
            Ok((fetched.parse().await?, index))
        };
        let count = |_: &ApiError| self.publisher.metrics().refresh_failed("consul");
        response.await.inspect_err(count)
    }

    /// Lists a failure of this section.
    pub(super) fn failure(&self, error: impl std::fmt::Display) -> Failure {
        self.publisher.failure("consul", error)
    }

    fn url(&self, path: &str, params: &[(&str, &str)], after: Option<u64>) -> String {
        let discovery = &self.discovery;
        let mut query = url::form_urlencoded::Serializer::new(String::new());
        let own = [
            ("dc", &discovery.datacenter),
            ("ns", &self.endpoint.namespace),
            ("partition", &self.endpoint.partition),
        ];
        let own = own.map(|(name, value)| (name, value.as_str()));
        for (name, value) in own.iter().chain(params) {
            if !value.is_empty() {
                query.append_pair(name, value);
            }
        }
        if let Some(after) = after {
            if after > 0 {
                query.append_pair("index", &after.to_string());
            }
            query.append_pair("wait", &format!("{}ms", WAIT.as_millis()));
            if discovery.allow_stale {
                query.append_pair("stale", "");
            }
            for (name, value) in &discovery.node_meta {
                query.append_pair("node-meta", &format!("{name}:{value}"));
            }
        }
        format!("{}/v1/{path}?{}", self.endpoint.base, query.finish())
    }
}
