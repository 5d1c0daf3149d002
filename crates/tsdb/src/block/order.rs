//! The order of the columns in a compacted block.
use model::{BUCKET_LABEL, Labels};

/// Returns the ordinals of `series` sorted by labels, but with the buckets of each classic histogram side by side and ascending.
pub(crate) fn compacted_order(series: impl IntoIterator<Item = (u32, Labels)>) -> Vec<u32> {
    let key = |(ordinal, labels): (u32, Labels)| match labels.value(BUCKET_LABEL).parse::<f64>() {
        Ok(bound) => (labels.without(BUCKET_LABEL), bound, ordinal),
        Err(_) => (labels, 0.0, ordinal),
    };
    let mut keys: Vec<_> = series.into_iter().map(key).collect();
    keys.sort_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
    keys.into_iter().map(|(.., ordinal)| ordinal).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_buckets_of_a_histogram_ascend() {
        let series = [
            ("+Inf", "a"),
            ("+Inf", "b"),
            ("10", "a"),
            ("10", "b"),
            ("2.5", "a"),
            ("", "c"),
        ];
        let series = series.map(|(le, path)| Labels::from_pairs([("le", le), ("path", path)]));
        assert_eq!(compacted_order((0..).zip(series)), [4, 2, 0, 3, 1, 5]);
    }
}
