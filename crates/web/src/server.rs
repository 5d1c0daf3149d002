//! Accepts connections and answers their requests.
use std::{convert::Infallible, io, sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    http::{HeaderName, HeaderValue, Request, StatusCode, Uri},
    response::{IntoResponse as _, Redirect, Response},
};
use futures::future::BoxFuture;
use http_body::Body as _;
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::{
        conn::auto,
        graceful::{GracefulShutdown, Watcher},
    },
};
use runtime::{Connection, Listener, Peer};
use tokio::{task::JoinSet, time::timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;
use tower_http::{
    CompressionLevel,
    catch_panic::CatchPanicLayer,
    compression::{
        CompressionLayer, DefaultPredicate, Predicate as _,
        predicate::{NotForContentType, SizeAbove},
    },
};
use tracing::debug;

use crate::{
    Gate, Settings, access,
    body::TimelyBody,
    clients::{Client, Clients},
    configuration::{ConfigurationError, Configurations},
    passwords::Passwords,
    path, request_line,
    stall::Stalling,
};

/// The maximum size of the header of a request, and of the buffers of an HTTP/1 connection.
const MAX_BUFFER_BYTES: usize = 128 << 10;
/// The maximum number of header lines. Go's servers limit only their size, and chains of proxies add many.
const MAX_HEADERS: usize = 1000;
/// The maximum number of concurrent requests of an HTTP/2 connection.
const MAX_STREAMS: u32 = 32;
/// The default level of gzip takes twice the time, for results of queries that are only 6 to 8 % smaller.
const COMPRESSION: CompressionLevel = CompressionLevel::Precise(2);
/// A smaller response fits into one packet anyway.
const MIN_COMPRESSED_BYTES: u64 = 1024;
/// The type of the chunks of remote read, which are compressed already. Go's clients accept gzip by default.
const CHUNKS: &str = "application/x-streamed-protobuf";
/// How long a TLS handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// An HTTP server that does not serve yet.
pub struct Server {
    listener: Box<dyn Listener>,
    settings: Settings,
    configurations: Configurations,
    demands_password: bool,
    gate: Gate,
    preflights: Router,
}

impl Server {
    /// Returns a server for the connections of `listener`.
    ///
    /// # Errors
    /// [`ConfigurationError`] if the web configuration file is invalid.
    pub fn new(
        listener: Box<dyn Listener>,
        settings: Settings,
    ) -> Result<Self, ConfigurationError> {
        let configurations = Configurations::load(settings.config_file.clone())?;
        Ok(Self {
            listener,
            settings,
            configurations,
            demands_password: true,
            gate: Box::new(|_, _| Ok(())),
            preflights: Router::new(),
        })
    }

    /// Passes on requests that [lack a password](crate::Caller::lacks_password). The router must refuse those without another login.
    #[must_use]
    pub fn with_further_logins(self) -> Self {
        Self {
            demands_password: false,
            ..self
        }
    }

    /// Answers only the requests that `gate` lets pass.
    #[must_use]
    pub fn with_gate(self, gate: Gate) -> Self {
        Self { gate, ..self }
    }

    /// Lets `preflights` answer the CORS preflights of its paths. For other paths, no origin is allowed.
    ///
    /// Preflights need no login, so they never reach the router that has the data.
    #[must_use]
    pub fn with_preflights(self, preflights: Router) -> Self {
        Self { preflights, ..self }
    }

    /// Returns the port that is listened on.
    pub fn port(&self) -> u16 {
        self.listener.local_addr().port()
    }

    /// Serves `router` until `stop`, then waits for running requests.
    ///
    /// Responses are compressed if the client accepts that. A panic in a handler becomes a 500 for its request.
    ///
    /// # Errors
    /// None.
    pub fn serve(
        mut self,
        router: Router,
        stop: CancellationToken,
    ) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(async move {
            let is_worthwhile = DefaultPredicate::new()
                .and(SizeAbove::new(MIN_COMPRESSED_BYTES))
                .and(NotForContentType::const_new(CHUNKS));
            let compression = CompressionLayer::new()
                .quality(COMPRESSION)
                .compress_when(is_worthwhile);
            let site = Arc::new(Site {
                router: router.layer(compression).layer(CatchPanicLayer::new()),
                preflights: self.preflights.fallback(StatusCode::NO_CONTENT),
                configurations: self.configurations,
                passwords: Passwords::default(),
                demands_password: self.demands_password,
                gate: self.gate,
                route_prefix: self.settings.route_prefix,
                read_timeout: self.settings.read_timeout,
                stop: stop.clone(),
            });
            let clients = Clients::new(self.settings.max_connections);
            let (mut connections, shutdown) = (JoinSet::new(), GracefulShutdown::new());
            loop {
                let connection = tokio::select! {
                    biased;
                    () = stop.cancelled() => break,
                    Some(_) = connections.join_next() => continue,
                    connection = self.listener.accept() => connection,
                };
                let client =
                    clients.connect(connection.peer().address().map(|address| address.ip()));
                let serving =
                    Arc::clone(&site).serve(connection, Arc::clone(&client), shutdown.watcher());
                connections.spawn(async move {
                    tokio::select! {
                        biased;
                        () = client.expired() => debug!("idle connection closed"),
                        () = serving => {}
                    }
                });
            }
            drop(self.listener);
            shutdown.shutdown().await;
            Ok(())
        })
    }
}

