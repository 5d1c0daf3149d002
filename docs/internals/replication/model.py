#!/usr/bin/env python3
"""Executable model of the replication protocol in README.md.

    nice -n 19 python3 model.py --seeds 0:5000        runs random schedules; stops at the first violation and shrinks it
    nice -n 19 python3 model.py --mutations           checks that every mutation is found
    python3 model.py --seeds 0:5000 --mutate NAME     prints a shrunk schedule that finds this mutation

A tick is 500 ms of true time. Time is compressed: constants of which only the order matters are shorter than in README.md.
A set of (shard, time) is a list with one integer for each shard, whose bit t stands for tick t.

    P1  an answer lacks no durable row and no acknowledged sample, or it carries a warning for that shard and time; a
        deleted sample does not come back; a counter does not fall from one slot to the next
    P2  after healing, the answers without any one member have the same slots and no more warnings; every success and end
        is on all who cover its slot, and no note is left; among members that can talk, a success has two copies at once
    P3  when a member leaves, others have all that it had, also of imported history, and its successes unless one of them owes these
    P4  when all is well, there are no warnings and no transfers; with one failure, there are no warnings, even if the leader changes
        and targets and members come and go meanwhile; a handover waits only until the peers know the state, however slowly targets answer
    P5  when all members are well, a target gets one request for each slot, however slowly it answers; with one failure, every slot
        has a request that reaches the target, and takeovers do not wait until the end of the slot
    P6  a sample that conflicts with an acknowledged one is not stored, if a running ingester has that one or covers the time since
    P7  after healing, every member has a lease, copies are in different zones, and the series of removed targets have ended;
        after scaling, they have ended without any one member
    P8  no lease ends and no shard moves because of a time in which no leader could hear the members
    P9  a member at which pushes fail delays them only until it is set aside; that leaves fewer members without a lease than there are copies
    P10 a member leaves a target out of an answer only if its writer answers, and has the same or a better row for each of its slots
"""
import argparse
import collections
import functools
import operator
import random
import sys
import time
from dataclasses import dataclass, field, replace

MUTATIONS = {
    "ignore-pauses": "a paused ingester has all rows of that time",
    "ignore-away": "the time without a lease is no hole",
    "away-exact": "the hole ends when the lease is renewed, though writers learn that later",
    "gain-at-once": "`rows` has a gained shard at once, though writers learn of the new receiver later",
    "timed-handover": "a handover ends after a lease, though writers and old receivers may be cut off together for longer",
    "handover-after-scrapes": "a handover waits for the watermarks of the peers, which one slow target holds back",
    "forget-version": "a restarted ingester accepts pushes by any state until it hears the discoverers",
    "end-late": "`rows` has a shard that moved away until the ingester learns of it, though writers may know earlier",
    "skip-maps": "a member that has missed a shard map assumes that its shards stayed",
    "any-version": "an ingester accepts pushes from writers that know an older state",
    "first-arrival": "a repeated push keeps the time of its first arrival",
    "exact-arrival": "an export returns only pushes that arrived at its source in the range that it vouches for",
    "range-only": "a query needs coverage for its range only, not up to now, when older samples may have arrived",
    "trust-the-lonely": "an ingester that does not hear the leader claims to have all rows",
    "late-targets": "an ingester that learns of a target late claims to have its rows",
    "brief-targets": "an ingester never hears of a target that came and went while it was cut off",
    "new-leader": "a new leader says that a target exists since it found it",
    "full-heartbeat": "an ingester with a full disk keeps its lease",
    "skip-unrecorded": "an ingester that lets a writer go on without it keeps its coverage",
    "transfer-undeletes": "deletions are not applied to copied samples",
    "stale-querier": "a querier that knows an old state thinks that every member has answered",
    "delete-late": "an ingester answers queries before it has applied the deletions that the querier knows",
    "past-watermark": "a transfer vouches for time after the watermark of its source",
    "same-number": "a member keeps its number with an empty disk or an old copy of its disk",
    "hourly-version": "a young copy of a disk keeps its number, although the leader has heard that the disk had come further",
    "unsynced-version": "a heartbeat reports a version that is not synced, so that a crash looks like an old copy",
    "release-at-once": "a replica gives up a shard before its successor has claimed it",
    "forget-the-lost": "nobody remembers that a disk was lost",
    "leave-unchecked": "a member leaves by an old state",
    "leave-early": "a member leaves when one other has what it had",
    "leave-to-relays": "a replica leaves a target to the sender of its rows, although that has not stored them",
    "leave-to-restarted": "a replica leaves rows to a writer that has restarted since, and may have lost them",
    "leave-to-trimmed": "a replica leaves rows to a writer whose size limit has dropped them",
    "keep-successes": "a success that was not acknowledged gets no note",
    "only-scraper-owes": "a replica does not owe a shipped success, although a third replica may lack it",
    "ack-unknown": "a replica acknowledges a row of a target that it does not know yet",
    "ack-passed": "a replica acknowledges a row for a slot that its watermark has passed",
    "ack-any-version": "a replica acknowledges a row of a sender that knows another state",
    "forget-unacknowledged": "a restarted member does not note the rows that were waiting for acknowledgements",
    "offer-to-replicas": "a note goes only to the replicas, although the state has changed since its slot",
    "skip-the-dead": "a note from before a change of the state does not wait for members without a lease",
    "skip-uncovered": "a replica skips an offer for slots that it does not cover yet",
    "answer-unsynced": "an offer is answered before its rows are synced",
    "answer-any-version": "the answer of a member that knows another state counts",
    "keep-answers": "answers to offers still count after the state has changed",
    "forget-unconfirmed": "a note is forgotten without hearing the discoverers after the last answer",
    "late-transfer": "a transfer adds coverage although the shard map or the own lease has changed since it began",
    "leave-with-successes": "a member leaves with open notes",
    "leave-with-ends": "a member leaves before it has written the ends of its removed targets",
    "leave-with-debts": "the replicas copy the noted rows of a member that leaves, but do not take over its notes",
    "leave-with-history": "a member leaves before it has pushed the history that was imported into its stopped disk",
    "history-stays": "history that was imported into a stopped disk is left to repair",
    "ready-at-once": "a restarted member is ready before it has copied what it missed",
    "no-margin": "scrapes may last until the next slot",
    "never-wait": "every replica scrapes every slot",
    "no-takeover": "a replica waits for a scraper that is silent",
    "no-watermark": "a replica waits for a scraper that has passed the slot",
    "second-request": "a replica scrapes a target that is slow to answer another one",
    "always-wait": "a replica waits for a scraper that gets no connection",
    "remove-at-once": "a replica stops waiting for the last row of a removed target, which leaves a hole",
    "owe-first-slots": "queries warn of the first slots of a target, which only a silent replica may have",
    "stop-covered": "an ingester that stops gives up its lease, but keeps its coverage",
    "anyone-decides": "a replica decides about a pushed sample although it may lack the one before",
    "decline-unchecked": "a replica that lets the next one decide does not compare a pushed sample with its own",
    "no-witnesses": "replicas that have all just gained a shard do not ask who has the earlier sample",
    "forget-moved": "an ingester is not told that a target was removed after it had moved away",
    "keep-ends": "an end gets no note",
    "forget-the-past": "discoverers that have lost their state do not take it from the ingesters",
    "removal-is-move": "a restarted ingester takes a target that its first assignment lacks for one that has moved",
    "drop-silently": "a query ignores that an ingester has dropped its oldest samples",
    "forget-dropped": "a receiver does not record that its source has dropped samples",
    "keep-zones": "shards stay where they are when an ingester changes its zone",
    "never-reopen": "a store that has met an I/O error is not opened again",
    "claim-unwanted": "an ingester covers the time before its retention, which it does not want at the moment",
    "keep-the-future": "coverage and watermark stay when the clock is set back",
    "deaf-leader": "a leader that nobody reaches lets all leases expire",
    "wait-covers": "a slot whose row did not arrive in time is no hole",
    "keep-outliers": "a member at which pushes fail keeps its lease",
    "no-cap": "any number of members may be set aside",
}
MUTATION = ""

N_SHARDS = 2
INTERVAL = 6  # between two slots of a target
SKEW = 1  # the most by which two clocks differ
SILENCE = 2  # a scraper that was not heard for so long is replaced
CONNECT = 1  # a scraper that has no connection to its target after so long is replaced
LEASE = 8  # a member that the leader has not heard for so long is away
LAG = 2  # a role that hears the discoverers knows their state after so long
SPREAD = 6  # so long a push takes at most to reach all receivers, by their clocks
GRID = 2  # the coverage of a shard that moves away ends at a multiple of this time
WIDEN = LEASE + LAG + 2 * SKEW  # a member with a lease knows of a change after so long
HANDOVER = LAG + 2 * SKEW  # when all is well, a handover ends after so long
CLAIM_AGE = LAG + GRID + SKEW  # a keeper's coverage ends up to so long before its release
RECENT = INTERVAL + 4  # rows of so long ago may still be on their way
NEW = 2 * WIDEN  # a target that a replica learns of within this time begins, for queries, when the replica knows it
END_DELAY = 4 * INTERVAL  # the end of a removed target is written after so long
SECOND_COPY = 4  # a success is on two members that can talk after so long
AGE = 20  # pushed samples may be so old when they are sent first
LONG = 45  # after so long without a lease, a member's shards move
DISTURBED, END = 150, 270  # ticks with failures; ticks in all, the rest to heal in
NEVER = 2 * END

Violation = type("Violation", (Exception,), {})


def span(start, end):
    """The ticks from `start` to before `end`."""
    start, end = max(start, 0), max(end, 0)
    return (1 << end) - (1 << start) if end > start else 0


def until(end):
    return span(0, end)


def union(sets):
    return functools.reduce(operator.or_, sets, 0)


def around(ticks):
    """A push arrives at its receivers at different times."""
    return ticks if MUTATION == "exact-arrival" else union(ticks << n | ticks >> n for n in range(SPREAD + 1))


def at_least(n, sets):
    """The ticks that are in at least `n` of the sets."""
    counts = [-1] + [0] * n
    for ticks in sets:
        for i in range(n, 0, -1):
            counts[i] |= counts[i - 1] & ticks
    return counts[n]


@dataclass(frozen=True)
class Member:
    status: str = "active"  # leaving, left, lost
    is_healthy: bool = True  # it has a lease
    since: int = 0  # the last change of its health
    zone: int = None  # each member has a zone of its own until it moves to that of another


