//! Runs a query for the targets `eval` and `grammar`.
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use model::{Matcher, Series, Steps};
use promql::{
    EvalError, Options, QueryOptions, evaluate, parse_with, plan,
    source::{MemorySource, Selection},
};

/// Evaluates `text`, if it is valid, and checks that the evaluation stops when it is canceled. `read` returns what a
/// selection gets of a matching series in `stored`.
pub fn run(
    text: &str,
    steps: Steps,
    options: &QueryOptions,
    stored: &[Arc<Series>],
    read: impl Fn(&Selection, &Arc<Series>) -> Option<Arc<Series>>,
) {
    let Ok(expr) = parse_with(text, Options::ALL) else {
        return;
    };
    let Ok(plan) = plan(&expr, steps, options) else {
        return;
    };
    let select = |selection: &Selection| {
        let matches = |s: &&Arc<Series>| Matcher::all_match(&selection.matchers, &s.labels);
        let matching = stored.iter().filter(matches);
        matching.filter_map(|s| read(selection, s)).collect()
    };
    let source = MemorySource {
        selections: plan.selections.iter().map(select).collect(),
    };
    let started = Instant::now();
    let check = |_| {
        if started.elapsed() > Duration::from_secs(1) {
            Err(EvalError::Canceled)
        } else {
            Ok(())
        }
    };
    let _ = evaluate(&plan, &source, &check);
    assert!(
        started.elapsed() < Duration::from_secs(5),
        "evaluation did not stop when canceled: {text:?}"
    );
}
