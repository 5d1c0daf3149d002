#!/usr/bin/env python3
"""Executable model of the protocol in sending.md.

    nice -n 19 python3 sending.py --seeds 0:5000        runs random schedules; stops at the first violation and shrinks it
    nice -n 19 python3 sending.py --mutations           checks that every mutation is found
    python3 sending.py --seeds 0:5000 --mutate NAME     prints a shrunk schedule that finds this mutation

    S1  after healing, every accepted sample was received
    S2  unless marks were lost, nothing is received twice
    S3  unless marks were lost, the samples of a series that were accepted in order arrive in order
    S4  while all is well but for other targets, a sample arrives within BOUND of its commit

Time is compressed into ticks. Every ingester is a replica of both shards, and all have the same watermark. The writer of a series
waits for each acknowledgement. Marks never expire. Partitions, failed scrapes and rule 8 are left out, so a position is one time.
"""
import argparse
import random
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

MUTATIONS = {
    "wait-for-watermark": "rows leave only up to the watermark",
    "two-holders": "an ingester keeps a shard that another one holds",
    "marks-not-fetched": "a new holder does not ask for marks",
    "position-not-fetched": "a new holder gets the marks without the position that belongs to them",
    "marks-not-given": "an ingester that stops only saves its marks",
    "marks-before-answer": "marks grow before the receiver has answered",
    "rows-jump": "a row leaves although the one before it is missing",
    "first-despite-mark": "a row counts as the first of its target although the target has a mark",
    "pushes-jump": "pushed samples leave although the holder may have missed earlier ones",
    "no-journal": "samples that are out of order are only stored",
    "own-order": "each replica decides by its own samples what is out of order",
    "trim-early": "a record leaves the journal when the position reaches its arrival",
    "no-lookback": "a new holder reads pushed samples from the position on",
    "no-reread": "the holder does not look back after a repair",
    "late-unnoted": "late samples are not noted in the position",
    "repair-unnoted": "late samples that repair brings are not noted",
    "late-without-spread": "a sample is late only if it is older than the whole lookback",
    "past-watermark": "the position grows up to the present",
    "past-hole": "the position passes a hole of the holder",
    "behind-lets-go": "a holder that is behind lets go of a shard that it can continue",
}
MUTATION = ""
SPREAD, LOOKBACK = 3, 8  # 6 s and 45 s
STEPS, BOUND = 6, 7  # Steps of an ingester in a tick; ticks of S4.
DISTURBED, WRITTEN, END = 70, 85, 110
SHARDS = (0, 1)
SHARD = {"fast": 0, "slow": 0, "new": 1, "p": 0, "q": 1}
INTERVAL = {"fast": 2, "slow": 15, "new": 2}  # The targets. The other series are pushed.
KINDS = ("stop", "edit", "crash", "outage", "rank", "stall", "miss-rows", "miss-pushes")
THEMES = ("miss-pushes outage", "miss-pushes stall", "miss-pushes crash stop", "miss-rows rank", "edit rank stall")

Sample = tuple[str, int]  # series, timestamp
Event = tuple[int, str, int, int]  # tick, kind, ingester, length


class Violation(Exception):
    pass


@dataclass
class Position:
    sent: list[int] = field(default_factory=lambda: [0, 0])
    late: set[tuple[Sample, int]] = field(default_factory=set)  # with the arrival

    def merge(self, other: "Position") -> None:
        self.sent = [max(pair) for pair in zip(self.sent, other.sent, strict=True)]
        self.late = {(s, at) for s, at in self.late | other.late if at + SPREAD > self.sent[SHARD[s[0]]]}


@dataclass
class Marks:
    slots: dict[str, tuple[int, int]] = field(default_factory=dict)
    newest: dict[str, int] = field(default_factory=dict)
    done: set[Sample] = field(default_factory=set)

    def merge(self, other: "Marks") -> None:
        for target, theirs in other.slots.items():
            early, late = sorted((self.slots.get(target, theirs), theirs))
            # Nothing is known of the slots between two ranges, so the later one wins.
            self.slots[target] = (early[0], max(early[1], late[1])) if late[0] <= early[1] else late
        for series, time in other.newest.items():
            self.newest[series] = max(time, self.newest.get(series, time))
        self.done |= other.done


