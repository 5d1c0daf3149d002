//! Recognizes queries that are cheap enough to run on the thread that received them. They take some tens of
//! microseconds and read mostly from memory; waking another thread would take longer.
use model::{MatchOp, Matcher, Millis, SeriesQuery, TimeRange};

use crate::{
    db::{
        Tsdb,
        state::families::day_lookups::{Periods, periods_in, periods_of},
    },
    index::{is_look_up, matching},
    volume::IndexId,
};

/// The largest number of series or dictionaries that a small query may read from the store.
const MAX_SERIES: u64 = 32;
/// The largest number of label values or label sets in a small list.
const MAX_ITEMS: usize = 256;
/// A pattern of this compiled size may scan the values of a label if they are this few and this short.
const MAX_PATTERN_BYTES: usize = 64 << 10;
const MAX_SCANNED: usize = 32;
const MAX_SCANNED_BYTES: usize = 256;
/// The longest time range of a small select. A longer one reads many segments.
pub(crate) const MAX_RANGE: Millis = Millis::from_seconds(2 * 3600);

impl Tsdb {
    /// Returns true if [`Tsdb::select`] is cheap for these arguments: the matchers scan few label values, they
    /// select at most `max_series` active and few older series, and the time range is short.
    pub fn is_small_select(&self, matchers: &[Matcher], range: TimeRange, max_series: u64) -> bool {
        range.end() - range.start() <= MAX_RANGE
            && self.selects_at_most(max_series, matchers, range, periods_in)
    }

    /// Returns true if [`Tsdb::series`] is cheap for `query`.
    pub fn has_few_series(&self, query: &SeriesQuery) -> bool {
        let [matchers] = &query.selectors[..] else {
            return false;
        };
        query.range.end() - query.range.start() <= MAX_RANGE
            && self.selects_at_most(MAX_ITEMS as u64, matchers, query.range, periods_of)
    }

    /// Returns true if `matchers` scan few label values, and select at most `n` series in each index.
    fn selects_at_most(
        &self,
        n: u64,
        matchers: &[Matcher],
        range: TimeRange,
        periods: fn(IndexId, TimeRange) -> Periods,
    ) -> bool {
        let has_few = |index| match self.families.day_lookups.cached_series(
            index,
            periods(index, range),
            matchers,
        ) {
            Some(found) => found.series.len() as u64 <= MAX_SERIES && found.n_series <= n,
            None => {
                matchers.iter().all(is_look_up)
                    && self
                        .families
                        .ids_in(index, matchers)
                        .is_ok_and(|ids| ids.len() <= MAX_SERIES)
            }
        };
        matchers
            .iter()
            .any(|m| m.op() == MatchOp::Equal && !m.matches_empty())
            && self.has_few_active(n, matchers)
            && self
                .indexes(&self.families.volumes.shelf(), range)
                .all(has_few)
    }

    /// Returns true if `matchers` select at most `n` active series, none of them in a locked group: flushing a huge one takes seconds.
    fn has_few_active(&self, n: u64, matchers: &[Matcher]) -> bool {
        let index = self.head.index.read();
        let is_cheap = |matcher: &Matcher| {
            let mut values = index.values(matcher.name(), None).zip(0..);
            is_look_up(matcher)
                || (matcher.n_bytes() <= MAX_PATTERN_BYTES
                    && values.all(|(value, i)| i < MAX_SCANNED && value.len() <= MAX_SCANNED_BYTES))
        };
        if !matchers.iter().all(is_cheap) {
            return false;
        }
        let Some(ids) = matching(&*index, matchers)
            .ok()
            .filter(|ids| ids.len() <= n)
        else {
            return false;
        };
        let mut groups = Vec::from_iter(index.series_refs(&ids).map(|series| series.group));
        drop(index);
        groups.dedup();
        !groups
            .into_iter()
            .filter_map(|key| self.head.group(key))
            .any(|group| group.is_locked())
    }

    /// Returns true if [`Tsdb::label_values`] is cheap for these arguments: the label has few values, and no index of a
    /// day must be read.
    pub fn has_few_label_values(&self, name: &str, query: &SeriesQuery) -> bool {
        let has_few = |index| {
            let periods = periods_of(index, query.range);
            let values = self
                .families
                .day_lookups
                .cached_values(index, periods, name);
            query.limit.is_none() && values.is_some_and(|values| values.len() <= MAX_ITEMS)
        };
        query.selectors.is_empty()
            && self
                .indexes(&self.families.volumes.shelf(), query.range)
                .all(has_few)
            && self
                .head
                .index
                .read()
                .values(name, None)
                .nth(MAX_ITEMS)
                .is_none()
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, Timestamp};
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{append, at, head, open, select, series};

