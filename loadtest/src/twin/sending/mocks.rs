//! The server that one system talks to: service discovery, the pages of the pods, and the proxy before its receiver.
use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Router,
    extract::{Path, State},
    http::{HeaderMap, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
    routing::{get, post},
};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet, time::sleep};

use super::{
    outside::{Job, Outside, Reply},
    receiver::Receiver,
    settings::Settings,
};

/// The time between two checks of whether a pod still hangs.
const HANG_POLL: Duration = Duration::from_millis(200);

/// The server, which ends when this is dropped.
pub(super) struct Mocks {
    pub(super) address: SocketAddr,
    _server: JoinSet<std::io::Result<()>>,
}

struct Context {
    address: SocketAddr,
    outside: Outside,
    settings: Settings,
    receiver: Arc<Receiver>,
    /// The last reply at each path.
    served: Mutex<HashMap<String, Served>>,
}

struct Served {
    /// The Unix time in milliseconds.
    at: i64,
    reply: Reply,
}

#[derive(Deserialize)]
struct Target {
    job: Job,
    pod: u32,
}

impl Mocks {
    pub(super) async fn start(
        outside: Outside,
        settings: Settings,
        receiver: Arc<Receiver>,
    ) -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let context = Context {
            address,
            outside,
            settings,
            receiver,
            served: Mutex::default(),
        };
        let router = Router::new()
            .route("/pods/{job}", get(pods))
            .route("/pages/{job}/{pod}/{revision}", get(page))
            .route("/write", post(write))
            .with_state(Arc::new(context));
        let mut server = JoinSet::new();
        server.spawn(axum::serve(listener, router).into_future());
        Ok(Self {
            address,
            _server: server,
        })
    }
}

impl Context {
    /// Repeats a reply for half an interval, so that all replicas store the same for a scrape.
    fn reply(&self, path: &str, target: &Target) -> Reply {
        let now = crate::now().as_millis();
        let lifetime = i64::from(self.settings.interval(target.job)) * 1000 / 2;
        let mut served = self.served.lock().expect("no holder of the lock panics");
        served.retain(|own, last| own != path || now - last.at < lifetime);
        let fresh = || Served {
            at: now,
            reply: self.outside.reply(target.job, target.pod, now),
        };
        served
            .entry(path.to_owned())
            .or_insert_with(fresh)
            .reply
            .clone()
    }

    fn is_hanging(&self, target: &Target) -> bool {
        let reply = self
            .outside
            .reply(target.job, target.pod, crate::now().as_millis());
        matches!(reply, Reply::Hanging)
    }
}

async fn pods(State(context): State<Arc<Context>>, Path(job): Path<Job>) -> Response {
    let group =
        |pod| json!({"targets": [context.address], "labels": {"instance": format!("pod-{pod}")}});
    let groups = Value::from_iter(context.outside.pods(job).map(group));
    (
        [(header::CONTENT_TYPE, "application/json")],
        groups.to_string(),
    )
        .into_response()
}

async fn page(
    State(context): State<Arc<Context>>,
    Path(target): Path<Target>,
    uri: Uri,
) -> Response {
    match context.reply(uri.path(), &target) {
        Reply::Page(page) => {
            ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], page).into_response()
        }
        Reply::Gone => StatusCode::SERVICE_UNAVAILABLE.into_response(),
        Reply::Hanging => {
            while context.is_hanging(&target) {
                sleep(HANG_POLL).await;
            }
            StatusCode::SERVICE_UNAVAILABLE.into_response()
        }
    }
}

async fn write(State(context): State<Arc<Context>>, headers: HeaderMap, body: Bytes) -> Response {
    if context.outside.has_outage() {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    }
    let answer = context.receiver.forward(&headers, body).await;
    answer.unwrap_or_else(|error| (StatusCode::BAD_GATEWAY, format!("{error:#}")).into_response())
}
