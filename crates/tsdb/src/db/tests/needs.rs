//! Reads that leave out labels.
use model::{Labels, Matcher, TimeRange};
use store::MemoryStore;

use super::{GROUP, append, delete, head, open, series};
use crate::Needs;

#[test]
fn series_lose_other_labels_unless_something_depends_on_them() {
    let db = open(&MemoryStore::new(), 0);
    let zoned = |pod, zone| series("a", pod).with("zone", zone);
    let all = [
        zoned("1", "x"),
        zoned("2", "x"),
        zoned("3", "x").with("__unit__", "bytes"),
        zoned("4", "y"),
        zoned("5", ""),
    ];
    append(&db, head(10), &all.clone().map(|labels| (labels, 1.0))).unwrap();
    let read = || -> Vec<Labels> {
        let pinned = db.select(&[], TimeRange::ALL).unwrap().pin().unwrap();
        let group = pinned
            .open(
                GROUP,
                Needs {
                    labels: Some(&["zone"]),
                    ..Needs::default()
                },
                1,
            )
            .unwrap();
        let series = group
            .parts()
            .flat_map(|part| part.unwrap().into_owned().series);
        series.map(|series| series.labels).collect()
    };
    assert_eq!(
        read(),
        [
            zoned("", "x"),
            zoned("", "x"),
            all[2].clone(),
            zoned("", "y"),
            zoned("", "")
        ]
    );
    delete(&db, &[Matcher::equal("pod", "5")], TimeRange::ALL, 20);
    assert_eq!(read()[..4], all[..4]);
}