    #[test]
    fn one_series_of_many_targets_is_not_a_small_selection() {
        let db = open(&MemoryStore::new(), 0);
        let is_small_with = |n_targets: u64| {
            for pod in 0..n_targets {
                let labels = [series("up", &pod.to_string())];
                db.define(model::GroupKey::for_target(pod), &labels);
            }
            let selected = db.select(&[Matcher::equal("__name__", "up")], TimeRange::at(at(0)));
            selected.unwrap().pin().unwrap().is_small(128)
        };
        assert_eq!([16, 17].map(is_small_with), [true, false]);
    }

    #[test]
    fn looking_up_a_few_series_is_a_small_select() {
        let db = open(&MemoryStore::default(), 0);
        let pods = (0..=MAX_SERIES).map(|i| (series("m", &format!("p{i}")), 0.0));
        let one = (series("one", "p0"), 1.0);
        let samples: Vec<(Labels, f64)> = pods.chain([one]).collect();
        append(&db, head(0), &samples).unwrap();
        let hours = |n: i64| {
            TimeRange::new(
                Timestamp::from_millis(0),
                Timestamp::from_millis(n * 3_600_000),
            )
        };
        let hour = hours(1).unwrap();
        let is_small =
            |matchers: &[Matcher], range| db.is_small_select(matchers, range, MAX_SERIES);
        let (one, many) = (
            Matcher::equal("__name__", "one"),
            Matcher::equal("__name__", "m"),
        );
        assert!(is_small(std::slice::from_ref(&one), hour));
        assert!(!is_small(std::slice::from_ref(&many), hour));
        assert!(is_small(&[many.clone(), Matcher::equal("pod", "p3")], hour));
        assert!(!is_small(&[many, Matcher::equal("none", "")], hour));
        let pattern = |text| Matcher::new(MatchOp::Regex, "pod", text).unwrap();
        assert!(is_small(&[one.clone(), pattern("p0"), pattern(".+")], hour));
        assert!(!is_small(&[one.clone(), pattern(".0")], hour));
        assert!(!is_small(&[], hour));
        assert!(!is_small(&[one], hours(3).unwrap()));
    }

    #[test]
    fn a_list_from_the_index_of_a_day_is_small_once_it_is_cached() {
        let (source, db) = (open(&MemoryStore::new(), 0), open(&MemoryStore::new(), 0));
        let receive = |slot, n_pods: usize| {
            let pods = (0..n_pods).map(|i| (series("m", &format!("p{i}")), 0.0));
            append(&source, head(slot), &pods.collect::<Vec<_>>()).unwrap();
            db.receive(select(&source, &[], TimeRange::ALL), &[], 0)
                .unwrap();
        };
        let all = SeriesQuery {
            selectors: Vec::new(),
            range: TimeRange::at(Timestamp::from_millis(0)),
            limit: None,
        };
        let of_metric = SeriesQuery {
            selectors: vec![vec![Matcher::equal("__name__", "m")]],
            ..all.clone()
        };
        let are_small = || {
            [
                db.has_few_label_values("pod", &all),
                db.has_few_series(&of_metric),
            ]
        };
        for (slot, n_pods, is_small) in [(0, MAX_ITEMS, true), (1, MAX_ITEMS + 1, false)] {
            receive(slot, n_pods);
            assert_eq!(are_small(), [false; 2]);
            assert_eq!(db.label_values("pod", &all).unwrap().len(), n_pods);
            assert_eq!(db.series(&of_metric).unwrap().len(), n_pods);
            assert_eq!(are_small(), [is_small; 2]);
        }
    }

    #[test]
    fn few_values_without_matchers_are_a_small_request() {
        let db = open(&MemoryStore::default(), 0);
        let pods = (0..=MAX_ITEMS).map(|i| (series("m", &format!("p{i}")), 0.0));
        append(&db, head(0), &pods.collect::<Vec<_>>()).unwrap();
        let some = [vec![Matcher::equal("pod", "p1")]];
        let has_few = |name: &str, selectors: &[Vec<Matcher>]| {
            let query = SeriesQuery {
                selectors: selectors.to_vec(),
                range: TimeRange::ALL,
                limit: None,
            };
            db.has_few_label_values(name, &query)
        };
        assert!(has_few("__name__", &[]));
        assert!(has_few("absent", &[]));
        assert!(!has_few("pod", &[]));
        assert!(!has_few("__name__", &some));
    }
}
