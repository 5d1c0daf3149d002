//! Queries and their results.
use std::fmt;

use anyhow::Context as _;
use model::Millis;
use serde_json::Value;

/// An instant or range query.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// The PromQL expression.
    pub text: String,
    /// The evaluation time, or the end of the range, as a Unix timestamp in seconds.
    pub end: f64,
    /// The length and the step of the range. `None` is an instant query.
    pub range: Option<(Millis, Millis)>,
}

impl Query {
    /// Returns an instant query at the Unix time `end`.
    pub fn instant(text: impl Into<String>, end: f64) -> Self {
        let (text, range) = (text.into(), None);
        Self { text, end, range }
    }

    /// Returns the path and the parameters of the API request.
    pub fn path_and_query(&self) -> String {
        let Some((span, step)) = self.range else {
            return instant_path(&self.text, Some(self.end));
        };
        let mut parameters = form_urlencoded::Serializer::new(String::new());
        parameters.append_pair("query", &self.text);
        parameters.append_pair("start", &(self.end - span.as_seconds()).to_string());
        parameters.append_pair("end", &self.end.to_string());
        parameters.append_pair("step", &step.as_seconds().to_string());
        format!("/api/v1/query_range?{}", parameters.finish())
    }

    /// Returns true if the order of the series in the result is defined.
    pub fn is_ordered(&self) -> bool {
        self.range.is_none() && self.text.starts_with("sort")
    }
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.range.is_some() {
            "range"
        } else {
            "instant"
        };
        write!(f, "{kind} {}", self.text)
    }
}

/// Returns the path and the parameters of an instant query.
pub(crate) fn instant_path(expr: &str, time: Option<f64>) -> String {
    let mut parameters = form_urlencoded::Serializer::new(String::new());
    parameters.append_pair("query", expr);
    parameters.extend_pairs(time.map(|time| ("time", time.to_string())));
    format!("/api/v1/query?{}", parameters.finish())
}

/// A series of a query result.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The labels as a JSON object.
    pub labels: Value,
    /// The Unix time in seconds and the text of each value. Floats come before histograms.
    pub samples: Vec<(f64, String)>,
}

impl Series {
    /// Parses the `data` of a response with a vector or a matrix.
    pub(crate) fn parse_all(data: &Value) -> anyhow::Result<Vec<Self>> {
        let result = data["result"].as_array();
        let series = result.and_then(|all| all.iter().map(Self::parse).collect());
        series.with_context(|| format!("the result is not a list of series: {data}"))
    }

    fn parse(series: &Value) -> Option<Self> {
        // Histograms are compared as JSON.
        let text = |value: &Value| match value {
            Value::String(text) => Some(text.clone()),
            Value::Object(_) => Some(value.to_string()),
            _ => None,
        };
        let sample = |pair: &Value| Some((pair[0].as_f64()?, text(&pair[1])?));
        let lists = ["values", "histograms"].map(|key| series[key].as_array());
        let samples = match lists {
            [None, None] => {
                let one = series.get("value").or_else(|| series.get("histogram"));
                vec![sample(one?)?]
            }
            lists => {
                let all = lists.into_iter().flatten().flatten();
                all.map(sample).collect::<Option<_>>()?
            }
        };
        Some(Self {
            labels: series["metric"].clone(),
            samples,
        })
    }

    /// Returns the number of missing samples between the first and the last one, at one sample per `interval` seconds.
    ///
    /// A sample may be late by less than half an interval.
    pub fn n_missing(&self, interval: f64) -> usize {
        let (Some(first), Some(last)) = (self.samples.first(), self.samples.last()) else {
            return 0;
        };
        let n_slots = ((last.0 - first.0) / interval).round() as usize + 1;
        n_slots.saturating_sub(self.samples.len())
    }
}
