//! Label values are the same from the label sets of a few series as from the postings of all values.
use super::*;

const DAY: i64 = 86_400_000;

#[test]
fn narrow_and_wide_selections_have_the_values_of_their_series() {
    let db = open(&MemoryStore::new(), 0);
    let pod = |i: u32| series("a", &i.to_string()).with("namespace", &(i % 10).to_string());
    let mut page = Vec::from_iter((0..100).map(|i| (pod(i), 1.0)));
    page.push((series("a", "").with("namespace", "7"), 1.0));
    append(&db, head(10), &page).unwrap();

    // In memory, in the index of a day, and in a volume.
    for now in [10, DAY / 2, 2 * DAY] {
        db.compact(at(now)).unwrap();
        for (name, value, n_pods) in [
            ("namespace", "7", 10),
            ("__name__", "a", 100),
            ("pod", "x", 0),
        ] {
            let mut query = SeriesQuery {
                selectors: vec![vec![Matcher::equal(name, value)]],
                range: TimeRange::between(at(0), at(20)),
                limit: None,
            };
            let series = db.series(&query).unwrap();
            let expected = Vec::from_iter(BTreeSet::from_iter(
                series.iter().filter_map(|s| s.get("pod")),
            ));
            assert_eq!(expected.len(), n_pods);
            assert_eq!(db.label_values("pod", &query).unwrap(), expected);
            query.limit = Some(3);
            assert_eq!(
                db.label_values("pod", &query).unwrap(),
                expected[..n_pods.min(3)]
            );
        }
    }
}
