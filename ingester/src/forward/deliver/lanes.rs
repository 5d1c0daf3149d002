//! The lanes of a round, which Prometheus calls shards. Each sends its requests one after the other.
use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{Semaphore, mpsc},
    task::JoinSet,
    time::{Instant, timeout},
};
use tracing::Instrument as _;

use super::{
    endpoint::Endpoint,
    packer::{Packer, Parcel},
};
use crate::forward::decide::Answered;

/// Each lane waits this much longer for its turn than the one before it, and then sends without one.
const PATIENCE: Duration = Duration::from_millis(25);

/// However a round ends, dropping its lanes adds the marks of all that the receiver has got to the queue.
pub(crate) struct Lanes {
    endpoint: Arc<Endpoint>,
    inputs: Vec<mpsc::Sender<Parcel>>,
    tasks: JoinSet<Option<Duration>>,
    answers: mpsc::UnboundedReceiver<Parcel>,
    answered: Answered,
}

impl Lanes {
    /// The lanes take turns at `n_at_once` requests, and have more under way only if the receiver is slow.
    ///
    /// Each concurrent request leaves a connection open. With 50 from each ingester, eleven would take all that Prometheus accepts.
    pub(crate) fn start(endpoint: &Arc<Endpoint>, n_lanes: usize, n_at_once: usize) -> Self {
        let queue = &endpoint.settings.remote.queue;
        let capacity = (queue.capacity / queue.max_samples_per_send).clamp(1, 1000) as usize;
        let (output, answers) = mpsc::unbounded_channel();
        let mut answered = Answered::default();
        answered.lanes.resize(n_lanes, 0);
        let mut tasks = JoinSet::new();
        let turns = Arc::new(Semaphore::new(n_at_once));
        let start = |number| {
            let (input, parcels) = mpsc::channel(capacity);
            let lane = Lane {
                endpoint: Arc::clone(endpoint),
                turns: Arc::clone(&turns),
                patience: PATIENCE * number as u32,
            };
            tasks.spawn(lane.run(parcels, output.clone()).in_current_span());
            input
        };
        Self {
            endpoint: Arc::clone(endpoint),
            inputs: (0..n_lanes).map(start).collect(),
            tasks,
            answers,
            answered,
        }
    }

    /// Waits until the lanes have room for the requests that `packer` has ready. Returns false if a lane has given up.
    pub(crate) async fn send(&mut self, packer: &mut Packer) -> bool {
        self.answered.marks.extend(packer.marks.drain(..));
        self.add_marks();
        for parcel in packer.ready.drain(..) {
            if let Some(batch) = &parcel.batch {
                self.endpoint.metrics.add_pending(batch.counts, 1);
            }
            if self.inputs[parcel.lane].send(parcel).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Waits for the last answers. If the receiver has got everything, returns the sum of the durations of the requests, if there were any.
    pub(crate) async fn finish(mut self) -> Option<Option<Duration>> {
        self.inputs.clear();
        let lanes = std::mem::take(&mut self.tasks).join_all().await;
        let busy = lanes.into_iter().flatten().reduce(|a, b| a + b);
        self.add_marks();
        self.answered.marks.is_empty().then_some(busy)
    }

    fn add_marks(&mut self) {
        while let Ok(parcel) = self.answers.try_recv() {
            self.answered.lanes[parcel.lane] = parcel.n_excerpts;
            self.answered.samples.push_back(parcel.samples);
        }
        let now = self.endpoint.now();
        for (group, mark) in self.answered.whole() {
            self.endpoint.queue.state().marks.add(group, mark, now);
        }
    }
}

impl Drop for Lanes {
    fn drop(&mut self) {
        self.endpoint.metrics.clear_pending();
        self.add_marks();
        let now = self.endpoint.now();
        for (group, mark) in self.answered.partial(now) {
            self.endpoint.queue.state().marks.add(group, mark, now);
        }
    }
}

struct Lane {
    endpoint: Arc<Endpoint>,
    turns: Arc<Semaphore>,
    patience: Duration,
}

impl Lane {
    /// Returns the sum of the durations of its requests, if it had any.
    async fn run(
        self,
        mut parcels: mpsc::Receiver<Parcel>,
        answered: mpsc::UnboundedSender<Parcel>,
    ) -> Option<Duration> {
        let mut busy = None;
        while let Some(mut parcel) = parcels.recv().await {
            if let Some(batch) = parcel.batch.take() {
                let turn = timeout(self.patience, self.turns.acquire()).await;
                let begun = Instant::now();
                if !self.endpoint.send(&batch).await {
                    break;
                }
                // The request has left one more connection, which the other lanes may use.
                self.turns.add_permits(turn.is_err().into());
                self.endpoint.metrics.add_pending(batch.counts, -1);
                *busy.get_or_insert(Duration::ZERO) += begun.elapsed();
            }
            // Nobody listens only if the round was aborted.
            let _ = answered.send(parcel);
        }
        busy
    }
}
