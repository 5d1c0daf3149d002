//! Compares two responses of the query API.
use std::collections::{BTreeMap, BTreeSet};

use harness::Query;
use serde_json::Value;

/// The accepted relative difference of values in a [`verdict`], as the order of summation may differ.
const ROUNDING: f64 = 1e-9;
/// The [`verdict`] on results that differ at most by rounding.
pub(crate) const EQUAL: &str = "equal";

/// Returns a line for each difference. Values must be equal as strings. Warnings and infos are not compared.
///
/// Series are matched by their labels without `without_labels`. Their order is compared only if the query sorts.
pub fn differences(
    query: &Query,
    left: &Value,
    right: &Value,
    without_labels: &[String],
) -> Vec<String> {
    let found = compare(left, right, without_labels, query.is_ordered());
    found.into_iter().map(|one| one.text).collect()
}

/// Returns the largest relative difference between two values of the same series and time.
///
/// # Errors
/// If a query failed, or the results differ in more than numbers.
pub(crate) fn distance(left: &Value, right: &Value) -> Result<f64, String> {
    if let Some(failed) = [left, right].iter().find(|one| one["status"] != "success") {
        return Err(format!("the query failed: {}", failed["error"]));
    }
    let mut found = compare(left, right, &[], false).into_iter();
    found.try_fold(0.0, |max, one| Ok(one.distance.ok_or(one.text)?.max(max)))
}

/// Describes how two results differ, briefly enough for a table.
pub(crate) fn verdict(left: &Value, right: &Value) -> String {
    match distance(left, right) {
        Ok(distance) if distance <= ROUNDING => EQUAL.to_owned(),
        Ok(distance) => format!("differ by {distance:.1e}"),
        Err(why) => why,
    }
}

struct Difference {
    text: String,
    /// The relative difference, if both sides are numbers.
    distance: Option<f64>,
}

fn compare(
    left: &Value,
    right: &Value,
    without_labels: &[String],
    is_ordered: bool,
) -> Vec<Difference> {
    let summary = |answer: &Value| {
        [
            &answer["status"],
            &answer["errorType"],
            &answer["error"],
            &answer["data"]["resultType"],
        ]
        .map(Value::to_string)
        .join(" ")
    };
    let (left_summary, right_summary) = (summary(left), summary(right));
    if left_summary != right_summary {
        return vec![both("response", &left_summary, &right_summary)];
    }
    let [left, right] = [left, right].map(|answer| series(&answer["data"], without_labels));
    let mut found = compare_series(&left, &right);
    if found.is_empty() && is_ordered {
        let names = |series: &[Series]| Vec::from_iter(series.iter().map(|s| &*s.name)).join(" ");
        let (left, right) = (names(&left), names(&right));
        found.extend((left != right).then(|| both("order", &left, &right)));
    }
    found
}

/// A series of a result.
struct Series {
    /// The sorted labels as JSON.
    name: String,
    /// Values as JSON, by their kind and time.
    points: BTreeMap<String, String>,
}

/// Returns the series of a response. A scalar or a string is one series, and so is each entry of a list of labels or series.
fn series(data: &Value, without_labels: &[String]) -> Vec<Series> {
    if let Value::Array(entries) = data {
        let series = |entry: &Value| Series {
            name: entry.to_string(),
            points: BTreeMap::new(),
        };
        return entries.iter().map(series).collect();
    }
    let list = data["result"].as_array().map_or(&[][..], Vec::as_slice);
    if let [Value::Number(time), value] = list {
        return vec![Series {
            name: "result".to_owned(),
            points: [(format!("at {time}"), value.to_string())].into(),
        }];
    }
    list.iter()
        .map(|series| {
            let mut labels = series["metric"].as_object().cloned().unwrap_or_default();
            labels.retain(|name, _| !without_labels.contains(name));
            let mut points = BTreeMap::new();
            for kind in ["value", "histogram", "values", "histograms"] {
                let of_kind = &series[kind];
                let several = of_kind.as_array().filter(|_| kind.ends_with('s'));
                let one = Some(of_kind).filter(|_| !kind.ends_with('s') && !of_kind.is_null());
                for point in several.into_iter().flatten().chain(one) {
                    let at = format!("{kind} at {}", point[0]);
                    points.insert(at, point[1].to_string());
                }
            }
            Series {
                name: Value::Object(labels).to_string(),
                points,
            }
        })
        .collect()
}

/// Returns the differences between two lists of series.
fn compare_series(left: &[Series], right: &[Series]) -> Vec<Difference> {
    let by_name = |series: &[Series]| {
        let mut named: BTreeMap<String, Vec<BTreeMap<String, String>>> = BTreeMap::new();
        for series in series {
            let points = series.points.clone();
            named.entry(series.name.clone()).or_default().push(points);
        }
        named
    };
    let (left, mut right) = (by_name(left), by_name(right));
    let mut found = Vec::new();
    for (name, ours) in left {
        match right.remove(&name) {
            None => found.push(only_on("left", &name)),
            Some(theirs) if ours.len() != theirs.len() => {
                let [ours, theirs] = [ours, theirs].map(|all| format!("{} times", all.len()));
                found.push(both(&name, &ours, &theirs));
            }
            Some(theirs) => {
                for (ours, theirs) in ours.iter().zip(&theirs) {
                    compare_points(&name, ours, theirs, &mut found);
                }
            }
        }
    }
    for name in right.keys() {
        found.push(only_on("right", name));
    }
    found
}

