//! The time range of a dashboard, and the durations that Grafana derives from it.
use harness::Query;
use model::Millis;

/// The width of a panel in pixels, which limits its number of steps.
const MAX_STEPS: i64 = 1000;
/// Steps to which Grafana rounds, in seconds.
const ROUND_STEPS: [i64; 14] = [
    5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 43_200,
];

/// The values of `$__range`, `$__interval` and `$__rate_interval`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct View {
    pub(super) span: Millis,
    pub(super) step: Millis,
    pub(super) rate_interval: Millis,
}

impl View {
    pub(super) const LAST_HOUR: Self = Self {
        span: Millis::from_seconds(3600),
        step: Millis::from_seconds(30),
        rate_interval: Millis::from_seconds(120),
    };

    pub(super) fn new(span: Millis, scrape_interval: Millis) -> Self {
        let least = Millis::new(span.as_millis() / MAX_STEPS).max(scrape_interval);
        let mut steps = ROUND_STEPS.into_iter().map(Millis::from_seconds);
        let step = steps.find(|step| *step >= least).unwrap_or(least);
        let rate_interval =
            Millis::new(4 * scrape_interval.as_millis()).max(step + scrape_interval);
        Self {
            span,
            step,
            rate_interval,
        }
    }

    /// Returns the range query of a panel that ends at the Unix time `end`.
    pub(super) fn query(self, text: &str, end: f64) -> Query {
        Query {
            text: text.to_owned(),
            end,
            range: Some((self.span, self.step)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_grow_with_the_range() {
        let view =
            |hours: i64| View::new(Millis::from_seconds(hours * 3600), Millis::from_seconds(30));
        assert_eq!(view(1), View::LAST_HOUR);
        assert_eq!(view(24).step, Millis::from_seconds(120));
        assert_eq!(view(72).rate_interval, Millis::from_seconds(330));
    }
}
