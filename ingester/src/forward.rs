//! Sends all samples to the receivers of `remote_write`. The storage is the queue, so scrapes never wait for a receiver.
//!
//! ```text
//! sender: whose turn -> round: groups -> reader: chunks -> packer: requests by series -> lanes -> endpoint
//!    └ exchange, takeover  │              └ scraped, pushed, journal, question            └ marks
//!                          ├ learning, announcing: shared series, families
//!                          └ leader: survey, loan
//! ```
//!
//! `docs/internals/replication/sending.md` has the protocol, and `docs/guides/remote-write.md` what users can rely on.
mod announcing;
mod arrivals;
mod batch;
mod chunk;
mod endpoint;
mod exchange;
mod families;
mod idle;
mod journal;
mod keys;
mod lanes;
mod leader;
mod learning;
mod lent_part;
mod listing;
mod loan;
mod marks;
mod metadata;
mod metrics;
mod news;
mod open_overflow;
mod other_replicas;
mod packer;
mod peers;
mod plan;
mod position;
mod pushed;
mod pushed_member;
mod question;
mod queue;
mod reader;
mod relatives;
mod removed;
mod round;
mod scraped;
mod sender;
mod service;
mod settings;
mod shared_series;
mod slot_set;
mod survey;
mod takeover;
mod unread;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use futures::future::join_all;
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

use self::{
    arrivals::OpenPushes, open_overflow::OpenOverflow, queue::Queue, removed::RemovedTargets,
    sender::Sender, settings::QueueSettings,
};
pub(crate) use self::{
    arrivals::Order,
    metrics::ForwardMetrics,
    open_overflow::HeldRow,
    other_replicas::{LastRows, OtherReplicas},
    service::Service,
};
use crate::{node::Node, storage::Storage, targets::Targets};

/// How long a sender that is stopped may take to finish its requests, so that nothing is repeated.
const GRACE: Duration = Duration::from_secs(6);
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
    pub(crate) open_overflow: OpenOverflow,
    pub(crate) removed_targets: RemovedTargets,
    n_loans: AtomicU64,
    /// Keeps reading and encoding to one core, however far the queues are behind.
    core: Semaphore,
    stopping: CancellationToken,
    stopped: CancellationToken,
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
            open_overflow: OpenOverflow::default(),
            removed_targets: RemovedTargets::default(),
            n_loans: AtomicU64::new(0),
            core: Semaphore::new(1),
            stopping: CancellationToken::new(),
            stopped: CancellationToken::new(),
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
        for (name, own) in &settings {
            if let Some((_, queue)) = removed.remove(name) {
                queue.undelete();
                queues.insert(name.clone(), queue);
            }
            let open = || Arc::new(Queue::open(name, &self.storage, self.node.now()));
            let queue = queues.entry(name.clone()).or_insert_with(open);
            queue.set_sends_exemplars(own.remote.send_exemplars);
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

    /// Runs a sender for each queue until `stop`, or until [`Self::stop`].
    pub(crate) async fn run(
        self: Arc<Self>,
        replicas: Arc<dyn OtherReplicas>,
        stop: CancellationToken,
    ) -> Result<(), TaskError> {
        let stopped = self.stopped.clone().drop_guard();
        let mut changes = self.settings.subscribe();
        let mut running = BTreeMap::<String, Running>::new();
        loop {
            let wanted = changes.borrow_and_update().clone();
            let outdated =
                running.extract_if(.., |name, one| wanted.get(name) != Some(&one.settings));
            join_all(Vec::from_iter(outdated.map(|(_, one)| one.finish()))).await;
            for (name, settings) in wanted {
                let queue = self.queues.read().get(&name).cloned();
                if let Some(queue) = queue {
                    running
                        .entry(name)
                        .or_insert_with(|| Running::start(&self, &replicas, queue, settings));
                }
            }
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                () = self.stopping.cancelled() => break,
                _ = changes.changed() => {}
            }
        }
        join_all(running.into_values().map(Running::finish)).await;
        join_all(self.all_queues().iter().map(|queue| self.hand_over(queue))).await;
        drop(stopped);
        stop.cancelled().await;
        Ok(())
    }

    /// Returns when the senders have ended, and the other ingesters know what they have sent.
    pub(crate) async fn stop(&self) {
        self.stopping.cancel();
        self.stopped.cancelled().await;
    }

    fn coverage_version(&self) -> u64 {
        self.storage.coverage().current(self.node.now()).0
    }

    fn all_queues(&self) -> Vec<Arc<Queue>> {
        self.queues.read().values().cloned().collect()
    }

    /// Runs blocking `work` when no other work of the queues does.
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let _core = self.core.acquire().await;
        self.node.offload().run(work).await
    }
}

impl Running {
    fn start(
        forwarding: &Arc<Forwarding>,
        replicas: &Arc<dyn OtherReplicas>,
        queue: Arc<Queue>,
        settings: QueueSettings,
    ) -> Self {
        let (stop, span) = (
            CancellationToken::new(),
            info_span!("remote write", remote_name = queue.name),
        );
        let sender = Sender::new(forwarding, replicas, queue, settings.clone(), stop.clone()).run();
        let task = AbortOnDropHandle::new(tokio::spawn(sender.instrument(span)));
        Self {
            settings,
            stop,
            task,
        }
    }

    async fn finish(mut self) {
        self.stop.cancel();
        if tokio::time::timeout(GRACE, &mut self.task).await.is_err() {
            self.task.abort();
            // Its metrics must be gone before those of its successor appear.
            let _ = self.task.await;
        }
    }
}
