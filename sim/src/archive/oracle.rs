//! Records the acknowledged samples, and which of them the status has called archived. It knows nothing of packs.
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use super::{DAY, MINUTE};
use crate::{Verdict, client::Answer};

/// The metric and the time of a sample.
pub(super) type SampleKey = (&'static str, i64);

/// The scraped metric.
pub(super) const UP: &str = "up";
/// The replica whose row is chosen may have scraped this many milliseconds earlier or later.
const SCRAPE_SPREAD: i64 = 2400;

#[derive(Clone, Debug)]
pub(super) struct Deletion {
    pub(super) metric: &'static str,
    pub(super) time: RangeInclusive<i64>,
}

/// How far a cluster has come with the archive, on any copy of its disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    /// Its deletions must leave the archive alone.
    Stranger,
    /// It was told to adopt the archive.
    Adopting,
    /// Its deletions must reach the archive.
    Owner,
}

/// What the disks of an installation are known to have.
#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    /// An index into [`Oracle::clusters`].
    pub(super) cluster: usize,
    /// The acknowledged samples that nothing but the archive may have taken from them.
    pub(super) samples: BTreeSet<SampleKey>,
    /// The indexes of the deletions that they have applied.
    deletions: BTreeSet<usize>,
    /// For each ingester, whether its disk has seen the archive.
    pub(super) know_archive: [bool; 2],
}

/// A deletion that may reach the archive.
struct MadeDeletion {
    deletion: Deletion,
    at: i64,
    /// The samples that must be gone once it is stored.
    samples: Vec<SampleKey>,
    is_stored: bool,
}

impl MadeDeletion {
    fn covers(&self, (metric, time): &SampleKey) -> bool {
        *metric == self.deletion.metric
            && self.deletion.time.contains(time)
            && *time <= self.at + 11 * MINUTE
    }
}

pub(super) struct Oracle {
    pub(super) clusters: Vec<Standing>,
    acknowledged: BTreeSet<SampleKey>,
    archived: BTreeSet<SampleKey>,
    /// The samples that a deletion or retention may have removed.
    excused: BTreeSet<SampleKey>,
    deletions: Vec<MadeDeletion>,
    kept: Verdict,
    removed: Verdict,
    pub(super) n_answers: usize,
    pub(super) n_warned: usize,
}

impl Oracle {
    pub(super) fn new() -> Self {
        Self {
            clusters: vec![Standing::Owner],
            acknowledged: BTreeSet::new(),
            archived: BTreeSet::new(),
            excused: BTreeSet::new(),
            deletions: Vec::new(),
            kept: Verdict::new("archived samples", 1),
            removed: Verdict::new("samples deleted from the archive", 0),
            n_answers: 0,
            n_warned: 0,
        }
    }

    /// Returns the contents of the empty disks of a new cluster.
    pub(super) fn add_cluster(&mut self) -> Contents {
        self.clusters.push(Standing::Stranger);
        Contents {
            cluster: self.clusters.len() - 1,
            ..Contents::default()
        }
    }

    pub(super) fn acknowledge(&mut self, disks: &mut Contents, sample: SampleKey) {
        self.acknowledged.insert(sample);
        disks.samples.insert(sample);
        // These disks may still apply a deletion that they have missed.
        if self.missed(disks).any(|made| made.covers(&sample)) {
            self.excused.insert(sample);
        }
    }

    fn missed(&self, disks: &Contents) -> impl Iterator<Item = &MadeDeletion> {
        let all = self.deletions.iter().enumerate();
        all.filter(|(index, _)| !disks.deletions.contains(index))
            .map(|(_, made)| made)
    }

    /// Returns the deletions that `disks` are not known to have applied.
    pub(super) fn missed_deletions(&self, disks: &Contents) -> Vec<Deletion> {
        self.missed(disks)
            .map(|made| made.deletion.clone())
            .collect()
    }

    /// Records a call that has ended `at` a time. One that is not acknowledged may or may not have had its effect.
    pub(super) fn delete(
        &mut self,
        disks: &mut Contents,
        deletion: Deletion,
        at: i64,
        is_acknowledged: bool,
    ) {
        let (mut made, standing) = (
            MadeDeletion {
                deletion,
                at,
                samples: Vec::new(),
                is_stored: false,
            },
            self.clusters[disks.cluster],
        );
        if is_acknowledged && standing == Standing::Owner {
            made.samples = disks
                .samples
                .union(&self.archived)
                .copied()
                .filter(|sample| made.covers(sample))
                .collect();
            disks.deletions.insert(self.deletions.len());
        }
        disks.samples.retain(|sample| !made.covers(sample));
        if standing > Standing::Stranger {
            self.excused.extend(
                self.acknowledged
                    .iter()
                    .filter(|sample| made.covers(sample)),
            );
            self.deletions.push(made);
        }
    }

    /// Records that retention may remove the samples before `until`, of one `metric` or of all.
    pub(super) fn expire(&mut self, metric: Option<&str>, until: i64) {
        let old = self
            .acknowledged
            .iter()
            .filter(|(name, time)| *time < until && metric.is_none_or(|one| one == *name));
        self.excused.extend(old);
    }

    /// Records that the status of `disks` has called all before `until` archived, with nothing pending.
    pub(super) fn call_archived(&mut self, disks: &mut Contents, until: i64) {
        self.clusters[disks.cluster] = Standing::Owner;
        disks.know_archive = [true; 2];
        self.archived
            .extend(disks.samples.iter().filter(|(_, time)| *time < until));
        disks
            .deletions
            .iter()
            .for_each(|index| self.deletions[*index].is_stored = true);
    }

    /// Records that `disks` have nothing pending after a fresh look at the bucket.
    pub(super) fn catch_up(&self, disks: &mut Contents) {
        disks
            .deletions
            .extend((0..self.deletions.len()).filter(|index| self.deletions[*index].is_stored));
    }

    /// Compares an `answer` with all samples to what the archive must and must not have. A warning excuses nothing.
    pub(super) fn judge(&mut self, reader: &str, answer: &Answer) {
        self.n_answers += 1;
        self.n_warned += usize::from(!answer.warnings.is_empty());
        let series = answer.series.iter();
        let found = BTreeMap::from_iter(series.flat_map(|([name, ..], all)| {
            all.iter().map(|(time, value)| ((&name[..], *time), *value))
        }));
        let describe = |(metric, time): SampleKey| {
            format!(
                "{metric} at {time} (day {}, minute {})",
                time / DAY,
                time % DAY / MINUTE
            )
        };
        for &sample @ (metric, time) in &self.archived {
            let is_there = match metric {
                UP => found
                    .range((UP, time - SCRAPE_SPREAD)..(UP, time + SCRAPE_SPREAD))
                    .next()
                    .is_some(),
                _ => found.get(&sample) == Some(&(time as f64)),
            };
            let lacking = (!is_there).then(|| {
                format!(
                    "{reader} lacks the archived sample {}; {:?}",
                    describe(sample),
                    answer.warnings
                )
            });
            self.kept
                .judge_unless(self.excused.contains(&sample), lacking);
        }
        for made in &self.deletions {
            for sample in &made.samples {
                let back = found
                    .contains_key(sample)
                    .then(|| format!("{reader} has the deleted sample {}", describe(*sample)));
                self.removed.judge_unless(!made.is_stored, back);
            }
        }
    }

    pub(super) fn verdicts(&self) -> Vec<Verdict> {
        vec![self.kept.clone(), self.removed.clone()]
    }
}
