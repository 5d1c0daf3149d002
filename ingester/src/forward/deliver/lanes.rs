//! The lanes of a round, which Prometheus calls shards. Each sends its requests one after the other.
use std::{collections::VecDeque, sync::Arc, time::Duration};

use model::{GroupKey, protocol::PUSH_SPREAD};
use tokio::{sync::mpsc, task::JoinSet, time::Instant};
use tracing::Instrument as _;

use super::{
    endpoint::Endpoint,
    packer::{Extent, Packer, Parcel, SentSample},
};
use crate::forward::decide::Mark;

/// However a round ends, dropping its lanes adds the marks of all that the receiver has got to the queue.
pub(crate) struct Lanes {
    endpoint: Arc<Endpoint>,
    inputs: Vec<mpsc::Sender<Parcel>>,
    tasks: JoinSet<Effort>,
    answered: mpsc::UnboundedReceiver<Parcel>,
    /// The last answered [`Parcel::n_excerpts`] of each lane.
    progress: Vec<usize>,
    /// The samples of the answered requests whose excerpts may have no marks yet.
    samples: VecDeque<Vec<SentSample>>,
    /// The marks of the excerpts after the first `n_marked`.
    marks: VecDeque<(GroupKey, Mark)>,
    n_marked: usize,
}

/// What the requests of a round have taken.
#[derive(Clone, Copy, Default)]
pub(crate) struct Effort {
    pub(crate) n_requests: usize,
    /// The sum of their durations.
    pub(crate) busy: Duration,
}

impl Lanes {
    pub(crate) fn start(endpoint: &Arc<Endpoint>, n_lanes: usize) -> Self {
        let queue = &endpoint.settings.remote.queue;
        let capacity = (queue.capacity / queue.max_samples_per_send).clamp(1, 1000) as usize;
        let (output, answered) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        let start = |_| {
            let (input, parcels) = mpsc::channel(capacity);
            tasks.spawn(run(Arc::clone(endpoint), parcels, output.clone()).in_current_span());
            input
        };
        Self {
            endpoint: Arc::clone(endpoint),
            inputs: (0..n_lanes).map(start).collect(),
            tasks,
            answered,
            progress: vec![0; n_lanes],
            samples: VecDeque::new(),
            marks: VecDeque::new(),
            n_marked: 0,
        }
    }

    /// Waits until the lanes have room for the requests that `packer` has ready. Returns false if a lane has given up.
    pub(crate) async fn send(&mut self, packer: &mut Packer) -> bool {
        self.marks.extend(packer.marks.drain(..));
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

    /// Waits for the last answers. Returns `None` unless the receiver has got everything.
    pub(crate) async fn finish(mut self) -> Option<Effort> {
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
        while let Ok(parcel) = self.answered.try_recv() {
            self.progress[parcel.lane] = parcel.n_excerpts;
            self.samples.push_back(parcel.samples);
        }
        let n_answered = self.progress.iter().copied().min().unwrap_or(0);
        let now = self.endpoint.now();
        for (group, mark) in self.marks.drain(..n_answered - self.n_marked) {
            self.endpoint.queue.state().marks.add(group, mark, now);
        }
        self.n_marked = n_answered;
        let is_marked = |all: &mut Vec<SentSample>| all.iter().all(|one| one.excerpt < n_answered);
        while self.samples.pop_front_if(is_marked).is_some() {}
    }
}

impl Drop for Lanes {
    /// Marks what the receiver has of unfinished excerpts, series by series.
    fn drop(&mut self) {
        self.add_marks();
        let now = self.endpoint.now();
        for (_, mark) in &mut self.marks {
            *mark = Mark::of(mark.since..mark.since);
        }
        let samples = self.samples.drain(..).flatten();
        for sent in samples.filter(|sent| sent.excerpt >= self.n_marked) {
            let (_, mark) = &mut self.marks[sent.excerpt - self.n_marked];
            match sent.extent {
                Extent::UpTo(slot) => mark.series.insert(sent.series, slot),
                // No record of the excerpt is due later.
                Extent::Only(one) => mark.records.insert(one.key(sent.series), now + PUSH_SPREAD),
            };
        }
        for (group, mark) in self.marks.drain(..) {
            self.endpoint.queue.state().marks.add(group, mark, now);
        }
    }
}

async fn run(
    endpoint: Arc<Endpoint>,
    mut parcels: mpsc::Receiver<Parcel>,
    answered: mpsc::UnboundedSender<Parcel>,
) -> Effort {
    let mut effort = Effort::default();
    while let Some(mut parcel) = parcels.recv().await {
        if let Some(batch) = parcel.batch.take() {
            let begun = Instant::now();
            if !endpoint.send(&batch).await {
                break;
            }
            endpoint.metrics.add_pending(batch.counts, -1);
            effort.n_requests += 1;
            effort.busy += begun.elapsed();
        }
        // Nobody listens only if the round was aborted.
        let _ = answered.send(parcel);
    }
    effort
}
