#!/usr/bin/env python3
"""Executable model of the protocol in sending.md.

    nice -n 19 python3 sending.py --seeds 0:5000        runs random schedules; stops at the first violation and shrinks it
    nice -n 19 python3 sending.py --mutations           checks that every mutation is found
    python3 sending.py --seeds 0:5000 --mutate NAME     prints a shrunk schedule that finds this mutation

    S1  after healing, every accepted sample was received
    S2  unless marks were lost, nothing is received twice
    S3  unless marks were lost, the samples of a series that were accepted in order arrive in order; the rows after a removal do so always
    S4  while all is well but for other targets, a sample arrives within BOUND of its commit, or of that of an earlier row of its family

Time is compressed into ticks. Every ingester is a replica of both shards, knows its holes at once, and has the same watermark.
The writer of a series waits for each acknowledgement. Only the marks of records expire. The wait for a repair or a relative has no end.
Partitions, failed scrapes, exemplars, staleness markers and rule 9 are left out, so a position is one time.

Each call of `excuse` is a known case in which the rules violate a property. A run prints how many schedules have had each.
"""
import argparse
import random
import sys
from collections import Counter
from collections.abc import Generator, Iterable, Iterator
from dataclasses import dataclass, field

MUTATIONS = {
    "wait-for-watermark": "rows leave only up to the watermark",
    "two-holders": "an ingester keeps a shard that another one holds",
    "marks-not-fetched": "a new holder does not ask for marks",
    "position-not-fetched": "a new holder sends without merging the positions once more",
    "marks-not-given": "an ingester that stops only saves its marks",
    "marks-before-answer": "marks grow before the receiver has answered",
    "rows-jump": "a row leaves although the one before it is missing",
    "first-despite-mark": "a row counts as the first of its target although the target has a mark",
    "pushes-jump": "pushed samples leave up to a hole that may have earlier ones",
    "pushes-near-hole": "pushed samples leave up to the lookback before a hole",
    "records-not-copied": "repair brings no unsent records",
    "notes-not-copied": "repair brings no late notes",
    "unsure-unrecorded": "nobody journals a push whose order no replica can tell",
    "others-not-told": "each replica journals only what is out of order by its own samples",
    "only-held-given": "an ingester that stops gives nothing of the shards that it has let go of",
    "first-unasked": "a holder takes its first row of a target for the first of all",
    "early-rows-unmarked": "no mark names the rows that leave after later ones",
    "late-target-covered": "the first rows that a replica has missed of a target are no hole",
    "no-journal": "samples that are out of order are only stored",
    "trim-early": "a record leaves the journal when the position reaches its arrival",
    "no-lookback": "a new holder reads pushed samples from the position on",
    "no-reread": "the holder does not look back after a repair",
    "late-unnoted": "late samples are not noted in the position",
    "late-without-spread": "a sample is late only if it is older than the whole lookback",
    "past-watermark": "the position grows up to the present",
    "past-hole": "the position passes a hole of the holder",
    "no-family": "each holder sends the rows of a family that it has",
    "no-claims": "a leader borrows rows that another ingester has claimed",
    "alone-unclaimed": "a holder does not claim a target that it sends alone",
    "loan-marks-not-fetched": "a survey brings no marks",
    "lent-rows-passed": "the position of a holder passes rows that the leader has not sent",
    "no-notice": "a row leaves as soon as it is stored",
    "due-slot-ignored": "a loan ends only where a stored row has to wait",
    "no-announcement": "new series are not announced to the others",
    "learn-in-rounds": "new series are not learned while a round waits for the receiver",
    "moving-ignored": "a family does not wait for a member whose shard is between two holders",
    "unannounced-ignored": "a round begins although a shard has no holder that has announced its series",
    "only-holders-announce": "a replica announces no series of shards that it does not hold",
    "ended-unannounced": "a target that has ended is announced only by the next round",
    "sent-rows-unlearned": "a new holder announces only the targets that have unsent rows",
    "relative-hole-ignored": "a loan does not end at a hole of a holder",
    "pushes-unannounced": "pushed series are announced only by the round that reads them",
    "pushes-sent-alone": "the holder of a pushed member sends its samples itself",
    "pushed-end-ignored": "a loan has pushed samples that its holder would not send yet",
    "no-receipt": "pushed samples count as read once they are lent",
    "lent-pushes-passed": "the position of a holder passes pushes that the leader has not sent",
    "last-rows-uncopied": "a replica ends a removed target without asking the others for later rows",
    "last-rows-asked-once": "it does not ask again after it has copied some",
    "last-rows-unnoted": "these rows are noted in the position neither when they are copied nor when they are shared",
    "silence-is-final": "it stops asking although a replica has not answered",
    "scraper-is-final": "it stops asking although a replica still has the target",
    "ends-unnoted": "a holder does not note its removed targets in the position",
    "old-ends-untold": "an ingester that takes a shard is not told of the targets that were removed long ago",
    "return-forgets": "a replica stops asking when the target returns",
    "asks-behind-copies": "it asks only for the slots after the rows that it has copied",
    "last-rows-unshared": "it does not give the last rows to the other replicas",
    "noted-rows-passed": "noted rows are not sent if a later row was",
    "skipped-slots-unasked": "a holder does not ask the other replicas for the slots that a row skips",
    "oldest-ends-unnoted": "rounds do not note the removals from the beginning of a silence",
    "return-unnoticed": "rounds do not note all removals when a member has returned",
}
MUTATION = ""
NOTICE, SPREAD, LOOKBACK, RESERVE = 1, 3, 8, 10  # 1 s, 6 s, 45 s, and the 60 s for which a late note outlasts its arrival
END_DELAY = 5  # from the first slot after the removal of a target to its end
ASKING, NOTED = 12, 6  # the pause before a replica asks for later rows again; the 15 minutes for which a holder notes a removed target
STEPS, BOUND = 6, 7  # Steps of an ingester in a tick; ticks of S4.
DISTURBED, WRITTEN, END = 70, 85, 120
SHARDS = (0, 1)
SHARD = {"fast": 0, "slow": 0, "new": 1, "a": 0, "b": 1, "p": 0, "q": 1}
INTERVAL = {"fast": 2, "slow": 15, "new": 2, "a": 6, "b": 6}  # The targets. The other series are pushed.
KINDS = ("stop", "edit", "crash", "outage", "rank", "stall", "miss-rows", "miss-pushes", "deaf")
THEMES = ("miss-pushes outage", "miss-pushes stall", "miss-pushes crash stop", "miss-rows rank", "edit rank stall", "outage stop rank", "deaf stop rank")

