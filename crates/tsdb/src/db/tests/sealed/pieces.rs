//! A day of a large group moves in pieces.
use model::Shard;

use super::*;

/// Returns a database with 600 rows of 40 series, of which one is replaced every 20 rows.
fn churning() -> Tsdb {
    let db = open_with(&MemoryStore::new(), None, DAY);
    for row in 0..600 {
        let sample = |pod: i64| (series("m", &pod.to_string()), (row * pod) as f64);
        append(
            &db,
            head(row * 60_000),
            &Vec::from_iter((row / 20..row / 20 + 40).map(sample)),
        )
        .unwrap();
    }
    db.compact(at(DAY)).unwrap();
    db
}

fn export(db: &Tsdb) -> Vec<GroupSlice> {
    db.export(Shard::all(), TimeRange::ALL)
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

#[test]
fn a_day_is_copied_in_pieces_that_share_a_dictionary() {
    let source = churning();
    for (now, pieces_per_call) in [(DAY, 1), (2 * DAY, 3)] {
        source.compact(at(now)).unwrap();
        let (pieces, copy) = (export(&source), open_with(&MemoryStore::new(), None, DAY));
        assert!(pieces.iter().all(|piece| piece.rows.len() < 100));
        for some in pieces.chunks(pieces_per_call) {
            copy.receive(some.to_vec(), &[], 0).unwrap();
        }
        assert_eq!(all(&copy), all(&source));
        let report = copy.verify().unwrap();
        assert_eq!((report.n_indexed, report.problems), (69, vec![]));
    }
}

#[test]
fn a_query_does_not_see_rows_with_series_that_joined_a_dictionary_after_it_began() {
    let (pieces, copy) = (
        export(&churning()),
        open_with(&MemoryStore::new(), None, DAY),
    );
    copy.receive(pieces[..1].to_vec(), &[], 0).unwrap();
    let mut selection = copy.select(&[], TimeRange::ALL).unwrap();
    copy.receive(pieces[1..].to_vec(), &[], 0).unwrap();
    assert_eq!(selection.next().unwrap().unwrap().rows, pieces[0].rows);
}

#[test]
fn a_damaged_dictionary_gets_no_further_series() {
    let store = MemoryStore::new();
    let (pieces, copy) = (export(&churning()), open_with(&store, None, DAY));
    copy.receive(pieces[..2].to_vec(), &[], 0).unwrap();
    let (key, _) = store
        .last("series-0", KeyRange::prefix(&GROUP.0.to_be_bytes()))
        .unwrap()
        .unwrap();
    let mut batch = Batch::new();
    batch.put("series-0", key.clone(), "garbage");
    store.write(batch).unwrap();
    copy.receive(pieces[2..3].to_vec(), &[], 0).unwrap();
    assert_eq!(store.get("series-0", &key).unwrap().unwrap(), b"garbage");
}

#[test]
fn pieces_of_native_histograms_have_fewer_rows_than_those_of_floats() {
    let longest_piece = |as_histograms: bool| {
        let db = open_with(&MemoryStore::new(), None, DAY);
        let times = (0..600).map(|row| at(row * 60_000));
        let mut one = model::Series::from_samples(pod("a"), Vec::new());
        if as_histograms {
            let histogram = Arc::new(model::Histogram::default());
            one.histograms
                .extend(times.map(|at| model::HistogramSample {
                    at,
                    histogram: Arc::clone(&histogram),
                }));
        } else {
            one.samples
                .extend(times.map(|at| Sample { at, value: 1.0 }));
        }
        db.store_history(vec![one]).unwrap();
        db.compact(at(2 * DAY)).unwrap();
        let lengths = Vec::from_iter(export(&db).iter().map(|piece| piece.rows.len()));
        assert_eq!(lengths.iter().sum::<usize>(), 600);
        lengths.into_iter().max().unwrap()
    };
    assert!(5 * longest_piece(true) < longest_piece(false));
}

#[test]
fn a_day_is_not_sealed_between_the_pieces_of_a_transfer() {
    let (pieces, copy) = (
        export(&churning()),
        open_with(&MemoryStore::new(), None, 2 * DAY),
    );
    let transfer = copy.open_transfer();
    copy.receive(pieces[..1].to_vec(), &[], 0).unwrap();
    settle(&copy, 2 * DAY);
    assert_eq!(volumes(&copy), []);
    drop(transfer);
    settle(&copy, 2 * DAY + 60_000);
    assert_eq!(volumes(&copy), [(0, 1)]);
}

#[test]
fn work_on_a_large_group_waits_for_its_turn_and_that_on_a_small_one_does_not() {
    let (db, small) = (
        churning(),
        select(&churning(), &[Matcher::equal("pod", "1")], TimeRange::ALL),
    );
    let (pieces, copy) = (export(&db), open_with(&MemoryStore::new(), None, DAY));
    let turns = [&db, &copy].map(|db| db.turns.for_group(usize::MAX));
    copy.receive(small, &[], 0).unwrap();
    let (done, n_done) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(|| done.send(!export(&db).is_empty()));
        scope.spawn(|| done.send(db.compact(at(2 * DAY)).is_ok()));
        scope.spawn(|| done.send(copy.receive(pieces, &[], 0).is_ok()));
        let early = n_done.recv_timeout(std::time::Duration::from_secs(2));
        drop(turns);
        assert!(early.is_err());
    });
    assert_eq!(Vec::from_iter(n_done.try_iter()), [true; 3]);
}
