//! Series with times of their own get dense blocks, by whichever way they come.
use model::Series;

use super::*;
use crate::db::{read::store_reader::ReadPurpose, tests::delete};

/// More than fit into one chunk of a striped block.
const N_METRICS: usize = 6;

/// Returns the metrics of five containers with a sample every ten minutes. The last container lives for some hours of the evening.
fn containers() -> Vec<Series> {
    let series = |(metric, container): (i64, i64)| {
        let scrapes = if container == 4 { 108..132 } else { 0..144 };
        let sample = |scrape: i64| Sample {
            at: at(
                scrape * 600_000 + (scrape * scrape * 31 + container * 7919 * (scrape + 1)) % 9973
            ),
            value: (metric * scrape + container) as f64,
        };
        let labels = pod("node")
            .with("__name__", &format!("m{metric}"))
            .with("id", &container.to_string());
        Series::from_samples(labels, scrapes.map(sample).collect())
    };
    (0..5 * N_METRICS as i64)
        .map(|i| (i / 5, i % 5))
        .map(series)
        .collect()
}

/// Checks that each block in the families of `kind` has the series of a container in all its rows, that only compacted ones are striped,
/// and that reads find all samples.
fn check(db: &Tsdb, kind: &str) {
    let mut expected = Samples::new();
    for Series {
        labels, samples, ..
    } in containers()
    {
        let key = |sample: &Sample| {
            (
                GroupKey::for_pushed(&labels),
                labels.clone(),
                sample.at.as_millis(),
            )
        };
        expected.extend(
            samples
                .iter()
                .map(|sample| (key(sample), sample.value.to_bits())),
        );
    }
    let (reader, mut n_cells) = (db.reader(ReadPurpose::Maintenance), 0);
    for family in db
        .store
        .families()
        .unwrap()
        .iter()
        .filter(|name| name.starts_with(kind))
    {
        for block in reader
            .blocks(family, GroupKey::for_pushed(&pod("node")))
            .unwrap()
        {
            assert_eq!(block.head.ordinals.len(), N_METRICS, "{family}");
            // A copy arrives in pieces, whose ends may leave a single row.
            let is_striped = kind == "blocks" && block.head.rows.len() > 1;
            assert_eq!(block.head.is_striped, is_striped, "{:?}", block.head.rows);
            n_cells += N_METRICS * block.head.rows.len();
        }
    }
    assert_eq!(n_cells, expected.len(), "{kind}");
    for times in [
        range(0, DAY),
        range(HOUR, 2 * HOUR),
        range(19 * HOUR, 23 * HOUR),
    ] {
        for matchers in [
            vec![],
            vec![Matcher::equal("id", "4")],
            vec![Matcher::equal("__name__", "m1")],
        ] {
            let mut wanted = expected.clone();
            wanted.retain(|(_, labels, time), _| {
                times.contains(at(*time)) && Matcher::all_match(&matchers, labels)
            });
            assert_eq!(samples(select(db, &matchers, times)), wanted, "{kind}");
            let pinned = db.select(&matchers, times).unwrap().pin().unwrap();
            let slices = pinned
                .read_only_copy(GroupKey::for_pushed(&pod("node")), None)
                .unwrap();
            let is_dense = |slice: &GroupSlice| {
                slice
                    .series
                    .iter()
                    .all(|series| series.rows.len() == slice.rows.len())
            };
            // The metrics of a container fill enough of the common rows to share them.
            assert!(matchers.is_empty() || slices.iter().all(is_dense), "{kind}");
            assert_eq!(samples(slices), wanted, "{kind}");
        }
    }
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn pushed_series_are_flushed_compacted_and_sealed_by_timeline() {
    let (db, all) = (open_with(&MemoryStore::new(), None, DAY), containers());
    let pushed = Vec::from_iter(
        all.iter()
            .map(|one| PushedSamples::floats(&one.labels, &one.samples)),
    );
    db.append_unordered(&pushed, &|_| head(0).stamp).unwrap();
    db.close().unwrap();
    check(&db, "segments");
    db.compact(at(DAY + HOUR)).unwrap();
    check(&db, "blocks");
    db.compact(at(2 * DAY)).unwrap();
    check(&db, "sealed");
    db.compact(at(5 * DAY)).unwrap();
    assert_eq!(volumes(&db), [(0, 4)]);
    check(&db, "sealed");
}

#[test]
fn imported_and_copied_series_are_stored_by_timeline() {
    let [source, copy] = [(); 2].map(|()| open_with(&MemoryStore::new(), None, DAY));
    source.store_history(containers()).unwrap();
    check(&source, "blocks");
    let export = source.export(model::Shard::all(), TimeRange::ALL).unwrap();
    copy.receive(export.map(Result::unwrap).collect(), &[], 0)
        .unwrap();
    check(&copy, "blocks");
    copy.compact(at(2 * DAY)).unwrap();
    check(&copy, "sealed");
}

#[test]
fn the_chunks_of_a_metric_lie_together_for_all_timelines() {
    let db = open_with(&MemoryStore::new(), None, DAY);
    db.store_history(containers()).unwrap();
    let reader = db.reader(ReadPurpose::Maintenance);
    let blocks = reader.blocks("blocks-0", GroupKey::for_pushed(&pod("node")));
    let mut chunks = BTreeMap::new();
    for block in blocks.unwrap() {
        chunks.extend((0..block.head.n_chunks()).map(|number| (block.chunk_key(number), number)));
    }
    assert_eq!(chunks.len(), 2 * (4 * 12 + 2));
    assert!(chunks.values().is_sorted());
}

#[test]
fn a_deletion_is_cleaned_from_striped_blocks() {
    let db = open_with(&MemoryStore::new(), None, DAY);
    db.store_history(containers()).unwrap();
    let (mut expected, times) = (all(&db), range(HOUR, 5 * HOUR));
    expected
        .retain(|(_, labels, time), _| labels.metric_name() != "m5" || !times.contains(at(*time)));
    delete(&db, &[Matcher::equal("__name__", "m5")], times, DAY);
    db.clean_tombstones().unwrap();
    assert_eq!(all(&db), expected);
    db.compact(at(2 * DAY)).unwrap();
    assert_eq!((volumes(&db), all(&db)), (vec![(0, 1)], expected));
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
}

#[test]
fn a_damaged_stripe_fails_only_the_queries_that_need_it() {
    let db = open_with(&MemoryStore::new(), None, DAY);
    db.store_history(containers()).unwrap();
    let (reader, group) = (
        db.reader(ReadPurpose::Maintenance),
        GroupKey::for_pushed(&pod("node")),
    );
    let mut batch = Batch::new();
    batch.put(
        "blocks-0",
        reader.blocks("blocks-0", group).unwrap()[0].chunk_key(1),
        *b"damaged",
    );
    db.families.write(batch).unwrap();
    let is_intact = |metric| {
        let selected = db.select(&[Matcher::equal("__name__", metric)], range(0, DAY));
        selected
            .unwrap()
            .pin()
            .is_ok_and(|pinned| pinned.read(group).is_ok())
    };
    assert_eq!([is_intact("m0"), is_intact("m5")], [true, false]);
    assert!(!db.verify().unwrap().problems.is_empty());
}