Sample = tuple[str, int]  # series, timestamp
Request = tuple[list[Sample], "Marks"]
Event = tuple[int, str, int, int]  # tick, kind, ingester, length

# Random schedules rarely find these mutations, so only their noise is random.
AIMED: dict[str, list[Event]] = {
    "position-not-fetched": [(20, "rank", 2, 60), (21, "stall", 2, 20), (30, "rank", 0, 40)],
    "early-rows-unmarked": [(20, "miss-rows", 0, 8), (24, "stop", 1, 8), (48, "rank", 0, 8), (50, "rank", 0, 8)],
    "unannounced-ignored": [(13, "rank", 2, 20), (25, "stop", 0, 1), (28, "stop", 1, 1), (30, "stop", 2, 1), (36, "rank", 1, 8)],
    "sent-rows-unlearned": [(12, "rank", 0, 1), (33, "stop", 0, 1), (35, "stop", 1, 1)],
    "others-not-told": [(28, "stop", 1, 20), (36, "rank", 4, 1), (40, "stop", 0, 20)],
    "first-unasked": [(15, "miss-rows", 0, 20), (15, "miss-rows", 1, 8), (22, "miss-rows", 4, 3)],
    "no-announcement": [(21, "stop", 2, 3), (21, "stop", 4, 3), (33, "stop", 1, 1), (42, "stop", 3, 30), (43, "stop", 2, 20)],
    "learn-in-rounds": [(30, "miss-rows", 2, 20), (39, "miss-rows", 3, 8), (39, "outage", 3, 8), (44, "outage", 2, 20)],
    "first-despite-mark": [(15, "miss-rows", 1, 20), (28, "stop", 0, 20)],
    "last-rows-uncopied": [(20, "deaf", 0, 20)],
    "last-rows-asked-once": [(20, "deaf", 0, 20)],
    "last-rows-unnoted": [(20, "deaf", 0, 30), (28, "stop", 0, 23)],
    "silence-is-final": [(20, "deaf", 0, 8), (28, "stop", 0, 30), (20, "rank", 0, 60)],
    "scraper-is-final": [(20, "deaf", 0, 40), (24, "stop", 0, 19), (20, "rank", 0, 60)],
    "ends-unnoted": [(20, "deaf", 0, 20), (30, "crash", 1, 20)],
    "old-ends-untold": [(10, "stop", 2, 35), (20, "deaf", 0, 80), (20, "rank", 0, 60), (28, "stop", 0, 17), (42, "stall", 1, 8), (48, "stop", 1, 40)],
    "return-forgets": [(20, "deaf", 0, 40), (34, "stop", 0, 28)],
    "noted-rows-passed": [(20, "deaf", 0, 20), (28, "stop", 0, 30)],
    "last-rows-unshared": [(20, "deaf", 1, 20), (20, "stop", 2, 12), (20, "deaf", 2, 20), (28, "stop", 1, 30)],
    "asks-behind-copies": [(20, "deaf", 1, 20), (20, "stop", 2, 12), (20, "deaf", 2, 20), (28, "stop", 1, 30)],
    "no-claims": [(20, "outage", 0, 0), (21, "stall", 1, 10)],
    "alone-unclaimed": [(20, "outage", 0, 0), (21, "stall", 1, 10)],
    "skipped-slots-unasked": [(20, "deaf", 0, 8), (20, "stop", 2, 7), (20, "deaf", 2, 40), (20, "rank", 2, 0)],
    "oldest-ends-unnoted": [(20, "deaf", 1, 60), (28, "stop", 1, 20), (47, "stall", 0, 10), (54, "crash", 0, 20)],
    "return-unnoticed": [(15, "stop", 1, 32), (20, "deaf", 1, 60), (53, "crash", 0, 20), (20, "rank", 1, 60)],
    "pushes-unannounced": [(31, "outage", 0, 8)],
    "pushed-end-ignored": [(31, "stall", 5, 30), (34, "miss-pushes", 3, 30)],
    "no-receipt": [(24, "edit", 5, 3), (27, "edit", 4, 8)],
    "lent-pushes-passed": [(43, "outage", 0, 30)],
    "notes-not-copied": [(20, "miss-pushes", 0, 25), (40, "stall", 0, 22), (40, "stall", 1, 22), (61, "crash", 1, 20)],
}


class Violation(Exception):
    pass


