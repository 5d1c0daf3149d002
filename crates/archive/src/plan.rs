//! Decides which packs have to be written, and which objects may be deleted. Any number of packers may act on it at once.
use std::collections::{BTreeMap, BTreeSet};

use coverage::{ShardSet, ShardTimes};
use model::{Millis, Timestamp};

use crate::{Catalog, DAY, Expiry, Pack, Partition, Span, catalog::complete, day_of, day_start};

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
    /// They may lack the days before this time.
    pub until: Timestamp,
    /// The days that have ended, and that some disk does not know to be archived.
    pub pending: BTreeMap<i64, PendingDay>,
}

/// A day on the disks that wait for its packs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingDay {
    /// The number of the day at each of these ingesters.
    pub numbers: BTreeMap<u32, u64>,
    /// The approximate size of one copy.
    pub n_bytes: u64,
    /// Whether it is still being written, so that its packs would be outdated at once.
    pub is_busy: bool,
}

/// Why a pack is written. The most urgent reason comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// An hour has ended.
    Hour,
    /// Disks have samples of a day that its packs lack, or a pack is gone.
    Disks,
    /// A day has several packs for the same shards, or none.
    Joining,
    /// A deletion may cover samples of the pack.
    Deletion,
    /// Series have expired.
    Retention,
}

/// A pack to write.
#[derive(Clone, Debug)]
pub struct Job {
    /// Why.
    pub reason: Reason,
    /// Its slots.
    pub span: Span,
    /// Its shards.
    pub partition: Partition,
    /// The series that it leaves out.
    pub expiry: Option<Expiry>,
}

impl Job {
    /// Iterates over the packs that the new one replaces. An hour never replaces a day.
    pub fn inputs<'c>(&self, catalog: &'c Catalog) -> impl Iterator<Item = &'c Pack> + use<'c> {
        let span = self.span;
        let packs = catalog.overlapping(span, self.partition);
        packs.filter(move |pack| span.hour.is_none() || pack.name.span == span)
    }
}

impl Span {
    /// Returns when its packs are due.
    pub fn due(self) -> Timestamp {
        self.time().end + self.hour.map_or(DAY_DELAY, |_| HOUR_DELAY)
    }
}

/// Returns all jobs, the most urgent one first.
pub fn jobs(catalog: &Catalog, disks: &Disks, now: Timestamp) -> Vec<Job> {
    let (today, since) = (
        day_of(now),
        catalog.owner().map_or(now, |owner| owner.since),
    );
    let first_day = day_of(since.max(disks.until)).max(today - MAX_EMPTY_DAYS);
    let stored = catalog.days.keys().chain(disks.pending.keys()).copied();
    let days = BTreeSet::from_iter(stored.chain(first_day..=today));
    let (expiries, mut jobs) = (catalog.expiries(now, disks.until), Vec::new());
    for day in days.into_iter().filter(|day| (0..=today).contains(day)) {
        if Span::of_day(day).due() <= now {
            let planner = DayPlanner {
                catalog,
                day,
                pending: disks.pending.get(&day),
                is_on_disks: day_start(day) >= disks.until,
                needs_pack: day >= first_day,
                expiry: expiries.get(&day),
            };
            jobs.extend(
                Partition::ALL
                    .divide(n_partitions(catalog, disks, day))
                    .filter_map(|one| planner.job(one)),
            );
            continue;
        }
        let hours = (0..24).map(|hour| Span {
            day,
            hour: Some(hour),
        });
        for span in hours.filter(|span| span.due() <= now && span.time().end > since) {
            let partitions = Partition::ALL.divide(n_partitions(catalog, disks, day - 1));
            jobs.extend(
                partitions
                    .filter(|one| !is_packed(catalog, span, *one))
                    .map(|partition| Job {
                        reason: Reason::Hour,
                        span,
                        partition,
                        expiry: None,
                    }),
            );
        }
    }
    jobs.sort_by_key(|job| (job.reason, std::cmp::Reverse(job.span)));
    jobs
}

/// Returns true if final packs have all shards of `partition` in `span`, with or without holes.
fn is_packed(catalog: &Catalog, span: Span, partition: Partition) -> bool {
    let finals = catalog
        .overlapping(span, partition)
        .filter(|pack| catalog.is_final(pack));
    let shards = finals.fold(ShardSet::EMPTY, |all, pack| {
        all.union(&pack.name.partition.shards())
    });
    partition.shards().is_subset(&shards)
}

