//! A replica leaves a group to its writer only if that has all its rows, and describes the rows that it has.
use model::{GroupContent, SummaryOptions};
use proptest::prelude::*;

use super::*;
use crate::{Copies, EncodedRow, OutgoingRow, ReceivedSeries, SentSeries};

const MINUTE: i64 = 60_000;
const INTERVAL: i64 = 4 * MINUTE;
const WRITERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

/// What happens in a slot.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    /// The writer with this index ships its row.
    Shipped(usize),
    /// The first writer ships a row that is late by a second.
    Late,
    /// It ships a row that it has not stored.
    Relayed,
    /// The replica scrapes the slot itself.
    Scraped,
    /// A better row of the previous slot enters its head.
    Replaced,
    /// It receives a better row of the slot so many intervals later or earlier.
    Received(i64),
    Restarted,
    Flushed,
    Evicted,
}

struct Replicas {
    writers: [Tsdb; 2],
    store: MemoryStore,
    replica: Tsdb,
}

fn stamped(slot: i64, node: u32, epoch: u64) -> RowHeader {
    let mut header = head(slot);
    (header.stamp.node, header.stamp.epoch) = (NodeId(node), epoch);
    header
}

fn page() -> [(Labels, f64); 1] {
    [(series("a", "1"), 1.0)]
}

fn values(defined: &SeriesOrdinals) -> RowValues {
    let mut values = RowValues::new(defined.dictionary);
    values.set(defined.ordinals[0], 1.0, None);
    values
}

fn rows(db: &Tsdb, range: TimeRange) -> Vec<RowHeader> {
    let slices = select(db, &[], range).into_iter();
    slices.flat_map(|slice| slice.rows).collect()
}

impl Replicas {
    fn new() -> Self {
        let store = MemoryStore::new();
        Self {
            writers: [(); 2].map(|()| open(&MemoryStore::new(), 0)),
            replica: open(&store, 0),
            store,
        }
    }

    fn deliver(&self, row: &OutgoingRow) {
        let row: EncodedRow = row.encode(&mut SentSeries::default()).unwrap();
        let received = &mut ReceivedSeries::default();
        (self.replica.append_shipped(GROUP, &row, received, None)).unwrap();
    }

    fn ship(&self, index: usize, header: RowHeader) {
        let writer = &self.writers[index];
        let values = values(&writer.define(GROUP, &[series("a", "1")]));
        self.deliver(&writer.append_outgoing(GROUP, header, &values).unwrap());
    }

    fn play(&mut self, slot: i64, event: Event) {
        for db in self.writers.iter().chain([&self.replica]) {
            db.times.set_clock(at(slot));
        }
        match event {
            Event::Shipped(index) => self.ship(index, stamped(slot, WRITERS[index].0, 1)),
            Event::Late => self.ship(
                0,
                RowHeader {
                    at: at(slot + 1000),
                    ..head(slot)
                },
            ),
            Event::Relayed => {
                let relay = self.writers[0].relay_group(GROUP);
                let values = values(&relay.define_admitted(&[series("a", "1")], |_, _| true));
                self.deliver(&relay.outgoing(head(slot), &values).unwrap());
            }
            Event::Scraped => {
                append(&self.replica, stamped(slot, 3, 1), &page()).unwrap();
            }
            // It is refused if the slot has left the head.
            Event::Replaced => drop(append(
                &self.replica,
                stamped(slot - INTERVAL, 3, 2),
                &page(),
            )),
            Event::Received(distance) => {
                let source = open(&MemoryStore::new(), slot);
                append(&source, stamped(slot + distance * INTERVAL, 4, 3), &page()).unwrap();
                let slices = select(&source, &[], TimeRange::ALL);
                self.replica.receive(slices, &[], 0).unwrap();
            }
            Event::Restarted => self.replica = open(&self.store, slot),
            Event::Flushed => drop(self.replica.flush_all(|group| group.rows.len()).unwrap()),
            Event::Evicted => drop(self.replica.evict_idle(&|_| true).unwrap()),
        }
    }

    fn pin(&self, range: TimeRange) -> PinnedSelection {
        self.replica.select(&[], range).unwrap().pin().unwrap()
    }

    /// Returns the writer to which the replica leaves the group.
    fn left_to(&self, range: TimeRange) -> Option<NodeId> {
        let (mut copies, mut pinned) = (Copies::new(&WRITERS, range.start()), self.pin(range));
        copies.leave_out(&mut pinned);
        let writer = copies.needed_writers().pop();
        assert!(writer.is_none() || pinned.groups().next().is_none());
        writer
    }

    /// Checks the summary against the rows that may have a sample in `range`.
    fn check_summary(&self, range: TimeRange) {
        let summary = self.pin(range).summarize(GROUP, SummaryOptions::default());
        let Some(summary) = summary.unwrap() else {
            return assert_eq!(rows(&self.replica, range), []);
        };
        let slots = TimeRange::between(
            range.start() - EXPLICIT_AFTER,
            range.end() + EXPLICIT_BEFORE,
        );
        let mut all = rows(&self.replica, TimeRange::ALL);
        all.retain(|row| slots.contains(row.slot) || range.contains(row.at));
        assert_eq!(summary.content, GroupContent::of_rows(&all, range));
    }
}

