//! Formats query results as promtool does: `up{job="a"} => 1 @[1435781430.781]`.
//!
//! Source: prometheus/common, `model/value.go`.
use anyhow::{Context as _, bail};
use model::number::general;
use serde_json::Value;

/// Formats the result in `data`, whatever its type is.
pub(super) fn result(data: &Value) -> anyhow::Result<String> {
    let result = &data["result"];
    let entries = || result.as_array().context("the result is not a list");
    match data["resultType"].as_str() {
        Some("scalar") => Ok(format!("scalar: {}", pair(result))),
        Some("string") => Ok(result[1].as_str().unwrap_or_default().to_owned()),
        Some("vector") => {
            let line = |entry: &Value| {
                let sample = entry.get("histogram").unwrap_or(&entry["value"]);
                format!("{} => {}", metric(&entry["metric"]), pair(sample))
            };
            Ok(entries()?.iter().map(line).collect::<Vec<_>>().join("\n"))
        }
        Some("matrix") => {
            let series = |entry: &Value| {
                let lists = ["values", "histograms"].map(|field| entry[field].as_array());
                let values = lists.into_iter().flatten().flatten();
                let values: Vec<String> = values.map(pair).collect();
                format!("{} =>\n{}", metric(&entry["metric"]), values.join("\n"))
            };
            Ok(entries()?.iter().map(series).collect::<Vec<_>>().join("\n"))
        }
        other => bail!("unknown result type {other:?}"),
    }
}

/// Formats a sample: `1 @[1435781430.781]`.
fn pair(pair: &Value) -> String {
    let value = pair[1].as_str();
    let value = value.map_or_else(|| histogram(&pair[1]), str::to_owned);
    format!("{value} @[{}]", pair[0])
}

/// Formats a native histogram: `Count: 3.000000, Sum: 4.500000, Buckets: [(1,2]:3]`.
fn histogram(histogram: &Value) -> String {
    let number = |value: &Value| -> f64 {
        value
            .as_str()
            .and_then(|text| text.parse().ok())
            .unwrap_or(f64::NAN)
    };
    let fixed = |field: &str| match number(&histogram[field]) {
        value if value.is_finite() => format!("{value:.6}"),
        value => general(value, None),
    };
    let bucket = |bucket: &Value| {
        let (open, close) = match bucket[0].as_u64() {
            Some(0) => ('(', ']'),
            Some(1) => ('[', ')'),
            Some(3) => ('[', ']'),
            _ => ('(', ')'),
        };
        let [lower, upper] = [1, 2].map(|i| general(number(&bucket[i]), None));
        let count = bucket[3].as_str().unwrap_or_default();
        format!("{open}{lower},{upper}{close}:{count}")
    };
    let buckets = histogram["buckets"].as_array().into_iter().flatten();
    let buckets = Vec::from_iter(buckets.map(bucket)).join(" ");
    format!(
        "Count: {}, Sum: {}, Buckets: [{buckets}]",
        fixed("count"),
        fixed("sum")
    )
}

/// Formats a series: `up{instance="a", job="b"}`.
pub(super) fn metric(metric: &Value) -> String {
    let labels = metric.as_object().into_iter().flatten();
    let name = metric["__name__"].as_str().unwrap_or_default();
    let pairs: Vec<String> = labels
        .filter(|(label, _)| *label != "__name__")
        .map(|(label, value)| format!("{label}={value}"))
        .collect();
    match (pairs.is_empty(), name.is_empty()) {
        (true, false) => name.to_owned(),
        _ => format!("{name}{{{}}}", pairs.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_vector_has_one_line_per_series() {
        let data = json!({"resultType": "vector", "result": [
            {"metric": {"__name__": "up", "job": "a", "instance": "b"}, "value": [1.5, "1"]},
            {"metric": {"__name__": "up"}, "value": [2, "NaN"]},
            {"metric": {}, "value": [2, "3"]},
        ]});
        expect_test::expect![[r#"
            up{instance="b", job="a"} => 1 @[1.5]
            up => NaN @[2]
            {} => 3 @[2]"#]]
        .assert_eq(&result(&data).unwrap());
    }

    #[test]
    fn a_native_histogram_has_its_buckets() {
        let buckets = json!([[3, "-0.5", "0.5", "1"], [0, "1", "+Inf", "2"]]);
        let sample = json!([7, {"count": "3", "sum": "4.5", "buckets": buckets}]);
        let shown = "Count: 3.000000, Sum: 4.500000, Buckets: [[-0.5,0.5]:1 (1,+Inf]:2] @[7]";
        let vector =
            json!({"resultType": "vector", "result": [{"metric": {}, "histogram": sample}]});
        assert_eq!(result(&vector).unwrap(), format!("{{}} => {shown}"));
        let matrix =
            json!({"resultType": "matrix", "result": [{"metric": {}, "histograms": [sample]}]});
        assert_eq!(result(&matrix).unwrap(), format!("{{}} =>\n{shown}"));
    }

    #[test]
    fn a_matrix_has_one_line_per_sample() {
        let data = json!({"resultType": "matrix", "result": [
            {"metric": {"__name__": "up"}, "values": [[1, "1"], [2, "0"]]},
        ]});
        expect_test::expect![[r#"
            up =>
            1 @[1]
            0 @[2]"#]]
        .assert_eq(&result(&data).unwrap());
    }
}
