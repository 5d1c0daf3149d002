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

/// The number of steps by which a column may grow without a check of the memory.
const MAX_UNCHECKED: usize = 64;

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
            let mut n_new = 0;
            for (value, column) in self.split_by_value(&series.column)? {
                let labels = group_labels(&grouping, &series.labels.with(label, &value));
                self.check()?;
                let group = groups.of_labels(labels, false, GroupAccumulator::new);
                n_new += group.add(&column, "", &mut Notes::default());
            }
            self.replace_samples(series.column.size(), n_new)
        })?;
        Ok(groups)
    }

    /// Returns the distinct values of a column as text, each with a column of the steps that have it.
    fn split_by_value(&self, column: &Column) -> Result<Vec<(String, Column)>, EvalError> {
        let mut list: Vec<(String, Column)> = Vec::new();
        let mut float_indexes: HashMap<u64, usize> = HashMap::new();
        for (i, value) in column.floats() {
            // All NaN have the same text.
            let bits = if value.is_nan() { f64::NAN } else { value }.to_bits();
            let index = *float_indexes.entry(bits).or_insert(list.len());
            // A value that returns after many steps extends its column by all of them.
            if list
                .get(index)
                .is_none_or(|(_, column)| column.all_floats().span().end + MAX_UNCHECKED < i)
            {
                self.check()?;
            }
            if index == list.len() {
                list.push((decimal(value), Column::default()));
            }
            list[index].1.set_float(i, value);
        }
        let mut histogram_indexes: HashMap<String, usize> = HashMap::new();
        for (i, histogram) in column.histograms() {
            let text = histogram.to_string();
            let index = *histogram_indexes.entry(text.clone()).or_insert(list.len());
            self.check()?;
            if index == list.len() {
                list.push((text, Column::default()));
            }
            list[index].1.set_float(i, 1.0);
        }
        Ok(list)
    }
}
