//! Recognizes queries that are cheap enough to run on the thread that received them. They take some tens of
//! microseconds and read mostly from memory; waking another thread would take longer.
use model::{MatchOp, Matcher, Millis, SeriesQuery, TimeRange};
use roaring::RoaringBitmap;

use super::Tsdb;
use crate::{
    index::{ActiveIndex, DayIndex, matching},
    keys::FamilyKind,
};

/// The largest number of series of a small select.
const MAX_SERIES: u64 = 32;
/// The largest number of values that a small request for label values returns.
const MAX_VALUES: usize = 256;
/// The longest time range of a small select. A longer one reads many segments.
const MAX_RANGE: Millis = Millis::from_seconds(2 * 3600);

impl Tsdb {
    /// Returns true if [`Tsdb::select`] is cheap for these arguments: the matchers need no scan of label values, they
    /// select few active and few older series, and the time range is short.
    pub fn is_small_select(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        let is_look_up = |m: &Matcher| m.op() == MatchOp::Equal && !m.value().is_empty();
        !matchers.is_empty()
            && matchers.iter().all(is_look_up)
            && range.end() - range.start() <= MAX_RANGE
            && self.selects_few_series(matchers, range)
    }

    fn selects_few_series(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        let inner = &self.inner;
        let are_few =
            |series: Result<RoaringBitmap, _>| series.is_ok_and(|s| s.len() <= MAX_SERIES);
        are_few(matching(&*inner.index.read(), matchers))
            && inner
                .spans_with_samples(FamilyKind::Index, range)
                .into_iter()
                .all(|day| {
                    let index = DayIndex::new(&*inner.store, FamilyKind::Index.family(day));
                    are_few(matching(&index, matchers))
                })
    }

    /// Returns true if [`Tsdb::label_values`] is cheap for these arguments: the label has few active values, and no index of a
    /// day must be read.
    pub fn has_few_label_values(&self, name: &str, query: &SeriesQuery) -> bool {
        let inner = &self.inner;
        let has_few = |index: &ActiveIndex| index.values(name, None).nth(MAX_VALUES).is_none();
        query.selectors.is_empty()
            && inner
                .spans_with_samples(FamilyKind::Index, query.range)
                .is_empty()
            && has_few(&inner.index.read())
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, Timestamp};
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{append, head, open, series};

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
        let is_small = |matchers: &[Matcher], range| db.is_small_select(matchers, range);
        let (one, many) = (
            Matcher::equal("__name__", "one"),
            Matcher::equal("__name__", "m"),
        );
        assert!(is_small(std::slice::from_ref(&one), hour));
        assert!(!is_small(std::slice::from_ref(&many), hour));
        assert!(is_small(&[many.clone(), Matcher::equal("pod", "p3")], hour));
        assert!(!is_small(&[many, Matcher::equal("none", "")], hour));
        let pattern = Matcher::new(MatchOp::Regex, "__name__", "one").unwrap();
        assert!(!is_small(&[pattern], hour));
        assert!(!is_small(&[], hour));
        assert!(!is_small(&[one], hours(3).unwrap()));
    }

    #[test]
    fn few_values_without_matchers_are_a_small_request() {
        let db = open(&MemoryStore::default(), 0);
        let pods = (0..=MAX_VALUES).map(|i| (series("m", &format!("p{i}")), 0.0));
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
