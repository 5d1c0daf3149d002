//! Finds the series in memory whose samples are all compacted or deleted, so that label queries list them only for their periods.
//!
//! A dictionary keeps a vanished series until most of its series are unused, which takes days for kube-state-metrics.
use model::GroupKey;
use roaring::RoaringBitmap;

use crate::{
    block::OrdinalSet,
    db::{
        Tsdb,
        read::store_reader::ReadPurpose,
        state::{head::Head, stored_block::StoredBlock},
    },
    dictionary::Dictionary,
    error::TsdbError,
    keys::FamilyKind,
    row::DictionaryId,
};

impl Tsdb {
    /// Marks the series that have no sample in the head or in a segment. The caller holds the lock of maintenance.
    pub(crate) fn mark_dormant(&self) -> Result<(), TsdbError> {
        for group in self.head.all_groups() {
            let group = &mut *group.lock();
            for dictionary in &mut group.dictionaries {
                let rows = group.rows.iter().rev().map(|row| &row.values);
                let rows = rows.filter(|row| row.dictionary() == dictionary.id);
                let absent = absent(dictionary, |ordinal| {
                    rows.clone().any(|row| row.has(ordinal))
                });
                let dormant = without_segments(self, group.key, dictionary.id, absent)?;
                set(&self.head, dictionary, dormant);
            }
        }
        for group in self.head.all_pushed_groups() {
            let group = &mut *group.lock();
            for page in &mut group.pages {
                let absent = absent(&page.dictionary, |ordinal| page.head.has(ordinal));
                let dormant = without_segments(self, group.key, page.dictionary.id, absent)?;
                set(&self.head, &mut page.dictionary, dormant);
            }
        }
        Ok(())
    }
}

/// Removes the marks of the series that have a new sample. The caller holds the lock of their group.
pub(crate) fn wake(head: &Head, dictionary: &mut Dictionary, has_sample: impl Fn(usize) -> bool) {
    let is_awake = |ordinal: &u32| has_sample(*ordinal as usize);
    if dictionary.dormant.iter().any(|ordinal| is_awake(&ordinal)) {
        let rest = dictionary.dormant.iter().filter(|o| !is_awake(o)).collect();
        set(head, dictionary, rest);
    }
}

fn set(head: &Head, dictionary: &mut Dictionary, dormant: RoaringBitmap) {
    if dictionary.dormant != dormant {
        let changed = &dictionary.dormant ^ &dormant;
        let ids =
            RoaringBitmap::from_iter(changed.iter().map(|o| dictionary.series_ids[o as usize]));
        head.index.write().dormant ^= ids;
        dictionary.dormant = dormant;
    }
}

fn absent(dictionary: &Dictionary, is_present: impl Fn(usize) -> bool) -> RoaringBitmap {
    (0..dictionary.series_ids.len() as u32)
        .filter(|o| !is_present(*o as usize))
        .collect()
}

/// Returns those `ordinals` of a dictionary that certainly have no sample in a segment.
fn without_segments(
    db: &Tsdb,
    group: GroupKey,
    dictionary: DictionaryId,
    mut ordinals: RoaringBitmap,
) -> Result<RoaringBitmap, TsdbError> {
    let reader = db.reader(ReadPurpose::Maintenance);
    for period in db.families.spans(FamilyKind::Segments).into_iter().rev() {
        if ordinals.is_empty() {
            break;
        }
        for StoredBlock { id, head, .. } in
            reader.blocks(&FamilyKind::Segments.family(period), group)?
        {
            if id.dictionary == dictionary && !ordinals.is_empty() {
                let wanted = OrdinalSet::from(&ordinals);
                ordinals -= RoaringBitmap::from_iter(head.listed().filter(|o| wanted.contains(*o)));
            }
        }
    }
    if reader.n_skipped() > 0 {
        ordinals.clear();
    }
    Ok(ordinals)
}

#[cfg(test)]
mod tests {
    use model::{Matcher, Sample, SeriesQuery};
    use store::MemoryStore;

    use super::*;
    use crate::{
        PushedSamples,
        db::tests::{append, at, head, open, series},
    };

    const HOUR: i64 = 3_600_000;

    fn write(db: &Tsdb, time: i64, pods: &[&str]) {
        append(
            db,
            head(time),
            &Vec::from_iter(pods.iter().map(|pod| (series("scraped", pod), 1.0))),
        )
        .unwrap();
        for pod in pods {
            let (labels, samples) = (
                series("pushed", pod),
                [Sample {
                    at: at(time),
                    value: 1.0,
                }],
            );
            db.append_pushed(&[PushedSamples::floats(&labels, &samples)], &|_| {
                head(time).stamp
            })
            .unwrap();
        }
    }

    fn assert_pods(db: &Tsdb, hour: i64, expected: &[&str]) {
        let of = |name| vec![vec![Matcher::equal("__name__", name)]];
        for (selectors, n_metrics) in [(of("scraped"), 1), (of("pushed"), 1), (Vec::new(), 2)] {
            let query = SeriesQuery {
                selectors,
                range: model::TimeRange::at(at(hour * HOUR)),
                limit: None,
            };
            assert_eq!(
                db.label_values("pod", &query).unwrap(),
                expected,
                "{query:?}"
            );
            assert_eq!(
                db.series(&query).unwrap().len(),
                n_metrics * expected.len(),
                "{query:?}"
            );
        }
    }

    #[test]
    fn a_vanished_series_of_a_living_group_is_listed_only_for_its_periods() {
        let (store, all) = (MemoryStore::new(), ["a", "b", "c", "gone"]);
        let db = open(&store, 0);
        for time in (0..=7 * HOUR).step_by(60_000) {
            write(&db, time, if time <= HOUR { &all } else { &all[..3] });
            db.maintain(at(time)).unwrap();
        }
        assert_pods(&db, 1, &all);
        assert_pods(&db, 7, &all[..3]);
        write(&db, 7 * HOUR + 1, &all);
        assert_pods(&db, 7, &all);
    }
}
