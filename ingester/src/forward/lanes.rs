//! The lanes of a round, which Prometheus calls shards. Each sends its requests one after the other.
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use model::{GroupKey, Timestamp, protocol::PUSH_SPREAD};
use parking_lot::Mutex;
use tokio::{sync::mpsc, task::JoinSet, time::Instant};
use tracing::Instrument as _;

use super::{
    batch::Batch,
    endpoint::Endpoint,
    marks::{Mark, Single},
};

/// The next request of a lane.
pub(super) struct Parcel {
    pub(super) lane: usize,
    /// `None` if the lane has nothing to send.
    pub(super) batch: Option<Batch>,
    /// The number of parts of which the lane has nothing left after this request.
    pub(super) n_parts: usize,
    pub(super) samples: Vec<SentSample>,
}

/// A sample or an exemplar in a request. It gets a mark of its own if its round ends before the receiver has all of its part.
pub(super) struct SentSample {
    /// The number of the part in the round.
    pub(super) part: usize,
    /// The [hash](super::marks::series_hash) of its series.
    pub(super) series: u64,
    pub(super) extent: Extent,
}

/// What the receiver has of a series when it has a sample.
#[derive(Clone, Copy)]
pub(super) enum Extent {
    /// All samples up to this slot.
    UpTo(Timestamp),
    Only(Single),
}

/// What the receiver has answered in one lane.
#[derive(Default)]
struct Answered {
    /// The last [`Parcel::n_parts`].
    n_parts: usize,
    /// The samples of the requests whose parts may have no marks yet.
    samples: VecDeque<Vec<SentSample>>,
}

/// However a round ends, dropping its lanes adds the marks of all that the receiver has got to the queue.
pub(super) struct Lanes {
    endpoint: Endpoint,
    inputs: Vec<mpsc::Sender<Parcel>>,
    tasks: JoinSet<Effort>,
    answered: Arc<[Mutex<Answered>]>,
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
        let answered: Arc<[Mutex<Answered>]> = (0..n_lanes).map(|_| Mutex::default()).collect();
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
        let n_answered = self.answered.iter().map(|lane| lane.lock().n_parts).min();
        let n_new = n_answered.unwrap_or(0).saturating_sub(self.n_marked);
        let (mut marks, now) = (self.endpoint.queue.marks.lock(), self.endpoint.now());
        for (group, mark) in self.marks.drain(..n_new) {
            marks.add(group, mark, now);
        }
        self.n_marked += n_new;
        let is_marked =
            |samples: &mut Vec<SentSample>| samples.iter().all(|one| one.part < self.n_marked);
        for lane in &*self.answered {
            while lane.lock().samples.pop_front_if(is_marked).is_some() {}
        }
    }

    /// Marks what the receiver has of unfinished parts.
    fn add_partial_marks(&mut self) {
        let (mut partial, now) = (BTreeMap::<usize, Mark>::new(), self.endpoint.now());
        for lane in &*self.answered {
            for sent in lane.lock().samples.drain(..).flatten() {
                let Some(index) = sent.part.checked_sub(self.n_marked) else {
                    continue;
                };
                let (mark, series) = (partial.entry(index).or_default(), sent.series);
                match sent.extent {
                    Extent::UpTo(slot) => mark.series.insert(series, slot),
                    // No record of the part is due later.
                    Extent::Only(one) => mark.records.insert(one.key(series), now + PUSH_SPREAD),
                };
            }
        }
        let mut marks = self.endpoint.queue.marks.lock();
        for (index, mut mark) in partial {
            let (group, whole) = &self.marks[index];
            (mark.since, mark.until) = (whole.since, whole.since);
            mark.scraped_until = whole.scraped_until.filter(|end| *end < whole.since);
            marks.add(*group, mark, now);
        }
    }
}

impl Drop for Lanes {
    fn drop(&mut self) {
        self.add_marks();
        self.add_partial_marks();
    }
}

async fn run(
    endpoint: Endpoint,
    mut parcels: mpsc::Receiver<Parcel>,
    answered: Arc<[Mutex<Answered>]>,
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
        let mut answered = answered[parcel.lane].lock();
        answered.n_parts = parcel.n_parts;
        answered.samples.push_back(parcel.samples);
    }
    effort
}
