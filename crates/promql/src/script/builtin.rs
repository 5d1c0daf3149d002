//! The engine of this crate, for scripts.
use std::sync::Arc;

use model::{Series, Steps, Timestamp};

use super::{Answer, Engine, Store, Value};
use crate::{
    Evaluation, Options, QueryOptions, QueryValue, evaluate, parse_with, plan,
    source::{MemorySource, Selection},
};

/// A function that returns the series of a selection, or an error message.
pub type Fetch<'f> = dyn Fn(&Selection) -> Result<Vec<Arc<Series>>, String> + 'f;

/// An engine that plans and evaluates queries in memory.
#[derive(Clone, Copy, Debug)]
pub struct BuiltinEngine {
    /// The settings of queries.
    pub options: QueryOptions,
}

impl Default for BuiltinEngine {
    /// Returns the settings that the scripts of Prometheus expect.
    fn default() -> Self {
        Self {
            options: QueryOptions {
                max_samples: 10_000,
                delayed_name_removal: true,
                start_timestamps: true,
                ..QueryOptions::default()
            },
        }
    }
}

impl BuiltinEngine {
    /// Evaluates `query`, with all features of the language on, over the series of `store`.
    ///
    /// # Errors
    /// Returns the text that the HTTP API returns.
    pub fn evaluate(&self, store: &Store, query: &str, steps: Steps) -> Result<Evaluation, String> {
        evaluation(&self.options, query, steps, &|selection| {
            Ok(fetch(store, selection))
        })
    }
}

impl Engine for BuiltinEngine {
    fn answer(&self, store: &Store, query: &str, steps: Steps) -> Result<Answer, String> {
        Ok(answer_of(self.evaluate(store, query, steps)?, query))
    }
}

/// Evaluates `query`, with all features of the language on, over the series that `fetch` returns for each selection.
///
/// # Errors
/// Returns the text that the HTTP API returns, or the error of `fetch`.
pub fn answer(
    options: &QueryOptions,
    query: &str,
    steps: Steps,
    fetch: &Fetch<'_>,
) -> Result<Answer, String> {
    Ok(answer_of(evaluation(options, query, steps, fetch)?, query))
}

fn evaluation(
    options: &QueryOptions,
    query: &str,
    steps: Steps,
    fetch: &Fetch<'_>,
) -> Result<Evaluation, String> {
    let expr = parse_with(query, Options::ALL).map_err(|e| e.to_string())?;
    let plan = plan(&expr, steps, options).map_err(|e| e.to_string())?;
    let selections = plan
        .selections
        .iter()
        .map(fetch)
        .collect::<Result<_, _>>()?;
    evaluate(&plan, &MemorySource { selections }, &|_| Ok(())).map_err(|e| e.to_string())
}

fn answer_of(evaluation: Evaluation, query: &str) -> Answer {
    Answer {
        warnings: evaluation.annotations.warnings(query),
        infos: evaluation.annotations.infos(query),
        value: evaluation.value.into(),
    }
}

/// Returns the series of a selection with the samples in its range.
fn fetch(store: &Store, selection: &Selection) -> Vec<Arc<Series>> {
    let in_range = |at: Timestamp| selection.range.contains(at);
    store
        .select(&selection.matchers)
        .map(|(labels, stored)| {
            Arc::new(Series {
                labels: labels.clone(),
                samples: (stored.samples.iter().filter(|s| in_range(s.at)).copied()).collect(),
                histograms: (stored.histograms.iter().filter(|s| in_range(s.at)).cloned())
                    .collect(),
                starts: (stored.starts.iter().filter(|s| in_range(s.at)).copied()).collect(),
                omitted: Vec::new(),
                columns: None,
            })
        })
        .filter(|series| !series.is_empty())
        .collect()
}

impl From<QueryValue> for Value {
    fn from(value: QueryValue) -> Self {
        match value {
            QueryValue::Scalar(sample) => Self::Scalar(sample.value),
            QueryValue::String { text, .. } => Self::String(text),
            QueryValue::Vector(vector) => {
                Self::Vector(vector.into_iter().map(|v| (v.labels, v.value)).collect())
            }
            QueryValue::Matrix(series) => Self::Matrix(series),
        }
    }
}