/// Returns into how many packs `day` is divided. The number never falls, so that packers with different estimates come to an end.
fn n_partitions(catalog: &Catalog, disks: &Disks, day: i64) -> u32 {
    let packs = catalog.current(day..day + 1);
    let (of_day, of_hours): (Vec<&Pack>, Vec<&Pack>) =
        packs.partition(|pack| pack.name.span.hour.is_none());
    let n_bytes = |packs: &[&Pack]| packs.iter().map(|pack| pack.receipt.bytes).sum::<u64>();
    let on_disks = disks.pending.get(&day).map(|pending| pending.n_bytes);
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

struct DayPlanner<'p> {
    catalog: &'p Catalog,
    day: i64,
    pending: Option<&'p PendingDay>,
    /// Whether a pack that is gone can be written again.
    is_on_disks: bool,
    /// Whether it gets packs even without samples.
    needs_pack: bool,
    expiry: Option<&'p Expiry>,
}

impl DayPlanner<'_> {
    fn job(&self, partition: Partition) -> Option<Job> {
        Some(Job {
            reason: self.reason(partition)?,
            span: Span::of_day(self.day),
            partition,
            expiry: self.expiry.cloned(),
        })
    }

    fn reason(&self, partition: Partition) -> Option<Reason> {
        let span = Span::of_day(self.day);
        let packs = self.catalog.overlapping(span, partition);
        let is_own = |pack: &&Pack| {
            pack.is_present && (pack.name.span, pack.name.partition) == (span, partition)
        };
        let own = packs.clone().filter(is_own).max_by_key(|pack| pack.written);
        let is_joined = |pack: &Pack| {
            own.is_some_and(|own| own.name == pack.name || own.receipt.inputs.contains(&pack.name))
        };
        let (present, absent): (Vec<_>, Vec<_>) = packs
            .filter(|pack| !is_joined(pack))
            .partition(|pack| pack.is_present);
        if let Some(pending) = self.pending {
            let has = |(node, number): (&u32, &u64)| {
                own.is_some_and(|own| own.receipt.has_disk(*node, *number))
            };
            if !pending.numbers.iter().all(has) {
                return (!pending.is_busy).then_some(Reason::Disks);
            }
        }
        if !absent.is_empty() && self.is_on_disks {
            return Some(Reason::Disks);
        } else if !absent.is_empty() && self.expiry.is_some_and(Expiry::has_all) {
            return Some(Reason::Retention);
        } else if !absent.is_empty() {
            // Someone may still put it back.
            return None;
        } else if !present.is_empty() || (own.is_none() && self.needs_pack) {
            return Some(Reason::Joining);
        }
        let own = own.filter(|own| own.receipt.samples > 0)?;
        if self
            .expiry
            .is_some_and(|expiry| !expiry.is_applied(&own.receipt.expired))
        {
            Some(Reason::Retention)
        } else {
            (!self.catalog.deletions_for(own, &[]).is_empty()).then_some(Reason::Deletion)
        }
    }
}

/// Returns the objects that may be deleted, in this order.
pub fn garbage(catalog: &Catalog, now: Timestamp) -> Vec<String> {
    let (is_old, mut objects) = (|at: Timestamp| at + GRACE <= catalog.clock(now), Vec::new());
    for packs in catalog.days.values() {
        for pack in packs
            .iter()
            .filter(|pack| pack.replaced.is_some_and(is_old))
        {
            // Its inputs would count again without it.
            if packs
                .iter()
                .all(|other| !pack.receipt.inputs.contains(&other.name) || other.replaced.is_none())
            {
                objects.push(pack.name.receipt());
                // Nobody has read one that is not present, so that it may be worth a rescue.
                objects.extend(pack.is_present.then(|| pack.name.object()));
            }
        }
    }
    for (name, written) in catalog.unverified.iter().filter(|(_, at)| is_old(*at)) {
        let later = catalog.overlapping(name.span, name.partition);
        let later: ShardTimes =
            complete(later.filter(|pack| pack.is_present && pack.written >= *written));
        if name.pairs().difference(&later).is_empty() {
            objects.push(name.object());
        }
    }
    objects
}

#[cfg(test)]
mod tests;
