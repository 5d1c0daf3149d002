//! The two spellings of a bound. Scrapes of histograms and summaries store `le="1.0"`, as in Prometheus 3. Prometheus 2 and pushes keep `le="1"`.
use model::{BUCKET_LABEL, QUANTILE_LABEL, number::open_metrics};

/// The labels whose values are bounds.
pub(super) const BOUND_LABELS: [&str; 2] = [BUCKET_LABEL, QUANTILE_LABEL];

/// Returns how a scrape stores the bound `value`, if that is another text.
pub(super) fn scraped_spelling(value: &str) -> Option<String> {
    Some(open_metrics(value.parse().ok()?)).filter(|scraped| scraped != value)
}
