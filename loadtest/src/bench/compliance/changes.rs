//! Intended changes of Prometheus 3.x that affect queries of the compliance suite.

/// Returns why the result of `query` may differ from that of Prometheus 2.42, if it may.
pub(super) fn reason(query: &str) -> Option<&'static str> {
    let after_brackets = query.split('[').skip(1);
    let mut ranges = after_brackets.filter_map(|rest| rest.split(']').next());
    if ranges.any(|range| range.contains(':')) {
        Some("ranges are left-open, and the points of subqueries are on their boundaries")
    } else if query.contains("\"~") {
        Some("label names can be any UTF-8 string")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn affected_queries_are_recognized() {
        let first_word = |query| reason(query).map(|reason| reason.split(' ').next().unwrap());
        assert_eq!(
            first_word("max_over_time((a)[5m:10s] offset 5m)"),
            Some("ranges")
        );
        assert_eq!(
            first_word(r#"label_replace(a, "~b", "", "c", "")"#),
            Some("label")
        );
        assert_eq!(first_word(r#"rate(a{b="c:d"}[5m])"#), None);
    }
}
