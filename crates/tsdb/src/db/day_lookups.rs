//! Cached look-ups in the indexes of days.
use std::{collections::BTreeSet, fmt::Write as _, sync::Arc};

use model::Matcher;

use super::families::Families;
use crate::{
    error::TsdbError,
    index::{DayCache, DayIndex, SeriesSet, matching},
    keys::FamilyKind,
};

/// The recent results of look-ups.
#[derive(Debug, Default)]
pub(super) struct DayLookups {
    /// The series that a selector matches.
    series: DayCache<SeriesSet>,
    /// All values of a label.
    values: DayCache<Vec<String>>,
}

impl DayLookups {
    /// Returns the result of [`Families::series_of_day`] if it is cached.
    pub(super) fn cached_series(&self, day: i64, matchers: &[Matcher]) -> Option<Arc<SeriesSet>> {
        self.series.get(day, &key(matchers))
    }

    /// Returns the result of [`Families::values_of_day`] if it is cached.
    pub(super) fn cached_values(&self, day: i64, name: &str) -> Option<Arc<Vec<String>>> {
        self.values.get(day, name)
    }

    /// Drops the results of `day`. Must be called after its index has changed.
    pub(super) fn invalidate(&self, day: i64) {
        self.series.invalidate(day);
        self.values.invalidate(day);
    }
}

/// Returns a text that differs for all selectors.
fn key(matchers: &[Matcher]) -> String {
    let mut key = String::with_capacity(256);
    for matcher in matchers {
        key.push_str(matcher.op().as_str());
        for text in [matcher.name(), matcher.value()] {
            write!(key, "{}:{text}", text.len()).expect("writing to a string cannot fail");
        }
    }
    key
}

impl Families {
    pub(super) fn day_index(&self, day: i64) -> DayIndex<'_> {
        DayIndex::new(&*self.store, FamilyKind::Index.family(day))
    }

    /// Returns the series in the index of `day` that match all of `matchers`.
    pub(super) fn series_of_day(
        &self,
        day: i64,
        matchers: &[Matcher],
    ) -> Result<Arc<SeriesSet>, TsdbError> {
        self.day_lookups
            .series
            .get_or_load(day, &key(matchers), || {
                let index = self.day_index(day);
                index.series(&matching(&index, matchers)?)
            })
    }

    /// Returns the values of the label `name` in the index of `day`, sorted.
    pub(super) fn values_of_day(
        &self,
        day: i64,
        name: &str,
    ) -> Result<Arc<Vec<String>>, TsdbError> {
        self.day_lookups.values.get_or_load(day, name, || {
            let mut values = BTreeSet::new();
            self.day_index(day)
                .values(name, None, usize::MAX, &mut values)?;
            Ok(values.into_iter().collect())
        })
    }
}
