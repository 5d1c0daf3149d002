//! `info`: adds labels of info metrics, such as `target_info`, to the series of the same target.
//!
//! The argument and the info series are collected first.
//!
//! Source: Prometheus, `promql/info.go`.
use std::collections::BTreeMap;

use foldhash::{HashMap, HashMapExt, HashSet};
use model::{INSTANCE_LABEL, JOB_LABEL, Labels, LabelsBuilder, METRIC_NAME, Matcher};

use crate::{
    error::EvalError,
    eval::{
        EvalResult, Evaluator, Sink,
        column::{Column, EvalSeries},
        grid::Grid,
        merge::SeriesMerger,
        select::SampleField,
        step_set::StepSet,
        step_vec::StepVec,
    },
    plan::tree::InfoCall,
};

/// The labels that identify the target of a series.
const IDENTIFYING_LABELS: [&str; 2] = [INSTANCE_LABEL, JOB_LABEL];

fn identifying_labels(labels: &Labels) -> Labels {
    labels.filtered(|name| IDENTIFYING_LABELS.contains(&name))
}

/// An error at a step of the query. Of several errors, the one at the first step is returned.
struct StepError {
    step: usize,
    error: EvalError,
}

impl StepError {
    /// Replaces `first` if this error is at an earlier step.
    fn record(self, first: &mut Option<Self>) {
        if first.as_ref().is_none_or(|first| self.step < first.step) {
            *first = Some(self);
        }
    }
}

/// The series of one info metric for one target. At each step, the series with the latest sample applies.
#[derive(Default)]
struct InfoMetric {
    series: Vec<Labels>,
    latest: StepVec<Option<LatestInfo>>,
}

#[derive(Clone, Copy)]
struct LatestInfo {
    /// Index into [`InfoMetric::series`].
    series: usize,
    /// The timestamp of the sample, in milliseconds.
    at: i64,
}

impl InfoMetric {
    /// Adds a series. `times` has the timestamp of its sample at each step, in seconds.
    ///
    /// Histograms and samples that are as recent as that of another series are errors.
    fn add(&mut self, labels: &Labels, times: &Column, first_error: &mut Option<StepError>) {
        if let Some((step, _)) = times.histograms().next() {
            let error = EvalError::HistogramInfo;
            StepError { step, error }.record(first_error);
        }
        for (step, time) in times.floats() {
            let at = (time * 1000.0).round() as i64;
            match *self.latest.entry(step) {
                Some(latest) if latest.at > at => {}
                Some(latest) if latest.at == at => {
                    let series = Box::new([self.series[latest.series].clone(), labels.clone()]);
                    let error = EvalError::DuplicateInfo { series, at };
                    StepError { step, error }.record(first_error);
                }
                _ => {
                    let series = self.series.len();
                    self.latest[step] = Some(LatestInfo { series, at });
                }
            }
        }
        self.series.push(labels.clone());
    }
}

/// Info metrics by the identifying labels of their target, then by metric name.
type InfoMetrics = HashMap<Labels, BTreeMap<String, InfoMetric>>;

