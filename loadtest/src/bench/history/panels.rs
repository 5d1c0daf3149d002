//! The queries of a dashboard that shows the whole history, with the steps and windows that Grafana picks.
use harness::Query;
use model::{Millis, Timestamp, format_duration};

/// The largest number of steps of a panel.
const MAX_STEPS: i64 = 1000;
/// Grafana's steps in seconds.
const STEPS: [i64; 15] = [
    15, 30, 60, 120, 300, 600, 900, 1200, 1800, 3600, 7200, 10_800, 21_600, 43_200, 86_400,
];
/// The scrape interval that Grafana assumes by default.
const DEFAULT_INTERVAL: Millis = Millis::from_seconds(15);
/// Added to a step, this moves the evaluation times through all parts of an hour.
const DRIFT: Millis = Millis::from_seconds(7);
const HOUR: Millis = Millis::from_seconds(3600);

/// A query with its name in the table of results.
pub(super) struct Panel {
    pub(super) name: &'static str,
    pub(super) query: Query,
}

/// Returns the queries of a history of the length `span` up to `end`, whose samples are `interval` apart.
pub(super) fn panels(span: Millis, interval: Millis, end: Timestamp) -> Vec<Panel> {
    let panel = |name, text: &str, span: Millis, step: Millis, end: Timestamp| {
        let text = text
            .replace("$rate", &format_duration(rate_window(step, interval)))
            .replace("$step", &format_duration(step));
        let (end, range) = (end.as_seconds(), Some((span, step)));
        let query = Query { text, end, range };
        Panel { name, query }
    };
    let aligned = |name, text, span| {
        let step = step(span, interval);
        let floor = |millis: i64| millis - millis % step.as_millis();
        let end = Timestamp::from_millis(floor(end.as_millis()));
        panel(name, text, Millis::new(floor(span.as_millis())), step, end)
    };
    let rate = "sum by (code) (rate(http_requests_total[$rate]))";
    let whole = [
        ("sum by (code) (rate)", rate),
        (
            "histogram_quantile",
            "histogram_quantile(0.99, sum by (le) (rate(http_request_duration_seconds_bucket[$rate])))",
        ),
        (
            "avg(avg_over_time)",
            "avg(avg_over_time(process_resident_memory_bytes[$step]))",
        ),
        (
            "max(max_over_time)",
            "max(max_over_time(process_resident_memory_bytes[$step]))",
        ),
        ("sum of a gauge", "sum(process_resident_memory_bytes)"),
        (
            "max(quantile_over_time)",
            "max(quantile_over_time(0.9, process_resident_memory_bytes[$step]))",
        ),
    ];
    let mut panels = Vec::from(whole.map(|(name, text)| aligned(name, text, span)));
    let odd_step = step(span, interval) + DRIFT;
    panels.extend([
        panel("sum by (code) (rate), unaligned", rate, span, odd_step, end),
        aligned("sum by (code) (rate), last hour", rate, HOUR),
    ]);
    panels
}

/// Returns the shortest of Grafana's steps that is at least `interval`, and gives `span` at most [`MAX_STEPS`].
fn step(span: Millis, interval: Millis) -> Millis {
    let least = interval.max(Millis::new(span.as_millis() / MAX_STEPS));
    let mut steps = STEPS.into_iter().map(Millis::from_seconds);
    let week = Millis::from_seconds(7 * 86_400);
    steps.find(|step| *step >= least).unwrap_or(week)
}

/// Returns `$__rate_interval`: by Grafana's default interval if that holds four samples, and otherwise by the true one.
fn rate_window(step: Millis, interval: Millis) -> Millis {
    let four_samples = Millis::new(4 * interval.as_millis());
    match step + DEFAULT_INTERVAL {
        window if window >= four_samples => window,
        _ => four_samples.max(step + interval),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_and_windows_are_those_of_grafana() {
        let end = Timestamp::from_millis(1_700_000_040_000);
        for (days, interval, window, step) in [
            (30, 30, "[1h15s]", 3600),
            (120, 900, "[3h15s]", 10_800),
            (400, 60, "[12h15s]", 43_200),
            (2, 300, "[20m]", 300),
        ] {
            let span = Millis::from_seconds(days * 86_400);
            let panels = panels(span, Millis::from_seconds(interval), end);
            let query = &panels[0].query;
            assert!(query.text.contains(window), "{query}");
            assert_eq!(query.range, Some((span, Millis::from_seconds(step))));
            assert_eq!(query.end as i64 % step, 0);
            for panel in panels {
                promql::parse(&panel.query.text).unwrap();
            }
        }
    }
}
