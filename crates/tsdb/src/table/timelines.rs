//! Timelines: the series of a pushed group that have the same timestamps, such as those of one container in cAdvisor.
//!
//! A table has a row for each time of any of its series. So each timeline gets blocks of its own, in which its columns are as dense as
//! scraped ones. Readers unite all blocks of a group, so the division affects only space and time.
use std::collections::BTreeMap;

use foldhash::{HashMap, HashSet};
use model::{DynSort as _, Presence, RowHeader, Timestamp};

use super::{Column, Table};

/// The number of times by which a column is recognized. Most of them must agree, since timelines have single times in common by chance.
const N_PROBES: usize = 5;
/// A column with fewer samples is no evidence that two timelines are the same.
const MIN_EVIDENCE: usize = 3;
/// Timelines with fewer samples share a block, whose key and head would outweigh them.
const MIN_SAMPLES: usize = if cfg!(test) { 2 } else { 256 };

/// Some series, and the times of all their samples. Both ascend.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Timeline {
    pub(crate) series: Vec<usize>,
    pub(crate) slots: Vec<Timestamp>,
}

/// Finds the timelines of numbered series, from their columns in any number of tables.
pub(crate) struct TimelineFinder {
    /// A forest of the series with a tree for each timeline.
    parents: Vec<usize>,
    n_samples: Vec<usize>,
    /// For each time, a series of the first timeline that had it.
    owners: HashMap<Timestamp, usize>,
    /// The same for the other timelines with that time.
    coincidences: HashSet<(Timestamp, usize)>,
}

impl Timeline {
    fn unite(parts: Vec<Self>) -> Self {
        let mut all = Self::default();
        for part in parts {
            all.series.extend(part.series);
            all.slots.extend(part.slots);
        }
        all.series.sort_unstable();
        all.slots.sort_unstable();
        all.slots.dedup();
        all
    }
}

impl TimelineFinder {
    pub(crate) fn new(n_series: usize) -> Self {
        Self {
            parents: (0..n_series).collect(),
            n_samples: vec![0; n_series],
            owners: HashMap::default(),
            coincidences: HashSet::default(),
        }
    }

    /// Adds the `columns` of a table with `rows`, each with the number of its series.
    pub(crate) fn add<'c>(
        &mut self,
        rows: &[RowHeader],
        columns: impl Iterator<Item = (usize, &'c Presence)>,
    ) {
        let mut recorded_for = vec![usize::MAX; rows.len()];
        let mut previous = None;
        for (series, present) in columns {
            let mut timeline = self.root(series);
            if previous != Some((timeline, present)) {
                if (self.n_samples[series] == 0 || present.len() >= MIN_EVIDENCE)
                    && let Some(known) = self.recognize(rows, present)
                {
                    self.parents[timeline] = known;
                    timeline = known;
                }
                for row in present.iter().map(|row| row as usize) {
                    if std::mem::replace(&mut recorded_for[row], timeline) != timeline {
                        self.record(rows[row].slot, timeline);
                    }
                }
            }
            self.n_samples[series] += present.len();
            previous = Some((timeline, present));
        }
    }

    /// Returns the timelines of the series that have samples.
    pub(crate) fn finish(mut self) -> Vec<Timeline> {
        let mut by_root: HashMap<usize, Timeline> = HashMap::default();
        for series in 0..self.parents.len() {
            by_root
                .entry(self.root(series))
                .or_default()
                .series
                .push(series);
        }
        let owners = std::mem::take(&mut self.owners).into_iter();
        for (slot, series) in owners.chain(std::mem::take(&mut self.coincidences)) {
            by_root
                .entry(self.root(series))
                .or_default()
                .slots
                .push(slot);
        }
        let mut found: Vec<Timeline> = by_root
            .into_values()
            .filter(|one| !one.slots.is_empty())
            .collect();
        found.dyn_sort_by_key(|timeline| timeline.series[0]);
        let (mut pools, mut small, mut n_small) = (Vec::new(), Vec::new(), 0);
        for timeline in found {
            let n_samples: usize = timeline
                .series
                .iter()
                .map(|series| self.n_samples[*series])
                .sum();
            if n_samples >= MIN_SAMPLES {
                pools.push(vec![timeline]);
                continue;
            }
            small.push(timeline);
            n_small += n_samples;
            if n_small >= MIN_SAMPLES {
                pools.push(std::mem::take(&mut small));
                n_small = 0;
            }
        }
        pools.extend((!small.is_empty()).then_some(small));
        pools.into_iter().map(Timeline::unite).collect()
    }

