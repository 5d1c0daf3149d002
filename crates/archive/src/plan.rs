//! Decides which packs have to be written, and which objects may be deleted. Any number of packers may act on it at once.
mod job;

use std::collections::{BTreeMap, BTreeSet};

use coverage::ShardTimes;
use model::{Millis, Timestamp};

pub use self::job::{Job, Reason};
use crate::{
    Border, Catalog, Condition, DAY, Expiry, NamedDeletion, Pack, PackName, Partition, Span,
    day_of, pack::covers,
};

/// How long after its end an hour is packed.
const HOUR_DELAY: Millis = Millis::from_seconds(5 * 60);
/// How long after its end a day is packed. Most late samples have arrived by then.
const DAY_DELAY: Millis = Millis::from_seconds(3 * 3600);
/// How long a replaced pack stays for the queries that have listed it.
const GRACE: Millis = DAY;
/// A day has so many partitions that its packs are smaller than this. A packer needs about four times that on its disk.
const MAX_PACK_BYTES: u64 = 2 << 30;
const MAX_PARTITIONS: u64 = 4096;
/// For how many past days without samples an empty pack is written. A longer time is more likely a jump of the clock.
const MAX_EMPTY_DAYS: i64 = 31;

/// What the ingesters say about their disks.
#[derive(Clone, Debug, Default)]
pub struct Disks {
    /// The times of which they may lack rows of the archive.
    pub border: Border,
    /// The times in which no ingester ran.
    pub downtime: ShardTimes,
    /// The days and hours that have ended, and that some disk does not know to be archived.
    pub pending: BTreeMap<Span, PendingSpan>,
    /// The stored deletions that they have not applied. Their rows of these times would bring the samples back.
    pub missed_deletions: Vec<NamedDeletion>,
    /// Whether the retention file differs from the newest stored one, so that nothing may expire.
    pub doubts_policy: bool,
}

impl Disks {
    /// Returns true if `pack` is gone, and a pack of `n_samples` from these disks makes up for it.
    fn make_up_for(&self, pack: &Pack, n_samples: u64) -> bool {
        let is_on_disks = self.border.is_on_disks(pack.name.span.slots());
        pack.condition == Condition::Gone
            && (pack.is_empty() || (is_on_disks && pack.receipt.samples <= n_samples))
    }
}

/// A day or hour on the disks that wait for its packs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingSpan {
    /// The number of the span at each of these ingesters.
    pub numbers: BTreeMap<u32, u64>,
    /// The approximate size of one copy.
    pub n_bytes: u64,
    /// Whether it is still being written, so that its packs would be outdated at once.
    pub is_busy: bool,
}

impl Span {
    /// Returns when its packs are due.
    pub fn due(self) -> Timestamp {
        self.time().end + self.hour.map_or(DAY_DELAY, |_| HOUR_DELAY)
    }
}

/// Returns the first day that is packed by hours at the time `now`.
pub fn first_open_day(now: Timestamp) -> i64 {
    day_of(now - DAY_DELAY)
}

/// Returns all jobs, the most urgent one first.
pub fn jobs(catalog: &Catalog, disks: &Disks, now: Timestamp) -> Vec<Job> {
    let (planner, until) = (Planner::new(catalog, disks, now), disks.border.until);
    let stored = catalog
        .days
        .keys()
        .copied()
        .chain(disks.pending.keys().map(|span| span.day));
    let days = BTreeSet::from_iter(stored.chain(planner.first_day..first_open_day(now)));
    let (expiries, mut jobs) = (catalog.expiries(now, until), Vec::new());
    for day in days
        .into_iter()
        .filter(|day| (0..first_open_day(now)).contains(day))
    {
        let (span, expiry) = (
            Span::of_day(day),
            expiries.get(&day).filter(|_| !disks.doubts_policy),
        );
        for partition in Partition::ALL.divide(n_partitions(catalog, disks, day)) {
            let reason = planner.reason_for_day(span, partition, expiry);
            jobs.extend(reason.map(|reason| Job {
                reason,
                span,
                partition,
                expiry: expiry.cloned(),
                until: None,
            }));
        }
    }
    let due = hours(catalog, disks, now).filter(|job| job.span.due() <= now);
    jobs.extend(due.filter_map(|job| {
        Some(Job {
            reason: planner.reason_for_hour(job.span, job.partition)?,
            ..job
        })
    }));
    let unknown = BTreeSet::from_iter(catalog.unknown().map(|pack| pack.name.span.day));
    jobs.retain(|job| {
        !unknown.contains(&job.span.day)
            && !disks
                .missed_deletions
                .iter()
                .any(|one| one.concerns(job.span))
    });
    jobs.sort_by_key(|job| (job.reason, std::cmp::Reverse(job.span)));
    jobs
}

