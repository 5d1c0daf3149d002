//! Tells real differences between two results from those that come from scraping at different moments.

/// The number of steps at which both servers are asked. They are one interval apart.
pub(super) const N_STEPS: usize = 12;
/// A difference must last for this many steps. A change reaches the results of two servers up to a scrape and a rule apart.
pub(super) const N_LASTING: usize = 4;

/// The value of a series at each step. A histogram counts by its number of observations.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Track(pub(super) [Option<f64>; N_STEPS]);

impl Track {
    fn lasting(&self) -> &[Option<f64>] {
        &self.0[N_STEPS - N_LASTING..]
    }

    pub(super) fn lasts(&self) -> bool {
        self.lasting().iter().all(Option::is_some)
    }

    pub(super) fn last(&self) -> f64 {
        self.0
            .iter()
            .rev()
            .find_map(|value| *value)
            .unwrap_or(f64::NAN)
    }

    /// Returns true if the series comes and goes, as a value around a threshold does.
    fn flickers(&self) -> bool {
        self.0
            .split(Option::is_none)
            .filter(|run| !run.is_empty())
            .count()
            > 1
    }

    /// Returns true if this series lasts while `other` is absent.
    pub(super) fn is_missing_in(&self, other: &Self) -> bool {
        self.lasts()
            && other.lasting().iter().all(Option::is_none)
            && !self.flickers()
            && !other.flickers()
    }

    /// Returns true if the values stay further apart than their own changes and a relative `tolerance` explain.
    pub(super) fn differs_from(&self, other: &Self, tolerance: f64) -> bool {
        let pairs = Vec::from_iter(
            self.0
                .iter()
                .zip(&other.0)
                .filter_map(|(own, other)| own.zip(*other)),
        );
        let Some(last) = pairs.last_chunk::<N_LASTING>() else {
            return false;
        };
        let changes = pairs
            .windows(2)
            .flat_map(|steps| [steps[1].0 - steps[0].0, steps[1].1 - steps[0].1]);
        let mut changes = Vec::from_iter(changes.map(f64::abs).filter(|change| change.is_finite()));
        changes.sort_by(f64::total_cmp);
        // The largest change may be the one with which the difference began.
        let noise = 2.0 * changes.iter().nth_back(1).unwrap_or(&0.0);
        // Constants, such as counts of series, differ only by rounding.
        let tolerance = if noise == 0.0
            && last
                .iter()
                .all(|(a, b)| a.fract() == 0.0 && b.fract() == 0.0)
        {
            1e-9
        } else {
            tolerance
        };
        let exceeds = |a: f64, b: f64| {
            a - b > noise + tolerance * a.abs().max(b.abs()).min(f64::MAX)
                || (a.is_nan() && !b.is_nan())
        };
        last.iter().all(|(a, b)| exceeds(*a, *b)) || last.iter().all(|(a, b)| exceeds(*b, *a))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn track(value: impl Fn(f64) -> f64) -> Track {
        Track(std::array::from_fn(|step| Some(value(step as f64))))
    }

    #[test]
    fn a_lag_is_noise_and_an_offset_is_not() {
        let differs = |a: Track, b: Track| a.differs_from(&b, 0.05);
        assert!(!differs(track(|t| t), track(|t| t + 1.9)));
        assert!(!differs(
            track(|t| f64::from(t > 8.0)),
            track(|t| f64::from(t > 10.0))
        ));
        assert!(!differs(track(|_| f64::NAN), track(|_| f64::NAN)));
        assert!(!differs(track(|_| 0.51), track(|_| 0.52)));
        assert!(differs(track(|t| t), track(|t| 2.0 * t)));
        assert!(differs(track(|_| 1000.0), track(|_| 1001.0)));
        assert!(differs(track(|_| 1.0), track(|t| f64::from(t < 7.0))));
        assert!(differs(track(|_| 1.0), track(|_| f64::NAN)));
        assert!(differs(track(|_| 1.0), track(|_| f64::INFINITY)));
    }

    #[test]
    fn only_a_lasting_absence_counts() {
        let of = |steps: &str| {
            Track(std::array::from_fn(|step| {
                (&steps[step..=step] == "x").then_some(1.0)
            }))
        };
        assert!(of("xxxxxxxxxxxx").is_missing_in(&of("xxxx........")));
        assert!(!of("..........xx").is_missing_in(&Track::default()));
        assert!(!of("x..x....xxxx").is_missing_in(&Track::default()));
    }
}
