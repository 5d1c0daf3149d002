//! Decides which samples with explicit timestamps are stored, by the rules of Prometheus' storage.
//!
//! A row has one sample of a series, not older than an hour. The other samples that are accepted are the **overflow** of the page.
use std::collections::HashSet;

use cluster::PushedSeries;
use model::{HistogramSample, Labels, Millis, Sample, StartTimestamp, TimeRange, Timestamp};
use tsdb::{DictionaryId, Ordinal, RowValues, explicit_times};

use super::page::{Counts, SampleExtras};

/// The timestamps that one scrape accepts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    slot: Timestamp,
    /// Those that its row can have.
    pub(super) row: TimeRange,
    /// The start of `out_of_order_time_window`.
    out_of_order_since: Timestamp,
}

impl Bounds {
    pub(super) fn new(slot: Timestamp, out_of_order_window: Millis) -> Self {
        let has_window = out_of_order_window > Millis::ZERO;
        Self {
            slot,
            row: explicit_times(slot),
            out_of_order_since: if has_window {
                slot - out_of_order_window
            } else {
                Timestamp::MAX
            },
        }
    }

    pub(super) fn contain(&self, time: Timestamp) -> bool {
        (self.row.start().min(self.out_of_order_since)..=self.row.end()).contains(&time)
    }
}

/// A sample with its timestamp.
#[derive(Debug)]
pub(super) struct TimedSample {
    pub(super) sample: Sample,
    pub(super) extras: SampleExtras,
}

/// A sample that was not set in the row: it is too old, or its series has one there.
#[derive(Debug)]
pub(super) struct Surplus {
    pub(super) series: Ordinal,
    pub(super) labels: Labels,
    pub(super) timed: TimedSample,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    New,
    /// The sample is stored already.
    Repeated,
    Dropped,
}

/// What the earlier pages of a target had. Without it, as after a restart, a sample that is out of order is dropped when it is read.
#[derive(Debug, Default)]
pub(super) struct TimestampHistory {
    dictionary: DictionaryId,
    /// The newest sample of each series with explicit timestamps, by ordinal.
    newest: Vec<Sample>,
    /// The stored samples of the last page, if their series had a surplus. Such pages often repeat their samples.
    stored: HashSet<(Ordinal, Timestamp)>,
}

impl TimestampHistory {
    /// Removes the samples from `row` that are not accepted, and leaves the newest one of each series. Returns the overflow.
    pub(super) fn apply(
        &mut self,
        row: &mut RowValues,
        mut surplus: Vec<Surplus>,
        bounds: &Bounds,
        counts: &mut Counts,
    ) -> Vec<PushedSeries> {
        if !row.has_times() && surplus.is_empty() {
            return Vec::new();
        }
        if std::mem::replace(&mut self.dictionary, row.dictionary()) != row.dictionary() {
            (self.newest, self.stored) = Default::default();
        }
        surplus.sort_by_key(|surplus| surplus.series);
        let mut dropped = Vec::new();
        for (series, value, time) in row.iter() {
            let has_surplus = || surplus.binary_search_by_key(&series, |s| s.series).is_ok();
            if let Some(at) = time.filter(|_| !has_surplus())
                && self.judge(series, Sample { at, value }, bounds, counts) == Verdict::Dropped
            {
                dropped.push(series);
            }
        }
        dropped.into_iter().for_each(|series| row.remove(series));

        let (mut overflow, mut stored) = (Vec::new(), HashSet::new());
        let mut surplus = surplus.into_iter().peekable();
        while let Some(first) = surplus.next() {
            let series = first.series;
            let rest = std::iter::from_fn(|| surplus.next_if(|next| next.series == series));
            let in_row = take(row, series, bounds.slot);
            let has_own_time = in_row.as_ref().is_some_and(|(_, is_own)| *is_own);
            let samples = in_row.map(|(timed, _)| timed).into_iter();
            let samples = samples.chain([first.timed]).chain(rest.map(|s| s.timed));
            let mut accepted: Vec<_> = samples
                .map(|timed| (self.judge(series, timed.sample, bounds, counts), timed))
                .filter(|(verdict, _)| *verdict != Verdict::Dropped)
                .collect();
            accepted.sort_by_key(|(_, timed)| timed.sample.at);
            accepted.dedup_by_key(|(_, timed)| timed.sample.at);
            stored.extend(accepted.iter().map(|(_, timed)| (series, timed.sample.at)));
            if let Some((_, newest)) = accepted.pop_if(|(_, t)| bounds.row.contains(t.sample.at)) {
                let Sample { at, value } = newest.sample;
                let time = Some(at).filter(|at| !has_own_time || *at != bounds.slot);
                newest.extras.set(row, series, value, time);
            }
            accepted.retain(|(verdict, _)| *verdict == Verdict::New);
            if !accepted.is_empty() {
                overflow.push(pushed(first.labels, accepted.into_iter().map(|(_, t)| t)));
            }
        }
        self.stored = stored;
        overflow
    }

    fn judge(
        &mut self,
        series: Ordinal,
        sample: Sample,
        bounds: &Bounds,
        counts: &mut Counts,
    ) -> Verdict {
        let index = series.0 as usize;
        if index >= self.newest.len() {
            let (at, value) = (Timestamp::MIN, 0.0);
            self.newest.resize(index + 1, Sample { at, value });
        }
        let newest = &mut self.newest[index];
        if sample.at > newest.at {
            *newest = sample;
            Verdict::New
        } else if sample.at == newest.at && sample.value.to_bits() != newest.value.to_bits() {
            counts.duplicates += 1;
            Verdict::Dropped
        } else if sample.at == newest.at || self.stored.contains(&(series, sample.at)) {
            Verdict::Repeated
        } else if sample.at >= bounds.out_of_order_since {
            Verdict::New
        } else {
            counts.out_of_order += 1;
            Verdict::Dropped
        }
    }
}

/// Removes the sample of `series` from `row`. Returns it, and whether it has no explicit timestamp but that of `slot`.
fn take(row: &mut RowValues, series: Ordinal, slot: Timestamp) -> Option<(TimedSample, bool)> {
    let (value, time) = row.sample(series)?;
    let extras = SampleExtras {
        histogram: row.histogram(series).cloned(),
        start: row.start(series),
    };
    row.remove(series);
    let at = time.unwrap_or(slot);
    let sample = Sample { at, value };
    Some((TimedSample { sample, extras }, time.is_none()))
}

fn pushed(labels: Labels, samples: impl Iterator<Item = TimedSample>) -> PushedSeries {
    let mut series = PushedSeries {
        labels,
        samples: Vec::new(),
        histograms: Vec::new(),
        starts: Vec::new(),
        exemplars: Vec::new(),
    };
    for TimedSample { sample, extras } in samples {
        let at = sample.at;
        match extras.histogram {
            Some(histogram) => series.histograms.push(HistogramSample { at, histogram }),
            None => series.samples.push(sample),
        }
        let start = extras.start.map(|start| StartTimestamp { at, start });
        series.starts.extend(start);
    }
    series
}
