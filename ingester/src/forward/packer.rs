//! Turns chunks into requests. Each series stays in one lane, which keeps its samples in order.
use std::{borrow::Cow, sync::Arc};

use foldhash::HashMap;
use model::{Exemplar, GroupKey, GroupSlice, Labels, Sample, Timestamp, is_stale_nan};
use remote::{Entry, Version};

use super::{
    Forwarding,
    batch::{Batch, BatchBuilder},
    chunk::{Part, Point},
    endpoint::Endpoint,
    lanes::{Extent, Parcel, SentSample},
    marks::{Mark, Single, series_hash},
    metadata::MetadataIndex,
};

pub(super) struct Packer {
    forwarding: Arc<Forwarding>,
    endpoint: Endpoint,
    /// The metadata of pushed series, if it travels with the samples.
    pushed_metadata: Option<Arc<MetadataIndex>>,
    may_repeat: bool,
    lanes: Vec<BatchBuilder>,
    /// The samples in the open request of each lane.
    samples: Vec<Vec<SentSample>>,
    sources: Vec<Source>,
    points: std::vec::IntoIter<Point>,
    /// The number of parts that are in requests.
    n_packed: usize,
    /// Numbers the runs of entries that a refused request is first divided into.
    row: u64,
    last_row: (u32, u32, bool),
    pub(super) ready: Vec<Parcel>,
    /// The mark of each part, in order, as far as they were not taken.
    pub(super) marks: Vec<(GroupKey, Mark)>,
}

/// The series of a part.
struct Source {
    slice: GroupSlice,
    /// `None` for series that relabeling drops.
    routes: Vec<Option<Route>>,
    exemplars: HashMap<Labels, Vec<Exemplar>>,
    metadata: Option<Arc<MetadataIndex>>,
}

/// How a series is sent.
struct Route {
    /// The labels after `write_relabel_configs`, or `None` if there are no such rules.
    relabeled: Option<Labels>,
    /// The hash of the labels before relabeling.
    series: u64,
    lane: u16,
    /// Whether it describes the scrape, like `up`. Another target often shares either only these series or only the others.
    is_report: bool,
}

impl Packer {
    pub(super) fn new(
        forwarding: Arc<Forwarding>,
        endpoint: Endpoint,
        n_lanes: usize,
        may_repeat: bool,
    ) -> Self {
        let pushed = || {
            let all = forwarding.targets.metadata_store().pushed();
            MetadataIndex::new(all.into_iter().map(Arc::new).collect())
        };
        let builder = || BatchBuilder::new(endpoint.settings.encoder());
        Self {
            pushed_metadata: (endpoint.settings.remote.message == Version::V2).then(pushed),
            lanes: std::iter::repeat_with(builder).take(n_lanes).collect(),
            forwarding,
            endpoint,
            may_repeat,
            samples: std::iter::repeat_with(Vec::new).take(n_lanes).collect(),
            sources: Vec::new(),
            points: Vec::new().into_iter(),
            n_packed: 0,
            row: 0,
            last_row: (0, 0, false),
            ready: Vec::new(),
            marks: Vec::new(),
        }
    }

    /// Returns true if the last chunk is in requests.
    pub(super) const fn is_idle(&self) -> bool {
        self.sources.is_empty()
    }

    /// Begins a chunk. The samples of several parts are sent in the order of their times.
    pub(super) fn begin(&mut self, parts: Vec<Part>) {
        let mut points = Vec::new();
        for (part, number) in parts.into_iter().zip(0..) {
            if number == 0 {
                points = part.points;
            } else {
                points.extend(part.points.iter().map(|point| Point {
                    part: number,
                    ..*point
                }));
            }
            self.marks.push((part.slice.group, part.mark));
            let metadata = self.pushed_metadata.as_ref().map(|pushed| {
                match self
                    .forwarding
                    .targets
                    .get(GroupKey::for_target(part.slice.group.0))
                {
                    _ if !part.metadata.is_empty() => MetadataIndex::new(part.metadata),
                    Some(target) => MetadataIndex::new(target.metadata().to_vec()),
                    None => Arc::clone(pushed),
                }
            });
            let series = part.slice.series.iter();
            self.sources.push(Source {
                routes: series.map(|one| self.route(&one.labels)).collect(),
                slice: part.slice,
                exemplars: part.exemplars,
                metadata,
            });
        }
        if self.sources.len() > 1 {
            points.sort_by_key(|point| point.sample.at);
        }
        (self.points, self.row) = (points.into_iter(), self.row + 1);
    }

    fn route(&self, own: &Labels) -> Option<Route> {
        let relabeled = match self.endpoint.settings.labels(own)? {
            Cow::Borrowed(_) => None,
            Cow::Owned(labels) => Some(labels),
        };
        let (series, name) = (series_hash(own), own.metric_name());
        Some(Route {
            lane: match self.lanes.len() as u64 {
                1 => 0,
                // Series that share a lane when all are in use share one with any number of lanes. A sender that repeats rows relies on that.
                n_lanes => {
                    let hash = relabeled.as_ref().map_or(series, series_hash);
                    (hash % self.endpoint.settings.max_lanes() % n_lanes) as u16
                }
            },
            is_report: name == "up" || name.starts_with("scrape_"),
            relabeled,
            series,
        })
    }

