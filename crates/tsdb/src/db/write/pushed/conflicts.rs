//! Finds the pushed samples for which another value is stored, without storing anything.
use std::collections::BTreeMap;

use model::{DynSort as _, GroupKey, Sample, TimeRange};

use super::{PushedSamples, RejectedSample, append::PageBatch, check::is_identical};
use crate::{
    db::Tsdb,
    error::{RejectReason, TsdbError},
};

impl Tsdb {
    /// Returns the samples that conflict with a stored one: same series and time, but another value. Nothing is stored.
    ///
    /// # Errors
    /// An error of the store.
    pub fn find_conflicts(
        &self,
        series: &[PushedSamples<'_>],
    ) -> Result<Vec<RejectedSample>, TsdbError> {
        let (mut conflicts, mut unsure) =
            (Vec::new(), BTreeMap::<GroupKey, Vec<RejectedSample>>::new());
        for (index, pushed) in series.iter().enumerate() {
            let id = pushed.series.id();
            let group = self.head.pushed_group(id.group);
            let group = group.as_ref().map(|group| group.lock());
            let place = group.as_ref().and_then(|group| {
                group
                    .find(id.fingerprint)
                    .map(|at| (&group.pages[at.page as usize], at.ordinal))
            });
            let newest = place.and_then(|(page, ordinal)| page.newest(ordinal));
            let is_closed = place.is_none()
                && group
                    .as_ref()
                    .is_some_and(|group| group.has(id.fingerprint));
            let stored_until = newest
                .map(|sample| sample.at)
                .max(Some(self.head.hidden.lock().until));
            let points = pushed.points(place.map_or(0, |(_, ordinal)| ordinal));
            for point in points.filter(|point| is_closed || Some(point.at) <= stored_until) {
                let sample = Sample {
                    at: point.at,
                    value: point.value,
                };
                let conflict = RejectedSample {
                    series: index,
                    sample,
                    reason: RejectReason::Duplicate,
                };
                match place.and_then(|(page, _)| is_identical(page, &PageBatch::default(), &point))
                {
                    Some(true) => {}
                    Some(false) => conflicts.push(conflict),
                    None => unsure.entry(id.group).or_default().push(conflict),
                }
            }
        }
        for (group, samples) in unsure {
            let times = samples
                .iter()
                .map(|one| TimeRange::at(one.sample.at))
                .reduce(TimeRange::union);
            let recalled = self.recall(
                group,
                times.expect("each entry has a sample"),
                Default::default(),
            )?;
            conflicts.extend(samples.into_iter().filter(|one| {
                let stored = recalled.of(series[one.series].series.id().fingerprint);
                let found = stored.binary_search_by_key(&one.sample.at, |sample| sample.at);
                found.is_ok_and(|i| stored[i].value.to_bits() != one.sample.value.to_bits())
            }));
        }
        conflicts.dyn_sort_by_key(|one| (one.series, one.sample.at));
        Ok(conflicts)
    }
}
