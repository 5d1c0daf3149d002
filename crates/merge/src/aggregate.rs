//! Aggregates the groups of one replica. Each is read when the evaluation reaches it, so that only a few are in memory.
//!
//! Groups that may have series in common form a **bundle**, and are merged first. The others are read in **batches**.
use std::{collections::BTreeMap, ops::Range, sync::OnceLock};

use model::{GroupKey, GroupSlice, Series, TimeRange, Windows};
use promql::{
    Check, Clock, EvalError, Plan,
    partial::Partial,
    source::{SelectionSize, SeriesVisitor, Source},
};

use crate::{Merged, Slices, expand::Rows, n_omitted, n_samples};

/// Reading a series takes about as long as evaluating this many samples, and as many again for each hour of its range.
const SAMPLES_PER_READ: usize = 32;

/// A batch has at most this many series, unless it is a single group.
const BATCH_SERIES: u64 = 128;

/// Reads a batch of groups. The arguments are the index of the selection, the keys of the groups, and a visitor that gets each group in that order.
pub type ReadBatch<'g> =
    dyn Fn(usize, &[GroupKey], &mut GroupVisitor<'_>) -> Result<(), EvalError> + Sync + 'g;
/// Receives the series of a group, or `None` if the group must be opened.
pub type GroupVisitor<'v> = dyn FnMut(Option<&[Series]>) -> Result<(), EvalError> + 'v;

/// A group that was opened. Each call passes the same series to its argument, in one or more slices.
pub type GroupReader<'g> =
    Box<dyn Fn(&mut SliceVisitor<'_>) -> Result<(), EvalError> + Send + Sync + 'g>;
/// Receives the slices of [`GroupReader`].
pub type SliceVisitor<'v> = dyn FnMut(&GroupSlice) -> Result<(), EvalError> + 'v;

/// Returns all slices of a group in a selection, which may be thinned for some windows.
pub type ReadWhole<'g> =
    dyn Fn(usize, GroupKey, Option<Windows>) -> Result<Vec<GroupSlice>, EvalError> + Sync + 'g;

/// Some groups of a selection, which have no series in common with any group outside of their bundle.
pub struct Groups<'g, R> {
    /// The index of the selection in the plan. The same groups are read of its other [sides](Plan::sides_of).
    pub selection: usize,
    /// The groups.
    pub keys: &'g [GroupKey],
    /// The sizes of the bundles with which `keys` begins. The other groups stand alone.
    pub bundle_sizes: &'g [u32],
    /// Whether to evaluate the outer aggregation, too ([`Plan::nested_cut_of`]). This requires that no other group contributes to the
    /// results of the inner aggregation over these groups.
    pub is_nested: bool,
    /// Returns the number of series that the index lists for a selection and a group.
    pub n_series: &'g (dyn Fn(usize, GroupKey) -> u64 + Sync),
    /// Reads groups that stand alone.
    pub read_batch: &'g ReadBatch<'g>,
    /// Opens such a group in a selection.
    pub read: R,
    /// Reads a group of a bundle.
    pub read_whole: &'g ReadWhole<'g>,
}

/// The result of [`aggregate`].
#[derive(Clone, Debug)]
pub struct Aggregated {
    /// The index and the state of each cut of the selection.
    pub partials: Vec<(usize, Partial)>,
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
    R: Fn(usize, GroupKey) -> Result<GroupReader<'g>, EvalError> + Sync,
{
    let cuts = if groups.is_nested {
        let nested = plan.nested_cut_of(groups.selection);
        let (cut, _) = nested.ok_or(EvalError::Indivisible("it has no nested aggregation"))?;
        vec![cut]
    } else {
        plan.cuts_of(groups.selection)
    };
    let sides = plan.sides_of(groups.selection);
    let n_series = Vec::from_iter(groups.keys.iter().map(|key| {
        let of_side = |side: &usize| (groups.n_series)(*side, *key);
        sides.iter().map(of_side).sum()
    }));
    let parts = parts(&n_series, groups.bundle_sizes)?;
    let side = |selection: usize| Side {
        selection,
        windows: plan.selections[selection].windows,
        groups,
        range: plan.selections[selection].range,
        check,
        sizes: vec![OnceLock::new(); groups.keys.len()],
        kept: (cuts.len() > 1).then(|| groups.keys.iter().map(|_| OnceLock::new()).collect()),
        parts: &parts,
    };
    let source = Sides(
        (sides.into_iter())
            .map(|selection| (selection, side(selection)))
            .collect(),
    );
    let evaluate = |cut| Ok((cut, promql::evaluate_cut(plan, cut, &source, check, clock)?));
    let partials = cuts
        .into_iter()
        .map(evaluate)
        .collect::<Result<_, EvalError>>()?;
    let sizes = source.0.values().flat_map(|side| &side.sizes);
    let sizes = sizes.filter_map(OnceLock::get);
    Ok(Aggregated {
        partials,
        n_series: sizes.clone().map(|size| size.n_series).sum(),
        n_samples: sizes.clone().map(|size| size.n_samples).sum(),
        n_omitted: sizes.map(|size| size.n_omitted).sum(),
    })
}

/// Some groups that one thread reads, by their indexes.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Bundle(Range<usize>),
    Batch(Range<usize>),
}

/// Divides groups that have `n_series` each into their bundles, and the others into batches.
fn parts(n_series: &[u64], bundle_sizes: &[u32]) -> Result<Vec<Part>, EvalError> {
    let (mut parts, mut next) = (Vec::new(), 0);
    for size in bundle_sizes.iter().map(|size| *size as usize) {
        // The bundle of a join may have a single group.
        let part = if size == 1 { Part::Batch } else { Part::Bundle };
        parts.push(part(next..next + size));
        next += size;
    }
    let others = n_series.get(next..);
    let others = others.ok_or(EvalError::Indivisible("the bundles exceed the groups"))?;

    let mut room = 0;
    for (index, n_series) in (next..).zip(others) {
        match parts.last_mut() {
            Some(Part::Batch(batch)) if *n_series <= room && batch.end == index => {
                batch.end += 1;
                room -= n_series;
            }
            _ => {
                parts.push(Part::Batch(index..index + 1));
                room = BATCH_SERIES.saturating_sub(*n_series);
            }
        }
    }
    Ok(parts)
}

/// The selections of the cuts, by their indexes.
struct Sides<'s, 'g, R>(BTreeMap<usize, Side<'s, 'g, R>>);

/// A selection with one part for each bundle and batch.
struct Side<'s, 'g, R> {
    selection: usize,
    groups: &'s Groups<'g, R>,
    range: TimeRange,
    windows: Option<Windows>,
    parts: &'s [Part],
    check: &'s Check<'s>,
    /// The sizes of the groups that were read.
    sizes: Vec<OnceLock<GroupSize>>,
    /// The groups and bundles that were opened, by their first index, if there are several cuts: `sum(x) / count(x)` must see the same rows twice.
    kept: Option<Vec<OnceLock<Result<OpenPart<'g>, EvalError>>>>,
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

type ReadResult<'g> = Result<GroupReader<'g>, EvalError>;

enum OpenPart<'g> {
    Group(GroupReader<'g>),
    Bundle(Merged),
}

impl<'g, R: Fn(usize, GroupKey) -> ReadResult<'g>> Side<'_, 'g, R> {
    fn open(&self, indexes: Range<usize>) -> Result<OpenPart<'g>, EvalError> {
        let keys = &self.groups.keys[indexes.clone()];
        if let [key] = keys {
            return (self.groups.read)(self.selection, *key).map(OpenPart::Group);
        }
        let mut slices = self.read_bundle(keys, self.windows)?;
        if slices.needs_raw_samples() {
            slices = self.read_bundle(keys, None)?;
        }
        for (key, known) in keys.iter().zip(&self.sizes[indexes]) {
            let mut size = GroupSize::default();
            slices
                .groups
                .get(&(*key, 0))
                .into_iter()
                .flatten()
                .for_each(|slice| size.add(slice));
            known.get_or_init(|| size);
        }
        Ok(OpenPart::Bundle(Merged::new(slices, self.range)))
    }

    fn read_bundle(
        &self,
        keys: &[GroupKey],
        windows: Option<Windows>,
    ) -> Result<Slices, EvalError> {
        let mut all = Slices::default();
        for key in keys {
            let slices = (self.groups.read_whole)(self.selection, *key, windows)?;
            all.groups
                .extend((!slices.is_empty()).then_some(((*key, 0), slices)));
            (self.check)(0)?;
        }
        Ok(all)
    }

    fn size(&self) -> SelectionSize {
        let of_group = |key: &GroupKey| (self.groups.n_series)(self.selection, *key) as usize;
        let n_series: usize = self.groups.keys.iter().map(of_group).sum();
        let hours = (self.range.end() - self.range.start()).as_seconds() / 3600.0;
        SelectionSize {
            n_parts: self.parts.len(),
            n_series,
            n_samples: n_series * SAMPLES_PER_READ * (1 + hours.min(1e5) as usize),
        }
    }

    fn visit_part(&self, part: usize, visit: &mut SeriesVisitor<'_>) -> Result<(), EvalError> {
        let visit: &mut SeriesVisitor<'_> = &mut |series| {
            (self.check)(0)?;
            visit(series)
        };
        match self.parts[part].clone() {
            Part::Bundle(indexes) => self.visit_opened(indexes, visit),
            Part::Batch(mut indexes) if self.kept.is_some() => {
                indexes.try_for_each(|index| self.visit_opened(index..index + 1, visit))
            }
            Part::Batch(indexes) => self.visit_batch(indexes, visit),
        }
    }

    fn visit_batch(
        &self,
        mut indexes: Range<usize>,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let keys = &self.groups.keys[indexes.clone()];
        (self.groups.read_batch)(self.selection, keys, &mut |group| {
            let index = indexes.next().expect("each group is passed once");
            let Some(all) = group else {
                return self.visit_opened(index..index + 1, visit);
            };
            self.sizes[index].get_or_init(|| GroupSize {
                n_series: all.len() as u64,
                n_samples: all.iter().map(|series| series.samples.len() as u64).sum(),
                n_omitted: 0,
            });
            all.iter().try_for_each(&mut *visit)
        })
    }

    /// Opens and visits a group or a bundle.
    fn visit_opened(
        &self,
        indexes: Range<usize>,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let temporary = OnceLock::new();
        let place = (self.kept.as_ref()).map_or(&temporary, |kept| &kept[indexes.start]);
        let mut size = GroupSize::default();
        match place
            .get_or_init(|| self.open(indexes.clone()))
            .as_ref()
            .map_err(Clone::clone)?
        {
            OpenPart::Bundle(merged) => {
                (0..merged.size().n_parts).try_for_each(|part| merged.part(part, visit))
            }
            OpenPart::Group(read) => {
                read(&mut |slice| {
                    size.add(slice);
                    Rows::of(slice, self.range).visit(slice.series.iter(), visit)
                })?;
                self.sizes[indexes.start].get_or_init(|| size);
                Ok(())
            }
        }
    }
}

impl<'g, R: Fn(usize, GroupKey) -> ReadResult<'g> + Sync> Source for Sides<'_, 'g, R> {
    fn size(&self, selection: usize) -> SelectionSize {
        self.0[&selection].size()
    }

    fn visit_part(
        &self,
        selection: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        self.0[&selection].visit_part(part, visit)
    }
}