/// Returns the jobs after which the archive has all that the disks have `now`. No span may be busy.
pub fn flush(catalog: &Catalog, disks: &Disks, now: Timestamp) -> Vec<Job> {
    let early = hours(catalog, disks, now)
        .filter(|job| job.span.time().start < now && now < job.span.due());
    let early = early.map(|job| Job {
        until: Some(job.span.time().end.min(now)),
        ..job
    });
    let due = jobs(catalog, disks, now).into_iter();
    due.filter(|job| job.reason <= Reason::Disks)
        .chain(early)
        .collect()
}

/// Iterates over a job for each hour and partition of the days that are not due.
fn hours(catalog: &Catalog, disks: &Disks, now: Timestamp) -> impl Iterator<Item = Job> {
    (first_open_day(now).max(0)..=day_of(now)).flat_map(|day| {
        let partitions = Partition::ALL.divide(n_partitions(catalog, disks, day - 1));
        partitions.flat_map(move |partition| {
            (0..24).map(move |hour| Job {
                reason: Reason::Hour,
                span: Span {
                    day,
                    hour: Some(hour),
                },
                partition,
                expiry: None,
                until: None,
            })
        })
    })
}

/// Returns into how many packs `day` is divided. The number never falls, so that packers with different estimates come to an end.
fn n_partitions(catalog: &Catalog, disks: &Disks, day: i64) -> u32 {
    let packs = catalog.current(day..day + 1);
    let (of_day, of_hours): (Vec<&Pack>, Vec<&Pack>) =
        packs.partition(|pack| pack.name.span.hour.is_none());
    let n_bytes = |packs: &[&Pack]| packs.iter().map(|pack| pack.receipt.bytes).sum::<u64>();
    let on_disks = disks
        .pending
        .get(&Span::of_day(day))
        .map(|pending| pending.n_bytes);
    // Packs that are large enough stay as they are, unless they are written anyway.
    let n_bytes = on_disks.map_or(n_bytes(&of_hours), |on_disks| {
        on_disks.max(n_bytes(&of_hours))
    });
    let needed = n_bytes
        .div_ceil(MAX_PACK_BYTES)
        .next_power_of_two()
        .min(MAX_PARTITIONS);
    let existing = of_day.iter().map(|pack| pack.name.partition.n_like_it());
    existing.fold(needed as u32, u32::max)
}

struct Planner<'p> {
    catalog: &'p Catalog,
    disks: &'p Disks,
    /// From this time on, hours get packs even without samples.
    since: Timestamp,
    /// The same for days.
    first_day: i64,
}

impl<'p> Planner<'p> {
    fn new(catalog: &'p Catalog, disks: &'p Disks, now: Timestamp) -> Self {
        let since = catalog.owner().map_or(now, |owner| owner.since);
        let first_day = day_of(since.max(disks.border.until)).max(day_of(now) - MAX_EMPTY_DAYS);
        Self {
            catalog,
            disks,
            since,
            first_day,
        }
    }

