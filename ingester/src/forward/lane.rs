//! Takes groups of a round one after the other, and sends their rows in order. Prometheus calls this a shard.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use model::{Exemplar, GroupKey, GroupSlice, Labels, Millis, TimeRange, is_stale_nan};
use parking_lot::Mutex;
use remote::{Entry, Version};
use runtime::Chain;
use tokio::task::JoinSet;
use tracing::{Instrument as _, warn};
use tsdb::TsdbError;

use super::{
    Forwarding,
    batch::{Batch, BatchBuilder},
    endpoint::Endpoint,
    metadata::MetadataIndex,
    rows::{Marks, Point, points},
};

/// How much older than the slot of its sample an exemplar may be.
const MAX_EXEMPLAR_AGE: Millis = Millis::from_seconds(300);

/// The groups that the lanes of a queue send for one range of slots.
pub(super) struct Round {
    forwarding: Arc<Forwarding>,
    endpoint: Endpoint,
    slots: TimeRange,
    marks: Arc<Marks>,
    /// The groups that no lane has taken yet.
    groups: Mutex<BTreeSet<GroupKey>>,
    exemplars: BTreeMap<Labels, Vec<Exemplar>>,
    /// The metadata of pushed series, if it travels with the samples.
    pushed_metadata: Option<Arc<MetadataIndex>>,
}

/// How much a lane has done.
#[derive(Default)]
pub(super) struct LaneStats {
    pub(super) n_requests: usize,
    /// The most samples that it has read at once.
    pub(super) largest_group: usize,
}

struct Lane {
    round: Arc<Round>,
    /// The group of which more is to be read.
    unread: Option<GroupKey>,
    part: Option<Part>,
    builder: BatchBuilder,
    ready: Vec<Batch>,
    /// The group of the last entry, and the number of its rows in the current request.
    last_group: Option<(GroupKey, usize)>,
    /// The same at the end of the previous request.
    previous: Option<(GroupKey, usize)>,
    stats: LaneStats,
}

/// The samples of a group that were read together.
struct Part {
    slice: GroupSlice,
    /// The labels under which each series is sent.
    labels: Vec<Option<Labels>>,
    metadata: Option<Arc<MetadataIndex>>,
    points: std::vec::IntoIter<Point>,
    last_row: Option<u32>,
}

impl Round {
    pub(super) fn new(
        forwarding: Arc<Forwarding>,
        endpoint: Endpoint,
        slots: TimeRange,
        marks: Arc<Marks>,
        groups: Mutex<BTreeSet<GroupKey>>,
    ) -> Self {
        let remote = &endpoint.settings.remote;
        let exemplars = forwarding
            .storage
            .exemplars
            .as_ref()
            .filter(|_| remote.send_exemplars);
        let times = TimeRange::at(slots.start() - MAX_EXEMPLAR_AGE)
            .union(TimeRange::at(slots.end() + MAX_EXEMPLAR_AGE));
        let pushed = || {
            MetadataIndex::new(
                forwarding
                    .targets
                    .metadata_store()
                    .pushed()
                    .into_iter()
                    .map(Arc::new)
                    .collect(),
            )
        };
        Self {
            exemplars: exemplars
                .map(|all| all.select(&[Vec::new()], times))
                .unwrap_or_default(),
            pushed_metadata: (remote.message == Version::V2).then(pushed),
            forwarding,
            endpoint,
            slots,
            marks,
            groups,
        }
    }

    fn part(&self, slice: GroupSlice) -> Part {
        let metadata = self.pushed_metadata.as_ref().map(|pushed| {
            match self.forwarding.targets.get(slice.group) {
                Some(target) => MetadataIndex::new(target.metadata().to_vec()),
                None => Arc::clone(pushed),
            }
        });
        Part {
            labels: slice
                .series
                .iter()
                .map(|series| self.endpoint.settings.labels(&series.labels))
                .collect(),
            points: points(&slice, self.slots.start(), &self.marks).into_iter(),
            metadata,
            slice,
            last_row: None,
        }
    }

    /// Returns the exemplars of `series` from the sample before `point` up to it.
    fn exemplars(&self, series: &Labels, point: &Point) -> &[Exemplar] {
        let all = self.exemplars.get(series).map_or(&[][..], Vec::as_slice);
        let until = |at| all.partition_point(|exemplar| exemplar.at <= at);
        all.get(until(point.previous)..until(point.sample.at))
            .unwrap_or_default()
    }
}

