//! The time range of a dashboard, and the durations that Grafana derives from it.
use model::Millis;

/// The width of a panel in pixels, which limits its number of steps.
const MAX_STEPS: i64 = 1000;
/// Steps to which Grafana rounds, in seconds.
const ROUND_STEPS: [i64; 14] = [
    5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 43_200,
];

/// The range of a dashboard, and the scrape interval of its data source.
#[derive(Clone, Copy, Debug)]
pub(super) struct View {
    pub(super) span: Millis,
    pub(super) scrape_interval: Millis,
}

impl View {
    pub(super) const LAST_HOUR: Self = Self {
        span: Millis::from_seconds(3600),
        scrape_interval: Millis::from_seconds(30),
    };

    /// Returns `$__interval` for a panel with the minimum interval `min_step`.
    pub(super) fn step(self, min_step: Millis) -> Millis {
        let least = Millis::new(self.span.as_millis() / MAX_STEPS)
            .max(self.scrape_interval)
            .max(min_step);
        let mut steps = ROUND_STEPS.into_iter().map(Millis::from_seconds);
        steps.find(|step| *step >= least).unwrap_or(least)
    }

    /// Returns `$__rate_interval` for a panel with `step`.
    pub(super) fn rate_interval(self, step: Millis) -> Millis {
        Millis::new(4 * self.scrape_interval.as_millis()).max(step + self.scrape_interval)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_grow_with_the_range() {
        let seconds = |hours: i64| {
            let view = View {
                span: Millis::from_seconds(hours * 3600),
                ..View::LAST_HOUR
            };
            let step = view.step(Millis::ZERO);
            [step, view.rate_interval(step)].map(Millis::as_seconds)
        };
        assert_eq!(
            [1, 24, 72].map(seconds),
            [[30.0, 120.0], [120.0, 150.0], [300.0, 330.0]]
        );
    }
}