    /// Returns what the disks say of `span` if its packs lack some of their writes.
    fn unpacked(&self, span: Span, partition: Partition) -> Option<&PendingSpan> {
        let has =
            |(node, number): (&u32, &u64)| self.catalog.has_disk(span, partition, *node, *number);
        self.disks
            .pending
            .get(&span)
            .filter(|pending| !pending.numbers.iter().all(has))
    }

    fn reason_for_hour(&self, span: Span, partition: Partition) -> Option<Reason> {
        let packs = self.catalog.overlapping(span, partition);
        let finals = packs.clone().filter(|pack| self.catalog.is_final(pack));
        if span.time().end > self.since && !covers(finals, partition) {
            Some(Reason::Hour)
        } else if let Some(pending) = self.unpacked(span, partition) {
            (!pending.is_busy).then_some(Reason::Disks)
        } else {
            // Intact packs wait for their day, whose partitions may differ.
            let (own, others) = self.divide(span, partition);
            let is_due = |pack: &&Pack| {
                pack.name.span == span && !pack.is_intact() && self.can_join(own, pack)
            };
            (own.is_some() && others.iter().any(is_due)).then_some(Reason::Joining)
        }
    }

    fn reason_for_day(
        &self,
        span: Span,
        partition: Partition,
        expiry: Option<&Expiry>,
    ) -> Option<Reason> {
        if let Some(pending) = self.unpacked(span, partition) {
            return (!pending.is_busy).then_some(Reason::Disks);
        }
        let (own, others) = self.divide(span, partition);
        if others.iter().any(|pack| self.can_join(own, pack))
            || (own.is_none() && span.day >= self.first_day)
        {
            return Some(Reason::Joining);
        } else if !others.is_empty() && expiry.is_some_and(Expiry::has_all) {
            return Some(Reason::Retention);
        }
        let own = own.filter(|own| !own.is_empty())?;
        if expiry.is_some_and(|expiry| !expiry.is_applied(&own.receipt.expired)) {
            Some(Reason::Retention)
        } else {
            (!self.catalog.deletions_for(own, &[]).is_empty()).then_some(Reason::Deletion)
        }
    }

    /// Returns the newest intact pack of exactly `span` and `partition`, and the overlapping ones that it does not replace.
    fn divide(&self, span: Span, partition: Partition) -> (Option<&'p Pack>, Vec<&'p Pack>) {
        let packs = self.catalog.overlapping(span, partition);
        let is_own = |pack: &&Pack| {
            pack.is_intact() && (pack.name.span, pack.name.partition) == (span, partition)
        };
        let own = packs.clone().filter(is_own).max_by_key(|pack| pack.written);
        let is_joined =
            |pack: &Pack| own.is_some_and(|own| own.name == pack.name || own.replaces(pack));
        (own, packs.filter(|pack| !is_joined(pack)).collect())
    }

    /// Returns true if a job would replace `pack`. The only pack of a time waits for someone to put it or its receipt back.
    fn can_join(&self, own: Option<&Pack>, pack: &Pack) -> bool {
        pack.is_intact()
            || own.is_some_and(|own| {
                pack.is_readable() || self.disks.make_up_for(pack, own.receipt.samples)
            })
    }
}

/// Returns the replaced packs that may be deleted with their receipts.
pub fn garbage(catalog: &Catalog, now: Timestamp) -> Vec<PackName> {
    let is_old = |at: Timestamp| at + GRACE <= catalog.clock(now);
    // Its inputs would count again without it.
    let has_inputs = |pack: &Pack| {
        let mut inputs = pack
            .receipt
            .inputs
            .iter()
            .filter_map(|name| catalog.get(*name));
        inputs.any(|input| input.replaced.is_some())
    };
    catalog
        .all()
        .filter(|pack| pack.replaced.is_some_and(is_old) && !has_inputs(pack))
        .map(|pack| pack.name)
        .collect()
}

#[cfg(test)]
mod tests;