@dataclass(frozen=True)
class State:
    """What Raft holds."""

    version: int
    rf: int
    members: dict
    owners: list  # for each shard
    epoch: int = 0  # the number of changes of `owners`
    lost_at: int = -END  # when a disk was lost the last time
    deletions: tuple = ()  # (shard, last timestamp, time of the commit)
    kept: list = None  # earlier `owners`, which keep their shards until the new ones have claimed them
    kept_epoch: int = None

    def active(self):
        return [n for n, m in self.members.items() if m.status == "active"]

    def receivers(self, shard):
        """The healthy owners, a stand-in for each other one, and the keepers."""
        healthy = {n for n in self.owners[shard] if self.members[n].is_healthy}
        others = [n for n in self.active() if n not in self.owners[shard] and self.members[n].is_healthy]
        others.sort(key=lambda n: (n < self.owners[shard][0], n))
        return healthy | set(others[: len(self.owners[shard]) - len(healthy)]) | self.keepers(shard)

    def keepers(self, shard: int) -> set[int]:
        former = set(self.kept[shard]) - set(self.owners[shard]) if self.kept else set()
        return {n for n in former & self.current() if self.members[n].is_healthy}

    def scrapers(self, target):
        """Who scrapes a target, in this order. Some targets are in a zone without a replica, where another member relays them."""
        replicas = sorted(self.receivers(shard_of(target)), key=lambda n: (n * 5 + target) % 7 + n / 100)
        relays = [n for n in self.active() if n not in replicas and self.members[n].is_healthy and target % 3 == 1]
        return relays[:1] + replicas

    def zone(self, number):
        zone = self.members[number].zone
        return number if zone is None else zone

    def current(self):
        return {n for n, m in self.members.items() if m.status in ("active", "leaving")}

    def lost(self):
        """The ticks of which a lost disk may have had rows."""
        return until(self.lost_at + SKEW + 1)


@dataclass
class Disk:
    """What an ingester stores. A crash returns to the last synced copy."""

    rows: dict = field(default_factory=dict)  # (target, slot) -> (outcome, version, -node, value)
    pushed: dict = field(default_factory=dict)  # (shard, timestamp, id) -> the ticks at which it arrived
    has: list = field(default_factory=lambda: [0] * N_SHARDS)  # `rows` of the coverage
    lost: list = field(default_factory=lambda: [0] * N_SHARDS)  # the same, but for what a lost disk may have had
    missed_slots: list = field(default_factory=lambda: [0] * N_SHARDS)  # holes that lack only scraped rows
    late_targets: list = field(default_factory=lambda: [0] * N_SHARDS)  # holes that lack only the first rows of new targets
    watermark: int = 0  # all rows for slots up to it are stored
    confirmed: int = 0  # the discoverers were heard then
    since: int = 0  # the last change of its own health that this member knows
    epoch: int = 0  # the last shard map that this member knows
    included: int = 0  # the tick until which writers may have skipped its full disk
    dropped: int = 0  # a size limit has removed earlier samples, here or at the source of a transfer
    notes: list = field(default_factory=lambda: [0] * N_SHARDS)  # the slots of successes and ends that others may lack
    version: int = 0  # rises as long as the disk is in use
    owed_from: int = 0  # the successes of earlier slots are acknowledged or noted
    deletions: tuple = ()
    pending_ends: frozenset = frozenset()  # (target, slot) of the ends that are not written yet
    ends: frozenset = frozenset()  # the same for those that are stored
    uncopied: frozenset = frozenset()  # the samples of `pushed` that were imported without a cluster, until a push of them is acknowledged

    def copy(self):
        sets = {name: list(getattr(self, name)) for name in ("has", "lost", "missed_slots", "late_targets", "notes")}
        return replace(self, rows=dict(self.rows), pushed=dict(self.pushed), **sets)

    def has_success(self, key: tuple[int, ...]) -> bool:
        return key in self.rows and bool(self.rows[key][0])

    def has_row(self, row: tuple[int, int, str]) -> bool:
        return row[:2] in self.ends if row[2] == "end" else self.has_success(row[:2])

    def owes(self, target: int, slot: int) -> bool:
        return slot >= self.owed_from or bool(self.notes[shard_of(target)] >> slot & 1)

    def claimed(self, shard: int) -> int:
        """The ticks of which its coverage says anything."""
        return self.has[shard] | self.lost[shard] | self.missed_slots[shard] | self.late_targets[shard]

    def remove(self, shard, ticks):
        """Records a hole in which anything may be missing."""
        for sets in (self.has, self.missed_slots, self.late_targets):
            sets[shard] &= ~ticks

    def miss_slots(self, shard, ticks):
        covered = (self.has[shard] | self.late_targets[shard] | self.missed_slots[shard]) & ticks
        self.remove(shard, ticks)
        self.missed_slots[shard] |= covered

    def miss_first_slots(self, shard, ticks):
        self.late_targets[shard] |= self.has[shard] & ticks
        self.has[shard] &= ~ticks

    def delete(self, deletions):
        """Deletes what was stored before the deletions were committed."""
        self.deletions = max(self.deletions, deletions, key=len)
        for shard, last, at in deletions:
            self.rows = {k: row for k, row in self.rows.items() if not is_deleted(k, deletions)}
            self.pushed = {k: a for k, a in self.pushed.items() if k[0] != shard or k[1] > last or a >> at + 1}


class Ingester:
    def __init__(self, number, skew, state, now, disk=None):
        self.number, self.skew, self.state = number, skew, state
        self.synced = disk or Disk()
        self.targets, self.shards = {}, {}  # target -> its first slot; shard -> the tick from which `rows` has it
        self.handovers = {}  # shard that writers may still skip -> since when this member knows that it receives it
        self.down_until = self.paused_until = self.cut_until = self.full_until = self.blocked_until = 0
        self.copying_until, self.idle_since = 0, None
        self.sick_until = 0  # pushes to it fail until then, while it sends heartbeats
        self.refused_until = 0  # its scrapes fail at once until then
        self.slow_until = 0  # no transfer to it ends earlier
        self.typo_until = 0  # its retention is too short until then, which deletes nothing yet
        self.start(now)

    def start(self, now):
        self.disk = self.synced.copy()
        for shard in range(N_SHARDS):
            self.disk.remove(shard, ~until(self.disk.watermark + 1))
        self.flights, self.fresh, self.synced_at = {}, set(), now
        self.waiting, self.deferred = {}, {}  # (target, slot) -> the ticks in which nobody was busy; target -> when it was last claimed
        self.relayed, self.progress = set(), {}  # targets; peer -> when it was heard, its clock, what it was scraping
        self.is_stored = {}  # (target, slot) -> whether it was a replica then
        self.copies = {}  # (target, slot) -> the row that was shipped to this process, and the sender that has stored it
        self.heard = {}  # peer -> the ticks for which everything that it had is here
        self.unacknowledged = {}  # success that was scraped or shipped -> when, and whether all replicas have acknowledged it
        self.written = set()  # the successes and ends that it has scraped, was shipped or has written since the last sync
        self.stable_since = now + self.skew + SKEW  # the state that it knows was committed before this slot
        self.forget_answers()
        for shard in range(N_SHARDS) if self.disk.rows and MUTATION != "forget-unacknowledged" else ():
            self.note(shard, span(self.disk.owed_from, now + self.skew + SKEW + 1))
        self.moved = set()  # the targets that this process has lost to others
        self.is_assigned = False  # whether this process has heard of its targets
        self.began, self.is_ready, self.last_tick = now, MUTATION == "ready-at-once", now + self.skew

    def settled(self, disk=None):
        """The ticks for which nothing more is scraped or pushed here."""
        return until(END if MUTATION == "past-watermark" else (disk or self.disk).watermark + 1)

    def confirmed(self):
        """The last tick at which this ingester knew the current state. Unlike the watermark, it waits for no scrape."""
        return min(self.disk.confirmed, self.disk.watermark if MUTATION == "handover-after-scrapes" else self.last_tick)

    def vouched(self, disk=None):
        """The settled ticks at which this ingester knew the current state. At later ones, it may take pushes that skip other members."""
        disk = disk or self.disk
        return self.settled(disk) & until(END if MUTATION == "trust-the-lonely" else disk.confirmed)

    def coverage(self, disk=None):
        """The ticks for which this ingester has everything. Others may rely on it for ever."""
        disk = disk or self.disk
        return [has & self.vouched(disk) for has in disk.has]

    def open_coverage(self, of_pushes):
        """The same for a query, which also counts what is on its way: for its pushed samples, or for its scraped rows."""
        # Later, writers may skip it, and there may be new targets.
        known = until(END if MUTATION == "trust-the-lonely" else self.disk.confirmed + LEASE - 2 * SKEW)
        late = [0] * N_SHARDS if MUTATION == "owe-first-slots" else self.disk.late_targets
        missed = self.disk.missed_slots if of_pushes else [0] * N_SHARDS
        return [union(sets) & known for sets in zip(self.disk.has, late, missed)]

    def kept_since(self) -> int:
        """The slot from which on it has every row that it has ever stored."""
        started = 0 if MUTATION == "leave-to-restarted" else self.began + self.skew + SKEW
        return max(started, 0 if MUTATION == "leave-to-trimmed" else self.disk.dropped)

    def claimed_epoch(self) -> int | None:
        """The known epoch, once its coverage of the shards that it takes over begins before that of their keepers can end."""
        state = self.state
        taken_over = [s for s in self.shards if state.keepers(s) and self.number not in state.kept[s]]
        return state.epoch if all(self.shards[s] + CLAIM_AGE <= self.last_tick for s in taken_over) else None

    def ahead(self, target):
        order = self.state.scrapers(target)
        return order[: order.index(self.number)] if self.number in order else []

    def note(self, shard: int, slots: int) -> None:
        """Notes slots. Earlier answers for them no longer count."""
        self.disk.notes[shard] |= slots
        self.answered[shard] = {peer: ticks & ~slots for peer, ticks in self.answered[shard].items()}
        self.delivered[shard] = [(at, ticks & ~slots) for at, ticks in self.delivered[shard]]

    def forget_answers(self) -> None:
        self.answered = [{} for _ in range(N_SHARDS)]  # peer -> the noted slots for which it has answered in this state
        self.delivered = [[] for _ in range(N_SHARDS)]  # (when, the noted slots for which the last answer came then)

    def creditors(self, shard: int) -> dict[int, int]:
        """The noted slots that each other member must be offered. Anybody may cover a slot from before the current state."""
        notes, state = self.disk.notes[shard], self.state
        old = 0 if MUTATION == "offer-to-replicas" else notes & until(self.stable_since)
        asked = {n: old for n in state.current() if state.members[n].is_healthy or MUTATION != "skip-the-dead"}
        asked |= dict.fromkeys(state.receivers(shard), notes)
        return {n: slots for n, slots in asked.items() if n != self.number}

    def store(self, key, row):
        held = self.disk.rows.get(key)
        if (held is None or row > held) and not is_deleted(key, self.disk.deletions):
            self.disk.rows[key] = row
            self.fresh.add(key)


def shard_of(target):
    return target % N_SHARDS


def deadline(slot):
    return slot + INTERVAL - (0 if MUTATION == "no-margin" else SKEW)


def is_routine(_at, what, _who, length):
    """Targets and members come and go, and another leader is elected quickly."""
    return what in ("target", "remove", "join", "scale_in") or (what, length) == ("leaderless", 1)


def is_deleted(row, deletions):
    return any(shard == shard_of(row[0]) and row[1] <= last for shard, last, _ in deletions)