/// Serves `router` on `listener` with the default settings.
///
/// # Errors
/// None.
pub async fn serve(
    listener: Box<dyn Listener>,
    router: Router,
    stop: CancellationToken,
) -> io::Result<()> {
    let server = Server::new(listener, Settings::default()).map_err(io::Error::other)?;
    server.serve(router, stop).await
}

/// What all connections share.
struct Site {
    router: Router,
    preflights: Router,
    configurations: Configurations,
    passwords: Passwords,
    demands_password: bool,
    gate: Gate,
    route_prefix: String,
    read_timeout: Duration,
    stop: CancellationToken,
}

impl Site {
    async fn serve(self: Arc<Self>, connection: Connection, client: Arc<Client>, watcher: Watcher) {
        let mut peer = connection.peer().clone();
        let tls = self.configurations.current().await.tls.clone();
        let (io, is_http2) = match tls {
            None => (connection, None),
            Some(tls) => {
                let handshake = TlsAcceptor::from(tls).accept(connection);
                let stream = match timeout(HANDSHAKE_TIMEOUT, handshake).await {
                    Ok(Ok(stream)) => stream,
                    Ok(Err(error)) => return debug!(%error, "TLS handshake failed"),
                    Err(_) => return debug!("TLS handshake timed out"),
                };
                let session = stream.get_ref().1;
                let certificates = session.peer_certificates().unwrap_or_default();
                if let Some(certificate) = certificates.first() {
                    peer = peer.with_certificate(certificate.clone().into_owned());
                }
                let is_http2 = session.alpn_protocol() == Some(b"h2");
                (Connection::new(stream), Some(is_http2))
            }
        };
        let Some(Ok(io)) = self
            .stop
            .run_until_cancelled(request_line::escape_first(io))
            .await
        else {
            return;
        };
        let io = TokioIo::new(Stalling::new(io, Arc::clone(&client)));
        let service = service_fn(move |request| {
            let (site, client, peer) = (Arc::clone(&self), Arc::clone(&client), peer.clone());
            async move { Ok::<_, Infallible>(site.respond(&client, &peer, request).await) }
        });
        let mut http = auto::Builder::new(TokioExecutor::new());
        http.http2()
            .max_concurrent_streams(MAX_STREAMS)
            .max_header_list_size(MAX_BUFFER_BYTES as u32);
        // `Client::expired` limits the time for the header.
        http.http1()
            .max_buf_size(MAX_BUFFER_BYTES)
            .max_headers(MAX_HEADERS)
            .header_read_timeout(None);
        let http = match is_http2 {
            Some(true) => http.http2_only(),
            Some(false) => http.http1_only(),
            // Without TLS, clients of gRPC begin with the preface of HTTP/2.
            None => http,
        };
        let result = watcher
            .watch(http.serve_connection(io, service).into_owned())
            .await;
        if let Err(error) = result {
            debug!(%error, "connection ended");
        }
    }

