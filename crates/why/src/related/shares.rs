//! Finds shifts inside a counter whose total may be steady, as when the calls to one dependency begin to fail.
use std::collections::BTreeMap;

use model::{Labels, METRIC_NAME};

/// A label with a smaller share of its counter is no shift.
const MIN_SHARE: f64 = 0.1;
/// Neither is one whose share has grown by a smaller factor.
const MIN_FACTOR: f64 = 4.0;

/// A name and a value.
pub(super) type Label = (String, String);

/// How much some counters have risen in some time.
#[derive(Default)]
pub(super) struct Shares(BTreeMap<String, Rise>);

#[derive(Default)]
struct Rise {
    total: f64,
    by_label: BTreeMap<Label, f64>,
}

/// A label whose share of a counter has grown.
pub(super) struct Shift<'s> {
    pub(super) metric: &'s str,
    pub(super) label: &'s Label,
    pub(super) before: f64,
    pub(super) share: f64,
}

impl Shares {
    /// Adds the `rise` of a series.
    pub(super) fn add(&mut self, series: &Labels, rise: f64) {
        let own = self.0.entry(series.metric_name().to_owned()).or_default();
        own.total += rise;
        for (name, value) in series.iter().filter(|(name, _)| *name != METRIC_NAME) {
            let label = (name.to_owned(), value.to_owned());
            *own.by_label.entry(label).or_default() += rise;
        }
    }

    /// Returns `None` if the counter has not risen.
    fn share(&self, metric: &str, label: &Label) -> Option<f64> {
        let own = self.0.get(metric).filter(|own| own.total > 0.0)?;
        Some(own.by_label.get(label).unwrap_or(&0.0) / own.total)
    }

    /// Iterates over the largest shift of each counter since `before`, unless its share is usual `elsewhere`.
    pub(super) fn shifts<'s>(
        &'s self,
        before: &'s Self,
        elsewhere: &'s Self,
    ) -> impl Iterator<Item = Shift<'s>> {
        self.0.iter().filter_map(move |(metric, own)| {
            let shift = |label: &'s Label| {
                let (share, before) = (self.share(metric, label)?, before.share(metric, label)?);
                let usual = before.max(elsewhere.share(metric, label).unwrap_or(0.0));
                (share >= MIN_SHARE.max(MIN_FACTOR * usual)).then_some(Shift {
                    metric,
                    label,
                    before,
                    share,
                })
            };
            let all = own.by_label.keys().filter_map(shift);
            all.max_by(|a, b| (a.share - a.before).total_cmp(&(b.share - b.before)))
        })
    }
}