    fn root(&mut self, mut series: usize) -> usize {
        while self.parents[series] != series {
            self.parents[series] = self.parents[self.parents[series]];
            series = self.parents[series];
        }
        series
    }

    /// Returns the timeline that has most of the times of a column.
    fn recognize(&mut self, rows: &[RowHeader], present: &Presence) -> Option<usize> {
        let votes: [Option<usize>; N_PROBES] = std::array::from_fn(|probe| {
            let row = present.get(present.len() * probe / N_PROBES)?;
            let owner = *self.owners.get(&rows[row as usize].slot)?;
            Some(self.root(owner))
        });
        let has_majority =
            |one: &usize| 2 * votes.iter().filter(|vote| **vote == Some(*one)).count() > N_PROBES;
        votes.into_iter().flatten().find(has_majority)
    }

    fn record(&mut self, slot: Timestamp, timeline: usize) {
        let owner = *self.owners.entry(slot).or_insert(timeline);
        if self.root(owner) != timeline {
            self.coincidences.insert((slot, timeline));
        }
    }
}

/// Returns the timelines of the `columns` of one table, or `None` if these seldom skip rows anyway.
pub(crate) fn find<'c>(
    rows: &[RowHeader],
    columns: impl Iterator<Item = &'c Column> + Clone,
) -> Option<Vec<Timeline>> {
    let presences = columns.map(|column| &column.rows);
    let n_gaps: usize = presences
        .clone()
        .map(|rows| rows.runs().count().saturating_sub(1))
        .sum();
    (4 * n_gaps > presences.clone().map(Presence::len).sum()).then(|| {
        let mut finder = TimelineFinder::new(presences.clone().count());
        finder.add(rows, presences.enumerate());
        finder.finish()
    })
}

/// Divides the rows and columns of `table` by timeline. The results strictly ascend by their last time, which tells the keys of their
/// blocks apart.
pub(crate) fn split(mut table: Table) -> Vec<Table> {
    let Some(timelines) = find(&table.rows, table.columns.iter()) else {
        return vec![table];
    };
    let mut by_end: BTreeMap<Option<Timestamp>, Vec<Timeline>> = BTreeMap::new();
    for timeline in timelines {
        by_end
            .entry(timeline.slots.last().copied())
            .or_default()
            .push(timeline);
    }
    let part = |Timeline { series, slots }| {
        let columns = series
            .iter()
            .map(|i| std::mem::take(&mut table.columns[*i]));
        restrict(&table.rows, &slots, columns.collect())
    };
    by_end
        .into_values()
        .map(Timeline::unite)
        .map(part)
        .collect()
}

/// Returns the indexes of the `rows` that have one of the ascending `slots`.
pub(crate) fn rows_of(rows: &[RowHeader], slots: &[Timestamp]) -> Vec<usize> {
    let n_before =
        slots.partition_point(|slot| rows.first().is_some_and(|first| *slot < first.slot));
    let (mut found, mut next) = (Vec::new(), 0);
    for slot in &slots[n_before..] {
        match rows.get(next) {
            None => break,
            Some(row) if row.slot < *slot => {
                next += rows[next..].partition_point(|row| row.slot < *slot)
            }
            Some(_) => {}
        }
        if rows.get(next).is_some_and(|row| row.slot == *slot) {
            found.push(next);
            next += 1;
        }
    }
    found
}

