//! The lanes of a round, which Prometheus calls shards. Each sends its requests one after the other.
use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use model::GroupKey;
use tokio::{sync::mpsc, task::JoinSet, time::Instant};
use tracing::Instrument as _;

use super::{batch::Batch, endpoint::Endpoint, marks::Mark};

/// The next request of a lane.
pub(super) struct Parcel {
    pub(super) lane: usize,
    /// `None` if the lane has nothing to send.
    pub(super) batch: Option<Batch>,
    /// The number of parts of which the lane has nothing left after this request.
    pub(super) n_parts: usize,
}

/// However a round ends, dropping its lanes adds the marks of all that the receiver has got to the queue.
pub(super) struct Lanes {
    endpoint: Endpoint,
    inputs: Vec<mpsc::Sender<Parcel>>,
    tasks: JoinSet<Effort>,
    /// For each lane, the last [`Parcel::n_parts`] that the receiver has answered.
    answered: Arc<[AtomicUsize]>,
    /// The marks of the parts after the first `n_marked`.
    marks: VecDeque<(GroupKey, Mark)>,
    n_marked: usize,
}

/// What the requests of a round have taken.
#[derive(Clone, Copy, Default)]
pub(super) struct Effort {
    pub(super) n_requests: usize,
    /// The sum of their durations.
    pub(super) busy: Duration,
}

impl Lanes {
    pub(super) fn start(endpoint: &Endpoint, n_lanes: usize) -> Self {
        let queue = &endpoint.settings.remote.queue;
        let capacity = (queue.capacity / queue.max_samples_per_send).clamp(1, 1000) as usize;
        let answered: Arc<[AtomicUsize]> = (0..n_lanes).map(|_| AtomicUsize::new(0)).collect();
        let mut tasks = JoinSet::new();
        let start = |_| {
            let (input, parcels) = mpsc::channel(capacity);
            tasks.spawn(run(endpoint.clone(), parcels, Arc::clone(&answered)).in_current_span());
            input
        };
        Self {
            endpoint: endpoint.clone(),
            inputs: (0..n_lanes).map(start).collect(),
            tasks,
            answered,
            marks: VecDeque::new(),
            n_marked: 0,
        }
    }

    /// Waits until the lanes have room for `parcels`. `marks` are those of the next parts. Returns false if a lane has given up.
    pub(super) async fn send(
        &mut self,
        parcels: Vec<Parcel>,
        marks: Vec<(GroupKey, Mark)>,
    ) -> bool {
        self.marks.extend(marks);
        self.add_marks();
        for parcel in parcels {
            if let Some(batch) = &parcel.batch {
                self.endpoint.metrics.add_pending(batch.counts, 1);
            }
            if self.inputs[parcel.lane].send(parcel).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Waits for the last answers. Returns `None` unless the receiver has got everything.
    pub(super) async fn finish(mut self) -> Option<Effort> {
        self.inputs.clear();
        let mut all = Effort::default();
        for effort in std::mem::take(&mut self.tasks).join_all().await {
            all.n_requests += effort.n_requests;
            all.busy += effort.busy;
        }
        self.add_marks();
        self.marks.is_empty().then_some(all)
    }

    fn add_marks(&mut self) {
        let n_answered = self.answered.iter().map(|n| n.load(Relaxed)).min();
        let n_new = n_answered.unwrap_or(0).saturating_sub(self.n_marked);
        let (mut marks, now) = (self.endpoint.queue.marks.lock(), self.endpoint.now());
        for (group, mark) in self.marks.drain(..n_new) {
            marks.add(group, mark, now);
        }
        self.n_marked += n_new;
    }
}

impl Drop for Lanes {
    fn drop(&mut self) {
        self.add_marks();
    }
}

async fn run(
    endpoint: Endpoint,
    mut parcels: mpsc::Receiver<Parcel>,
    answered: Arc<[AtomicUsize]>,
) -> Effort {
    let mut effort = Effort::default();
    while let Some(parcel) = parcels.recv().await {
        if let Some(batch) = parcel.batch {
            let begun = Instant::now();
            if !endpoint.send(&batch).await {
                break;
            }
            endpoint.metrics.add_pending(batch.counts, -1);
            effort.n_requests += 1;
            effort.busy += begun.elapsed();
        }
        answered[parcel.lane].store(parcel.n_parts, Relaxed);
    }
    effort
}