@dataclass
class Marks:
    slots: dict[str, tuple[int, int]] = field(default_factory=dict)
    newest: dict[str, int] = field(default_factory=dict)
    done: set[Sample] = field(default_factory=set)  # rows and records
    receipts: set[Sample] = field(default_factory=set)  # the pushed group and the number of each loan that was sent
    until: dict[str, int] = field(default_factory=dict)  # the end of the last loan of a pushed group

    def of(self, *groups: str) -> "Marks":
        slots = {target: mark for target, mark in self.slots.items() if target in groups}
        newest = {series: time for series, time in self.newest.items() if series in groups}
        done, receipts = ({one for one in both if one[0] in groups} for both in (self.done, self.receipts))
        return Marks(slots, newest, done, receipts, {series: time for series, time in self.until.items() if series in groups})

    def merge(self, other: "Marks") -> None:
        for target, theirs in other.slots.items():
            early, late = sorted((self.slots.get(target, theirs), theirs))
            # Nothing is known of the slots between two ranges, so the later one wins.
            self.slots[target] = (early[0], max(early[1], late[1])) if late[0] <= early[1] else late
        for own, times in ((self.newest, other.newest), (self.until, other.until)):
            own |= {series: max(time, own.get(series, time)) for series, time in times.items()}
        self.done |= other.done
        self.receipts |= other.receipts


@dataclass(eq=False)
class Ingester:
    stored: dict[str, dict[int, int]] = field(default_factory=lambda: {s: {} for s in SHARD})  # timestamp: arrival
    holes: list[set[int]] = field(default_factory=lambda: [set(), set()])
    lost: list[set[int]] = field(default_factory=lambda: [set(), set()])  # the holes that may lack pushes
    journal: dict[Sample, int] = field(default_factory=dict)  # with the arrival
    late: dict[Sample, int] = field(default_factory=dict)  # with the arrival
    sent: list[int] = field(default_factory=lambda: [0, 0])  # the position
    marks: Marks = field(default_factory=Marks)
    held: dict[int, int] = field(default_factory=dict)  # shard: the oldest pushed timestamp that the next round reads
    lent: tuple[int, int] = (0, END)  # the number of its last loan of the pushed series q, and the oldest timestamp that was unread then
    searched: set[int] = field(default_factory=set)  # the held shards that need no look back
    scraped: set[str] = field(default_factory=set)  # the groups of which this process has stored a row
    announced: set[str] = field(default_factory=set)  # the targets whose series it has announced since it started, or took their shards
    introduced: set[int] = field(default_factory=set)  # the held shards of which it has announced all targets
    index: set[str] = field(default_factory=set)  # the targets whose series it has ever announced
    is_related: bool = False  # whether it knows that a and its relative are a family
    is_quiet: bool = False  # whether its last survey has found at most one live member
    claimed: set[str] = field(default_factory=set)  # the targets whose rows its round may send
    covered: dict[int, int] = field(default_factory=dict)  # held shard: how far the last plan has found it without holes
    pushed_end: dict[int, int] = field(default_factory=dict)  # held shard: how far the last plan sends its pushed samples
    is_old_end: bool = False  # whether the removal of the target `new` is among its oldest ones
    n_answering: int = 0  # the ingesters that have answered its last exchange
    stopped: int = 0  # when it has last gone down
    returned: int = -END  # when their number has last grown
    has_heard: bool = False  # of the removal of the target `new`
    since: int = END  # the first slot that it has not scraped because of that
    end: int = END  # the slot after the last row that it has of this target, until all replicas have the same rows
    rounds: Iterator[None] | None = None  # None while it is down
    until: Counter[str] = field(default_factory=Counter)  # when each kind of trouble ends

    def first_hole(self, shard: int, sent: int) -> int:
        return min((time for time in self.holes[shard] if time > sent), default=2 * END)

    def lose(self, shard: int, times: range) -> None:
        self.holes[shard].update(times)
        self.lost[shard].update(times)

    def is_sending(self, shard: int) -> bool:
        return shard in self.held or any(SHARD[target] == shard for target in self.claimed)

    def has_unsent_rows(self, target: str) -> bool:
        return SHARD[target] in self.held and max(self.stored[target], default=0) > self.sent[SHARD[target]]

    def first_unread(self, series: str) -> int:
        """Rule 8: lent timestamps stay unread until the marks have the receipt of their loan."""
        number, since = self.lent
        is_open = series == "q" and (series, number) not in self.marks.receipts and MUTATION != "no-receipt"
        return min(self.held[SHARD[series]], since if is_open else END)

    def merge_position(self, sent: list[int]) -> None:
        self.sent = [max(pair) for pair in zip(self.sent, sent, strict=True)]

    def add_unsent(self, other: "Ingester", shard: int, verb: str) -> None:
        """Adds the unsent records and the late notes that `other` has of `shard`."""
        if f"records-not-{verb}" != MUTATION:
            self.journal |= {s: at for s, at in other.journal.items() if SHARD[s[0]] == shard and s not in other.marks.done}
        if f"notes-not-{verb}" != MUTATION:
            self.late |= {s: at for s, at in other.late.items() if SHARD[s[0]] == shard}

    def add_page(self, other: "Ingester", shard: int, verb: str) -> None:
        self.add_unsent(other, shard, verb)
        if f"marks-not-{verb}" != MUTATION:
            self.marks.merge(other.marks.of(*(group for group in SHARD if SHARD[group] == shard)))


