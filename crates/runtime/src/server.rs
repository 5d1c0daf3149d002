//! gRPC servers with the middleware that every role needs.
use std::{io, time::Duration};

use axum::{
    extract::{Request, State},
    middleware::{self, Next},
    response::Response,
};
use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;
use tower::limit::GlobalConcurrencyLimitLayer;
use tracing::Span;

use crate::{Callee, cut::Cut, net::Listener, trace::parent_of};

/// The number of concurrent gRPC calls; more are rejected with RESOURCE_EXHAUSTED.
const GRPC_CONCURRENCY: usize = 1024;
/// How long a gRPC call may take until its answer begins. By default, a query may take two minutes.
const GRPC_TIMEOUT: Duration = Duration::from_secs(300);
/// How often an open connection is probed.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
/// How long running calls may go on after shutdown.
const GRACE: Duration = Duration::from_millis(300);

/// Serves `routes` until `stop`, then gives running calls a short time to end and closes all streams.
///
/// Each call runs in a span whose parent is the caller's span. Calls above the limit are rejected at once, and so are
/// calls for another member than `own`.
///
/// # Errors
/// If the listener fails.
pub fn serve_grpc(
    listener: Box<dyn Listener>,
    own: Callee,
    routes: tonic::service::Routes,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<(), tonic::transport::Error>> {
    Box::pin(async move {
        // Connections run in tasks of their own, which would outlive the server.
        let cut = CancellationToken::new();
        let _cut_at_end = cut.clone().drop_guard();
        let incoming = futures::stream::unfold(listener, move |mut listener| {
            let cut = cut.clone();
            async move {
                let connection = Cut::new(listener.accept().await, cut);
                Some((Ok::<_, io::Error>(connection), listener))
            }
        });
        let check = middleware::from_fn_with_state(own, check_callee);
        let routes = routes.into_axum_router().layer(check).into();
        let server = tonic::transport::Server::builder()
            .trace_fn(span)
            .timeout(GRPC_TIMEOUT)
            .load_shed(true)
            .layer(GlobalConcurrencyLimitLayer::new(GRPC_CONCURRENCY))
            .layer(tower::util::MapResponseLayer::new(without_date))
            // A process that was paused finds many calls that their callers have given up.
            .http2_max_pending_accept_reset_streams(Some(GRPC_CONCURRENCY))
            .http2_keepalive_interval(Some(KEEP_ALIVE))
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(16 << 20)
            .add_routes(routes)
            .serve_with_incoming_shutdown(incoming, stop.clone().cancelled_owned());
        let overdue = async {
            stop.cancelled().await;
            tokio::time::sleep(GRACE).await;
        };
        tokio::select! {
            biased;
            served = server => served,
            () = overdue => Ok(()),
        }
    })
}

/// Refuses a call for another member before any handler sees it, and tells the caller whom it has reached.
async fn check_callee(State(own): State<Callee>, request: Request, next: Next) -> Response {
    let is_meant = Callee::read(request.headers()).is_none_or(|callee| callee.includes(&own));
    let mut response = if is_meant {
        next.run(request).await
    } else {
        tonic::Status::unavailable(format!("this is {own}")).into_http()
    };
    own.write(response.headers_mut());
    response
}

/// Keeps hyper from adding the date, which gRPC does not need: its size would change the course of simulations.
fn without_date<B>(mut response: http::Response<B>) -> http::Response<B> {
    let headers = response.headers_mut();
    headers.insert(http::header::DATE, http::HeaderValue::from_static(""));
    response
}

/// Returns the span of a call, a child of the caller's span.
fn span(request: &http::Request<()>) -> Span {
    let span = tracing::info_span!("rpc", method = request.uri().path());
    parent_of(&span, request.headers());
    span
}