class Cluster:
    def __init__(self, seed, schedule, trace):
        self.noise, self.schedule, self.trace, self.now = random.Random(seed), schedule, trace, 0
        n, rf = schedule["members"], schedule["rf"]
        owners = [tuple(sorted(self.noise.sample(range(n), rf))) for _ in range(N_SHARDS)]
        owners = [schedule["owners"]] * N_SHARDS if "owners" in schedule else owners
        self.state, self.old_states = State(0, rf, {i: Member() for i in range(n)}, owners), []
        self.members = {i: Ingester(i, self.noise.randint(0, SKEW), self.state, 0) for i in range(n)}
        self.targets, self.born = {target: 0 for target in range(N_SHARDS)}, {}  # -> the first slot, as the leader says
        self.removed = {}  # target -> when; later rows are not needed
        self.ends = {}  # target -> the last row that ends its series
        self.dropped = 0  # the greatest `dropped` of any disk
        for member in self.members.values():
            member.shards = {s: 0 for s in range(N_SHARDS) if member.number in owners[s]}
            member.targets = {t: 0 for t in self.targets if shard_of(t) in member.shards}
        self.heartbeats, self.leaderless_until, self.next_number, self.newcomer = {}, 0, n, None
        self.claims = {}  # member -> the epoch whose shards it had claimed at its last heartbeat
        self.disk_versions = {}  # member -> the version of its disk in its last heartbeat
        self.deaf_until = self.observing_since = 0  # nobody reaches the leader until then; it has heard members since then
        self.links, self.later = set(), {}  # pairs that are cut; tick -> what happens then
        self.writers = {w: [self.state, 0, {}] for w in (-1, -2)}  # -> state, cut until, pushes -> the current attempt
        # Rows; pushed samples -> when they were acknowledged; what was deleted -> by which deletion.
        self.durable, self.acked, self.gone = set(), {}, {}
        self.owed = set()  # (target, slot, "success" or "end") that a member has scraped, was shipped or has written, and has synced
        self.unowed = set()  # those of them that a lost disk still owed
        self.old_coverage = [0] * N_SHARDS  # what disks covered that have come back under a new number, and may have missed offers
        self.kinds = {what for _, what, *_ in schedule["events"]}
        self.history = {}  # sample that was imported into a stopped disk -> whether a push of it was acknowledged
        self.requests = {}  # (target, slot) -> for each request, whether the target answered in time
        self.started = {}  # the same -> whether the member reached targets and its disk, and its delay
        self.short_at = 0  # when a push was last acknowledged with too few copies
        self.rolling, self.old_disks, self.n_transfers, self.stats = [], [], 0, collections.Counter()

    def log(self, *what):
        print(f"{self.now:4}", *what) if self.trace else None

    def is_running(self, member):
        return max(member.down_until, member.paused_until) <= self.now

    def is_linked(self, a, b):
        return (min(a, b), max(a, b)) not in self.links

    # Discoverers.
    def commit(self, **changes):
        self.old_states.append((self.now, self.state))
        epoch = self.state.epoch + (changes.get("owners", self.state.owners) != self.state.owners)
        self.state = replace(self.state, version=self.state.version + 1, epoch=epoch, **changes)
        members = {n: (m.status, "healthy" if m.is_healthy else "away") for n, m in self.state.members.items()}
        self.log(f"state {self.state.version}: owners {self.state.owners}, {members}")

    def with_member(self, number, **changes):
        return {**self.state.members, number: replace(self.state.members[number], **changes)}

    def state_at(self, then):
        return next((old for replaced, old in self.old_states if replaced > then), self.state)

    def place(self):
        """Owners that can stay stay; vacancies go to the least loaded; a newcomer takes its share; copies avoid sharing a zone."""
        members, newcomer, self.newcomer = self.state.members, self.newcomer, None
        active = self.state.active()
        present = [n for n in active if members[n].is_healthy or self.now < max(members[n].since, self.observing_since) + LONG]
        active = present if len(present) >= self.state.rf else active
        owners = [[n for n in o if n in active] for o in self.state.owners]
        for shard in owners:
            while len(shard) < min(self.state.rf, len(active)):
                shard.append(min((n for n in active if n not in shard), key=lambda n: (sum(n in o for o in owners), n)))
            if newcomer in active and newcomer not in shard and self.noise.random() < 0.6:
                shard[self.noise.randrange(len(shard))] = newcomer
            for i, owner in enumerate(shard) if MUTATION != "keep-zones" else ():
                zones = [self.state.zone(n) for n in shard]
                if zones[i] in zones[:i]:
                    shard[i] = next((n for n in active if self.state.zone(n) not in zones), owner)
        return [tuple(sorted(o)) for o in owners]

    def lead(self):
        """Leases and placement."""
        if self.deaf_until > self.now and MUTATION != "deaf-leader":
            self.heartbeats, self.observing_since = {n: at + 1 for n, at in self.heartbeats.items()}, self.now
        for number, member in self.state.members.items():
            if member.status not in ("active", "leaving"):
                continue
            is_heard = self.now < self.heartbeats.get(number, 0) + LEASE
            if member.is_healthy and not is_heard and {e[1] for e in self.schedule["events"]} == {"deaf"}:
                raise Violation(f"P8: {number} has lost its lease, only because nobody reached the leader")
            if is_heard != member.is_healthy:
                self.commit(members=self.with_member(number, is_healthy=is_heard, since=self.now))
        if self.state.kept and all(self.claims.get(n) == self.state.epoch for n in self.state.current() if self.state.members[n].is_healthy):
            self.commit(kept=None, kept_epoch=None)
        if (owners := self.place()) != self.state.owners:
            keeps = not self.state.kept and MUTATION != "release-at-once"
            self.commit(owners=owners, **dict(kept=self.state.owners, kept_epoch=self.state.epoch) if keeps else {})

    def aside(self) -> list[int]:
        """The sick members whose leases the leader does not renew."""
        active = [self.members[n] for n in self.state.active()]
        sick = [m.number for m in active if m.sick_until > self.now and self.is_running(m) and MUTATION != "keep-outliers"]
        n_down = sum(m.number not in sick and not self.state.members[m.number].is_healthy for m in active)
        room = min(self.state.rf - 1, len(active) - self.state.rf) - n_down
        sick.sort(key=lambda n: self.heartbeats.get(n, 0))
        return sick if MUTATION == "no-cap" else sick[: max(room, 0)]

    def watch(self, member):
        """A heartbeat, and what the discoverers say: the state and the targets."""
        if max(self.leaderless_until, self.deaf_until, member.cut_until) > self.now:
            return
        if has_heartbeat := (member.full_until <= self.now or MUTATION == "full-heartbeat") and member.number not in self.aside():
            self.heartbeats[member.number] = self.now
            self.claims[member.number] = member.claimed_epoch()
            self.disk_versions[member.number] = (member.disk if MUTATION == "unsynced-version" else member.synced).version
        if self.now - max(member.cut_until, member.began) < self.noise.randint(0, 3):
            return  # It does not know the state again yet.
        then = self.now - self.noise.randint(0, LAG)
        state, clock, disk = self.state_at(then), self.now + member.skew, member.disk
        if state.version < member.state.version or member.number not in state.members:
            return
        if state.current() != member.state.current():
            member.heard = {}  # Others may have what a former member had.
        if state.version != member.state.version:
            member.stable_since = clock + SKEW + 1
            member.forget_answers() if MUTATION != "keep-answers" else None
        previous, member.state = member.state, state
        if len(state.deletions) > len(disk.deletions):
            disk.delete(state.deletions)
        own, kept = state.members[member.number], member.shards
        if own.since != disk.since and MUTATION != "ignore-away":
            # It had no lease for some time after it last heard the discoverers. Writers learn late that it has one again.
            disk.since, kept = own.since, kept if MUTATION == "away-exact" else {}
            for shard in range(N_SHARDS):
                disk.remove(shard, span(disk.confirmed + LEASE - 2 * SKEW, clock + 1))
        if state.epoch > disk.epoch + 1 and MUTATION != "skip-maps":
            # Any shard may have moved away and back, unless it has kept that shard all the time.
            stayed = [s for s in range(N_SHARDS) if state.kept and state.kept_epoch <= disk.epoch and member.number in state.kept[s]]
            kept = {s: since for s, since in kept.items() if s in stayed}
            for shard in set(range(N_SHARDS)) - set(kept):
                disk.remove(shard, ~until(disk.confirmed + 1))
        if state.epoch != disk.epoch and previous.kept_epoch not in (None, state.kept_epoch) and MUTATION != "skip-maps":
            # It has missed a release, after which writers have skipped it, even if the new map returns the shards.
            for shard in [s for s in kept if member.number in previous.keepers(s)]:
                kept = {s: since for s, since in kept.items() if s != shard}
                disk.remove(shard, ~until(disk.confirmed + 1))
        if state.epoch != disk.epoch:
            member.idle_since = None  # It may have taken pushes by a map that it has never seen.
        disk.epoch = state.epoch
        shards = {s for s in range(N_SHARDS) if member.number in {*state.owners[s], *state.receivers(s)}}
        targets = {t: first for t, first in self.targets.items() if self.removed.get(t, NEVER) > max(then, disk.confirmed)}
        for target in self.removed.keys() - targets.keys() - member.targets.keys() if MUTATION != "brief-targets" else ():
            missed = [t for t in range(max(self.born[target], disk.confirmed - LAG), self.removed[target]) if (t - target) % INTERVAL == 0]
            if missed and shard_of(target) in shards:
                miss = disk.miss_first_slots if clock - missed[0] <= NEW else disk.remove
                miss(shard_of(target), span(missed[0], clock))
        for target, first in targets.items():
            if shard_of(target) in shards and target not in member.targets and first <= then + LAG + SKEW:
                member.targets[target] = first
                missed = [t for t in range(first or disk.confirmed, clock) if (t - target) % INTERVAL == 0]
                if missed and MUTATION != "late-targets":
                    miss = disk.miss_first_slots if clock - missed[0] <= NEW else disk.remove
                    miss(shard_of(target), span(missed[0], clock))
        for target, slot in [key for key in member.waiting if key[0] not in targets and MUTATION == "remove-at-once"]:
            del member.waiting[target, slot]
            disk.miss_slots(shard_of(target), span(slot, slot + 1))
        if member.is_assigned or MUTATION != "removal-is-move":
            moved = {t for t in member.targets if shard_of(t) not in shards}
            member.moved |= moved
            ended = member.targets.keys() - moved if MUTATION == "forget-moved" else {*member.targets, *member.moved}
            for target in ended - targets.keys():  # A shipped row may be ahead of its clock.
                self.ends[target] = max(clock, self.ends.get(target, 0), *(slot for t, slot in disk.rows if t == target))
                disk.pending_ends |= {(target, clock + END_DELAY)}
            member.moved &= targets.keys()
        member.is_assigned = True
        member.targets = {t: first for t, first in member.targets.items() if shard_of(t) in shards and t in targets}
        member.relayed = {t for t in targets if shard_of(t) not in shards and member.number in state.scrapers(t)}
        for shard in member.shards.keys() - shards if MUTATION != "end-late" else ():
            disk.remove(shard, ~until(disk.confirmed - disk.confirmed % GRID + 1))  # Its new owner may have received pushes since.
        for shard in member.shards.keys() - shards:
            self.check_former_replica(member, shard)
        if MUTATION == "gain-at-once":
            kept = {**kept, **dict.fromkeys(shards - member.shards.keys(), clock)}
        member.shards = {s: kept.get(s, NEVER) for s in shards}
        member.handovers = {s: member.handovers[s] if s in kept else clock for s in shards if member.shards[s] == NEVER}
        is_busy = shards or member.disk.uncopied and MUTATION != "leave-with-history"
        member.idle_since = None if is_busy else member.idle_since or clock + SKEW  # Shipped rows may be ahead of its clock.
        disk.confirmed = max(disk.confirmed, then if has_heartbeat else 0)

    # Ingesters.
    def step(self, member):
        clock, disk = self.now + member.skew, member.disk
        is_full = member.full_until > self.now
        first = min(member.last_tick + 1, clock) if MUTATION == "ignore-pauses" else clock
        is_included = member.state.members[member.number].is_healthy or MUTATION == "ignore-away"
        self.finish_handovers(member)
        for shard, since in member.shards.items() if is_included else ():
            disk.has[shard] |= span(max(first, since, disk.included), clock + 1)
        for target in (*member.targets, *member.relayed):
            if (clock - target) % INTERVAL == 0 and clock >= member.targets.get(target, self.targets[target]):
                member.waiting[target, clock] = 0
                member.is_stored[target, clock] = target in member.targets
        for target, slot in list(member.waiting):
            self.take_turn(member, target, slot)
        self.note_unacknowledged(member)
        made = {}
        for (target, slot), (ends, value, delay, is_connected) in list(member.flights.items()):
            if min(ends, deadline(slot)) <= clock:
                del member.flights[target, slot]
                is_success = max(ends, clock) <= deadline(slot)
                row = (is_success, member.state.version, (-(delay // SILENCE), -member.number), value if is_success else None)
                if is_full:
                    disk.remove(shard_of(target), span(slot, slot + 1))
                    continue
                if member.is_stored[target, slot]:
                    member.store((target, slot), row)
                if is_success or is_connected:
                    made[target, slot] = row
        self.ship(member, made)
        self.write_ends(member)
        member.last_tick, disk.version = clock, self.now
        disk.watermark = min([clock, *(slot for _, slot in (*member.flights, *member.waiting))]) - 1
        if self.now >= member.synced_at + 2 or self.noise.random() < 0.3:
            self.sync(member)
        if (self.now + member.number) % 3 == 0 and not is_full:
            self.repair(member)
        for shard in range(N_SHARDS):
            if disk.notes[shard]:
                self.offer(member, shard)

    def write_ends(self, member: Ingester) -> None:
        """Writes and notes the ends that are due. A member that has gained the shard has never known the target."""
        disk = member.disk
        for target, slot in [end for end in disk.pending_ends if end[1] <= self.now + member.skew]:
            disk.pending_ends, disk.ends = disk.pending_ends - {(target, slot)}, disk.ends | {(target, slot)}
            member.written.add((target, slot, "end"))
            if MUTATION != "keep-ends":
                member.note(shard_of(target), 1 << slot)

    def note_unacknowledged(self, member: Ingester) -> None:
        """Notes each success of an earlier tick, unless all replicas are known to have it."""
        for key, (at, is_acknowledged) in list(member.unacknowledged.items()):
            if at < self.now:
                del member.unacknowledged[key]
                if not is_acknowledged and MUTATION != "keep-successes":
                    member.note(shard_of(key[0]), 1 << key[1])

    def offer(self, member: Ingester, shard: int) -> None:
        """Offers the noted slots of a shard, and forgets those for which all have answered in a state that was still current then."""
        answered, creditors = member.answered[shard], member.creditors(shard)
        is_leaving = member.state.members[member.number].status == "leaving"
        for peer in self.reachable(member):
            slots = creditors.get(peer.number, 0) & ~answered.get(peer.number, 0)
            if slots and (self.now + peer.number) % 2 and peer.full_until <= self.now:
                self.take_offer(peer, member, shard, slots)
                if is_leaving and peer.number in member.state.receivers(shard) and MUTATION != "leave-with-debts":
                    peer.note(shard, slots)
                if MUTATION != "answer-unsynced":
                    self.sync(peer)
                if peer.state.version == member.state.version or MUTATION == "answer-any-version":
                    answered[peer.number] = answered.get(peer.number, 0) | slots

        # The replicas have taken over the notes of a member that leaves, so it does not wait for the others.
        awaited = member.state.receivers(shard) - {member.number} if is_leaving else creditors
        unanswered = union(creditors[n] & ~answered.get(n, 0) for n in awaited) if awaited or not is_leaving else -1
        member.delivered[shard].append((self.now, member.disk.notes[shard] & ~unanswered))
        confirmed = NEVER if MUTATION == "forget-unconfirmed" else member.disk.confirmed
        member.disk.notes[shard] &= ~union(slots for at, slots in member.delivered[shard] if at < confirmed)
        member.delivered[shard] = [(at, slots) for at, slots in member.delivered[shard] if at >= confirmed and slots]

    def take_offer(self, member: Ingester, source: Ingester, shard: int, slots: int) -> None:
        """Copies the offered rows if it stores the shard, or else those whose slots it covers. That adds no coverage."""
        stores = member.number in {*member.state.owners[shard], *member.state.receivers(shard)}
        if not stores or MUTATION == "skip-uncovered":
            slots &= member.disk.claimed(shard)
        for key, row in source.disk.rows.items() if slots else ():
            if slots >> key[1] & 1 and shard_of(key[0]) == shard:
                member.store(key, row)
        member.disk.ends |= {key for key in source.disk.ends if slots >> key[1] & 1 and shard_of(key[0]) == shard}

    def finish_handovers(self, member):
        """Opens `rows` for a gained shard once no push can be acknowledged by an older state: a peer that gets every push of the
        shard has heard the discoverers since, or all members have."""
        clock = self.now + member.skew
        for shard, since in list(member.handovers.items()):
            peers = self.reachable(member)
            informed = {peer.number for peer in peers if peer.confirmed() > since}
            has_witness = any(peer.disk.has[shard] & span(since + 1, peer.confirmed()) for peer in peers)
            is_timed_out = MUTATION == "timed-handover" and clock >= since + WIDEN
            if has_witness or member.state.current() <= {member.number, *informed} or is_timed_out:
                member.shards[shard] = clock + SPREAD
                del member.handovers[shard]
            elif clock > since + HANDOVER and self.schedule["events"] in ([], JOINS):
                raise Violation(f"P4: all is well, and yet the handover of shard {shard} to {member.number} has not ended")

    def take_turn(self, member, target, slot):
        """Scrapes a due slot unless its row has arrived, or a member that comes first may still make it."""
        clock, key, ahead = self.now + member.skew, (target, slot), member.ahead(target)
        heard = {n: member.progress[n] for n in ahead if n in member.progress}
        heard = {n: p for n, p in heard.items() if self.now <= p[0] + SILENCE}
        is_busy = any(watermark < slot or target in busy or MUTATION == "no-watermark" for _, watermark, busy in heard.values())
        is_busy |= MUTATION == "no-takeover" and len(heard) < len(ahead)
        is_claimed = any(target in busy for _, _, busy in heard.values()) and MUTATION != "second-request"
        waits = MUTATION != "never-wait"
        is_late = clock >= deadline(slot) - 1
        if ahead and key in member.disk.rows and MUTATION != "never-wait":
            del member.waiting[key]
        elif waits and is_claimed and clock < slot + INTERVAL:
            member.deferred[target] = clock
        elif clock >= deadline(slot):
            del member.waiting[key]
            if member.deferred.get(target) == clock - 1:  # The target has used up the slot: it fails without a request.
                member.flights[key] = (NEVER, None, clock - slot, False)
            elif MUTATION != "wait-covers":
                member.disk.miss_slots(shard_of(target), span(slot, slot + 1))
        elif waits and not is_late and (is_busy or member.waiting[key] < len(heard.keys() & ahead[1:])):
            member.waiting[key] += not is_busy  # Each one that also waits gets a tick to take over.
        else:
            del member.waiting[key]
            if member.refused_until > self.now:
                member.store(key, (False, member.state.version, (0, -member.number), None)) if member.is_stored[key] else None
                return
            takes = INTERVAL if member.blocked_until > self.now else self.noise.choice((0, 0, 1, 2, INTERVAL))
            has_space = member.full_until <= self.now + min(takes, deadline(slot) - clock)
            self.started.setdefault(key, []).append((member.blocked_until <= self.now and has_space, clock - slot))
            member.flights[key] = (clock + takes, self.now + self.noise.randint(0, takes), clock - slot, member.blocked_until <= self.now)
            self.requests.setdefault(key, []).append(clock + takes <= deadline(slot))

    def ship(self, member, rows):
        """Sends rows, synced or not. A replica adds no row to a slot that it has passed. Whoever stores a success owes it."""
        clock, patience = self.now + member.skew, END if MUTATION == "always-wait" else CONNECT
        flights = member.flights.items()
        claimed = {target for (target, slot), (*_, delay, is_connected) in flights if is_connected or clock < slot + delay + patience}
        # A peer hears only of the slots that it may wait for, from before they are due by its clock until they have passed.
        near = {target for target, _ in (*member.flights, *member.waiting, *rows)}
        near |= {t for t in (*member.targets, *member.relayed) if (t - clock) % INTERVAL <= SKEW + 1}
        holders = {key: [member] if member.is_stored[key] else [] for key in rows}
        acks = {key: {holder.number for holder in holders[key]} for key in rows}
        for peer in self.reachable(member):
            if any(peer.number in member.state.receivers(shard_of(t)) and peer.number not in member.ahead(t) for t in near):
                peer.progress[member.number] = self.now, clock, claimed
            for key, row in rows.items():
                is_open = key in peer.waiting or key in peer.flights or key[1] > peer.last_tick or key in peer.disk.rows
                is_sent = peer.number in member.state.receivers(shard_of(key[0]))
                if is_sent and is_open and key[0] in peer.targets and peer.full_until <= self.now:
                    peer.store(key, row)
                    holders[key].append(peer)
                    if member.is_stored[key] or MUTATION == "leave-to-relays":
                        peer.copies[key] = row, member.number
                    # Above the watermark, nobody has copied the slot without the row, and a crash leaves a hole.
                    is_in_time = key[1] > peer.disk.watermark or MUTATION == "ack-passed"
                    if is_in_time and (peer.state.version == member.state.version or MUTATION == "ack-any-version"):
                        acks[key].add(peer.number)
                elif key[0] not in peer.targets and MUTATION == "ack-unknown":
                    acks[key].add(peer.number)

        for key in [key for key, row in rows.items() if row[0]]:
            # A former replica may cover a slot from before the current state.
            is_acknowledged = key[1] >= member.stable_since and member.state.receivers(shard_of(key[0])) <= acks[key]
            for holder in holders[key]:
                holder.written.add((*key, "success"))
                if holder is member:
                    holder.unacknowledged[key] = self.now, is_acknowledged
                elif holder.state.receivers(shard_of(key[0])) - {member.number, holder.number} and MUTATION != "only-scraper-owes":
                    holder.unacknowledged[key] = self.now, False
            if holders[key] and self.state.rf > 1 and self.kinds <= {"target", "lonely", "blocked"}:
                self.later.setdefault(self.now + SECOND_COPY, []).append(functools.partial(self.check_second_copy, key))

    def sync(self, member):
        if member.full_until <= self.now:
            needed = {k for k in member.fresh if k[1] < self.removed.get(k[0], NEVER) - SKEW}
            self.durable |= {k for k in needed if not is_deleted(k, self.state.deletions)}
            self.owed |= member.written
            member.written = set()
            member.disk.owed_from = min([member.disk.watermark + 1, *(slot for _, slot in member.unacknowledged)])
            member.synced, member.synced_at, member.fresh = member.disk.copy(), self.now, set()

    def reachable(self, member):
        others = (p for p in self.members.values() if p is not member and self.is_linked(p.number, member.number))
        return [p for p in others if self.is_running(p)]

    def repair(self, member):
        """Copies what is missing for the shards of the map: from the peer that has most of it, newest first. What nobody has
        is complete when every member was asked."""
        state, disk, peers, wanted = member.state, member.disk, self.reachable(member), {}
        unwanted = until(self.now - RECENT) if member.typo_until > self.now else 0
        if MUTATION == "claim-unwanted":
            disk.has = [has | unwanted for has in disk.has]
        for shard in [s for s in range(N_SHARDS) if member.number in state.owners[s]]:
            others = [p.coverage(p.synced)[shard] for p in peers if p.number in state.active()]
            wanted[shard] = closed = member.settled() & ~unwanted & ~disk.has[shard] & ~at_least(state.rf, others)
            for peer in state.current() - {member.number}:
                closed &= member.heard.get(peer, [0] * N_SHARDS)[shard]
            disk.has[shard] |= closed & ~state.lost()
            disk.lost[shard] |= closed & state.lost()
        plans = []
        for peer in peers:
            has, heard = peer.coverage(), member.heard.get(peer.number, [0] * N_SHARDS)
            for rank, offer in enumerate(([peer.vouched() & ~h for h in heard], has)):
                adds = {shard: ticks & offer[shard] for shard, ticks in wanted.items()}
                plans.append((any(adds.values()), rank, sum(a.bit_count() for a in adds.values()), peer.number, adds))
        n_added, _, _, number, adds = max(plans, default=(0, 0, 0, 0, {}), key=lambda p: p[:4])
        # What it missed includes the time after its start in which writers did not know that it is back.
        missed_until = max(member.began, disk.included, *member.shards.values(), 0)
        member.is_ready |= not n_added and disk.confirmed > member.began and disk.watermark > missed_until
        if n_added and member.copying_until <= self.now:
            newest = max(a.bit_length() for a in adds.values())
            ticks = {shard: a & span(newest - 40, newest) for shard, a in adds.items()}
            member.copying_until = arrives = max(self.now + self.noise.randint(1, 3), member.slow_until)
            self.n_transfers, self.copied_at = self.n_transfers + 1, self.now
            peer = self.members[number]
            rows = {k: row for k, row in peer.disk.rows.items() if ticks.get(shard_of(k[0]), 0) >> k[1] & 1}
            pushed = {k: at for k, at in peer.disk.pushed.items() if around(ticks.get(k[0], 0)) & at}
            # Replicas compare first. What is equal does not travel, but the times of its arrival do.
            rows = {k: row for k, row in rows.items() if disk.rows.get(k) != row}
            equal = pushed.keys() & disk.pushed.keys()
            ends = {k for k in peer.disk.ends if ticks.get(shard_of(k[0]), 0) >> k[1] & 1}
            export = rows, ends, pushed, equal, peer.coverage(), peer.vouched(), peer.disk.dropped, (disk.epoch, disk.since)
            self.later.setdefault(arrives, []).append(lambda: self.take(member, number, ticks, *export))

    def take(self, member, number, ticks, rows, ends, pushed, equal, has, settled, dropped, began):
        """Stores what was copied, and then that it is here."""
        if not self.is_running(member) or not self.is_linked(member.number, number) or member.full_until > self.now:
            return
        disk = member.disk
        for key, row in rows.items():
            member.store(key, row)
        disk.ends |= ends
        for key, arrivals in pushed.items():
            if key in disk.pushed or key not in equal:
                disk.pushed[key] = disk.pushed.get(key, 0) | arrivals
        if MUTATION != "forget-dropped":
            disk.dropped = max(disk.dropped, dropped)
        if MUTATION != "transfer-undeletes":
            disk.delete(disk.deletions)
        # After a change, an offer may have skipped this member while the rows were on their way.
        for shard, asked in ticks.items() if began == (disk.epoch, disk.since) or MUTATION == "late-transfer" else ():
            disk.has[shard] |= has[shard] & asked
            disk.lost[shard] &= ~disk.has[shard]
            member.heard.setdefault(number, [0] * N_SHARDS)[shard] |= settled & asked
        self.sync(member)

    def copy_history(self, member):
        """Pushes the samples that no coverage accounts for, unless they are deleted or dropped."""
        pushes = self.writers[-1][2]
        for key in sorted(member.disk.uncopied):
            if not self.is_running(member):
                pushes.pop(key, None)
            elif self.history[key] or key not in member.disk.pushed or MUTATION == "history-stays":
                member.disk.uncopied -= {key}
            else:
                pushes.setdefault(key)

    def leave(self, member):
        """Ends a member once enough others have what it had."""
        state = member.state
        is_idle = member.idle_since is not None and member.idle_since < member.disk.watermark
        if state.members[member.number].status != "leaving" or not is_idle:
            return
        if member.disk.pending_ends and MUTATION != "leave-with-ends":
            return
        if (member.unacknowledged or any(member.disk.notes)) and MUTATION != "leave-with-successes":
            return
        others = [p for p in self.reachable(member) if p.number in state.active()]
        enough = 1 if MUTATION == "leave-early" else min(state.rf, len(state.active()))
        for shard in range(N_SHARDS):
            have = [other.coverage(other.synced)[shard] | other.synced.lost[shard] for other in others]
            if until(member.idle_since + 1) & ~at_least(enough, have):
                return
        if state.version != self.state.version and MUTATION != "leave-unchecked":
            return  # Raft refuses what was decided on an older state: the cluster may have been scaled up again.
        if any(member.number in owners for owners in self.state.kept or ()):
            return
        self.sync(member)
        if any(member.number in owners for owners in self.state.owners):
            raise Violation(f"P3: {member.number} left, though it owns shards")
        others = [m.synced for m in self.members.values() if m is not member]
        history = {key for key in self.history if key[2][0] == member.number}
        owed = self.owed_rows()
        for key in {*member.synced.rows, *member.synced.pushed} & (self.durable | self.acked.keys() | history):
            is_owed = key in member.synced.rows and any(disk.has_success(key) and disk.owes(*key) for disk in others)
            needs_success = member.synced.has_success(key) and not is_owed and (*key, "success") in owed
            n_copies = sum(disk.has_success(key) if needs_success else key in disk.rows or key in disk.pushed for disk in others)
            # A failed attempt may have left a sample here that was acknowledged later, while a replica was away. Repair adds its copies.
            is_leftover = key not in history and self.acked.get(key, 0) > member.idle_since
            if n_copies < (1 if is_leftover else min(state.rf, len(state.active()))) and key[1] > self.state.lost_at and key[1] >= self.dropped:
                raise Violation(f"P3: {member.number} left, and too few others have {key}")
        self.commit(members=self.with_member(member.number, status="left"))
        self.old_disks.append(member.synced.copy())
        del self.members[member.number]

    # Writers.
    def write(self, writer):
        state, cut_until, pushes = self.writers[writer]
        if max(cut_until, self.leaderless_until) <= self.now:
            heard = self.state_at(self.now - self.noise.randint(0, LAG))
            state = self.writers[writer][0] = max(state, heard, key=lambda s: s.version)
        if self.noise.random() < 0.15:
            age = self.noise.choice((0, 0, self.noise.randint(0, AGE)))
            pushes[self.noise.randrange(N_SHARDS), max(self.now - age, 0), (writer, self.now)] = None
        for key, attempt in list(pushes.items()):
            if attempt is None:  # The receivers get it at different times.
                if (self.noise.random() < 0.5 or self.now % 3 == 0) and (receivers := state.receivers(key[0])):
                    pushes[key] = state, {n: self.now + self.noise.choice((0, 0, 1, 4)) for n in receivers}, []
                continue
            known, receivers, stored = attempt
            for number in [n for n, at in receivers.items() if at <= self.now]:
                member = self.members.get(number)
                is_able = member and self.is_running(member) and member.sick_until <= self.now
                is_old = is_able and member.state.version > known.version and MUTATION != "any-version"
                is_old = is_old and not (MUTATION == "forget-version" and member.disk.confirmed < member.began)
                if not is_able or is_old or not self.is_linked(writer, number):
                    pushes[key] = None
                    break
                del receivers[number]
                if member.full_until > self.now:
                    if MUTATION != "skip-unrecorded":
                        member.disk.remove(key[0], ~until(self.now + member.skew))
                        member.disk.included = max(member.disk.included, self.now + member.skew + SPREAD)
                    continue
                stored.append(self.now)
                before = member.disk.pushed.get(key, 0)
                if not before or MUTATION != "first-arrival":
                    member.disk.pushed[key] = before | 1 << self.now + member.skew
                self.sync(member)
            else:
                if not receivers and not stored:
                    pushes[key] = None
                elif not receivers:
                    del pushes[key]
                    if key in self.history:
                        self.history[key] = True
                    # Whether a deletion covers what arrives at the same time depends on clocks.
                    deletions = [(s, last) for s, last, at in self.state.deletions if stored[0] <= at + SKEW]
                    for member in [m for n, m in self.members.items() if not known.members.get(n, Member()).is_healthy]:
                        is_covered = not span(stored[0] - SKEW, self.now) & ~member.open_coverage(True)[key[0]]
                        if is_covered and self.is_running(member) and self.state.members[member.number].since == known.members[member.number].since:
                            raise Violation(f"P1: {member.number} was skipped by {key}, and covers that time")
                    self.short_at = self.now if len(stored) < self.state.rf else self.short_at
                    if not any(key[0] == s and key[1] <= last for s, last in deletions):
                        self.acked[key] = self.now

    # Queries.
    def query(self, answering, age=0):
        """What the answer has, and for each shard the ticks of which it warns. The querier knows an old state."""
        self.stats["queries"] += 1
        where = f"answered by {[m.number for m in answering]}"
        # An answer names the state that the ingester knows, and the querier fetches that if its own is older.
        known = [self.state_at(self.now - age), *(m.state for m in answering if MUTATION != "stale-querier")]
        state = max(known, key=lambda s: s.version)
        for member in answering:
            if len(member.disk.deletions) < len(state.deletions) and MUTATION != "delete-late":
                member.disk.delete(state.deletions)  # The request names the last one, and the ingester asks for it.
        for length in (INTERVAL, 4 * INTERVAL, 8 * INTERVAL):
            self.check_left_targets(answering, self.now - length)
        found = {k for m in answering for k in (*m.disk.rows, *m.disk.pushed)}
        missing, missing_pushes, is_everyone = [], [], state.current() <= {m.number for m in answering}
        for shard in range(N_SHARDS):
            for ticks in (missing, missing_pushes):
                complete = union(m.open_coverage(ticks is missing_pushes)[shard] for m in answering)
                ticks.append(until(self.now) & ~(complete | (~state.lost() if is_everyone else 0)))
            self.stats["warnings"] += bool(missing[shard])
        is_cut_off = self.leaderless_until <= self.now and all(m.disk.confirmed < self.now - LEASE for m in answering)
        # Before this time, the answer warns if it has any samples.
        dropped = 0 if MUTATION == "drop-silently" else max((m.disk.dropped for m in answering), default=0)
        for target, slot in self.durable - found if not is_cut_off else ():
            # A member that is cut off notices after a lease that there may be new targets.
            is_new = slot <= self.born.get(target, -END) + NEW + WIDEN and self.now < END
            if dropped <= slot < self.now - RECENT and not is_new and not missing[shard_of(target)] >> slot & 1:
                raise Violation(f"P1: no warning, but there was a row of target {target}, slot {slot}, {where}")
        for key in self.acked.keys() - found if not is_cut_off else ():
            ticks = span(key[1] - SKEW, key[1] + 1 if MUTATION == "range-only" else END)
            # A known limit: for a lease, a member that is cut off does not notice that a shard has moved away.
            unaware = [m for m in answering if m.state.epoch < self.state.epoch and self.now < min(m.cut_until, m.disk.confirmed + LEASE)]
            if any(key[0] in m.shards and m.disk.confirmed < self.acked[key] for m in unaware):
                continue
            if key[1] >= dropped and self.acked[key] < self.now - 2 * SKEW and not missing_pushes[key[0]] & ticks:
                raise Violation(f"P1: no warning, but {key} was acknowledged at {self.acked[key]}, {where}")
        if back := {k for k in found if self.gone.get(k, END) <= len(state.deletions)}:
            raise Violation(f"P1: {min(back)} is back, though deleted, {where}")
        best, last = {}, {}
        for key, row in [item for m in answering for item in m.disk.rows.items()]:
            best[key] = max(row, best.get(key, row))
        for (target, slot), (is_success, _, _, value) in sorted(best.items()):
            if is_success and value < last.get(target, 0):
                raise Violation(f"P1: a counter falls from {last[target]} to {value}, target {target}, slot {slot}, {where}")
            last[target] = value if is_success else last.get(target, 0)
        return found, missing

    def check_left_targets(self, answering: list[Ingester], since: int) -> None:
        """In a query from the slot `since` on, a member leaves a target to the writer of which it has only copies."""
        writers = {m.number: m for m in answering if m.kept_since() <= since}
        for member in answering:
            by_target: dict[int, dict] = {}
            for key, row in member.disk.rows.items():
                if key[1] >= since:
                    by_target.setdefault(key[0], {})[key] = row
            for rows in by_target.values():
                senders = {member.copies[key][1] if member.copies.get(key, (None,))[0] == row else None for key, row in rows.items()}
                if len(senders) > 1 or (writer := writers.get(senders.pop())) is None:
                    continue
                self.stats["left"] += 1
                for key, row in rows.items():
                    if writer.disk.rows.get(key, ()) < row and not is_deleted(key, writer.disk.deletions):
                        raise Violation(f"P10: {member.number} leaves target {key[0]} to {writer.number}, which lacks slot {key[1]}")

    # Disturbances.
    def disturb(self, what, who, length):
        alive, end = sorted(self.members), self.now + length
        member = self.members[alive[who % len(alive)]]
        number = member.number
        self.log(what, number, "for", length)
        if what == "kill" and member.down_until <= self.now:
            member.down_until = end
        elif what == "stop" and self.is_running(member):
            self.stop(member, end)
        elif what == "history":  # An old sample is imported into the stopped disk.
            key = who // len(alive) % N_SHARDS, 1, (number, self.now)
            member.synced.pushed[key], self.history[key] = 0, False
            member.synced.uncopied |= {key}
            member.idle_since = None
            member.down_until = max(end, member.down_until)
        elif what == "rivals":
            for at in range(self.now + 1, end):
                self.later.setdefault(at, []).append(self.push_rival)
        elif what == "pause":
            member.paused_until = max(end, member.paused_until)
        elif what == "full":
            self.sync(member)
            member.full_until = max(end, member.full_until)
        elif what == "broken":  # After an I/O error, writes fail until a new process opens the store.
            self.disturb("full", who, NEVER if MUTATION == "never-reopen" else length)
            self.later.setdefault(end, []).append(lambda: setattr(member, "down_until", max(member.down_until, end + 1)))
        elif what == "shrink" and self.is_running(member) and member.full_until <= self.now:
            self.drop_oldest(member)
        elif what == "typo":
            member.typo_until = end
        elif what == "ahead":
            for other in self.members.values():
                self.visit_future(other, 2 * length) if self.is_running(other) else None
        elif what == "shutdown":  # All are off, and this member returns last.
            for other in self.members.values():
                other.down_until = max(other.down_until, end + (2 * LEASE if other is member else 0))
            self.disturb("leaderless", who, length)
        elif what == "deaf":
            self.deaf_until = max(self.deaf_until, end)
        elif what == "lose":
            self.replace_disk(member, end)
        elif what == "restore":  # The disk becomes what it is now.
            disk = member.synced.copy()
            self.later.setdefault(end, []).append(lambda: self.replace_disk(member, self.now + 1, disk))
        elif what == "rewind":  # The same, but only the version of the disk tells.
            self.later.setdefault(end, []).append(functools.partial(self.rewind, member, member.synced.copy()))
        elif what == "roll":
            self.rolling = [(n, min(length, 20)) for n in alive]
        elif what == "cut":
            ends = [n for n in (*alive, *self.writers) if n != number and self.noise.random() < 0.7]
            pairs = {(min(number, n), max(number, n)) for n in ends} - self.links
            self.links |= pairs
            self.later.setdefault(end, []).append(lambda: self.links.difference_update(pairs))
        elif what == "blocked":  # Its connections to targets time out.
            member.blocked_until = max(end, member.blocked_until)
        elif what == "refused":  # Its connections to targets fail at once.
            member.refused_until = end
        elif what == "slow":
            member.slow_until = end
        elif what == "sever":  # `who` has the numbers of both members as its digits.
            self.links.add(divmod(who, 10))
            self.later.setdefault(end, []).append(lambda: self.links.discard(divmod(who, 10)))
        elif what == "sick":
            member.sick_until = max(end, member.sick_until)
        elif what == "lonely":
            member.cut_until = max(end, member.cut_until)
        elif what == "blind":  # Only this member hears the discoverers.
            for other in self.members.values():
                other.cut_until = max(end if other is not member else 0, other.cut_until)
            self.disturb("stale", who, length)
        elif what == "stale":  # The writers do not hear the discoverers.
            self.writers = {w: [state, end, pushes] for w, (state, _, pushes) in self.writers.items()}
        elif what == "leaderless":
            self.leaderless_until = max(self.leaderless_until, end)
            self.later.setdefault(end, []).append(self.elect)
        elif what == "target":
            target, first = len(self.targets), 0 if self.leaderless_until > self.now else self.now + LAG + SKEW
            self.targets[target], self.born[target] = first, self.now
        elif self.leaderless_until > self.now:
            return
        elif what == "swap":  # The shards of the first digit of `who` move to the second.
            old, new = divmod(who, 10)
            self.commit(owners=[tuple(sorted(new if n == old else n for n in owners)) for owners in self.state.owners])
        elif what == "amnesia":
            self.restore()
        elif what == "move" and self.is_running(member):
            self.stop(member, end)
            self.commit(members=self.with_member(number, zone=self.state.zone(alive[(who + 1) % len(alive)])))
        elif what == "remove":
            for target in self.born:
                self.removed.setdefault(target, self.now)
                self.durable = {k for k in self.durable if k[0] != target or k[1] < self.removed[target] - SKEW}
        elif what == "delete":
            shard, last = who % N_SHARDS, self.now - who % 7
            self.commit(deletions=(*self.state.deletions, (shard, last, self.now + SKEW)))
            rows = {k for k in self.durable if shard_of(k[0]) == shard and k[1] <= last}
            pushed = {k for k in self.acked if k[0] == shard and k[1] <= last}
            self.durable, self.acked = self.durable - rows, {k: at for k, at in self.acked.items() if k not in pushed}
            self.gone.update(dict.fromkeys(rows | pushed, len(self.state.deletions)))
        elif what == "join":
            leaving = [n for n, m in self.state.members.items() if m.status == "leaving"]
            if leaving and self.noise.random() < 0.5:  # Scaled up again before it has left.
                self.newcomer = leaving[0]
                self.commit(members=self.with_member(self.newcomer, status="active"))
            else:
                self.join(self.state.members, disk=self.old_disks.pop() if self.old_disks and who % 2 else None)
        elif what == "scale_in" and number in self.state.active() and len(self.state.active()) > self.state.rf:
            self.commit(members=self.with_member(number, status="leaving"))

    def stop(self, member, until_tick):
        """Ends its coverage, and then gives up its lease."""
        if member.full_until <= self.now and max(self.leaderless_until, member.cut_until) <= self.now:
            if MUTATION != "stop-covered":
                for shard in range(N_SHARDS):
                    member.disk.remove(shard, ~until(min(member.disk.confirmed + 1, self.now - SKEW)))
                member.shards = {}
            self.sync(member)
            self.heartbeats[member.number] = self.now - LEASE
        member.down_until = until_tick

    def visit_future(self, member, distance):
        """All clocks jump ahead and return. In between, the owners have closed the skipped time, of which nobody had rows."""
        clock, disk = self.now + member.skew, member.disk
        for shard in member.shards:
            disk.has[shard] |= span(clock, clock + distance)
        if MUTATION != "keep-the-future":
            for shard in range(N_SHARDS):
                disk.remove(shard, ~until(clock))
            member.shards, member.handovers = dict.fromkeys(member.shards, NEVER), dict.fromkeys(member.shards, clock)

    def drop_oldest(self, member):
        """Applies a size limit. The coverage stays, so that the samples are not copied again."""
        disk = member.disk
        disk.dropped = max(disk.dropped, self.now - AGE)
        disk.rows = {k: row for k, row in disk.rows.items() if k[1] >= disk.dropped}
        disk.pushed = {k: at for k, at in disk.pushed.items() if k[1] >= disk.dropped}
        self.dropped = max(self.dropped, disk.dropped)
        self.sync(member)

    def restore(self):
        """The discoverers lose their state, and continue after the newest that an ingester offers."""
        known = max((m.state for m in self.members.values() if self.is_running(m)), key=lambda s: s.version, default=None)
        if known is self.state:  # What no ingester has heard of is lost.
            self.commit(deletions=() if MUTATION == "forget-the-past" else known.deletions, kept=None, kept_epoch=None)
            self.state = replace(self.state, epoch=known.epoch + 2)
            self.elect()

    def push_rival(self):
        """Pushes another value for a recent sample. The first replica that covers the time since then decides, or else the last.
        Those before it refuse what conflicts with their samples. If no replica covers that time, so do all other ingesters."""
        key = max((k for k, at in self.acked.items() if at < self.now - SPREAD and k[1] >= self.dropped), key=lambda k: k[1], default=None)
        numbers = sorted(self.state.receivers(key[0]), reverse=True) if key else []
        replicas = [self.members[n] for n in numbers if n in self.members and self.is_running(self.members[n])]
        informed = [m for m in replicas if not span(key[1] - SKEW, self.now) & ~m.open_coverage(True)[key[0]]]
        arbiter = replicas[0] if replicas and MUTATION == "anyone-decides" else next(iter(informed or replicas[-1:]), None)
        checking = replicas[: replicas.index(arbiter) + 1] if arbiter and MUTATION != "decline-unchecked" else [arbiter]
        witnesses = [m for m in self.members.values() if self.is_running(m) and m not in replicas] if replicas and not informed else []
        checking += witnesses if MUTATION != "no-witnesses" else []
        is_known = informed or any(key in m.disk.pushed for m in replicas + witnesses)
        if is_known and not any(key in m.disk.pushed for m in checking):
            raise Violation(f"P6: another value for {key} was accepted")

    def elect(self):
        """A new leader has heard from nobody, and does not know since when targets exist."""
        if self.leaderless_until <= self.now:
            self.heartbeats, self.observing_since = dict.fromkeys(self.state.members, self.now), self.now
            self.targets = dict.fromkeys(self.targets, self.now if MUTATION == "new-leader" else 0)

    def join(self, members, owner=None, disk=None, **changes):
        """Adds a member under a new number, which takes its share, or the shards of another."""
        number, self.next_number = self.next_number, self.next_number + 1
        members = {**members, number: Member()}
        owners = [tuple(sorted(number if n == owner else n for n in o)) for o in self.state.owners]
        self.heartbeats[number] = self.now
        self.newcomer = number if owner is None else self.newcomer
        self.commit(members=members, owners=owners, **changes)
        self.members[number] = Ingester(number, self.noise.randint(0, SKEW), self.state, self.now, disk)
        if disk:
            self.old_coverage = [old | disk.claimed(shard) & until(disk.watermark + 1) for shard, old in enumerate(self.old_coverage)]
        return self.members[number]

    def replace_disk(self, member, down_until, disk=None):
        """The disk is lost, or an old copy of itself. It comes back under a new number, which takes the old one's shards."""
        number = member.number
        if self.leaderless_until > self.now or self.members.get(number) is not member or number not in self.state.active():
            return
        self.unowed |= {row for row in self.owed if member.synced.has_row(row) and member.synced.owes(*row[:2])}
        if MUTATION == "same-number":
            member.synced = disk or Disk()
        else:
            del self.members[number]
            lost_at = self.state.lost_at if MUTATION == "forget-the-lost" else self.now
            member = self.join(self.with_member(number, status="lost"), number, disk, lost_at=lost_at)
        member.down_until = max(down_until, self.now + 1)

    def rewind(self, member: Ingester, disk: Disk) -> None:
        self.unowed |= {row for row in self.owed if member.synced.has_row(row) and member.synced.owes(*row[:2])}
        member.synced, member.down_until = disk, self.now + 1

    def is_old_copy(self, member: Ingester) -> bool:
        """Whether the leader has heard of a later version of this disk."""
        is_old = member.disk.version < self.disk_versions.get(member.number, 0) and MUTATION not in ("hourly-version", "same-number")
        if is_old and "rewind" not in self.kinds:
            raise Violation(f"P4: {member.number} has only crashed, and its disk counts as lost")
        return is_old

    def run(self):
        for at, *event in self.schedule["events"]:
            self.later.setdefault(at, []).append(lambda event=event: self.disturb(*event))
        events = self.schedule["events"]
        failures = [event for event in events if not is_routine(*event)] if "kill" in [e[1] for e in events] else events
        is_alone = len(failures) == 1 and self.state.rf > 1 and failures[0][1] != "shutdown"
        while self.now < END:
            self.now += 1
            for what in self.later.pop(self.now, ()):
                what()
            if self.leaderless_until <= self.now:
                self.lead()
            for member in self.members.values():
                if member.down_until == self.now:
                    member.start(self.now)
                    # A random query would rarely come before the repair.
                    self.check_left_targets([m for m in self.members.values() if self.is_running(m)], self.now - 2 * INTERVAL)
            for member in list(self.members.values()):
                self.copy_history(member)
                if self.is_running(member) and self.is_old_copy(member):
                    self.replace_disk(member, self.now + 1, member.synced.copy())
                elif self.is_running(member):
                    self.watch(member)
                    self.step(member)
                    if self.leaderless_until <= self.now and member.cut_until <= self.now:
                        self.leave(member)
            if self.rolling and self.now < DISTURBED and all(m.is_ready and self.is_running(m) for m in self.members.values()):
                number, length = self.rolling.pop()
                self.disturb("kill", sorted(self.members).index(number), length) if number in self.members else None
            for writer in self.writers:
                self.write(writer)
            if self.noise.random() < 0.1:
                age = self.noise.choice((0, 0, LAG, 8, 40))
                known = self.state_at(self.now - age).members
                running = [m for m in self.members.values() if self.is_running(m) and m.number in known]
                _, missing = self.query([m for m in running if is_alone or self.noise.random() < 0.8], age)
                if any(missing) and is_alone:
                    raise Violation(f"P4: one thing went wrong, and there is a warning: {list(map(bin, missing))}")
            pushed_at = min((key[2][1] for _, _, pushes in self.writers.values() for key in pushes), default=END)
            if is_alone and failures[0][1] in ("full", "kill", "pause", "sick") and pushed_at < self.now - 3 * LEASE:
                raise Violation("P4: one thing went wrong, and a push has not been acknowledged for long")
            if is_alone and self.short_at > failures[0][0] + 3 * LEASE and failures[0][1] == "full":
                raise Violation("P4: one disk has been full for long, and pushes still have too few copies")
            n_away = sum(not member.is_healthy for member in self.state.members.values())
            if {event[1] for event in events} == {"sick"} and n_away >= self.state.rf:
                raise Violation(f"P9: {n_away} members are aside")
        self.check_settled()
        self.check_healed()
        if is_alone and len(events) == 1 or not events:
            self.check_requests()

    def check_former_replica(self, member, shard):
        """A member that has learned of the loss of a shard does not cover the pushes that went to others meanwhile."""
        disk = member.disk
        for key in sorted(self.acked.keys() - disk.pushed.keys()):
            is_covered = not span(key[2][1] - SKEW, self.acked[key] + SKEW + 1) & ~disk.has[shard]
            if key[0] == shard and key[1] >= self.dropped and self.acked[key] > disk.confirmed and is_covered:
                raise Violation(f"P1: {member.number} has lost its shard and lacks {key}, but covers that time")

    def check_requests(self):
        what = [event[1] for event in self.schedule["events"]]
        for target in range(N_SHARDS):
            slots = range(target + 2 * INTERVAL, END - INTERVAL, INTERVAL)
            for slot in slots:
                requests = self.requests.get((target, slot), [])
                if not what and len(requests) > 1:
                    raise Violation(f"P5: all is well, and slot {slot} of target {target} has {len(requests)} requests")
                delays = [[d for ok, d in self.started.get((target, s), []) if ok] for s in (slot, slot - INTERVAL)]
                if what in (["kill"], ["pause"], ["full"], ["blocked"]):
                    if not delays[0]:
                        raise Violation(f"P5: one thing went wrong, and nobody scraped slot {slot} of target {target}")
                    is_after_kill = what == ["kill"] and slot > self.schedule["events"][0][0]
                    if is_after_kill and min(delays[0]) >= deadline(0) - 1:
                        raise Violation(f"P5: slot {slot} of target {target} waited until its end for a silent scraper")
                    if min(sum(delays, [])) >= deadline(0) - 1:
                        raise Violation(f"P5: slot {slot} of target {target} and the one before were scraped at their ends")

    def check_settled(self):
        state = self.state
        if away := [n for n in state.active() if not state.members[n].is_healthy]:
            raise Violation(f"P7: all is well, and yet {away} have no lease")
        n_zones = min(state.rf, len({state.zone(n) for n in state.active()}))
        if crowded := [owners for owners in state.owners if len(set(map(state.zone, owners))) < n_zones]:
            raise Violation(f"P7: the copies on {crowded} share a zone")
        # A target has no end if its former replica crashes while it moves to members that never hear of it.
        kinds = {what for _, what, *_ in self.schedule["events"]} - {"target", "remove"}
        if kinds <= {"join", "pause", "lonely"} or state.epoch == 0 and kinds <= {"kill", "stop"}:
            for target, slot in [key for member in self.members.values() for key in member.disk.rows]:
                if target in self.removed and slot > self.ends.get(target, 0):
                    raise Violation(f"P7: target {target} was removed, but no end follows its slot {slot}")
        for target in self.ends if kinds <= {"join", "scale_in"} else ():
            n_copies = sum(any(t == target for t, _ in member.disk.ends) for member in self.members.values())
            if n_copies < state.rf:
                raise Violation(f"P7: the end of target {target} has {n_copies} copies")

    def owed_rows(self) -> set[tuple[int, int, str]]:
        """The successes and ends that notes must spread. Those that a lost or an old disk has touched are left to scrubbing."""
        kept = {row for row in self.owed - self.unowed if row[1] >= self.dropped and not is_deleted(row, self.state.deletions)}
        return {row for row in kept if not self.old_coverage[shard_of(row[0])] >> row[1] & 1}

    def check_second_copy(self, key: tuple[int, int]) -> None:
        if self.state.version == 0 and sum(member.disk.has_success(key) for member in self.members.values()) < 2:
            raise Violation(f"P2: all members can talk, and the success {key} still has one copy")

    def check_owed(self) -> None:
        for member in self.members.values():
            if union(member.disk.notes) & until(self.now - 40):
                raise Violation(f"P2: all is well, and yet {member.number} has notes")
        coverages = {number: member.coverage() for number, member in self.members.items()}
        for row in sorted(row for row in self.owed_rows() if row[1] < self.now - 40):
            holders = {number for number, member in self.members.items() if member.disk.has_row(row)}
            covering = {number for number, coverage in coverages.items() if coverage[shard_of(row[0])] >> row[1] & 1}
            self.stats["owed rows"] += 1
            if not holders and row[1] <= self.state.lost_at + SKEW:
                continue
            if covering - holders:
                raise Violation(f"P2: {sorted(covering - holders)} cover the slot of {row}, which only {sorted(holders)} have")
            if len(holders) < min(self.state.rf, len(self.members)):
                raise Violation(f"P2: only {sorted(holders)} have {row}")

    def check_healed(self):
        everyone = list(self.members.values())
        found, missing = self.query(everyone)
        if any(missing) and not self.state.lost():
            raise Violation(f"P4: all is well, and yet there is a warning: {list(map(bin, missing))}")
        if self.state.current() != set(self.state.active()):
            raise Violation("P4: all is well, and yet a member has not finished leaving")
        if self.n_transfers and self.copied_at > END - 30:
            raise Violation(f"P4: all is well, and yet there are transfers: {self.n_transfers}")
        self.check_owed()
        for member in everyone if self.state.rf > 1 else ():
            less, more = self.query([m for m in everyone if m is not member])
            lost = {k for k in found - less if k in self.acked or k in self.history or (k in self.durable and k[1] < self.now - RECENT)}
            if lost := {k for k in lost if k[1] >= self.dropped and not missing[k[0] % N_SHARDS] >> max(k[1], 0) & 1}:
                raise Violation(f"P2: without {member.number}, {min(lost)} is missing")
            # The first rows of a late target need no warning, but the others cannot tell that from what a lost disk had.
            excused = [before | late & self.state.lost() for before, late in zip(missing, member.disk.late_targets)]
            if any(m & ~ticks for m, ticks in zip(more, excused)):
                raise Violation(f"P2: without {member.number}, there are warnings: {list(map(bin, more))}")


KINDS = """kill kill pause cut cut lose restore full lonely lonely blind leaderless join scale_in scale_in roll delete
    target target remove blocked stale stop rivals amnesia broken shrink move typo ahead shutdown deaf sick""".split()
THEMES = (
    *("lonely blind", "blind join scale_in", "cut lonely", "lonely leaderless target", "kill cut join delete", "roll"),
    *("scale_in join kill", "scale_in join lonely lose", "full", "kill restore lose", "blocked", "stale lonely kill join"),
    *("stop stop cut", "rivals join kill", "amnesia delete kill"),
    *("shrink join scale_in", "move kill", "broken cut", "history scale_in cut"),
    *("typo lose kill", "ahead pause kill", "shutdown deaf", "sick", "sick kill leaderless"),
    *("blocked cut join scale_in", "refused cut kill lonely", "refused cut slow join lonely", "target remove cut kill scale_in"),
)
JOINS = [(at, "join", 0, 0) for at in (20, 40, 60, 80)]  # all is well, and each handover ends before the next one begins
# Schedules that random ones rarely hit. Every tenth seed runs one of them with three members and two replicas.
SCENARIOS = (
    [(20, "blind", 0, 60)],
    [(23, "kill", 0, 30)],
    [(20, "deaf", 0, 40)],
    [(20, "sick", 0, 60)],
    [event for at in range(20, 140, 24) for event in ((at, "stop", 0, 1), (at, "lonely", 0, 8))],
    [(20, "lonely", 2, 6), (20, "scale_in", 2, 0), (25, "join", 0, 0)],
    [*((20, "target", 0, 0),) * 6, (60, "kill", 0, 60), (62, "remove", 0, 0)],
    [*((20, "target", 0, 0),) * 6, (60, "kill", 0, 10), (62, "remove", 0, 0)],
    [(40, "kill", 0, 60), (40, "leaderless", 0, 1), *((40, "target", 0, 0),) * 6],
    [(20, "lonely", 0, 20), (35, "stale", 0, 80), *((60, what, n, t) for n in (1, 2) for what, t in (("kill", 2), ("lonely", 50)))],
    [(20, "lonely", 0, 11), *((20, "target", 0, 0),) * 6, (30, "remove", 0, 0)],
    [*((20, "target", 0, 0),) * 6, (50, "lonely", 0, 20), (51, "join", 0, 0), (56, "remove", 0, 0)],
    JOINS,
    [(20, "kill", 0, 90), *((at, "join", 0, 0) for at in (50, 52, 56))],
    [*((20, what, n, 30) for what in ("blocked", "cut") for n in (0, 1)), (70, "scale_in", 2, 0)],
    [*((20, "target", 0, 0),) * 6, (50, "remove", 0, 0), (54, "scale_in", 1, 0)],
)
# The same for notes, with four members, of which 0 and 1 own all shards. In most, only 0 has successes, and 1 has failures.
ONE_SIDED = [(20, "blocked", 1, 30), (20, "sever", 1, 80)]
NOTE_SCENARIOS = (
    [*ONE_SIDED, (55, "swap", 12, 0), (65, "sever", 2, 20)],
    [*ONE_SIDED, (54, "lonely", 2, 5), (55, "swap", 12, 0), (60, "sever", 2, 20)],
    [*ONE_SIDED, (52, "stop", 3, 2), (70, "sever", 2, 20), (71, "swap", 12, 0)],
    [*ONE_SIDED, (50, "slow", 2, 30), (50, "sever", 2, 15), (55, "swap", 12, 0), (63, "swap", 21, 0)],
    [*ONE_SIDED, (85, "sever", 2, 30), (88, "lonely", 0, 25), (88, "lonely", 1, 25), (89, "swap", 12, 0)],
    [*ONE_SIDED, (50, "kill", 1, 70), (52, "scale_in", 0, 0)],
    [*ONE_SIDED, (20, "sever", 2, 80), (52, "scale_in", 0, 0), (99, "full", 1, 20), (99, "full", 2, 20)],
    [*((20, "target", 0, 0),) * 6, (50, "remove", 0, 0), (52, "scale_in", 0, 0), (52, "scale_in", 1, 0)],
    [*((15, "target", 0, 0),) * 6, (20, "blocked", 1, 130), (20, "refused", 2, 130), *((at, "lonely", 1, 26) for at in range(20, 130, 33))],
    [(30, "rewind", 0, 30), *((40, "kill", n, 20) for n in (1, 2, 3))],
    [*((15, "target", 0, 0),) * 12, (20, "refused", 1, 120), *((at, "kill", 1, 2) for at in range(25, 140, 7))],
    [(20, "blocked", 1, 120), (20, "sever", 1, 120), *((at, "kill", 0, 2) for at in range(25, 140, 7))],
    [(20, "blocked", 1, 120), *(event for at in range(20, 130, 15) for event in ((at, "sever", 1, 10), (at + 11, "kill", 1, 2)))],
    [(20, "lonely", 0, 60), (21, "swap", 2, 0), (20, "blocked", 2, 60)],
    [(20, "blocked", 1, 60), (20, "sever", 12, 60)],
    [(20, "lonely", 1, 6), *((20, "target", 0, 0),) * 6, (60, "lonely", 0, 6), *((60, "target", 0, 0),) * 6],
    [(20, "lonely", 1, 70), (20, "refused", 1, 60), (20, "refused", 2, 60), (20, "sever", 1, 70), (35, "sever", 2, 25)],
    [*((20, "target", 0, 0),) * 6, (50, "kill", 1, 60), (52, "remove", 0, 0), (70, "swap", 2, 0)],
    # Failures get no notes, so only coverage gives them a second copy.
    [(20, "refused", 0, 60), *((at, "pause", 1, 5) for at in (30, 50, 70))],
    [(20, "refused", 0, 60), (20, "lonely", 1, 7), *((20, "target", 0, 0),) * 6],
    [(20, "refused", 0, 60), (20, "lonely", 1, 12), *((20, "target", 0, 0),) * 6, (26, "leaderless", 0, 1)],
)


def schedule_of(seed):
    """A few kinds of trouble, which then come together."""
    if seed % 10 == 1:
        return dict(members=3, rf=2, events=SCENARIOS[seed // 10 % len(SCENARIOS)])
    if seed % 10 == 3:
        return dict(members=4, rf=2, owners=(0, 1), events=NOTE_SCENARIOS[seed // 10 % len(NOTE_SCENARIOS)])
    rng = random.Random(seed)
    rf, events = rng.choice((1, 2, 2, 2, 3)), []
    is_themed = rng.random() < 0.5
    kinds, first = rng.choice(THEMES).split() if is_themed else rng.sample(KINDS, 5), rng.randint(15, 70)
    for _ in range(0 if seed % 50 == 0 else rng.randint(1, 7)):
        length = rng.choice((2, 5, 10, 30, 60))
        at = first + rng.randint(0, 30) if is_themed else rng.randint(15, DISTURBED - length)
        events.append((at, rng.choice(kinds), rng.randrange(60), length))
    return dict(members=rf + rng.randint(1, 2), rf=rf, events=sorted(events))


def violation(seed, schedule, stats=None, trace=False):
    cluster = Cluster(seed, schedule, trace)
    try:
        cluster.run()
    except Violation as found:
        return str(found)
    stats.update(cluster.stats) if stats is not None else None


def shrink(seed, schedule):
    """Drops events while the schedule still fails, with one of several noises."""
    for i in range(len(schedule["events"])):
        smaller = {**schedule, "events": schedule["events"][:i] + schedule["events"][i + 1 :]}
        for noise in (seed, *range(5)):
            if violation(noise, smaller):
                return shrink(noise, smaller)
    return seed, schedule


def main():
    global MUTATION
    args = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    args.add_argument("--seeds", default="0:2000", help="FROM:TO")
    args.add_argument("--mutate", default="", choices=["", *MUTATIONS])
    args.add_argument("--mutations", action="store_true")
    args = args.parse_args()
    for MUTATION in MUTATIONS if args.mutations else ():
        seed, found = next(((s, v) for s in range(4000) if (v := violation(s, schedule_of(s)))), (4000, "NOT FOUND"))
        print(f"{MUTATION:18} seed {seed:5}  {found[:110]}", flush=True)
        MUTATION = ""
        if bug := violation(seed, schedule_of(seed)):
            sys.exit(f"this seed fails without the mutation, too: {bug}")
    if args.mutations:
        return
    MUTATION, stats, began = args.mutate, collections.Counter(), time.monotonic()
    for seed in range(*map(int, args.seeds.split(":"))):
        if found := violation(seed, schedule_of(seed), stats):
            print(f"seed {seed}: {found}")
            noise, schedule = shrink(seed, schedule_of(seed))
            print(f"shrunk: {violation(noise, schedule, trace=True)}\n  noise {noise}, {schedule}")
            sys.exit(1)
    print(f"seeds {args.seeds} are clean; {stats}; {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