class Cluster:
    def __init__(self, seed: int, events: list[Event]) -> None:
        self.rng, self.events = random.Random(seed), events
        self.nodes = [Ingester() for _ in range(2 + seed % 2)]
        self.now = self.watermark = self.outage = 0
        start = self.rng.choice(events)[0] if events else 20
        first = {"fast": 1, "slow": 1, "new": start, "a": self.rng.choice((1, start + 1)), "b": start}
        first["b"] += (first["a"] - start + self.rng.choice((-1, 1))) % INTERVAL["b"]  # next to a slot of a
        ends = {"a": self.rng.choice((first["b"], WRITTEN))}  # b succeeds a, or they run side by side.
        self.slots = {target: range(first[target], ends.get(target, WRITTEN), step) for target, step in INTERVAL.items()}
        if seed % 3 == 2:  # The newer target leads the family.
            self.slots["a"], self.slots["b"] = self.slots["b"], self.slots["a"]
        # The time in which the target `new` is removed.
        self.gone = self.rng.choice((range(start + 5, END), range(start + 5, start + self.rng.choice((10, 30))), range(WRITTEN, END)))
        self.groups = self.rng.sample(list(SHARD), len(SHARD))  # in the order in which a round reads them
        self.scrapes: dict[Sample, int] = {}  # with the tick of the commit
        self.pushes: dict[Sample, dict[Ingester, int]] = {}  # with the arrivals to come
        self.flagged: set[Sample] = set()  # the pushes that every replica is told to journal
        self.newest = {"p": 0, "q": 0}
        other = "q" if seed % 5 >= 3 else "b"
        self.relative = {"a": other, other: "a"}  # These groups write one series.
        # A pushed member leads, unless the holder of a has one, too.
        self.leaders = ["q", "a", "b"] if seed % 5 == 3 else ["a", "b", "q"]
        self.first_push = self.rng.choice((1, start)) if other == "q" else 1
        self.n_loans = 0
        # The rest is known only to the checks.
        self.accepted: dict[Sample, int] = {}
        self.received: list[tuple[Sample, int]] = []
        self.troubled: set[int] = set()
        self.marks_lost = False
        self.out_of_order: set[Sample] = set()
        self.surplus: set[Sample] = set()  # the rows of a target after its removal
        self.excuses: dict[tuple[str, Sample], str] = {}

    def excuse(self, name: str, reason: str, samples: Iterable[Sample]) -> None:
        for sample in samples:
            self.excuses.setdefault((name, sample), reason)

    def up(self, but: Ingester | None = None) -> list[Ingester]:
        return [node for node in self.nodes if node.rounds and node is not but]

    def turn(self, me: Ingester, shard: int, is_behind: bool) -> Ingester:
        """Rule 1."""
        ranked, sent = self.up()[:: -1 if shard != (me.until["rank"] > self.now) else 1], me.sent[shard]
        able = [node for node in ranked if node.first_hole(shard, sent) > sent + 1]
        if is_behind and shard in me.held and me in able:
            return me
        return ([node for node in able if node.first_hole(shard, sent) > END] or able or ranked)[0]

    def take(self, me: Ingester, shard: int) -> Iterator[None]:
        """Rule 2."""
        for _ in range(self.rng.choice((1, 1, 4 * STEPS))):  # Meanwhile, the last holder may finish more rounds.
            self.troubled.add(self.now)
            yield
        me.held[shard] = END
        me.announced = {target for target in me.announced if SHARD[target] != shard}
        for other in self.up(me):
            yield
            if not other.rounds or (other.is_sending(shard) and MUTATION != "two-holders"):
                del me.held[shard]
                return
            self.note_end(other, shard, "old-ends-untold")
            me.add_page(other, shard, "fetched")

    def is_running(self, target: str) -> bool:
        if target not in INTERVAL:
            return self.now < WRITTEN + SPREAD
        return self.now < self.slots[target].stop or any(other == target for other, _ in self.scrapes)

    def learn(self, me: Ingester, read: str = "") -> None:
        """Rule 8: announces the series of the groups that it has stored, and of the one that is `read`."""
        for target, relative in self.relative.items():
            is_mine = SHARD[target] in me.held or MUTATION != "only-holders-announce"
            is_new = is_mine and target in me.scraped and (self.is_running(target) or MUTATION != "ended-unannounced")
            is_new &= target in INTERVAL or MUTATION != "pushes-unannounced"
            if target not in me.announced and (target == read or is_new):
                me.announced.add(target)
                me.index.add(target)
                for node in [me] if MUTATION == "no-announcement" else self.up():
                    if relative in node.index or (node.index and node.is_related):
                        me.is_related = node.is_related = True
                        me.is_quiet = node.is_quiet = False

    def excuse_unknown_relative(self, me: Ingester, other: str, newest: int) -> None:
        """A target is announced by its first row, which a slow scrape brings after the notice."""
        earlier = [(other, slot) for slot in self.slots.get(other, range(END)) if slot < newest]
        holder = next((node for node in self.up() if SHARD[other] in node.held), None)
        if not holder or not holder.stored[other]:
            self.excuse("S3", "slow first scrape", (row for row in earlier if self.scrapes.get(row, 0) > row[1] + 1 + NOTICE * bool(self.up(me))))
        if not any(node.stored[other] for node in self.up()):
            self.excuse("S3", "rows away", (row for row in earlier if row in self.accepted))

    def survey(self, me: Ingester) -> dict[str, Ingester]:
        """Rule 8: returns the holder of each live member, unless the family has to wait."""
        for other in self.up(me) if MUTATION != "loan-marks-not-fetched" else ():
            me.marks.merge(other.marks.of(*self.relative))
        holders = {target: node for target in self.relative for node in self.up() if SHARD[target] in node.covered}
        is_claimed = any(other.claimed for other in self.up(me)) and MUTATION != "no-claims"
        if is_claimed or (len(holders) < len(self.relative) and MUTATION != "moving-ignored"):
            return {}

        def is_live(target: str, holder: Ingester) -> bool:
            if target not in INTERVAL:
                return self.is_running(target) or not holder.pushed_end[SHARD[target]] or any(self.read_pushes(holder, target, END)[0])
            unsent = (slot for slot in self.unsent_rows(holder, target, END)[0] if (target, slot) not in me.marks.done)
            return self.is_running(target) or self.complete_until(holder, target) < END or any(unsent)

        live = {target: holder for target, holder in holders.items() if is_live(target, holder)}
        for holder in live.values() if len(live) > 1 else ():
            holder.is_related, holder.is_quiet = True, False
        me.is_quiet = len(live) < 2
        return live

    def complete_until(self, holder: Ingester, target: str) -> int:
        """Rule 8: returns the time before which `holder` will get no further row of `target`."""
        if target not in INTERVAL:
            return END if MUTATION == "pushed-end-ignored" else holder.pushed_end[SHARD[target]]
        last = max(holder.marks.slots.get(target, (0, 0))[1], min(holder.sent))
        holes = [slot for slot in holder.holes[SHARD[target]] if slot > last and MUTATION != "relative-hole-ignored"]
        due = [slot for slot in self.slots[target] if slot > self.now or (target, slot) in self.scrapes]
        return min([END, *holes, *due * (MUTATION != "due-slot-ignored")])

    def lead(self, me: Ingester, present: int) -> Generator[None, None, Request]:
        """Rule 8: returns the rows of the family if `me` is its leader."""
        request: Request = ([], Marks())
        for claims in (self.relative, ()):
            live = self.survey(me)
            if not live or live[min(live, key=self.leaders.index)] is not me:
                me.claimed = set()
                return request
            me.claimed |= set(claims)
            until = min(present, *(self.complete_until(holder, target) for target, holder in live.items()))
            yield
        for target, holder in live.items():
            if SHARD[target] not in holder.covered or (holder is not me and holder.claimed and MUTATION != "no-claims"):
                return request
            holder.marks.merge(me.marks.of(*self.relative))
            self.learn(holder, target)
            if target in INTERVAL:
                until = min(until, self.read_rows(holder, target, holder.covered[SHARD[target]], until)[2] - 1)
            else:
                until = min(until, self.complete_until(holder, target))
        for target, holder in live.items():
            if target in INTERVAL:
                slots, marks, _ = self.read_rows(holder, target, holder.covered[SHARD[target]], until)
            else:
                slots, marks = self.lend_pushes(holder, target, until)
            request[0].extend((target, slot) for slot in slots)
            request[1].merge(marks if slots or marks.receipts else Marks())
        request[0].sort(key=lambda row: row[1])
        return request

    def unsent_rows(self, me: Ingester, target: str, end: int) -> tuple[list[int], set[int], tuple[int, int]]:
        """Rule 3. Also returns the slots of the rows that leave after later ones, and the range that the others continue."""
        rows, sent, mark = me.stored[target], me.sent[SHARD[target]], me.marks.slots.get(target)
        first, last = mark if mark and mark[1] > sent else (0, sent)
        noted = [time for series, time in me.late if series == target]
        last = min(last, max(mark[1] if mark else 0, min(noted, default=END) - 1))
        passed = range(min(noted), max(noted) + 1) if noted and MUTATION != "noted-rows-passed" else ()
        early = {slot for slot in rows if slot <= last and (sent < slot < first or slot in passed)}
        return sorted(slot for slot in rows if last < slot <= end or (slot in early and (target, slot) not in me.marks.done)), early, (first, last)

    def copy_skipped(self, me: Ingester, covered: int) -> None:
        """Rule 3: copies the rows that the other replicas have of the removed target in the slots that its unsent rows skip."""
        for slot in self.unsent_rows(me, "new", covered)[0] if MUTATION != "skipped-slots-unasked" else ():
            previous = max((other for other in me.stored["new"] if other < slot), default=0)
            self.copy_rows(me, self.up(me), range(previous + 1, slot))
            away = (row for row in self.surplus if row[1] < slot and not any(row[1] in node.stored["new"] for node in self.up()))
            self.excuse("S3", "rows away", away)

    def read_rows(self, me: Ingester, target: str, covered: int, end: int) -> tuple[list[int], Marks, int]:
        """Rule 3. Also returns the first slot that has to wait."""
        if target == "new":
            self.copy_skipped(me, covered)
        rows, sent, mark = me.stored[target], me.sent[SHARD[target]], me.marks.slots.get(target)
        unsent, early, (first, last) = self.unsent_rows(me, target, end)
        slots = []
        for slot in unsent:
            is_first = (not mark or MUTATION == "first-despite-mark") and slot == min(rows)
            is_first &= MUTATION == "first-unasked" or not any(sent < other < slot for node in self.up(me) for other in node.stored[target])
            follows = slot - INTERVAL[target] in rows or is_first or MUTATION == "rows-jump"
            if (slot > covered and not follows) or (slot > self.watermark and MUTATION == "wait-for-watermark"):
                break
            slots.append(slot)
        done = {(target, slot) for slot in slots if slot not in early or MUTATION != "early-rows-unmarked"}
        since = first or min((slot for slot in slots if slot not in early), default=0)
        if slots and not mark:
            # A holder that has missed the first rows of a target cannot know of them while their replicas are down.
            known = {slot for node in self.up() for slot in node.stored[target]}
            self.excuse("S3", "rows away", ((target, slot) for slot in self.slots[target] if slot < min(rows) and slot not in known))
        return slots, Marks(slots={target: (since, max([last, *slots]))}, done=done), [*unsent, END][len(slots)]

    def look_back(self, me: Ingester, shard: int) -> None:
        """Rule 4, after taking a shard or a change of the coverage."""
        late = [sample for node in self.up() for sample in node.late]
        since = me.sent[shard] - LOOKBACK * (MUTATION != "no-lookback")
        me.held[shard] = min([me.held[shard], since, *(time for series, time in late if SHARD[series] == shard)])
        me.searched.add(shard)

    def read_pushes(self, me: Ingester, series: str, end: int) -> tuple[list[int], Marks]:
        """Rule 4."""
        stored, marked = me.stored[series], me.marks.newest.get(series, 0)
        records = {s for s in me.journal if s[0] == series and s[1] in stored and s[1] <= end} - me.marks.done
        since = max(me.first_unread(series), marked + 1)
        times = sorted({time for time in stored if since <= time <= end} | {time for _, time in records})
        return times, Marks(newest={series: max(times, default=0)}, done=records)

    def lend_pushes(self, me: Ingester, series: str, end: int) -> tuple[list[int], Marks]:
        """Rule 8."""
        (times, marks), since = self.read_pushes(me, series, end), me.first_unread(series)
        self.n_loans += 1
        me.lent, me.held[SHARD[series]] = (self.n_loans, since), max(since, end + 1)
        marks.receipts, marks.until = {(series, self.n_loans)}, {series: end}
        return times, marks

    def send(self, me: Ingester) -> Iterator[None]:
        """Reads the held shards, sends one request for each group, and makes progress by rule 5."""
        present = self.now - NOTICE * (MUTATION != "no-notice" and bool(self.up(me)))
        goals, left, requests = [0, 0], END, list[Request]()
        me.covered = {shard: min(present, me.first_hole(shard, me.sent[shard]) - 1) for shard in me.held}
        for shard, whole in me.covered.items():
            lacks_pushes = max(me.lost[shard], default=0) > me.sent[shard]  # They may have any timestamp.
            me.pushed_end[shard] = {"pushes-jump": whole, "pushes-near-hole": whole - LOOKBACK}.get(MUTATION, 0) if lacks_pushes else whole
        is_old = me.is_old_end and MUTATION != "oldest-ends-unnoted"
        for shard in me.held if is_old or self.now < max(me.end, me.returned * (MUTATION != "return-unnoticed")) + NOTED else ():
            self.note_end(me, shard, "ends-unnoted")
        for shard in me.held.keys() - me.searched:
            self.look_back(me, shard)
        for target in self.relative:
            is_taken = SHARD[target] in me.held.keys() - me.introduced and MUTATION != "sent-rows-unlearned"
            if me.has_unsent_rows(target) or (is_taken and me.stored[target] and self.is_running(target)):
                self.learn(me, target)
        me.introduced = set(me.held)
        if MUTATION != "unannounced-ignored" and not all(any(shard in node.introduced for node in self.up()) for shard in SHARDS):
            self.troubled.add(self.now)
            return
        family = []
        for group in (group for group in self.groups if SHARD[group] in me.held):
            shard = SHARD[group]
            end, whole = me.pushed_end[shard], me.covered[shard]
            goals[shard] = min(present if MUTATION == "past-hole" else end, END if MUTATION == "past-watermark" else self.watermark)
            is_alone = MUTATION == "no-family" or (MUTATION == "pushes-sent-alone" and group not in INTERVAL)
            if group in self.relative and me.is_related and not me.is_quiet and not is_alone:
                family.append(group)
                continue
            if group in INTERVAL:
                times, marks, waiting = self.read_rows(me, group, whole, present)
                left = min(left, waiting)
            else:
                times, marks = self.read_pushes(me, group, end)
                me.held[shard] = max(me.first_unread(group), end + 1)
                me.lent = (0, END) if group == "q" else me.lent
            requests.append(([(group, time) for time in times], marks))
            if group in self.relative and times:
                me.claimed |= {group} if MUTATION != "alone-unclaimed" else set()
                self.excuse_unknown_relative(me, self.relative[group], times[-1] * (not me.is_related))
        if family:
            requests.append((yield from self.lead(me, present)))
            unsent = ((target, slot) for target in family if target in INTERVAL for slot in self.unsent_rows(me, target, present)[0])
            left = min([left, *(row[1] for row in unsent if row not in requests[-1][0] and MUTATION != "lent-rows-passed")])
        for samples, marks in (request for request in requests if request[0] or request[1].receipts):
            if MUTATION == "marks-before-answer":
                me.marks.merge(marks)
            yield
            while self.outage > self.now:
                yield
            self.received += [(sample, self.now) for sample in samples]
            me.marks.merge(marks)
        yield
        if "q" in family and me.first_unread("q") <= goals[SHARD["q"]] and MUTATION != "lent-pushes-passed":
            left = min(left, me.marks.until.get("q", 0) + 1)
        me.claimed = set()
        me.merge_position([min(goal, left - 1) for goal in goals])

    def run_rounds(self, me: Ingester) -> Iterator[None]:
        began, me.claimed, me.covered, me.n_answering = self.now, set(), {}, 0
        while True:
            me.returned = self.now if len(self.up()) > me.n_answering else me.returned
            me.n_answering = len(self.up())
            for other in self.up(me):  # The others merge, too, but no rule relies on that.
                me.merge_position(other.sent)
                me.late |= {s: max(at, me.late.get(s, 0)) for s, at in other.late.items() if s[0] in INTERVAL}
            trimmed = min(me.sent) - SPREAD * (MUTATION != "trim-early")
            me.journal = {s: at for s, at in me.journal.items() if at > trimmed}
            me.marks.done = {s for s in me.marks.done if s[0] in INTERVAL or self.accepted[s] + 2 * SPREAD >= min(me.sent)}
            me.late = {s: at for s, at in me.late.items() if at + RESERVE > me.sent[SHARD[s[0]]]}
            wanted = [shard for shard in SHARDS if self.turn(me, shard, self.now - began > SPREAD) is me]
            me.held = kept = {shard: since for shard, since in me.held.items() if shard in wanted}
            me.searched &= kept.keys()
            me.introduced &= kept.keys()
            me.covered = {shard: until for shard, until in me.covered.items() if shard in kept}
            new = [shard for shard in wanted if shard not in kept]
            for shard in new:
                yield from self.take(me, shard)
            if me.held.keys().isdisjoint(new) or MUTATION == "position-not-fetched":
                began = self.now
                self.learn(me)
                yield from self.send(me)
                while self.now == began:
                    yield

    def hand_over(self, me: Ingester) -> None:
        """Rule 6. Marks that nobody is there to take are as good as lost until this ingester is back."""
        self.marks_lost |= not self.up(me)
        self.note_end(me, SHARD["new"], "old-ends-untold")
        for other in self.up(me):
            other.merge_position(me.sent)
            for shard in me.held if MUTATION == "only-held-given" else SHARDS:
                other.add_page(me, shard, "given")

    def disturb(self, kind: str, me: Ingester, length: int) -> None:
        if kind == "outage":
            self.outage = max(self.outage, self.now + length)
        elif kind == "edit" and me.rounds:
            me.held, me.searched, me.rounds = {shard: me.held[shard] for shard in me.held.keys() & me.searched}, set(), self.run_rounds(me)
        elif kind not in ("stop", "edit", "crash"):
            me.until[kind] = self.now + length
        elif me.rounds:
            if kind == "crash":
                me.marks, self.marks_lost = Marks(), True
                if me.has_heard and not me.is_old_end and self.now >= me.end + NOTED and len(self.nodes) > 2:
                    self.excuse("S3", "crash after two long silences", (row for row in self.surplus if row[1] >= me.since))
            else:
                self.hand_over(me)
            me.held, me.covered, me.rounds, me.until["down"], me.stopped = {}, {}, None, self.now + length, self.now
            me.lent = (0, END)
            me.scraped, me.announced, me.index, me.introduced, me.is_related = set(), set(), set(), set(), False
            for shard in SHARDS:
                me.lose(shard, range(self.watermark + 1, self.now + length + SPREAD))

    def scrape(self) -> None:
        for target, slots in self.slots.items():
            if self.now in slots and (target != "new" or self.now not in self.gone):
                self.scrapes[target, self.now] = self.now + self.rng.choice((0, (1 + NOTICE) * (target in self.relative), slots.step - 1))
        for target, slot in [row for row, commit in self.scrapes.items() if commit == self.now]:
            del self.scrapes[target, slot]
            for node in self.up():
                if node.until["miss-rows"] > self.now and self.rng.random() < 0.7:
                    if node.stored[target] or MUTATION != "late-target-covered":
                        node.holes[SHARD[target]].add(slot)
                else:
                    node.stored[target][slot] = self.accepted[target, slot] = self.now
                    node.scraped.add(target)
        self.watermark = min([self.now, *(slot for _, slot in self.scrapes)]) - 1
        for node in self.up() if MUTATION != "learn-in-rounds" else ():
            self.learn(node)

    def note_end(self, me: Ingester, shard: int, mutation: str) -> None:
        """Rule 10: notes the first slot in which another replica may have scraped the removed target."""
        if shard == SHARD["new"] and me.end < END and self.now in self.gone and mutation != MUTATION:
            me.late["new", me.end] = self.now

    def copy_rows(self, me: Ingester, sources: list[Ingester], slots: range) -> list[int]:
        """Rule 10: copies the rows that `me` lacks of the removed target, and returns their slots."""
        rows = me.stored["new"]
        lacking = {slot: at for node in sources for slot, at in node.stored["new"].items() if slot in slots and slot in self.gone and slot not in rows}
        me.late |= {("new", slot): self.now for slot in lacking if MUTATION != "last-rows-unnoted"}
        rows |= lacking
        return list(lacking)

    def share_rows(self, me: Ingester) -> None:
        """Rule 10: every replica copies and notes the rows that were scraped after the removal."""
        for node in self.nodes:
            self.copy_rows(node, [me], range(me.since, END))
            if MUTATION != "last-rows-unnoted":
                node.late |= {("new", slot): self.now for slot in me.stored["new"] if me.since <= slot < self.gone.stop}

    def end_target(self, me: Ingester) -> None:
        """Rule 10, for the target `new`. A deaf replica has not heard of its removal."""
        step, is_gone = INTERVAL["new"], self.now in self.gone
        if not me.has_heard and is_gone:
            slot = self.now + (self.slots["new"].start - self.now) % step
            if me.until["deaf"] <= self.now:
                me.has_heard, me.since, me.end = True, slot, slot
                me.is_old_end = all(node.rounds or self.now < node.stopped + NOTED for node in self.nodes)
            elif slot == self.now:
                me.stored["new"][slot] = self.accepted["new", slot] = slot
                self.surplus.add(("new", slot))
        elif me.end < END and not is_gone and MUTATION == "return-forgets":
            me.end = END
        elif me.end < END and self.now in (self.gone.stop, *range(me.end + END_DELAY, END, ASKING)) and MUTATION != "last-rows-uncopied":
            others = self.up(me)
            if copied := self.copy_rows(me, others, range(me.end if MUTATION == "asks-behind-copies" else me.since, END)):
                me.end = max(me.end, max(copied) + step) if MUTATION != "last-rows-asked-once" else END
            elif (len(others) == len(self.nodes) - 1 or MUTATION == "silence-is-final") and (
                not is_gone or all(node.has_heard for node in others) or MUTATION == "scraper-is-final"
            ):
                me.end = END
                if MUTATION != "last-rows-unshared":
                    self.share_rows(me)

    def push(self) -> None:
        for series, newest in self.newest.items():
            time = self.now - self.rng.choice((0, 1, LOOKBACK, LOOKBACK, 2 * LOOKBACK))
            time = min(time, newest + self.rng.choice((1, 2, END, END)))
            is_busy = any(other == series for other, _ in self.pushes)
            if series in self.relative:
                time = self.rng.choice((time, self.now, self.now))
                is_busy |= self.now < self.first_push or time in self.slots["a"]
            if self.now < WRITTEN and time > 0 and not is_busy and (series, time) not in self.accepted:
                self.pushes[series, time] = {node: self.now + self.rng.choice((0, 1, SPREAD)) for node in self.nodes}
                # A replica without holes stores the push before the others, which are told to journal it if that one does.
                judges = [node for node in self.up() if node.until["miss-pushes"] <= self.now and not node.holes[SHARD[series]]]
                if judges:
                    self.pushes[series, time][judges[0]] = self.now
                    if time < max(judges[0].stored[series], default=0) and MUTATION != "others-not-told":
                        self.flagged.add((series, time))
                elif MUTATION != "unsure-unrecorded":
                    self.flagged.add((series, time))
                if time < newest:
                    self.out_of_order.add((series, time))
        for sample, arrivals in list(self.pushes.items()):
            for node in [node for node, arrival in arrivals.items() if arrival == self.now]:
                del arrivals[node]
                if sample[0] in self.relative and any(sample[1] < slot < self.now - NOTICE * (len(self.up()) > 1) for slot in self.slots["a"]):
                    self.excuse("S3", "late push", [sample])
                if node.rounds and node.until["miss-pushes"] <= self.now:
                    self.store_push(node, sample)
                else:
                    node.lose(SHARD[sample[0]], range(self.now, self.now + SPREAD + 1))
            if not arrivals:
                del self.pushes[sample]

    def store_push(self, me: Ingester, sample: Sample) -> None:
        series, time = sample
        if time in me.stored[series]:
            return
        if time < max(me.stored[series], default=0) or sample in self.flagged:
            if MUTATION != "no-journal":
                me.journal[sample] = self.now
        # A holder that gets the push later may move the position SPREAD beyond its arrival here.
        elif self.now - time > LOOKBACK - SPREAD * (MUTATION != "late-without-spread") and MUTATION != "late-unnoted":
            me.late[sample] = self.now
        me.stored[series][time] = self.accepted[sample] = self.now
        self.newest[series] = max(self.newest[series], time)
        me.scraped.add(series)
        if MUTATION != "learn-in-rounds":
            self.learn(me)
        if SHARD[series] in me.held:
            me.held[SHARD[series]] = min(me.held[SHARD[series]], time)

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
                    if time == hole if series in INTERVAL else abs(arrival - hole) <= SPREAD:
                        me.stored[series][time] = arrival
            for source in sources or peers:
                me.add_unsent(source, shard, "copied")
            me.holes[shard].remove(hole)
            me.lost[shard].discard(hole)
            if MUTATION != "no-reread":
                me.searched.clear()

    def run(self) -> Counter[str]:
        for self.now in range(1, END):
            for node in self.nodes:
                if not node.rounds and node.until["down"] <= self.now:
                    node.rounds = self.run_rounds(node)
            self.scrape()
            for node in self.up():
                self.end_target(node)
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

        def judge(name: str, holds: bool, sample: Sample, what: str) -> None:
            if holds:
                stats[name] += 1
            elif reason := self.excuses.get((name, sample)):
                stats[f"{name} excused: {reason}"] = 1
            else:
                raise Violation(f"{name}: {sample}, accepted at {self.accepted[sample]}, {what}")

        arrived: dict[Sample, int] = {}
        newest = dict.fromkeys(SHARD, 0)
        for sample, now in self.received:
            group, time = sample
            series = min(group, self.relative.get(group, group))
            if not self.marks_lost:
                judge("S2", sample not in arrived, sample, f"is received again at {now}")
            if sample not in arrived and sample not in self.out_of_order:
                if not self.marks_lost or sample in self.surplus:
                    judge("S3", time > newest[series], sample, f"is received after {newest[series]}")
                newest[series] = max(newest[series], time)
            arrived.setdefault(sample, now)
        for sample, commit in self.accepted.items():
            judge("S1", sample in arrived, sample, "is never received")
            earlier = [at for (target, slot), at in self.accepted.items() if sample[0] in self.relative and target in self.relative and slot <= sample[1]]
            due = max([commit, *earlier]) + BOUND
            if sample in arrived and sample not in self.surplus and self.troubled.isdisjoint(range(commit - BOUND, due + 1)):
                judge("S4", arrived[sample] <= due, sample, f"is received only at {arrived[sample]}")
        return stats


