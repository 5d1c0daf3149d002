#!/usr/bin/env python3
"""Executable model of the rules in archive.md by which packs in a bucket replace each other, and by which disks may drop a day.

    python3 archive.py --seeds 0:3000       runs random schedules, and stops at the first violation
    python3 archive.py --mutations          checks that each rule is needed

The bucket needs no conditional writes and no lock. Any number of packers may run, and crash at any step.

    1  A pack appears whole, under a name that is never used again. It may be damaged on the way, so it counts only when its packer has read it back.
    2  A pack has the rows of the disks and of its inputs, which are the packs that its packer has listed and read.
       It notes how many writes of each disk it includes, which the packer asks before it reads the rows.
    3  A pack is replaced when packs that name it as an input cover all its shards. Packs that overlap are merged.
    4  A replaced pack is deleted when these successors are older than GRACE by the bucket's clock.
    5  A disk drops a day when it has listed packs that include all its writes, has then waited for two LISTING_AGEs, and got no other write.
    6  A query asks the disks first, and then uses a listing that began less than LISTING_AGE ago. It lists again if a pack is gone.

    A1  every sample is on a disk or in an intact pack
    A2  a query without a warning has every sample that was written before it began
    A3  no query finds a pack gone, unless it was paused for long
    A4  when the faults have ended, the disks are empty, and one pack has each shard

There is one day with two shards. Waits count the ticks that a process has seen; only the clocks of the calendar are wrong.
Deletions of series, retention, and damage to a pack that was intact once are left out.
"""
import argparse
import random
import sys
from collections.abc import Generator, Iterator
from dataclasses import dataclass, field

MUTATIONS = {
    "count-after-rows": "a packer asks for the number of writes after it has read the rows",
    "one-successor": "a pack counts as replaced by a successor that has some of its shards",
    "unverified": "a pack counts although its packer has not read it back",
    "overlap-replaces": "a newer pack replaces those that it overlaps, named or not",
    "own-clock": "the age of a successor is judged by the clock of the ingester",
    "drop-at-once": "a disk drops a day as soon as it has read the packs",
    "drop-despite-write": "a disk drops a day that was written while it waited",
    "list-first": "a query takes its listing before it asks the disks",
    "gone-ignored": "a query skips a pack that is gone",
}
MUTATION = ""
LISTING_AGE, GRACE = 10, 60
DISTURBED, END = 400, 1100
SHARDS = frozenset((0, 1))

Sample = tuple[int, int]  # shard, number
Steps = Iterator[None]


class Violation(Exception):
    pass


@dataclass(frozen=True)
class Pack:
    shards: frozenset[int]
    samples: frozenset[Sample]
    inputs: frozenset[int]
    n_writes: tuple[int, ...]  # of each disk
    is_intact: bool
    created: int  # by the bucket's clock


@dataclass
class Disk:
    samples: set[Sample] = field(default_factory=set)
    n_writes: int = 0


def covered(packs: list[Pack]) -> frozenset[int]:
    return frozenset(shard for pack in packs for shard in pack.shards)


def successors(name: int, listing: dict[int, Pack]) -> dict[int, Pack]:
    """Rule 3. Returns none unless they cover the pack `name`."""
    own = listing[name].shards
    found = {other: pack for other, pack in listing.items() if name in pack.inputs or (MUTATION == "overlap-replaces" and other > name)}
    return found if own <= covered(list(found.values())) or MUTATION == "one-successor" else {}


