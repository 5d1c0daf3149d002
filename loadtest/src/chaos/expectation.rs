//! Series that must have exactly one sample in each slot, and the queries that count their samples.
use anyhow::Context as _;
use harness::Query;
use model::{Millis, Timestamp};
use serde_json::Value;

use super::gaps::Gaps;

/// The time that a check covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Window {
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
}

/// Series with the same slots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Expectation {
    /// How the samples arrive: scraped, pushed or recorded.
    pub(super) kind: &'static str,
    /// The selector of the series.
    pub(super) selector: String,
    /// The selector of those that are counters, if any.
    pub(super) counters: Option<String>,
    pub(super) n_series: u64,
    pub(super) interval: Millis,
    /// A slot. Samples may differ from their slots by almost half of the interval, as late scrapes have their own time.
    pub(super) slot: Timestamp,
}

impl Expectation {
    /// Returns the end of the last whole slot in `window`, and the number of whole slots before it.
    ///
    /// The edges lie in the middle between two slots, so that a late sample is still counted in its own.
    fn slots(&self, window: Window) -> (Timestamp, u64) {
        let interval = self.interval.as_millis();
        let middle = self.slot.as_millis() + interval / 2;
        let past = (window.end.as_millis() - middle).rem_euclid(interval);
        let end = window.end - Millis::new(past);
        let n_slots = (end - window.start).as_millis().max(0) / interval;
        (end, n_slots as u64)
    }

    /// Returns the query for how many series have how many samples in `window`. `None` if no whole slot is in it.
    pub(super) fn counts(&self, window: Window) -> Option<Query> {
        let count = |range: &str| {
            let selector = &self.selector;
            format!("count_values(\"samples\", count_over_time({selector}[{range}]))")
        };
        self.query(window, count)
    }

    /// Returns the query for the number of counters that decrease in `window`.
    pub(super) fn resets(&self, window: Window) -> Option<Query> {
        let counters = self.counters.as_ref()?;
        let resets = |range: &str| format!("count(resets({counters}[{range}]) > 0)");
        self.query(window, resets)
    }

    fn query(&self, window: Window, text: impl Fn(&str) -> String) -> Option<Query> {
        let (end, n_slots) = self.slots(window);
        let range = self.interval.as_millis() * n_slots as i64;
        (n_slots > 0).then(|| Query::instant(text(&format!("{range}ms")), end.as_seconds()))
    }

    /// Returns what is missing according to the answer to the query [`counts`](Self::counts).
    pub(super) fn gaps(&self, window: Window, answer: &Value) -> anyhow::Result<Gaps> {
        let (_, n_slots) = self.slots(window);
        Ok(Gaps::new(&distribution(answer)?, self.n_series, n_slots))
    }
}

/// Returns the first warning of an answer, if any.
pub(super) fn warning(answer: &Value) -> Option<&str> {
    answer["warnings"][0].as_str()
}

/// Reads pairs of a number of samples and the number of series that have so many.
fn distribution(answer: &Value) -> anyhow::Result<Vec<(u64, u64)>> {
    let series = answer["data"]["result"].as_array();
    let series = series.with_context(|| format!("the answer is not a vector: {answer}"))?;
    let pair = |series: &Value| {
        let n_samples = series["metric"]["samples"].as_str()?.parse().ok()?;
        let n_series = series["value"][1].as_str()?.parse().ok()?;
        Some((n_samples, n_series))
    };
    let pairs = series.iter().map(pair).collect::<Option<_>>();
    pairs.with_context(|| format!("the answer does not count samples: {answer}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn window(start: i64, end: i64) -> Window {
        Window {
            start: Timestamp::from_millis(start),
            end: Timestamp::from_millis(end),
        }
    }

    fn expectation() -> Expectation {
        Expectation {
            kind: "scraped",
            selector: "up".to_owned(),
            counters: Some("x_total".to_owned()),
            n_series: 3,
            interval: Millis::new(5000),
            slot: Timestamp::from_millis(101_000),
        }
    }

    #[test]
    fn ranges_begin_and_end_in_the_middle_between_two_slots() {
        let counts = |start, end| {
            let query = expectation().counts(window(start, end))?;
            Some((query.text, query.end))
        };
        let text = |range: &str| format!("count_values(\"samples\", count_over_time(up[{range}]))");
        assert_eq!(counts(100_000, 120_000), Some((text("15000ms"), 118.5)));
        assert_eq!(counts(98_500, 118_500), Some((text("20000ms"), 118.5)));
        assert_eq!(counts(98_501, 118_499), Some((text("10000ms"), 113.5)));
        assert_eq!(counts(114_000, 118_000), None);
        let resets = expectation().resets(window(100_000, 120_000)).unwrap();
        assert_eq!(resets.text, "count(resets(x_total[15000ms]) > 0)");
    }

    #[test]
    fn gaps_follow_from_the_counts_in_the_answer() {
        let series =
            |samples: &str, n: &str| json!({ "metric": { "samples": samples }, "value": [1, n] });
        let answer = |result: Value| json!({ "status": "success", "data": { "result": result } });
        let gaps = |result| expectation().gaps(window(100_000, 120_000), &answer(result));
        let complete = gaps(json!([series("3", "3")])).unwrap();
        assert!(complete.is_none(), "{complete}");
        let short = gaps(json!([series("3", "2"), series("1", "1")])).unwrap();
        assert_eq!(short, Gaps::new(&[(3, 2), (1, 1)], 3, 3));
        assert!(gaps(json!([series("x", "3")])).is_err());
        assert!(gaps(Value::Null).is_err());
    }
}