    /// Moves samples of the chunk into requests, until one is full or the chunk has ended.
    pub(super) fn pack(&mut self) {
        let oldest = self.endpoint.settings.oldest(self.forwarding.node.now());
        while let Some(point) = self.points.next() {
            if let Some(lane) = self.add(point, oldest)
                && self.close_if_full(lane)
            {
                return;
            }
        }
        for source in std::mem::take(&mut self.sources) {
            for (series, exemplars) in source.exemplars {
                self.add_alone(&series, &exemplars, oldest);
            }
            self.n_packed += 1;
        }
    }

    /// Adds a sample to its request, with the exemplars of its series that are due. Returns its lane unless it is dropped.
    fn add(&mut self, point: Point, oldest: Timestamp) -> Option<usize> {
        let Endpoint {
            settings, metrics, ..
        } = &self.endpoint;
        let is_merged = self.sources.len() > 1;
        let source = &mut self.sources[point.part as usize];
        let series = &source.slice.series[point.series as usize];
        let histogram = series.histograms.get(point.index as usize);
        if histogram.is_some() && !settings.sends_histograms() {
            return None;
        }
        if settings.remote.message == Version::V1
            && histogram.is_some_and(|native| native.has_custom_buckets())
        {
            metrics.custom_buckets.inc();
            return None;
        }
        let route = source.routes[point.series as usize].as_ref();
        let Some(route) = route.filter(|_| point.sample.at >= oldest) else {
            let dropped = if route.is_some() {
                &metrics.too_old
            } else {
                &metrics.relabeled
            };
            dropped[usize::from(histogram.is_some())].inc();
            return None;
        };
        let exemplars = if source.exemplars.is_empty() || !(point.is_last || is_merged) {
            None
        } else if point.is_last {
            source.exemplars.remove(&series.labels)
        } else {
            // Another part may have later exemplars of the series before its last sample here.
            source.exemplars.get_mut(&series.labels).map(|all| {
                let n_earlier = all.partition_point(|one| one.at <= point.sample.at);
                all.drain(..n_earlier).collect()
            })
        };
        let exemplars: &[Exemplar] = exemplars.as_deref().unwrap_or_default();
        let metadata = source.metadata.as_ref();
        let entry = Entry {
            labels: route.relabeled.as_ref().unwrap_or(&series.labels),
            sample: point.sample,
            histogram: histogram
                .filter(|_| !is_stale_nan(point.sample.value))
                .map(|native| &**native),
            start: series.starts.get(point.index as usize).copied(),
            exemplars,
            metadata: metadata.and_then(|index| index.of(series.labels.metric_name())),
        };
        let row = (point.part, point.row, route.is_report);
        self.row += u64::from(std::mem::replace(&mut self.last_row, row) != row);
        let lane = usize::from(route.lane);
        self.lanes[lane].add(&entry, true, self.row);
        let extent = if point.is_single {
            Extent::Only(Single::Sample(point.sample.at))
        } else if source.slice.group.is_pushed() {
            Extent::UpTo(point.sample.at)
        } else {
            Extent::UpTo(source.slice.rows[point.row as usize].slot)
        };
        let part = self.n_packed + point.part as usize;
        let (sent, series) = (&mut self.samples[lane], route.series);
        sent.push(SentSample {
            part,
            series,
            extent,
        });
        if !exemplars.is_empty() {
            sent.extend(sent_exemplars(part, series, exemplars));
        }
        Some(lane)
    }

    /// Adds exemplars whose series has no sample in their chunk.
    fn add_alone(&mut self, series: &Labels, exemplars: &[Exemplar], oldest: Timestamp) {
        let metrics = &self.endpoint.metrics;
        let Some(route) = self.route(series) else {
            metrics.relabeled[2].inc_by(exemplars.len() as u64);
            return;
        };
        let (too_old, exemplars) =
            exemplars.split_at(exemplars.partition_point(|one| one.at < oldest));
        metrics.too_old[2].inc_by(too_old.len() as u64);
        if let Some(&Exemplar { at, value, .. }) = exemplars.last() {
            let labels = route.relabeled.as_ref().unwrap_or(series);
            let entry = Entry {
                exemplars,
                ..Entry::new(labels, Sample { at, value })
            };
            let lane = usize::from(route.lane);
            self.lanes[lane].add(&entry, false, self.row);
            self.samples[lane].extend(sent_exemplars(self.n_packed, route.series, exemplars));
            self.close_if_full(lane);
        }
    }

    fn close_if_full(&mut self, lane: usize) -> bool {
        let max_entries = self.endpoint.settings.remote.queue.max_samples_per_send;
        let is_full = self.lanes[lane].is_full(max_entries as usize);
        if is_full {
            self.close(lane);
        }
        is_full
    }

    fn close(&mut self, lane: usize) {
        let mut batch: Option<Batch> = self.lanes[lane].take();
        batch
            .iter_mut()
            .for_each(|batch| batch.may_repeat = self.may_repeat);
        self.ready.push(Parcel {
            lane,
            batch,
            n_parts: self.n_packed,
            samples: std::mem::take(&mut self.samples[lane]),
        });
    }

    /// Ends the requests of all lanes.
    pub(super) fn flush(&mut self) {
        (0..self.lanes.len()).for_each(|lane| self.close(lane));
    }
}

/// Returns a record for each of `exemplars`, which prevents a repeat if the round ends before all of `part` is sent.
fn sent_exemplars(
    part: usize,
    series: u64,
    exemplars: &[Exemplar],
) -> impl Iterator<Item = SentSample> {
    exemplars.iter().map(move |one| SentSample {
        part,
        series,
        extent: Extent::Only(Single::exemplar(one)),
    })
}
