//! Imports from sources that give their series piece by piece, and cannot join replicas.
use std::{
    collections::{HashMap, hash_map::Entry},
    fs::File,
    io::Read,
};

use anyhow::{Context as _, anyhow};
use model::{Fingerprint, Labels, Series, TimeRange};

use super::{
    Naming, Progress,
    balance::{Balance, Reason},
};
use crate::openmetrics;

/// Renames series, and notices if two of them get the same labels for the same time.
pub(super) struct Stream<'a> {
    naming: &'a Naming<'a>,
    progress: &'a Progress,
    /// For each new set of labels, the original one of the last series that got it, and the times of that series.
    renamed: HashMap<Fingerprint, (Fingerprint, TimeRange)>,
}

impl<'a> Stream<'a> {
    pub(super) fn new(naming: &'a Naming<'a>, progress: &'a Progress) -> Self {
        Self {
            naming,
            progress,
            renamed: HashMap::new(),
        }
    }

    /// Returns the samples of `series` in `range`, sorted and under their new labels, and counts them as read.
    pub(super) fn take(
        &mut self,
        mut series: Series,
        range: TimeRange,
        balance: &mut Balance,
    ) -> anyhow::Result<Option<Series>> {
        series.crop(range);
        let n_read = series.n_samples() as u64;
        series.sort();
        balance.n_read += n_read;
        balance.leave_out(Reason::Repeated, n_read - series.n_samples() as u64);
        let Some(times) = series.range() else {
            return Ok(None);
        };
        let labels = self.naming.renamed(&series.labels)?;
        if self.naming.selection.renames() && self.collides(&series.labels, &labels, times) {
            self.progress.damage(
                "several series get the same labels",
                &anyhow!(
                    "{} and another one become {labels}; import them separately, with --match",
                    series.labels
                ),
            );
            balance.leave_out(Reason::Merged, series.n_samples() as u64);
            return Ok(None);
        }
        series.labels = labels;
        Ok(Some(series))
    }

    fn collides(&mut self, original: &Labels, new: &Labels, times: TimeRange) -> bool {
        let original = original.fingerprint();
        match self.renamed.entry(new.fingerprint()) {
            Entry::Vacant(place) => drop(place.insert((original, times))),
            Entry::Occupied(place) => match place.into_mut() {
                (same, known) if *same == original => *known = known.union(times),
                (_, known) if known.overlaps(times) => return true,
                other => *other = (original, times),
            },
        }
        false
    }
}

/// Calls `each` with the series of each page of the OpenMetrics file `name`, and with the line at which the page ends.
pub(super) fn read_text(
    name: &str,
    progress: &Progress,
    mut each: impl FnMut(Vec<Series>, usize) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let input: Box<dyn Read> = if name == "-" {
        Box::new(std::io::stdin())
    } else {
        let file = File::open(name).with_context(|| format!("cannot open {name}"))?;
        progress.begin(file.metadata()?.len());
        Box::new(progress.counting(file))
    };
    openmetrics::read(input, |page, line| {
        progress.advance(0);
        each(page, line)
    })
    .with_context(|| format!("import {name}"))
}