def schedule_of(seed: int, mutation: str) -> list[Event]:
    """A few kinds of trouble, which in half of the schedules come close together."""
    if mutation in AIMED:
        return AIMED[mutation]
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
    parser.add_argument("--seeds", default="0:5000", help="FROM:TO")
    parser.add_argument("--mutate", default="", choices=["", *MUTATIONS])
    parser.add_argument("--mutations", action="store_true")
    args = parser.parse_args()
    seeds = range(*map(int, args.seeds.split(":")))
    if args.mutations:
        missed = []
        for name in MUTATIONS:
            MUTATION = name
            seed, found = next(((s, v) for s in seeds if (v := violation(s, schedule_of(s, name)))), (seeds.stop, ""))
            print(f"{name:21} seed {seed:5}  {found or 'NOT FOUND'}", flush=True)
            MUTATION = ""
            if not found:
                missed.append(name)
            elif bug := violation(seed, schedule_of(seed, name)):
                sys.exit(f"this seed fails without the mutation, too: {bug}")
        sys.exit(f"not found: {', '.join(missed)}" if missed else 0)
    MUTATION, stats = args.mutate, Counter[str]()
    for seed in seeds:
        if found := violation(seed, schedule_of(seed, MUTATION), stats):
            noise, events = shrink(seed, schedule_of(seed, MUTATION))
            sys.exit(f"seed {seed}: {found}\nshrunk: {violation(noise, events)}\n  noise {noise}, {2 + noise % 2} ingesters, {events}")
    print(f"seeds {args.seeds} are clean; {dict(sorted(stats.items()))}")


if __name__ == "__main__":
    main()