/// Adds the differences between the points of two series to `found`.
fn compare_points(
    name: &str,
    left: &BTreeMap<String, String>,
    right: &BTreeMap<String, String>,
    found: &mut Vec<Difference>,
) {
    for at in BTreeSet::from_iter(left.keys().chain(right.keys())) {
        let [ours, theirs] = [left, right].map(|points| points.get(at).map_or("no value", |v| v));
        if ours != theirs {
            found.push(both(&format!("{name} {at}"), ours, theirs));
        }
    }
}

fn only_on(side: &str, name: &str) -> Difference {
    Difference {
        text: format!("{name} only on the {side}"),
        distance: None,
    }
}

fn both(what: &str, left: &str, right: &str) -> Difference {
    Difference {
        text: format!("{what}: left {left}, right {right}"),
        distance: relative_difference(left, right),
    }
}

/// Compares two numbers, each written as a JSON string.
fn relative_difference(left: &str, right: &str) -> Option<f64> {
    let [a, b] = [left, right].map(|text| text.trim_matches('"').parse::<f64>().ok());
    let (a, b) = a.zip(b)?;
    Some(if a == b {
        0.0
    } else if a.is_finite() && b.is_finite() {
        (a - b).abs() / a.abs().max(b.abs())
    } else {
        f64::INFINITY
    })
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(text: &str, left: Value, right: Value, expected: Expect) {
        let query = Query {
            text: text.to_owned(),
            end: 0.0,
            range: None,
        };
        let answer = |result: Value| json!({ "status": "success", "data": { "resultType": "vector", "result": result } });
        let wrap = |answer_or_result: Value| match answer_or_result {
            Value::Array(_) => answer(answer_or_result),
            whole => whole,
        };
        let found = differences(&query, &wrap(left), &wrap(right), &["node".to_owned()]);
        expected.assert_eq(&found.join("\n"));
    }

    #[test]
    fn the_order_of_series_matters_only_if_the_query_sorts() {
        let (a, b) = (
            json!({ "metric": { "a": "1", "node": "x" }, "value": [1.5, "1"] }),
            json!({ "metric": { "a": "2" }, "value": [1.5, "2"] }),
        );
        let other_node = json!({ "metric": { "a": "1" }, "value": [1.5, "1"] });
        check("x", json!([a, b]), json!([b, other_node]), expect![""]);
        check(
            "sort(x)",
            json!([a, b]),
            json!([b, other_node]),
            expect![[r#"order: left {"a":"1"} {"a":"2"}, right {"a":"2"} {"a":"1"}"#]],
        );
    }

    #[test]
    fn different_values_times_and_series_are_reported() {
        check(
            "x",
            json!([
                { "metric": { "a": "1" }, "values": [[1, "1"], [2, "0.1"]] },
                { "metric": { "a": "2" }, "values": [[1, "1"]] },
            ]),
            json!([
                { "metric": { "a": "1" }, "values": [[2, "0.10000000000000002"], [3, "1"]] },
                { "metric": { "a": "3" }, "values": [[1, "1"]] },
            ]),
            expect![[r#"
                {"a":"1"} values at 1: left "1", right no value
                {"a":"1"} values at 2: left "0.1", right "0.10000000000000002"
                {"a":"1"} values at 3: left no value, right "1"
                {"a":"2"} only on the left
                {"a":"3"} only on the right"#]],
        );
    }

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
            Err(r#"{"a":"1"} only on the left"#.to_owned())
        );
        let values = |list: &[&str]| json!({ "status": "success", "data": list });
        assert_eq!(distance(&values(&["a"]), &values(&["a"])), Ok(0.0));
        assert!(distance(&values(&["a"]), &values(&["b"])).is_err());
        let failed = json!({ "status": "error", "error": "x" });
        assert!(distance(&failed, &empty).is_err());
    }

    #[test]
    fn errors_are_compared() {
        let error =
            |text: &str| json!({ "status": "error", "errorType": "bad_data", "error": text });
        check("x", error("why"), error("why"), expect![""]);
        check(
            "x",
            error("why"),
            json!([]),
            expect![[
                r#"response: left "error" "bad_data" "why" null, right "success" null null "vector""#
            ]],
        );
        let scalar = |value: &str| json!({ "status": "success", "data": { "resultType": "scalar", "result": [1, value] } });
        check(
            "1",
            scalar("1"),
            scalar("2"),
            expect![[r#"result at 1: left "1", right "2""#]],
        );
        assert_eq!(distance(&scalar("1"), &scalar("2")), Ok(0.5));
    }
}
