//! `count_values`: the number of series that have a value, for each distinct value.
use foldhash::{HashMap, HashMapExt};

use super::{Groups, accumulator::Count, group_accumulator::GroupAccumulator, group_labels};
use crate::{
    annotations::Notes,
    ast::Grouping,
    error::EvalError,
    eval::{EvalResult, Evaluator, Sink, column::Column, grid::Grid},
    number::decimal,
    plan::tree::AggregateCall,
};

impl Evaluator<'_> {
    /// Evaluates `count_values`. `label` is the label that receives the value.
    pub(super) fn count_values(
        &self,
        call: &AggregateCall,
        label: &str,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        let mut groups = self.value_counts(call, label, grid)?;
        self.merge_accumulators(call, grid, &mut groups)?;
        self.send_groups(call, groups, baseline, GroupAccumulator::into_column, sink)
    }

    /// Counts the values of the series of the source.
    pub(super) fn value_counts(
        &self,
        call: &AggregateCall,
        label: &str,
        grid: Grid,
    ) -> Result<Groups<GroupAccumulator<Count>>, EvalError> {
        let mut grouping = call.grouping.clone();
        if let Grouping::By(names) = &mut grouping {
            names.push(label.to_owned());
        }
        let mut groups: Groups<GroupAccumulator<Count>> = Groups::new();
        self.vector(&call.arg, grid, &mut |series| {
            for (value, column) in self.split_by_value(&series.column, grid.len)? {
                let labels = group_labels(&grouping, &series.labels.with(label, &value));
                self.check()?;
                let group = groups.of_labels(labels, false, || GroupAccumulator::new(grid.len));
                group.add(&column, "", &mut Notes::default());
            }
            Ok(())
        })?;
        Ok(groups)
    }

    /// Returns the distinct values of a column as text, each with a column of the steps that have it.
    fn split_by_value(
        &self,
        column: &Column,
        len: usize,
    ) -> Result<Vec<(String, Column)>, EvalError> {
        let mut list: Vec<(String, Column)> = Vec::new();
        let mut float_indexes: HashMap<u64, usize> = HashMap::new();
        for (i, value) in column.floats() {
            // All NaN have the same text.
            let bits = if value.is_nan() { f64::NAN } else { value }.to_bits();
            let index = *float_indexes.entry(bits).or_insert(list.len());
            if index == list.len() {
                self.check()?;
                list.push((decimal(value), Column::empty(len)));
            }
            list[index].1.set_float(i, value);
        }
        let mut histogram_indexes: HashMap<String, usize> = HashMap::new();
        for (i, histogram) in column.histograms() {
            let text = histogram.to_string();
            let index = *histogram_indexes.entry(text.clone()).or_insert(list.len());
            if index == list.len() {
                self.check()?;
                list.push((text, Column::empty(len)));
            }
            list[index].1.set_float(i, 1.0);
        }
        Ok(list)
    }
}