@dataclass(eq=False)
class Ingester:
    stored: dict[str, dict[int, int]] = field(default_factory=lambda: {s: {} for s in SHARD})  # timestamp: arrival
    holes: list[dict[int, bool]] = field(default_factory=lambda: [{}, {}])  # time: whether pushes may be missing
    journal: dict[Sample, int] = field(default_factory=dict)  # with the arrival
    position: Position = field(default_factory=Position)
    marks: Marks = field(default_factory=Marks)
    held: dict[int, int] = field(default_factory=dict)  # shard: the oldest pushed timestamp that the next round reads
    rounds: Iterator[None] | None = None  # None while it is down
    until: Counter[str] = field(default_factory=Counter)  # when each kind of trouble ends
    unjournaled: set[Sample] = field(default_factory=set)  # For the checks: repair brought these without their records.

    def first_hole(self, shard: int, sent: int) -> int:
        return min((time for time in self.holes[shard] if time > sent), default=2 * END)

    def lookback(self, shard: int) -> int:
        late = [time for (series, time), _ in self.position.late if SHARD[series] == shard]
        return min([self.position.sent[shard] - LOOKBACK * (MUTATION != "no-lookback"), *late])


class Cluster:
    def __init__(self, seed: int, events: list[Event]) -> None:
        self.rng, self.events = random.Random(seed), events
        self.nodes = [Ingester() for _ in range(2 + seed % 2)]
        self.now = self.watermark = self.outage = 0
        self.first_slot = {"fast": 1, "slow": 1, "new": self.rng.choice(events)[0] if events else 1}
        self.scrapes: dict[Sample, int] = {}  # with the tick of the commit
        self.pushes: dict[Sample, dict[Ingester, int]] = {}  # with the arrivals to come
        self.newest = {"p": 0, "q": 0}
        # The rest is known only to the checks.
        self.accepted: dict[Sample, int] = {}
        self.received: list[tuple[Sample, int]] = []
        self.troubled: set[int] = set()
        self.marks_lost = False
        self.out_of_order: set[Sample] = set()
        self.before_mark: set[Sample] = set()
        self.unmarked: set[Sample] = set()
        self.unjournaled: set[Sample] = set()
        self.abandoned: set[Sample] = set()

    def up(self, but: Ingester | None = None) -> list[Ingester]:
        return [node for node in self.nodes if node.rounds and node is not but]

    def turn(self, me: Ingester, shard: int) -> Ingester:
        """Rule 1."""
        ranked, sent = self.up()[:: -1 if shard != (me.until["rank"] > self.now) else 1], me.position.sent[shard]
        complete = [node for node in ranked if node.first_hole(shard, sent) > END]
        return (complete or [node for node in ranked if node.first_hole(shard, sent) > sent + 1] or ranked)[0]

    def take(self, me: Ingester, shard: int) -> Iterator[None]:
        """Rule 2."""
        me.held[shard] = END
        for other in self.nodes:
            yield
            if other not in self.up(me):
                continue
            if shard in other.held and MUTATION != "two-holders":
                del me.held[shard]
                return
            if MUTATION != "marks-not-fetched":
                me.marks.merge(other.marks)
            if MUTATION != "position-not-fetched":
                me.position.merge(other.position)
        me.held[shard] = min(me.held[shard], me.lookback(shard))

    def let_go(self, me: Ingester, shard: int, successor: Ingester) -> None:
        sent = me.position.sent[shard]
        if me.first_hole(shard, sent) > sent + 1:
            # The hole of a missed push lasts SPREAD, so nobody can repair it before the holder counts as behind.
            if self.now - sent > SPREAD and MUTATION != "behind-lets-go":
                return
            self.abandoned |= {s for s in me.journal if SHARD[s[0]] == shard} & successor.unjournaled - me.marks.done
        del me.held[shard]

    def read_rows(self, me: Ingester, target: str, goal: int) -> tuple[list[int], Marks]:
        """Rule 3."""
        rows, sent, mark = me.stored[target], me.position.sent[SHARD[target]], me.marks.slots.get(target)
        first, last = mark if mark and mark[1] > sent else (0, sent)
        before, after = sorted(slot for slot in rows if sent < slot < first and slot <= goal), []
        self.before_mark |= {(target, slot) for slot in before}
        for slot in sorted(slot for slot in rows if slot > last):
            is_first = (not mark or MUTATION == "first-despite-mark") and slot == min(rows)
            follows = slot - INTERVAL[target] in rows or is_first or MUTATION == "rows-jump"
            if slot > goal and (not follows or MUTATION == "wait-for-watermark"):
                break
            after.append(slot)
        return before + after, Marks(slots={target: (first or after[0], after[-1])} if after else {})

    def read_pushes(self, me: Ingester, series: str) -> tuple[list[int], Marks]:
        """Rule 4."""
        since = max(me.held[SHARD[series]], me.marks.newest.get(series, 0) + 1)
        newer = {time for time in me.stored[series] if time >= since}
        records = {sample for sample in me.journal if sample[0] == series} - me.marks.done
        self.unjournaled |= {sample for sample in me.unjournaled if sample[0] == series} - me.marks.done
        return sorted(newer | {time for _, time in records}), Marks(newest={series: max(newer, default=0)}, done=records)

    def send(self, me: Ingester) -> Iterator[None]:
        """Reads the held shards, sends one request for each series, and makes progress by rule 5."""
        goals, requests = list(me.position.sent), []
        for shard in me.held:
            sent = me.position.sent[shard]
            goal = self.now if MUTATION == "past-watermark" else self.watermark
            goal = goal if MUTATION == "past-hole" else min(goal, me.first_hole(shard, sent) - 1)
            # A mark would hide the earlier samples that repair brings. So pushes wait, and the position waits for them.
            waits = MUTATION != "pushes-jump" and any(pushes and time > sent for time, pushes in me.holes[shard].items())
            for series in (series for series in SHARD if SHARD[series] == shard):
                if series in INTERVAL:
                    requests.append((series, *self.read_rows(me, series, sent if waits else goal)))
                elif not waits:
                    requests.append((series, *self.read_pushes(me, series)))
            if not waits:
                goals[shard], me.held[shard] = goal, END
        self.rng.shuffle(requests)
        answered = set()
        for series, times, marks in (request for request in requests if request[1]):
            if MUTATION == "marks-before-answer":
                me.marks.merge(marks)
            yield
            while self.outage > self.now:
                yield
            self.received += [((series, time), self.now) for time in times]
            me.marks.merge(marks)
            answered |= {(series, time) for time in times} & self.before_mark - self.unmarked
            self.unmarked |= answered
        yield
        me.position.merge(Position(goals))
        self.unmarked -= answered

    def run_rounds(self, me: Ingester) -> Iterator[None]:
        while True:
            for other in self.up(me):
                me.position.merge(other.position)
            spread = SPREAD * (MUTATION != "trim-early")
            me.journal = {s: at for s, at in me.journal.items() if at + spread > me.position.sent[SHARD[s[0]]]}
            turns = [self.turn(me, shard) for shard in SHARDS]
            for shard in [shard for shard in me.held if turns[shard] is not me]:
                self.let_go(me, shard, turns[shard])
            yield
            for shard in SHARDS:
                if turns[shard] is me and shard not in me.held:
                    yield from self.take(me, shard)
            yield from self.send(me)

    def disturb(self, kind: str, me: Ingester, length: int) -> None:
        if kind == "outage":
            self.outage = max(self.outage, self.now + length)
        elif kind not in ("stop", "edit", "crash"):
            me.until[kind] = self.now + length
        elif me.rounds:
            # Rule 6. Marks that nobody is there to take are as good as lost until this ingester is back.
            self.marks_lost |= kind == "crash" or (kind == "stop" and not self.up(me))
            if kind == "crash":
                me.marks = Marks()
            for other in self.up(me) if kind != "crash" and MUTATION != "marks-not-given" else ():
                other.marks.merge(me.marks)
                other.position.merge(me.position)
            me.held, me.rounds = {}, self.run_rounds(me) if kind == "edit" else None
            if kind != "edit":
                me.until["down"] = self.now + length
                for holes in me.holes:
                    holes.update(dict.fromkeys(range(self.watermark + 1, self.now + length + SPREAD), True))

    def scrape(self) -> None:
        for target, interval in INTERVAL.items():
            if self.now in range(self.first_slot[target], WRITTEN, interval):
                self.scrapes[target, self.now] = self.now + self.rng.choice((0, 0, interval - 1))
        for target, slot in [row for row, commit in self.scrapes.items() if commit == self.now]:
            del self.scrapes[target, slot]
            for node in self.up():
                if node.until["miss-rows"] > self.now and self.rng.random() < 0.7:
                    node.holes[SHARD[target]].setdefault(slot, False)
                else:
                    node.stored[target][slot] = self.accepted[target, slot] = self.now
        self.watermark = min([self.now, *(slot for _, slot in self.scrapes)]) - 1

    def push(self) -> None:
        for series, newest in self.newest.items():
            time = self.now - self.rng.choice((0, 1, LOOKBACK, LOOKBACK, 2 * LOOKBACK))
            time = min(time, newest + self.rng.choice((1, 2, END, END)))
            is_busy = any(other == series for other, _ in self.pushes)
            if self.now < WRITTEN and time > 0 and not is_busy and (series, time) not in self.accepted:
                self.pushes[series, time] = {node: self.now + self.rng.choice((0, 1, SPREAD)) for node in self.nodes}
                if time < newest:
                    self.out_of_order.add((series, time))
        for sample, arrivals in list(self.pushes.items()):
            for node in [node for node, arrival in arrivals.items() if arrival == self.now]:
                del arrivals[node]
                if node.rounds and node.until["miss-pushes"] <= self.now:
                    self.store_push(node, sample)
                else:
                    node.holes[SHARD[sample[0]]].update(dict.fromkeys(range(self.now, self.now + SPREAD + 1), True))
            if not arrivals:
                del self.pushes[sample]

    def store_push(self, me: Ingester, sample: Sample) -> None:
        series, time = sample
        # The replica that decides on conflicts also tells the others what is out of order.
        is_old = time < max(me.stored[series], default=0) if MUTATION == "own-order" else sample in self.out_of_order
        me.stored[series][time] = self.accepted[sample] = self.now
        self.newest[series] = max(self.newest[series], time)
        if is_old and MUTATION != "no-journal":
            me.journal[sample] = self.now
        if not is_old:
            self.note_if_late(me, sample)
        if SHARD[series] in me.held:
            me.held[SHARD[series]] = min(me.held[SHARD[series]], time)

    def note_if_late(self, me: Ingester, sample: Sample) -> None:
        # A holder that gets the push later may move the position SPREAD beyond its arrival here.
        if self.now - sample[1] > LOOKBACK - SPREAD * (MUTATION != "late-without-spread") and MUTATION != "late-unnoted":
            me.position.late.add((sample, self.now))

    def repair(self, me: Ingester, shard: int) -> None:
        """Fills holes from a peer that covers them, or from all members."""
        peers = self.up(me)
        for hole in [time for time in me.holes[shard] if time <= self.watermark]:
            sources = [peer for peer in peers if hole not in peer.holes[shard]][:1]
            if not sources and len(peers) < len(self.nodes) - 1:
                continue
            for series, source in ((s, peer) for s in SHARD if SHARD[s] == shard for peer in sources or peers):
                for time in source.stored[series].keys() - me.stored[series].keys():
                    arrival = source.stored[series][time]
                    if time == hole if series in INTERVAL else me.holes[shard][hole] and abs(arrival - hole) <= SPREAD:
                        me.stored[series][time] = arrival
                        if (series, time) in self.out_of_order:
                            me.unjournaled.add((series, time))
                        if series not in INTERVAL and MUTATION != "repair-unnoted":
                            self.note_if_late(me, (series, time))
            del me.holes[shard][hole]
            if shard in me.held and MUTATION != "no-reread":
                me.held[shard] = min(me.held[shard], me.lookback(shard))

    def run(self) -> Counter[str]:
        for self.now in range(1, END):
            for node in self.nodes:
                if not node.rounds and node.until["down"] <= self.now:
                    node.rounds = self.run_rounds(node)
            self.scrape()
            self.push()
            steps: list[Ingester | Event] = [*self.nodes * STEPS, *(event for event in self.events if event[0] == self.now)]
            self.rng.shuffle(steps)
            for step in steps:
                if isinstance(step, tuple):
                    self.disturb(step[1], self.nodes[step[2] % len(self.nodes)], step[3])
                    self.troubled.add(self.now)
                elif step.rounds:
                    if step.until["stall"] <= self.now:
                        next(step.rounds)
                    if self.rng.random() < 0.05:
                        self.repair(step, self.rng.choice(SHARDS))
            if self.outage > self.now or any(any(node.holes) or max(node.until["rank"], node.until["stall"]) > self.now for node in self.nodes):
                self.troubled.add(self.now)
        return self.check()

    def check(self) -> Counter[str]:
        stats: Counter[str] = Counter()

        def judge(name: str, holds: bool, sample: Sample, what: str, excused: bool = False) -> None:
            stats[name if holds else f"{name} excused"] += 1
            if not holds and not excused:
                raise Violation(f"{name}: {sample}, accepted at {self.accepted[sample]}, {what}")

        arrived: dict[Sample, int] = {}
        first: dict[str, int] = {}
        newest = dict.fromkeys(SHARD, 0)
        for sample, now in self.received:
            series, time = sample
            if not self.marks_lost:
                # No mark names a row before its target's range, so a stop before the end of that round repeats it.
                # A holder with a repaired copy may send a sample by its timestamp, and the next one by its record.
                repeats = sample in self.unmarked or sample in self.unjournaled
                judge("S2", sample not in arrived, sample, f"is received again at {now}", repeats)
                if sample not in arrived and sample not in self.out_of_order:
                    # Rule 3: a holder that has missed the first rows of a target cannot know that they exist.
                    is_first = series in INTERVAL and time < first.setdefault(series, time)
                    judge("S3", time > newest[series], sample, f"is received after {newest[series]}", is_first)
                    newest[series] = max(newest[series], time)
            arrived.setdefault(sample, now)
        for sample, commit in self.accepted.items():
            # Rule 1: a repaired copy lacks the journal. That is no excuse if a holder with the record could have continued.
            judge("S1", sample in arrived, sample, "is never received", sample in self.unjournaled and sample not in self.abandoned)
            if sample in arrived and self.troubled.isdisjoint(range(commit - BOUND, commit + BOUND + 1)):
                judge("S4", arrived[sample] <= commit + BOUND, sample, f"is received only at {arrived[sample]}")
        return stats


