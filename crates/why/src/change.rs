//! Decides whether a curve has changed, and at which steps. A **curve** has one value for each step, and NaN in its gaps.

/// A baseline with fewer values says nothing about the noise.
pub(crate) const MIN_BASELINE: usize = 3;
/// A curve has changed if it has moved by this many standard deviations.
pub(crate) const SIGNIFICANT: f64 = 3.0;
/// The same for a curve that was picked from many, of which some move by chance.
pub(crate) const SIGNIFICANT_AMONG_MANY: f64 = 6.0;

/// The steps that are compared.
pub(crate) struct Change {
    /// The steps of the baseline without its outliers, such as earlier spikes.
    pub(crate) usual: Vec<usize>,
    /// The marked steps that are at least half as far from the baseline as the farthest one. So a mark may be wider than its spike.
    pub(crate) peak: Vec<usize>,
    /// The distance of the two, in standard deviations of the baseline.
    pub(crate) significance: f64,
}

impl Change {
    /// Returns `None` if the first `n_before` steps or the others have too few values.
    pub(crate) fn of(curve: &[f64], n_before: usize) -> Option<Self> {
        let (mut usual, mut peak): (Vec<usize>, Vec<usize>) = (0..curve.len())
            .filter(|step| curve[*step].is_finite())
            .partition(|step| *step < n_before);
        if usual.len() < MIN_BASELINE || peak.is_empty() {
            return None;
        }
        let level = median(usual.iter().map(|step| curve[*step]));
        let distance = |step: &usize| curve[*step] - level;
        let spread = median(usual.iter().map(|step| distance(step).abs()));
        usual.retain(|step| distance(step).abs() <= 3.0 * spread);
        let farthest = peak
            .iter()
            .map(distance)
            .max_by(|a, b| a.abs().total_cmp(&b.abs()))?;
        peak.retain(|step| farthest == 0.0 || distance(step) / farthest >= 0.5);
        let moved = (mean(curve, &peak)? - mean(curve, &usual)?).abs();
        Some(Self {
            usual,
            peak,
            significance: moved / noise(&curve[..n_before]),
        })
    }

    pub(crate) fn first_step(&self) -> usize {
        self.peak[0]
    }

    pub(crate) fn last_step(&self) -> usize {
        self.peak[self.peak.len() - 1]
    }

    /// Returns the values of `curve` before and after.
    pub(crate) fn levels(&self, curve: &[f64]) -> [Option<f64>; 2] {
        [mean(curve, &self.usual), mean(curve, &self.peak)]
    }
}

fn mean(curve: &[f64], steps: &[usize]) -> Option<f64> {
    let values = steps
        .iter()
        .map(|step| curve[*step])
        .filter(|value| value.is_finite());
    Some(values.clone().sum::<f64>() / values.count() as f64).filter(|mean| mean.is_finite())
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values
        .get(values.len() / 2)
        .map_or(0.0, |upper| upper.midpoint(values[(values.len() - 1) / 2]))
}

/// Estimates the standard deviation of `curve`, which is never zero. Neither a few spikes nor a steady trend count as noise.
pub(crate) fn noise(curve: &[f64]) -> f64 {
    let values = Vec::from_iter(curve.iter().copied().filter(|value| value.is_finite()));
    let lag = values.len().div_ceil(2);
    let trend = median(
        values
            .iter()
            .zip(&values[lag..])
            .map(|(early, late)| (late - early) / lag as f64),
    );
    let rounding = (1e-6 * median(values.iter().map(|value| value.abs()))).max(f64::MIN_POSITIVE);
    let around = |slope: f64| {
        let residuals = values
            .iter()
            .enumerate()
            .map(|(step, value)| value - slope * step as f64);
        let level = median(residuals.clone());
        let distances = residuals.map(|value| (value - level).abs());
        // For a normal distribution, this factor turns the median distance into the standard deviation.
        let deviation = 1.4826 * median(distances.clone());
        // Rare events leave most steps equal. They are noise if a tenth of the steps has one. Those at the end are the beginning of the change.
        let is_event = |distance: &f64| *distance > rounding;
        let events = distances.rev().skip_while(is_event).filter(is_event);
        if deviation <= rounding && 10 * events.clone().count() >= values.len() {
            events.sum::<f64>() / values.len() as f64
        } else {
            deviation
        }
    };
    around(0.0).min(around(trend)).max(rounding)
}