    /// Removes the route prefix from the path of `request`. Redirects from the prefix itself, so that pages can have relative links.
    fn without_prefix(&self, mut request: Request<Body>) -> Result<Request<Body>, Redirect> {
        let prefix = self.route_prefix.as_str();
        let asked = request
            .uri()
            .path_and_query()
            .map_or("", |asked| asked.as_str());
        match asked.strip_prefix(prefix) {
            Some(rest) if !prefix.is_empty() && rest.starts_with('/') => {
                if let Ok(uri) = rest.parse::<Uri>() {
                    *request.uri_mut() = uri;
                }
                Ok(request)
            }
            Some(rest) if !prefix.is_empty() && (rest.is_empty() || rest.starts_with('?')) => {
                Err(Redirect::permanent(&format!("{prefix}/{rest}")))
            }
            _ => Ok(request),
        }
    }

    async fn respond(
        &self,
        client: &Arc<Client>,
        peer: &Peer,
        request: Request<Incoming>,
    ) -> Response {
        client.record_progress();
        if let Some(clean) = path::cleaned(request.uri().path()) {
            let status = StatusCode::TEMPORARY_REDIRECT;
            return path::redirect(status, request.method(), request.uri(), &clean);
        }
        let mut request = match self.without_prefix(request.map(Body::new)) {
            Ok(request) => request,
            Err(redirect) => return redirect.into_response(),
        };
        let (path, is_preflight) = (request.uri().path(), access::is_preflight(&request));
        if matches!(path, "/-/healthy" | "/-/ready") && !is_preflight {
            return self.answer(request).await;
        }
        let has_limits = path != "/metrics";
        let configuration = self.configurations.current().await;
        let mut response = if access::exceeds_rate_limit(&configuration) {
            (StatusCode::TOO_MANY_REQUESTS, "Too Many Requests\n").into_response()
        } else if is_preflight {
            let Ok(response) = self.preflights.clone().oneshot(request).await;
            response
        } else {
            match access::admit(&configuration, &self.passwords, peer, request.headers()).await {
                Err(rejected) => rejected,
                Ok(caller) if self.demands_password && caller.lacks_password() => {
                    access::password_required()
                }
                Ok(caller) => {
                    let verdict = (self.gate)(request.uri().path(), &caller);
                    request.extensions_mut().insert(caller);
                    if let Err(denial) = verdict {
                        denial.into_response()
                    } else if has_limits {
                        self.answer_within_limits(client, request).await
                    } else {
                        self.answer(request).await
                    }
                }
            }
        };
        for (name, value) in &configuration.file.headers {
            if let (Ok(name), Ok(value)) =
                (name.parse::<HeaderName>(), HeaderValue::from_str(value))
            {
                response.headers_mut().insert(name, value);
            }
        }
        response
    }

    async fn answer_within_limits(&self, client: &Arc<Client>, request: Request<Body>) -> Response {
        let Some(_request) = client.begin_request() else {
            let busy = "more concurrent requests than --web.max-connections allows\n";
            return (StatusCode::SERVICE_UNAVAILABLE, busy).into_response();
        };
        let request = request.map(|body| {
            if body.is_end_stream() {
                body
            } else {
                Body::new(TimelyBody::new(
                    body,
                    client.begin_body(),
                    self.read_timeout,
                ))
            }
        });
        let response = self.answer(request).await;
        if response.body().size_hint().exact().is_some() {
            return response;
        }
        // A client that takes each part of a stream makes progress, even if the server has only short lines for minutes.
        let client = Arc::clone(client);
        response.map(|body| {
            Body::new(body.map_frame(move |frame| {
                client.record_progress();
                frame
            }))
        })
    }

    async fn answer(&self, request: Request<Body>) -> Response {
        let Ok(response) = self.router.clone().oneshot(request).await;
        response
    }
}