def schedule_of(seed: int) -> list[Event]:
    """A few kinds of trouble, which in half of the schedules come close together."""
    rng = random.Random(f"schedule {seed}")
    kinds = rng.choice(THEMES).split() if rng.random() < 0.5 else rng.sample(KINDS, 3)
    first = rng.randint(10, DISTURBED - 40)
    times = range(first, first + 20) if rng.random() < 0.5 else range(10, DISTURBED - 20)
    return sorted((rng.choice(times), rng.choice(kinds), rng.randrange(6), rng.choice((1, 3, 8, 20))) for _ in range(rng.randint(0, 10)))


def violation(seed: int, events: list[Event], stats: Counter[str] | None = None) -> str:
    try:
        judged = Cluster(seed, events).run()
    except Violation as found:
        return str(found)
    if stats is not None:
        stats.update(judged)
    return ""


def shrink(seed: int, events: list[Event]) -> tuple[int, list[Event]]:
    """Drops events while the schedule still fails, with one of several noises."""
    for smaller in (events[:i] + events[i + 1 :] for i in range(len(events))):
        for noise in (seed, *range(10)):
            if violation(noise, smaller):
                return shrink(noise, smaller)
    return seed, events


def main() -> None:
    global MUTATION
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", default="0:2000", help="FROM:TO")
    parser.add_argument("--mutate", default="", choices=["", *MUTATIONS])
    parser.add_argument("--mutations", action="store_true")
    args = parser.parse_args()
    seeds = range(*map(int, args.seeds.split(":")))
    if args.mutations:
        missed = []
        for name in MUTATIONS:
            MUTATION = name
            seed, found = next(((s, v) for s in seeds if (v := violation(s, schedule_of(s)))), (seeds.stop, ""))
            print(f"{name:21} seed {seed:5}  {found or 'NOT FOUND'}", flush=True)
            MUTATION = ""
            if not found:
                missed.append(name)
            elif bug := violation(seed, schedule_of(seed)):
                sys.exit(f"this seed fails without the mutation, too: {bug}")
        sys.exit(f"not found: {', '.join(missed)}" if missed else 0)
    MUTATION, stats = args.mutate, Counter[str]()
    for seed in seeds:
        if found := violation(seed, schedule_of(seed), stats):
            noise, events = shrink(seed, schedule_of(seed))
            sys.exit(f"seed {seed}: {found}\nshrunk: {violation(noise, events)}\n  noise {noise}, {2 + noise % 2} ingesters, {events}")
    print(f"seeds {args.seeds} are clean; {dict(sorted(stats.items()))}")


if __name__ == "__main__":
    main()