impl Evaluator<'_> {
    /// Evaluates `info`.
    pub(in crate::eval) fn info(
        &self,
        call: &InfoCall,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let mut base: Vec<EvalSeries> = Vec::new();
        self.vector(&call.arg, grid, &mut |series| {
            base.push(series);
            Ok(())
        })?;
        let infos = self.collect_infos(call, &base, grid)?;
        let mut merger = SeriesMerger::default();
        for series in base {
            if is_info_metric(call, &series.labels) {
                merger.add(series)?;
                continue;
            }
            let infos: Vec<&InfoMetric> = infos
                .get(&identifying_labels(&series.labels))
                .map(|by_name| by_name.values().collect())
                .unwrap_or_default();
            add_labels(call, &series, &infos, &mut merger)?;
        }
        self.set_samples(baseline + merger.size())?;
        merger.send_to(sink)
    }

    /// Returns the info metrics of the targets in `base`.
    fn collect_infos(
        &self,
        call: &InfoCall,
        base: &[EvalSeries],
        grid: Grid,
    ) -> Result<InfoMetrics, EvalError> {
        let mut infos = InfoMetrics::new();
        let mut base_steps = StepSet::default();
        for series in base {
            base_steps.union(&series.column.steps());
        }
        let base_values = |name| -> HashSet<&str> {
            let enriched = base.iter().filter(|s| !is_info_metric(call, &s.labels));
            enriched.filter_map(|s| s.labels.get(name)).collect()
        };
        let identifying_values: Vec<(&str, HashSet<&str>)> = IDENTIFYING_LABELS
            .into_iter()
            .map(|name| (name, base_values(name)))
            .filter(|(_, values)| !values.is_empty())
            .collect();
        if identifying_values.is_empty() {
            return Ok(infos);
        }
        let mut first_error: Option<StepError> = None;
        let field = SampleField::FloatTimestamp;
        self.select_latest(&call.infos, grid, field, &mut |info| {
            let is_in_base = identifying_values
                .iter()
                .all(|(name, values)| values.contains(info.labels.value(name)));
            if !is_in_base {
                return Ok(());
            }
            let by_name = infos.entry(identifying_labels(&info.labels)).or_default();
            let metric = by_name
                .entry(info.labels.metric_name().to_owned())
                .or_default();
            // Errors at steps without a series to add labels to do not matter.
            let mut times = info.column;
            times.retain(&base_steps);
            metric.add(&info.labels, &times, &mut first_error);
            Ok(())
        })?;
        match first_error {
            Some(first) => Err(first.error),
            None => Ok(infos),
        }
    }
}

/// Returns whether a series of the argument is itself an info metric, which `info` leaves unchanged.
fn is_info_metric(call: &InfoCall, labels: &Labels) -> bool {
    let name = labels.metric_name();
    call.name_matchers.iter().all(|m| m.matches(name))
}

/// Adds the labels of `infos` to a series, which is split where the info series change.
fn add_labels(
    call: &InfoCall,
    series: &EvalSeries,
    infos: &[&InfoMetric],
    merger: &mut SeriesMerger,
) -> EvalResult {
    // For each distinct choice of one series per info metric, the values at the steps where it applies.
    let mut parts: Vec<(Vec<Option<usize>>, Column)> = Vec::new();
    for i in series.column.steps().iter() {
        let Some(value) = series.column.value(i) else {
            continue;
        };
        let latest = |info: &&InfoMetric| Some(info.latest.get(i)?.as_ref()?.series);
        let choice: Vec<Option<usize>> = infos.iter().map(latest).collect();
        let part = match parts.iter().position(|(other, _)| *other == choice) {
            Some(part) => part,
            None => {
                parts.push((choice, Column::default()));
                parts.len() - 1
            }
        };
        parts[part].1.set_value(i, value);
    }
    for (choice, column) in parts {
        let info_labels: Vec<&Labels> = choice
            .iter()
            .zip(infos)
            .filter_map(|(index, info)| index.map(|index| &info.series[index]))
            .collect();
        let is_required = || !call.label_matchers.iter().all(Matcher::matches_empty);
        if info_labels.is_empty() && is_required() {
            continue;
        }
        merger.add(EvalSeries {
            labels: with_info_labels(call, &series.labels, &info_labels)?,
            drop_name: series.drop_name,
            column,
        })?;
    }
    Ok(())
}

/// Returns `labels` with the requested labels of `infos` added. Existing labels are not replaced.
fn with_info_labels(
    call: &InfoCall,
    labels: &Labels,
    infos: &[&Labels],
) -> Result<Labels, EvalError> {
    let is_requested = |name: &str| {
        name != METRIC_NAME
            && (call.label_matchers.is_empty()
                || call.label_matchers.iter().any(|m| m.name() == name))
    };
    let mut added = LabelsBuilder::default();
    for (name, value) in infos.iter().flat_map(|info| info.iter()) {
        if !is_requested(name) || labels.get(name).is_some() {
            continue;
        }
        let other = added.value(name);
        if !other.is_empty() && other != value {
            return Err(EvalError::ConflictingLabel(name.to_owned()));
        }
        added.set(name, value);
    }
    let mut builder = labels.to_builder();
    for (name, value) in added.iter() {
        builder.set(name, value);
    }
    Ok(builder.build())
}
