//! Systematic sampling in several stages, with probabilities that are proportional to weights.

/// The multiples of the golden ratio cover the range from 0 to 1 evenly, and have no period that the data could share.
const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;

/// The draws that an item has got, and divides among its parts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Quota {
    n_draws: usize,
    /// Where the first draw lies, as a fraction of the distance between two.
    phase: f64,
    /// The number of items that this one stands for.
    pub(super) scale: f64,
}

impl Quota {
    /// Like [`Self::divide`], for the first stage. Items that are alike get different phases, so that all of their parts are drawn.
    pub(super) fn spread(
        n_draws: usize,
        weights: impl Iterator<Item = u64> + Clone,
    ) -> impl Iterator<Item = (usize, Self)> {
        let all = Self {
            n_draws,
            phase: 0.5,
            scale: 1.0,
        };
        all.divide(weights).zip(1..).map(|((i, quota), n)| {
            let phase = (f64::from(n) * GOLDEN_RATIO).fract();
            (i, Self { phase, ..quota })
        })
    }

    /// Returns the quota with `factor` times the draws.
    pub(super) fn times(self, factor: usize) -> Self {
        let n_draws = self.n_draws * factor;
        Self { n_draws, ..self }
    }

    /// Lays the parts with `weights` end to end, and draws at equal distances. Returns the index and the quota of each part that is hit.
    pub(super) fn divide(
        self,
        weights: impl Iterator<Item = u64> + Clone,
    ) -> impl Iterator<Item = (usize, Self)> {
        let distance = weights.clone().sum::<u64>() as f64 / self.n_draws as f64;
        let mut start = 0.0;
        weights.enumerate().filter_map(move |(i, weight)| {
            let (width, first) = (
                weight as f64 / distance,
                (self.phase - start).rem_euclid(1.0),
            );
            start += width;
            let probability = width.min(1.0);
            let quota = Self {
                n_draws: (width - first).ceil() as usize,
                phase: first / probability,
                scale: self.scale / probability,
            };
            (first < width).then_some((i, quota))
        })
    }
}