fn since(start: i64) -> TimeRange {
    TimeRange::between(at(start), at(1000 * MINUTE))
}

#[test]
fn a_group_is_left_to_its_writer_ten_minutes_after_the_last_row_of_another_origin() {
    let mut all = Replicas::new();
    all.play(0, Event::Shipped(0));
    assert_eq!(all.left_to(since(-MINUTE)), Some(WRITERS[0]));
    all.play(INTERVAL, Event::Scraped);
    assert_eq!(all.left_to(since(30 * MINUTE)), None);
    all.play(2 * INTERVAL, Event::Shipped(1));
    assert_eq!(all.left_to(since(INTERVAL + 10 * MINUTE)), None);
    assert_eq!(
        all.left_to(since(INTERVAL + 10 * MINUTE + 1)),
        Some(WRITERS[1])
    );

    let (mut copies, mut pinned) = (
        Copies::new(&WRITERS[..1], at(30 * MINUTE)),
        all.pin(since(0)),
    );
    copies.leave_out(&mut pinned);
    assert_eq!(Vec::from_iter(pinned.groups()), [GROUP]);
}

#[test]
fn all_selections_of_a_query_leave_out_the_same_groups() {
    let mut all = Replicas::new();
    all.play(0, Event::Shipped(0));
    let (mut copies, isolation) = (Copies::new(&WRITERS, at(0)), all.replica.isolate());
    for slot in [INTERVAL, 2 * INTERVAL] {
        let mut pinned = isolation.select(&[], since(0)).unwrap().pin().unwrap();
        copies.leave_out(&mut pinned);
        assert_eq!(pinned.groups().next(), None);
        all.play(slot, Event::Scraped);
    }
}

#[test]
fn a_writer_vouches_for_no_row_from_before_a_restart_or_the_retention() {
    const DAY: i64 = 24 * 60 * MINUTE;
    let store = MemoryStore::new();
    let db = open(&store, 0);
    assert!(db.isolate().kept_since() < at(-DAY));

    append(&db, head(MINUTE), &page()).unwrap();
    store.crash();
    let db = open(&store, 2 * MINUTE);
    assert_eq!(db.isolate().kept_since(), at(12 * MINUTE + 1));

    for day in [1, 20] {
        db.maintain(at(day * DAY)).unwrap();
        append(&db, head(day * DAY), &page()).unwrap();
    }
    db.maintain(at(20 * DAY + MINUTE)).unwrap();
    assert_eq!(rows(&db, TimeRange::ALL), [head(20 * DAY)]);
    assert!((at(DAY)..at(20 * DAY)).contains(&db.isolate().kept_since()));
}

fn event() -> impl Strategy<Value = Event> {
    use Event::*;
    let others = vec![
        Shipped(1),
        Late,
        Relayed,
        Scraped,
        Replaced,
        Restarted,
        Flushed,
        Evicted,
    ];
    prop_oneof![
        12 => Just(Shipped(0)),
        5 => prop::sample::select(others),
        1 => (-3..3_i64).prop_map(Received),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn writers_have_the_rows_that_are_left_to_them(events in prop::collection::vec(event(), 1..24)) {
        let mut all = Replicas::new();
        for (event, slot) in events.into_iter().zip((5 * INTERVAL..).step_by(INTERVAL as usize)) {
            all.play(slot, event);
            for length in [1, INTERVAL + 500, 4 * INTERVAL] {
                let range = TimeRange::between(at(slot - length), at(slot + 3 * INTERVAL));
                all.check_summary(range);
                if let Some(writer) = all.left_to(range) {
                    let written = rows(&all.writers[writer.0 as usize - 1], range);
                    prop_assert!(rows(&all.replica, range).iter().all(|row| written.contains(row)));
                }
            }
        }
    }
}

#[test]
fn a_row_that_is_very_late_keeps_its_group_from_being_left_to_a_writer() {
    let late = RowHeader {
        at: at(11 * MINUTE),
        ..stamped(0, 3, 2)
    };
    let store = |db: &Tsdb| {
        append(db, late, &page()).unwrap();
    };
    for origin in ["scraped", "replaced", "received"] {
        let replicas = Replicas::new();
        match origin {
            "scraped" => store(&replicas.replica),
            "replaced" => {
                replicas.ship(0, stamped(0, 1, 1));
                store(&replicas.replica);
            }
            _ => {
                let source = open(&MemoryStore::new(), 0);
                store(&source);
                let slices = select(&source, &[], TimeRange::ALL);
                replicas.replica.receive(slices, &[], 0).unwrap();
            }
        }
        for db in [&replicas.writers[0], &replicas.replica] {
            db.times.set_clock(at(12 * MINUTE));
        }
        replicas.ship(0, stamped(12 * MINUTE, 1, 1));

        assert_eq!(replicas.left_to(since(11 * MINUTE)), None, "{origin}");
        replicas.check_summary(since(11 * MINUTE));
        let writer = replicas.left_to(since(11 * MINUTE + 1));
        assert_eq!(writer, Some(WRITERS[0]), "{origin}");
    }
}