/// Returns when `round` has no groups left, and the receiver has accepted or refused those of this lane.
pub(super) async fn run(round: &Arc<Round>) -> LaneStats {
    let mut lane = Lane {
        round: Arc::clone(round),
        unread: None,
        part: None,
        builder: BatchBuilder::new(round.endpoint.settings.encoder()),
        ready: Vec::new(),
        last_group: None,
        previous: None,
        stats: LaneStats::default(),
    };
    let mut requests = JoinSet::new();
    loop {
        let has_more;
        (has_more, lane) = round.forwarding.compute(move || (lane.fill(), lane)).await;
        for batch in lane.ready.drain(..) {
            while batch.is_dependent && requests.join_next().await.is_some() {}
            requests.spawn(round.endpoint.admit(batch).await.in_current_span());
            lane.stats.n_requests += 1;
        }
        match has_more {
            Ok(true) => {}
            Ok(false) => break,
            Err(error) => {
                warn!(error = %Chain(&error), "reading samples for remote write failed");
                tokio::time::sleep(Duration::from_secs(5)).await;
            }
        }
    }
    requests.join_all().await;
    lane.stats
}

impl Lane {
    /// Prepares requests with about `capacity` samples. Returns false if they are the last ones.
    fn fill(&mut self) -> Result<bool, TsdbError> {
        let round = Arc::clone(&self.round);
        let remote = &round.endpoint.settings.remote;
        while (self.ready.len() as i64)
            < (remote.queue.capacity / remote.queue.max_samples_per_send).max(1)
        {
            if let Some(mut part) = self.part.take() {
                if self.encode(&mut part) {
                    self.ready.extend(self.builder.take());
                    self.previous = self.last_group.take();
                    self.part = Some(part);
                }
                continue;
            }
            self.unread = self.unread.or_else(|| round.groups.lock().pop_first());
            let Some(group) = self.unread else {
                self.ready.extend(self.builder.take());
                return Ok(false);
            };
            let (slice, is_last) = if group.is_pushed() {
                round
                    .forwarding
                    .read_pushed(&round.endpoint.queue, group, round.slots)?
            } else {
                (round.forwarding.storage.db.tail(group, round.slots)?, true)
            };
            self.unread.take_if(|_| is_last);
            self.part = slice.map(|slice| round.part(slice));
            self.stats.largest_group = self
                .stats
                .largest_group
                .max(self.part.as_ref().map_or(0, |part| part.points.len()));
        }
        Ok(true)
    }

    /// Moves samples of `part` into the request. Returns true if that is full.
    fn encode(&mut self, part: &mut Part) -> bool {
        let Endpoint {
            settings, metrics, ..
        } = &self.round.endpoint;
        let (oldest, group) = (
            settings.oldest(self.round.forwarding.node.now()),
            part.slice.group,
        );
        for point in &mut part.points {
            let series = &part.slice.series[point.series as usize];
            let histogram = series.histograms.get(point.index as usize);
            if histogram.is_some() && !settings.sends_histograms() {
                continue;
            }
            if settings.remote.message == Version::V1
                && histogram.is_some_and(|native| native.has_custom_buckets())
            {
                metrics.custom_buckets.inc();
                continue;
            }
            let labels = part.labels[point.series as usize].as_ref();
            let Some(labels) = labels.filter(|_| point.sample.at >= oldest) else {
                let dropped = if labels.is_some() {
                    &metrics.too_old
                } else {
                    &metrics.relabeled
                };
                dropped[usize::from(histogram.is_some())].inc();
                continue;
            };
            let entry = Entry {
                labels,
                sample: point.sample,
                histogram: histogram
                    .filter(|_| !is_stale_nan(point.sample.value))
                    .map(|native| &**native),
                start: series.starts.get(point.index as usize).copied(),
                exemplars: self.round.exemplars(&series.labels, &point),
                metadata: part
                    .metadata
                    .as_ref()
                    .and_then(|index| index.of(series.labels.metric_name())),
            };
            let begins_row = part.last_row.replace(point.row) != Some(point.row);
            let n_rows = |of: Option<(GroupKey, usize)>| {
                of.filter(|(other, _)| *other == group)
                    .map(|(_, n_rows)| n_rows)
            };
            // The parts of one row have different series, so they travel side by side.
            self.builder.batch.is_dependent |=
                n_rows(self.previous).is_some_and(|n_before| begins_row || n_before > 1);
            self.last_group = Some((
                group,
                n_rows(self.last_group).map_or(1, |n| n + usize::from(begins_row)),
            ));
            self.builder.add(&entry, begins_row);
            if self
                .builder
                .is_full(settings.remote.queue.max_samples_per_send as usize)
            {
                return true;
            }
        }
        false
    }
}
