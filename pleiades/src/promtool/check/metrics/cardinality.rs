//! The table of series per metric that `--extended` prints.
use model::MetricType;

use super::family::MetricFamily;

/// The number of blanks between two columns.
const PADDING: usize = 4;

/// Returns a table of series per metric family, the largest family first, with a total.
pub(super) fn table(families: &[MetricFamily]) -> String {
    let mut counts: Vec<(&str, usize)> = families
        .iter()
        .map(|family| (family.name.as_str(), n_series(family)))
        .collect();
    counts.sort_by(|(a, n), (b, m)| m.cmp(n).then_with(|| a.cmp(b)));
    let total: usize = counts.iter().map(|(_, n)| n).sum();
    let header = ["Metric", "Cardinality", "Percentage"].map(str::to_owned);
    let rows = counts.into_iter().map(|(name, n)| {
        let share = n as f64 / total as f64 * 100.0;
        [name.to_owned(), n.to_string(), format!("{share:.2}%")]
    });
    let last = ["Total".to_owned(), total.to_string(), "100%".to_owned()];
    let rows: Vec<[String; 3]> = [header].into_iter().chain(rows).chain([last]).collect();
    crate::table::like_promtool(&rows, |_, widest| widest + PADDING)
}

/// Returns the number of series of `family`. Like promtool, it assumes that all metrics of a histogram or summary have
/// as many buckets or quantiles as the first one.
fn n_series(family: &MetricFamily) -> usize {
    let each = match family.kind() {
        MetricType::Histogram | MetricType::Summary => {
            2 + family.metrics.first().map_or(0, |metric| metric.n_parts)
        }
        _ => 1,
    };
    family.metrics.len() * each
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use model::NameValidation;

    use super::*;
    use crate::promtool::check::metrics::family;

    #[test]
    fn the_table_equals_that_of_promtool() {
        let page = b"a 1\nb{c=\"1\"} 1\nb{c=\"2\"} 1\n# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 1\nh_sum 1\nh_count 1\n";
        let families = family::read(page, NameValidation::Utf8).unwrap();
        expect![[r#"
            Metric....Cardinality....Percentage....
            h.........4..............57.14%........
            b.........2..............28.57%........
            a.........1..............14.29%........
            Total.....7..............100%..........
        "#]]
        .assert_eq(&table(&families).replace(' ', "."));
    }
}
