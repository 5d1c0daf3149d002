//! Compares the values of two query results.
use std::collections::BTreeMap;

use serde_json::Value;

/// The accepted relative difference of values, as the order of summation may differ.
const ROUNDING: f64 = 1e-9;

/// What [`compare`] returns for results that differ at most by rounding.
pub(super) const EQUAL: &str = "equal";

/// Describes how two results differ.
pub(super) fn compare(first: &Value, answer: &Value) -> String {
    match distance(first, answer) {
        Ok(distance) if distance <= ROUNDING => EQUAL.to_owned(),
        Ok(distance) => format!("differ by {distance:.1e}"),
        Err(why) => why,
    }
}

/// Returns the largest relative difference between two values of the same series and time.
///
/// # Errors
/// If a query failed, or a sample is missing in one of the results.
pub(super) fn distance(ours: &Value, theirs: &Value) -> Result<f64, String> {
    let (ours_points, theirs_points) = (points(ours)?, points(theirs)?);
    let missing = |of: &BTreeMap<_, _>, from: &BTreeMap<(String, String), f64>| {
        from.keys().find(|key| !of.contains_key(*key)).cloned()
    };
    if let Some((series, at)) = missing(&theirs_points, &ours_points) {
        return Err(format!("missing in theirs: {series} at {at}"));
    }
    if let Some((series, at)) = missing(&ours_points, &theirs_points) {
        return Err(format!("missing in ours: {series} at {at}"));
    }
    let differences = ours_points.iter().map(|(key, a)| {
        let b = theirs_points[key];
        if a.to_bits() == b.to_bits() || *a == b || (a.is_nan() && b.is_nan()) {
            0.0
        } else if !a.is_finite() || !b.is_finite() {
            f64::INFINITY
        } else {
            (a - b).abs() / a.abs().max(b.abs())
        }
    });
    Ok(differences.fold(0.0, f64::max))
}

/// Returns the values of a result by series and time. The entries of a list of strings become keys with the value 0.
fn points(answer: &Value) -> Result<BTreeMap<(String, String), f64>, String> {
    if answer["status"] != "success" {
        return Err(format!("the query failed: {}", answer["error"]));
    }
    let result = match &answer["data"] {
        Value::Array(texts) => {
            let named = texts
                .iter()
                .map(|text| ((text.to_string(), String::new()), 0.0));
            return Ok(named.collect());
        }
        data => &data["result"],
    };
    let mut found = BTreeMap::new();
    for series in result.as_array().into_iter().flatten() {
        let name = series["metric"].to_string();
        let one = Some(&series["value"]).filter(|value| !value.is_null());
        for point in series["values"].as_array().into_iter().flatten().chain(one) {
            let value = point[1].as_str().and_then(|text| text.parse().ok());
            let value = value.ok_or_else(|| format!("invalid value {point} of {name}"))?;
            found.insert((name.clone(), point[0].to_string()), value);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn results_are_compared_value_by_value() {
        let answer = |value: &str| {
            let series = json!({ "metric": { "a": "1" }, "values": [[1, value], [2, "4"]] });
            json!({ "status": "success", "data": { "result": [series] } })
        };
        assert_eq!(distance(&answer("1"), &answer("1")), Ok(0.0));
        assert_eq!(distance(&answer("1"), &answer("2")), Ok(0.5));
        assert_eq!(distance(&answer("NaN"), &answer("NaN")), Ok(0.0));
        assert_eq!(distance(&answer("1"), &answer("NaN")), Ok(f64::INFINITY));
        let empty = json!({ "status": "success", "data": { "result": [] } });
        assert_eq!(
            distance(&answer("1"), &empty),
            Err(r#"missing in theirs: {"a":"1"} at 1"#.to_owned())
        );
        let values = |list: &[&str]| json!({ "status": "success", "data": list });
        assert_eq!(distance(&values(&["a"]), &values(&["a"])), Ok(0.0));
        assert!(distance(&values(&["a"]), &values(&["b"])).is_err());
        let failed = json!({ "status": "error", "error": "x" });
        assert!(distance(&failed, &empty).is_err());
    }
}