/// Returns the table of the `rows` that have one of `slots`. Between the first and the last of these, `columns` have no other rows.
pub(crate) fn restrict(rows: &[RowHeader], slots: &[Timestamp], mut columns: Vec<Column>) -> Table {
    let kept = rows_of(rows, slots);
    let (Some(&first), Some(&last)) = (kept.first(), kept.last()) else {
        return Table::default();
    };
    if last - first < kept.len() {
        return Table::cropped(rows[first..=last].to_vec(), first as u32, columns);
    }
    for column in &mut columns {
        column.crop(first as u32..last as u32 + 1);
        let mut places = kept.iter().zip(0u32..);
        let place = |row: u32| {
            places
                .find(|(old, _)| **old == row as usize)
                .expect("a timeline has all times of its series")
                .1
        };
        column.rows = column.rows.iter().map(place).collect();
    }
    columns.retain(|column| !column.rows.is_empty());
    Table {
        rows: kept.into_iter().map(|row| rows[row]).collect(),
        columns,
        ..Table::default()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use model::Stamp;
    use proptest::prelude::*;

    use super::*;
    use crate::row::{OWN_TIME, Ordinal};

    /// Returns a table whose values are their times.
    fn table(series: &[Vec<i64>]) -> Table {
        let times = Vec::from_iter(BTreeSet::from_iter(series.concat()));
        let column = |(own, ordinal): (&Vec<i64>, u32)| {
            let mut column = Column::new(Ordinal(ordinal));
            for time in own {
                column.push(
                    times.binary_search(time).unwrap() as u32,
                    *time as f64,
                    OWN_TIME,
                );
            }
            column
        };
        let header = |at| RowHeader {
            slot: at,
            at,
            stamp: Stamp::HISTORY,
        };
        Table {
            columns: series.iter().zip(0..).map(column).collect(),
            rows: times
                .iter()
                .copied()
                .map(Timestamp::from_millis)
                .map(header)
                .collect(),
            ..Table::default()
        }
    }

    #[test]
    fn series_with_the_same_times_share_a_table_despite_coincidences_and_late_starts() {
        let a = vec![10, 20, 30, 40, 50, 60];
        let b = vec![13, 24, 30, 42, 55, 61];
        let parts = split(table(&[a.clone(), b.clone(), a[2..].to_vec(), b, a]));
        let shape = |part: &Table| {
            (
                part.rows.len(),
                Vec::from_iter(part.columns.iter().map(|c| c.ordinal.0)),
            )
        };
        assert_eq!(
            Vec::from_iter(parts.iter().map(shape)),
            [(6, vec![0, 2, 4]), (6, vec![1, 3])]
        );
    }

    #[test]
    fn a_new_series_that_is_seen_first_joins_the_others() {
        let mut finder = TimelineFinder::new(2);
        for (series, times) in [(0, vec![1, 2, 3]), (1, vec![4, 5, 6]), (0, vec![4, 5, 6])] {
            let table = table(&[times]);
            finder.add(&table.rows, [(series, &table.columns[0].rows)].into_iter());
        }
        let slots = (1..=6).map(Timestamp::from_millis).collect();
        assert_eq!(
            finder.finish(),
            [Timeline {
                series: vec![0, 1],
                slots
            }]
        );
    }

    proptest! {
        #[test]
        fn splitting_keeps_every_sample(series in prop::collection::vec(prop::collection::btree_set(0..40_i64, 1..12), 1..10)) {
            let series = Vec::from_iter(series.into_iter().map(Vec::from_iter));
            let parts = split(table(&series));
            prop_assert!(parts.iter().map(|part| part.rows.last().unwrap().slot).is_sorted_by(|a, b| a < b));
            let mut found = vec![Vec::new(); series.len()];
            for part in &parts {
                for column in &part.columns {
                    for (row, value) in column.rows.iter().zip(column.values.tail()) {
                        prop_assert_eq!(part.rows[row as usize].slot.as_millis(), *value as i64);
                        found[column.ordinal.0 as usize].push(*value as i64);
                    }
                }
            }
            prop_assert_eq!(found, series);
        }
    }
}
