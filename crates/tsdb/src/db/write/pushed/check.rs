//! Decides whether a pushed sample is stored.
use std::sync::Arc;

use model::{Histogram, ResetHint, Sample, Timestamp, histogram::reset_hint_after};

use super::append::PageBatch;
use crate::{
    codec::histograms::fits,
    db::{MAX_AHEAD, state::time_bounds::TimeBounds},
    error::RejectReason,
    pushed::{Page, Point},
};

/// The times at which samples are accepted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    oldest: Timestamp,
    newest: Timestamp,
    /// Out-of-order samples are accepted from here on.
    out_of_order_since: Timestamp,
    /// Why older out-of-order samples are rejected.
    out_of_order_reason: RejectReason,
}

/// The result of checking a sample.
pub(super) enum SampleStatus {
    New,
    /// The sample is stored already.
    Identical,
    Rejected(RejectReason),
    /// It depends on samples that are not in memory.
    Unsure,
}

/// What is known of the stored samples of a series, besides its page.
#[derive(Clone, Copy)]
pub(super) enum Stored<'a> {
    /// The page knows the newest sample, unless it is not newer than this time.
    HiddenUntil(Timestamp),
    /// They were read.
    Recalled(&'a [Sample]),
}

impl Bounds {
    /// Returns the current bounds. `is_unordered` accepts out-of-order samples of any age.
    pub(super) fn new(times: &TimeBounds, is_unordered: bool) -> Self {
        let newest = times.newest().unwrap_or(Timestamp::MIN);
        let window = times.out_of_order_window();
        let has_window = window.as_millis() > 0;
        Self {
            oldest: times.retention_start(),
            newest: times.now() + MAX_AHEAD,
            out_of_order_since: if is_unordered {
                Timestamp::MIN
            } else if has_window {
                newest - window
            } else {
                Timestamp::MAX
            },
            out_of_order_reason: if has_window {
                RejectReason::TooOld
            } else {
                RejectReason::OutOfOrder
            },
        }
    }

    pub(super) fn contain(&self, at: Timestamp) -> bool {
        self.oldest <= at && at <= self.newest
    }

    /// Checks a sample against those in `page` and those that the current batch adds to it.
    pub(super) fn check(
        &self,
        page: &Page,
        batch: &PageBatch,
        point: &Point,
        stored: Stored<'_>,
    ) -> SampleStatus {
        if !self.contain(point.at) {
            return SampleStatus::Rejected(RejectReason::OutOfBounds);
        }
        if point.histogram.as_ref().is_some_and(|h| !fits(h)) {
            return SampleStatus::Rejected(RejectReason::TooManyBuckets);
        }
        let newest = page.newest(point.ordinal);
        let mut is_newest = newest.is_none_or(|newest| newest.at < point.at);
        let known = (!is_newest)
            .then(|| is_identical(page, batch, point))
            .flatten();
        let known = match stored {
            _ if known.is_some() => known,
            Stored::HiddenUntil(until) if is_newest && until < point.at => None,
            Stored::HiddenUntil(_) => return SampleStatus::Unsure,
            Stored::Recalled(samples) => {
                is_newest &= samples.last().is_none_or(|last| last.at < point.at);
                let found = samples.binary_search_by_key(&point.at, |sample| sample.at);
                found
                    .ok()
                    .map(|i| samples[i].value.to_bits() == point.value.to_bits())
            }
        };
        match known {
            Some(true) => SampleStatus::Identical,
            Some(false) => SampleStatus::Rejected(RejectReason::Duplicate),
            None if is_newest || point.at >= self.out_of_order_since => SampleStatus::New,
            None => SampleStatus::Rejected(self.out_of_order_reason),
        }
    }
}

/// Returns whether the known sample of the same series and time is identical to `point`, or `None` if none is known.
pub(super) fn is_identical(page: &Page, batch: &PageBatch, point: &Point) -> Option<bool> {
    // For the newest sample of a series, the value is known even if it is in a segment.
    let newest = page.newest(point.ordinal);
    let newest = newest.filter(|newest| newest.at == point.at);
    let has_newest_value = newest.map(|n| n.value.to_bits() == point.value.to_bits());
    let has_histograms =
        point.histogram.is_some() || batch.has_histograms || page.head.has_histograms();
    if has_newest_value.is_some() && !has_histograms {
        return has_newest_value;
    }
    let in_batch = || {
        let is_same_time = |p: &&Point| p.ordinal == point.ordinal && p.at == point.at;
        let found = batch.points.iter().find(is_same_time)?;
        Some(has_value(point, found.value, found.histogram.as_deref()))
    };
    let in_head = || {
        let (value, histogram) = page.head.find(point.ordinal, point.at)?;
        Some(has_value(point, value, histogram))
    };
    in_batch().or_else(in_head).or(has_newest_value)
}

/// Returns true if `point` has this value or, if `histogram` is not `None`, this histogram. Ignores reset hints.
fn has_value(point: &Point, value: f64, histogram: Option<&Histogram>) -> bool {
    match (&point.histogram, histogram) {
        (None, None) => point.value.to_bits() == value.to_bits(),
        (Some(point), Some(histogram)) => point.eq_ignoring_hint(histogram),
        _ => false,
    }
}

/// Returns `histogram`, the sample of a series at `at`, with a reset hint from comparing it with the sample before it.
pub(super) fn with_reset_hint(
    histogram: Arc<Histogram>,
    page: &Page,
    batch: &PageBatch,
    ordinal: u16,
    at: Timestamp,
) -> Arc<Histogram> {
    let previous = page.newest(ordinal).filter(|newest| newest.at < at);
    let Some(previous) = previous.filter(|_| histogram.reset_hint == ResetHint::Unknown) else {
        return histogram;
    };
    let is_previous = |p: &&Point| p.ordinal == ordinal && p.at == previous.at;
    let previous = match batch.points.iter().rev().find(is_previous) {
        Some(point) => point.histogram.as_deref(),
        None => page.head.find(ordinal, previous.at).and_then(|(_, h)| h),
    };
    let hint = previous.map_or(ResetHint::Unknown, |previous| {
        reset_hint_after(&histogram, previous)
    });
    histogram.with_hint(hint)
}