class World:
    def __init__(self, seed: int) -> None:
        self.rng, self.now, self.n_packs = random.Random(seed), 0, 0
        self.bucket: dict[int, Pack] = {}
        self.disks = [Disk(), Disk()]
        self.written: set[Sample] = set()
        self.cached: tuple[int, dict[int, Pack]] = (-END, {})
        self.clock_error = self.rng.choice((0, 10 * GRACE))
        self.n_answers = 0

    def list_packs(self) -> Generator[None, None, dict[int, Pack]]:
        """A listing comes in pages, and is no snapshot."""
        listing: dict[int, Pack] = {}
        for page in range(2):
            listing |= {name: pack for name, pack in self.bucket.items() if name % 2 == page}
            yield
        return listing

    def recent_listing(self) -> Generator[None, None, tuple[int, dict[int, Pack]]]:
        """Also returns when the listing began."""
        while self.cached[0] + LISTING_AGE <= self.now:
            self.cached = (self.now, (yield from self.list_packs()))
        return self.cached

    def pack(self) -> Steps:
        """Rules 1 and 2. Partitions split and join while there are faults."""
        shards = self.rng.choice((SHARDS, frozenset((0,)), frozenset((1,)))) if self.now < DISTURBED else SHARDS
        listing = yield from self.list_packs()
        listed = {name: pack for name, pack in listing.items() if pack.shards & shards}
        n_writes = tuple(disk.n_writes for disk in self.disks)
        current = [pack for name, pack in listed.items() if not successors(name, listing)]
        if len(current) == 1 and current[0].n_writes == n_writes and current[0].shards == shards:
            return
        samples: set[Sample] = set()
        for disk in self.disks:
            yield
            samples |= disk.samples
        if MUTATION == "count-after-rows":
            yield
            n_writes = tuple(disk.n_writes for disk in self.disks)
        inputs = set()
        for name in listed:
            yield
            if name in self.bucket and self.bucket[name].is_intact:
                samples |= self.bucket[name].samples
                inputs.add(name)
        yield
        self.n_packs += 1
        is_intact = self.now >= DISTURBED or self.rng.random() < 0.85
        own = frozenset(sample for sample in samples if sample[0] in shards)
        if is_intact or MUTATION == "unverified":
            self.bucket[self.n_packs] = Pack(shards, own, frozenset(inputs), n_writes, is_intact, self.now)

    def clean(self) -> Steps:
        """Rule 4."""
        listing = yield from self.list_packs()
        for name in listing:
            now = self.now + self.clock_error * (MUTATION == "own-clock")
            old = {other: one for other, one in listing.items() if other == name or one.created + GRACE < now}
            if successors(name, old):
                yield
                self.bucket.pop(name, None)

    def drop(self, index: int) -> Steps:
        """Rule 5."""
        disk = self.disks[index]
        listing = yield from self.list_packs()
        n_writes = disk.n_writes
        packs = [pack for pack in listing.values() if pack.n_writes[index] == n_writes]
        if covered(packs) == SHARDS:
            until = self.now + 2 * LISTING_AGE * (MUTATION != "drop-at-once")
            while self.now < until:
                yield
            if disk.n_writes == n_writes or MUTATION == "drop-despite-write":
                disk.samples.clear()

    def query(self) -> Steps:
        """Rule 6."""
        expected, found = set(self.written), set[Sample]()
        early = (yield from self.recent_listing()) if MUTATION == "list-first" else None
        for disk in self.disks:
            found |= disk.samples
            yield
        while True:
            listed_at, listing = early or (yield from self.recent_listing())
            warns, gone = False, []
            for name, pack in listing.items():
                if not successors(name, listing):
                    yield
                    if name not in self.bucket:
                        gone.append(pack)
                    elif pack.is_intact:
                        found |= pack.samples
                    else:
                        warns = True
            if any(pack.is_intact for pack in gone) and self.now < listed_at + GRACE:
                raise Violation("A3: a query finds a pack gone")
            if not gone or MUTATION == "gone-ignored":
                break
            self.cached, early = (-END, {}), None
        self.n_answers += not warns
        if not warns and expected - found:
            raise Violation(f"A2: a query lacks {sorted(expected - found)}")

    def run(self) -> int:
        starts = [self.pack, self.pack, self.clean, self.clean, lambda: self.drop(0), lambda: self.drop(1), self.query, self.query]
        running: dict[int, Steps] = {}
        paused = [0] * len(starts)
        for self.now in range(END):
            is_disturbed = self.now < DISTURBED
            if is_disturbed and self.rng.random() < 0.02:
                disk, sample = self.rng.choice(self.disks), (self.rng.randrange(2), self.now)
                disk.samples.add(sample)
                disk.n_writes += 1
                self.written.add(sample)
            for actor in self.rng.sample(range(len(starts)), len(starts)):
                if is_disturbed and self.rng.random() < 0.01:
                    running.pop(actor, None)
                elif is_disturbed and self.rng.random() < 0.02:
                    paused[actor] = self.now + self.rng.choice((5, 30, 2 * GRACE))
                elif actor not in running and self.rng.random() < 0.1 and (is_disturbed or actor != 1):
                    running[actor] = starts[actor]()
                elif actor in running and paused[actor] <= self.now and next(running[actor], "end"):
                    del running[actor]
            kept = [pack.samples for pack in self.bucket.values() if pack.is_intact]
            if lost := self.written.difference(*kept, *(disk.samples for disk in self.disks)):
                raise Violation(f"A1: {sorted(lost)} are lost at {self.now}")
        if len(self.bucket) != 1 or any(disk.samples for disk in self.disks):
            raise Violation(f"A4: {len(self.bucket)} packs and {self.disks} remain")
        return self.n_answers


def first_violation(seeds: range) -> tuple[str, int]:
    """Also returns the number of answers without a warning."""
    n_answers = 0
    for seed in seeds:
        try:
            n_answers += World(seed).run()
        except Violation as found:
            return f"seed {seed}: {found}", n_answers
    return "", n_answers


def main() -> None:
    global MUTATION
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", default="0:3000", help="FROM:TO")
    parser.add_argument("--mutations", action="store_true")
    args = parser.parse_args()
    seeds, missed = range(*map(int, args.seeds.split(":"))), []
    for name in MUTATIONS if args.mutations else ():
        MUTATION = name
        found, _ = first_violation(seeds)
        print(f"{name:19} {found or 'NOT FOUND'}", flush=True)
        missed += [name] * (not found)
    if args.mutations:
        sys.exit(f"not found: {', '.join(missed)}" if missed else 0)
    found, n_answers = first_violation(seeds)
    if found:
        sys.exit(found)
    print(f"seeds {args.seeds} are clean; {n_answers} answers without a warning were complete")


if __name__ == "__main__":
    main()
