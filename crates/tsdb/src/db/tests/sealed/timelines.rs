//! Series with times of their own get dense blocks, by whichever way they come.
use model::Series;

use super::*;
use crate::db::read::store_reader::ReadPurpose;

/// Returns three metrics of five containers with a sample every ten minutes. The last container lives for some hours of the evening.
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
    (0..15).map(|i| (i / 5, i % 5)).map(series).collect()
}

/// Checks that each block in the families of `kind` has the three series of a container in all its rows, and that reads find all samples.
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
            assert_eq!(block.head.ordinals.len(), 3, "{family}");
            n_cells += 3 * block.head.rows.len();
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
            assert!(slices.iter().all(is_dense), "{kind}");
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
