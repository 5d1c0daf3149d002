//! Aggregates groups that need no merge. Each is read when the evaluation reaches it, so that only a few are in memory.
use std::sync::OnceLock;

use model::{GroupKey, GroupSlice, TimeRange};
use promql::{
    Check, Clock, EvalError, Plan,
    partial::Partial,
    source::{SelectionSize, SeriesVisitor, Source},
};

use crate::{expand::Rows, n_omitted, n_samples};

/// Reading a series takes about as long as evaluating this many samples, and as many again for each hour of its range.
const SAMPLES_PER_READ: usize = 32;

/// A group that was opened. Each call passes the same series to its argument, in one or more slices.
pub type Parts<'g> = Box<dyn Fn(&mut SliceVisitor<'_>) -> Result<(), EvalError> + Send + Sync + 'g>;
/// Receives the slices of [`Parts`].
pub type SliceVisitor<'v> = dyn FnMut(&GroupSlice) -> Result<(), EvalError> + 'v;

/// Some groups of a selection, which have no instance in common with any other group.
pub struct Groups<'g, R> {
    /// The index of the selection in the plan.
    pub selection: usize,
    /// The groups.
    pub keys: &'g [GroupKey],
    /// The approximate number of their series.
    pub n_series: usize,
    /// Opens a group.
    pub read: R,
}

/// The result of [`aggregate`].
#[derive(Clone, Debug)]
pub struct Aggregated {
    /// The index and the state of each cut of the selection.
    pub partials: Vec<(usize, Partial)>,
    /// The groups without a selected sample.
    pub empty: Vec<GroupKey>,
    /// The number of series that were read.
    pub n_series: u64,
    /// The number of their samples.
    pub n_samples: u64,
    /// The number of samples that were left out of thinned series.
    pub n_omitted: u64,
}

/// Evaluates the cuts of a selection over `groups`.
///
/// # Errors
/// Those of [`promql::evaluate_cut`] and of reading a group.
pub fn aggregate<'g, R>(
    plan: &Plan,
    groups: &Groups<'g, R>,
    check: &Check<'_>,
    clock: Option<&Clock<'_>>,
) -> Result<Aggregated, EvalError>
where
    R: Fn(GroupKey) -> Result<Parts<'g>, EvalError> + Sync,
{
    let cuts = plan.cuts_of(groups.selection);
    let source = GroupSource {
        groups,
        range: plan.selections[groups.selection].range,
        check,
        sizes: vec![OnceLock::new(); groups.keys.len()],
        kept: (cuts.len() > 1).then(|| groups.keys.iter().map(|_| OnceLock::new()).collect()),
    };
    let evaluate = |cut| Ok((cut, promql::evaluate_cut(plan, cut, &source, check, clock)?));
    let partials = cuts
        .into_iter()
        .map(evaluate)
        .collect::<Result<_, EvalError>>()?;
    let sizes = (groups.keys.iter().zip(&source.sizes))
        .filter_map(|(key, size)| Some((*key, *size.get()?)));
    Ok(Aggregated {
        partials,
        n_series: sizes.clone().map(|(_, size)| size.n_series).sum(),
        n_samples: sizes.clone().map(|(_, size)| size.n_samples).sum(),
        n_omitted: sizes.clone().map(|(_, size)| size.n_omitted).sum(),
        empty: sizes
            .filter_map(|(key, size)| (size.n_series == 0).then_some(key))
            .collect(),
    })
}

/// A source with one part for each group.
struct GroupSource<'s, 'g, R> {
    groups: &'s Groups<'g, R>,
    range: TimeRange,
    check: &'s Check<'s>,
    /// The sizes of the groups that were read.
    sizes: Vec<OnceLock<GroupSize>>,
    /// The groups that were opened, if there are several cuts: `sum(x) / count(x)` must see the same rows twice.
    kept: Option<Vec<OnceLock<ReadResult<'g>>>>,
}

/// The numbers of series, samples and omitted samples of a group.
#[derive(Clone, Copy, Default)]
struct GroupSize {
    n_series: u64,
    n_samples: u64,
    n_omitted: u64,
}

impl GroupSize {
    fn add(&mut self, slice: &GroupSlice) {
        self.n_series += slice.series.len() as u64;
        self.n_samples += n_samples(slice) as u64;
        self.n_omitted += n_omitted(slice);
    }
}

type ReadResult<'g> = Result<Parts<'g>, EvalError>;

impl<'g, R: Fn(GroupKey) -> ReadResult<'g> + Sync> Source for GroupSource<'_, 'g, R> {
    fn size(&self, _: usize) -> SelectionSize {
        let hours = (self.range.end() - self.range.start()).as_seconds() / 3600.0;
        SelectionSize {
            n_parts: self.groups.keys.len(),
            n_series: self.groups.n_series,
            n_samples: self.groups.n_series * SAMPLES_PER_READ * (1 + hours.min(1e5) as usize),
        }
    }

    fn visit_part(
        &self,
        _: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let temporary = OnceLock::new();
        let place = self.kept.as_ref().map_or(&temporary, |kept| &kept[part]);
        let read = place.get_or_init(|| (self.groups.read)(self.groups.keys[part]));
        let mut size = GroupSize::default();
        read.as_ref().map_err(Clone::clone)?(&mut |slice| {
            size.add(slice);
            Rows::of(slice, self.range).visit(slice.series.iter(), &mut |series| {
                (self.check)(0)?;
                visit(series)
            })
        })?;
        self.sizes[part].get_or_init(|| size);
        Ok(())
    }
}
