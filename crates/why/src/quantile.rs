//! Turns a quantile into a ratio. Quantiles do not add up, but a quantile rises when a larger share of the observations is above a bound.
use model::{BUCKET_LABEL, Matcher, Steps, Timestamp};
use promql::ast::Expr;
use rules::replay::ReplayError;

use crate::{
    Result,
    measure::Measure,
    reader::Reader,
    restrict::{operand, restrict},
};

/// Returns the share of the observations of `histograms` that are above `bound`, or above the nearest bound of their classic buckets at `times`.
pub(crate) fn share_above(
    reader: &mut Reader<'_>,
    histograms: &Expr,
    bound: f64,
    times: [Timestamp; 2],
) -> Result<Measure> {
    // Each has the bound, its spelling, and the number of its series.
    let mut buckets: Vec<(f64, String, f64)> = Vec::new();
    let mut has_native = false;
    for at in times {
        for series in reader.query(&format!("count by (le) ({histograms})"), Steps::Instant(at))? {
            let text = series.labels.value(BUCKET_LABEL);
            has_native |= text.is_empty();
            buckets.extend(
                text.parse()
                    .ok()
                    .zip(series.samples.first())
                    .map(|(bound, n)| (bound, text.to_owned(), n.value)),
            );
        }
    }
    let with_bound = |bound: f64| buckets.iter().filter(move |bucket| bucket.0 == bound);
    let lacking = |bound: f64| {
        let n_series = |bound: f64| with_bound(bound).map(|bucket| bucket.2).sum::<f64>();
        n_series(f64::INFINITY) - n_series(bound)
    };
    let finite = buckets
        .iter()
        .map(|bucket| bucket.0)
        .filter(|bound| bound.is_finite());
    let nearest = finite.clone().min_by(|a, b| {
        lacking(*a)
            .total_cmp(&lacking(*b))
            .then((a - bound).abs().total_cmp(&(b - bound).abs()))
    });
    let Some(nearest) = nearest else {
        let count = format!("histogram_count({histograms})");
        return Measure::ratio(
            &format!("(histogram_fraction({bound}, +Inf, {histograms}) >= 0) * {count}"),
            &count,
        );
    };
    if has_native || finite.into_iter().any(|bound| lacking(bound) > 0.0) {
        reader.warn(format!("the histograms have different buckets, so their common quantile is unreliable; only those with the bucket le=\"{nearest}\" were compared"));
    }
    let bucket = |bound: f64| {
        let spellings = std::collections::BTreeSet::from_iter(
            with_bound(bound).map(|bucket| bucket.1.as_str()),
        );
        let matcher = match Vec::from_iter(spellings)[..] {
            [one] => Ok(Matcher::equal(BUCKET_LABEL, one)),
            ref several => Matcher::any_of(BUCKET_LABEL, several.iter().copied()),
        };
        let mut expr = histograms.clone();
        let is_narrowed = matcher.is_ok_and(|matcher| restrict(&mut expr, &matcher));
        is_narrowed
            .then(|| operand(&expr))
            .ok_or_else(|| ReplayError::Failed(format!("cannot select one bucket of {histograms}")))
    };
    let all = bucket(f64::INFINITY)?;
    Measure::ratio(
        &format!(
            "sum without (le) ({all}) - sum without (le) ({})",
            bucket(nearest)?
        ),
        &all,
    )
}
