//! Sends all samples to the receivers of `remote_write`. The storage is the queue, so scrapes never wait for a receiver.
//!
//! ```text
//! exchange: positions and coverage -> sender: whose turn -> lanes: groups -> rows: entries -> batches -> endpoint
//! ```
//!
//! [`coverage::Forward`] decides who sends what. `docs/guides/remote-write.md` has what users can rely on.
mod batch;
mod endpoint;
mod exchange;
mod idle;
mod lane;
mod late;
mod metadata;
mod metrics;
mod position;
mod queue;
mod rows;
mod sender;
mod settings;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::Millis;
use parking_lot::{Mutex, RwLock};
use proto::v1;
use runtime::TaskError;
use tokio::{
    sync::{Semaphore, watch},
    time::Instant,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use tracing::{Instrument as _, info_span, warn};

pub(crate) use self::{exchange::Service, metrics::ForwardMetrics};
use self::{late::OpenPushes, queue::Queue, sender::Sender, settings::QueueSettings};
use crate::{node::Node, storage::Storage, targets::Targets};

/// How long a sender that is stopped may take to finish its round, so that nothing is repeated.
const GRACE: Duration = Duration::from_secs(3);
/// For how long the failure of a request is reported.
const ERROR_LIFETIME: Millis = Millis::from_seconds(60);
/// A queue that returns within this time continues where it was removed.
const KEPT_AFTER_REMOVAL: Duration = Duration::from_secs(300);

/// The queues of an ingester.
pub(crate) struct Forwarding {
    node: Arc<Node>,
    storage: Arc<Storage>,
    targets: Targets,
    metrics: ForwardMetrics,
    /// Whether no queue is opened. Saved positions stay as they are.
    is_held: bool,
    settings: watch::Sender<BTreeMap<String, QueueSettings>>,
    queues: RwLock<BTreeMap<String, Arc<Queue>>>,
    /// The queues that reloads have removed, with the times of those.
    removed: Mutex<BTreeMap<String, (Instant, Arc<Queue>)>>,
    open_pushes: OpenPushes,
    /// Keeps reading and encoding to one core, however far the queues are behind.
    core: Semaphore,
}

/// The task of a [`Sender`].
struct Running {
    settings: QueueSettings,
    stop: CancellationToken,
    task: AbortOnDropHandle<()>,
}

impl Forwarding {
    pub(crate) fn new(
        node: &Arc<Node>,
        storage: &Arc<Storage>,
        targets: &Targets,
        metrics: ForwardMetrics,
        is_held: bool,
    ) -> Arc<Self> {
        Arc::new(Self {
            node: Arc::clone(node),
            storage: Arc::clone(storage),
            targets: targets.clone(),
            metrics,
            is_held,
            settings: watch::Sender::default(),
            queues: RwLock::default(),
            removed: Mutex::default(),
            open_pushes: OpenPushes::default(),
            core: Semaphore::new(1),
        })
    }

    /// Applies `config`. Queues that keep their names keep their positions. Reads and writes a few keys of the store.
    pub(crate) fn configure(&self, config: &config::Config) {
        let settings = QueueSettings::of(config);
        if self.is_held {
            for name in settings.keys() {
                warn!(
                    remote_name = name,
                    "remote write is held back by --shadow; --shadow.remote-write lets it send"
                );
            }
            return;
        }
        let mut queues = self.queues.write();
        let mut removed = self.removed.lock();
        removed.retain(|_, (at, _)| at.elapsed() < KEPT_AFTER_REMOVAL);
        for (name, queue) in queues.extract_if(.., |name, _| !settings.contains_key(name)) {
            queue.delete();
            removed.insert(name, (Instant::now(), queue));
        }
        for name in settings.keys() {
            if let Some((_, queue)) = removed.remove(name) {
                queue.undelete(&self.storage.state);
            }
            let open = || Arc::new(Queue::open(name, &self.storage.state, self.node.now()));
            queues.entry(name.clone()).or_insert_with(open);
        }
        self.settings.send_replace(settings);
    }

    pub(crate) fn status(&self) -> Vec<v1::QueueStatus> {
        let recently = self.node.now() - ERROR_LIFETIME;
        let status = |queue: &Arc<Queue>| {
            let error = queue
                .last_error
                .lock()
                .clone()
                .filter(|(at, _)| *at > recently);
            Some(v1::QueueStatus {
                name: queue.name.clone(),
                url: fetch::without_password(&self.settings.borrow().get(&queue.name)?.remote.url),
                sent_until_millis: queue.sent_until.lock().as_millis(),
                error: error.unwrap_or_default().1,
            })
        };
        self.queues.read().values().filter_map(status).collect()
    }

    /// Runs a sender for each queue until `stop`.
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) -> Result<(), TaskError> {
        let (mut changes, mut running) = (
            self.settings.subscribe(),
            BTreeMap::<String, Running>::new(),
        );
        loop {
            let is_last = stop.is_cancelled();
            let mut wanted = changes.borrow_and_update().clone();
            wanted.retain(|_, _| !is_last);
            let outdated =
                running.extract_if(.., |name, one| wanted.get(name) != Some(&one.settings));
            let outdated = Vec::from_iter(outdated.map(|(_, one)| one.finish()));
            futures::future::join_all(outdated).await;
            if is_last {
                return Ok(());
            }
            for (name, settings) in wanted {
                let queue = self.queues.read().get(&name).cloned();
                if let Some(queue) = queue {
                    running
                        .entry(name)
                        .or_insert_with(|| self.start(queue, settings));
                }
            }
            stop.run_until_cancelled(changes.changed()).await;
        }
    }

    fn start(self: &Arc<Self>, queue: Arc<Queue>, settings: QueueSettings) -> Running {
        let (stop, span) = (
            CancellationToken::new(),
            info_span!("remote write", remote_name = queue.name),
        );
        let sender = Sender::new(self, queue, settings.clone()).run(stop.clone());
        let task = AbortOnDropHandle::new(tokio::spawn(sender.instrument(span)));
        Running {
            settings,
            stop,
            task,
        }
    }

    /// Runs blocking `work` when no other work of the queues does.
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let _core = self.core.acquire().await;
        self.node.offload().run(work).await
    }
}

impl Running {
    async fn finish(mut self) {
        self.stop.cancel();
        if tokio::time::timeout(GRACE, &mut self.task).await.is_err() {
            self.task.abort();
            // Its metrics must be gone before those of its successor appear.
            let _ = self.task.await;
        }
    }
}
