//! Writes a history into the disks of stopped ingesters, as the rows that scrapes would have left.
//!
//! Scraping for days would take days. So each target is scraped once, which shows its group and the ingesters that store it. The earlier
//! rows then take the way of a repair, and become the same blocks as scraped rows.
use std::{collections::BTreeMap, fs, iter::successors, ops::Range, path::Path, sync::Arc, thread};

use anyhow::Context as _;
use column::Values;
use model::{
    GroupKey, GroupSlice, Labels, METRIC_NAME, Matcher, Millis, Outcome, Presence, RowHeader,
    SeriesSlice, SparseColumn, Stamp, TimeRange, Timestamp,
};
use tsdb::Tsdb;

use super::history::{History, SeriesPlan, split};
use crate::now;

/// The time of a block.
const PERIOD: Millis = Millis::from_seconds(2 * 3600);

/// The group of a target, and the indexes of the databases that store it.
struct Placement {
    group: GroupKey,
    stamp: Stamp,
    replicas: Vec<usize>,
}

/// Adds the rows with slots in `slots` to the ingesters in the directory `data`. Samples with a timestamp before `since` are left out.
pub(super) fn write(
    history: &History,
    since: Timestamp,
    slots: Range<Timestamp>,
    data: &Path,
) -> anyhow::Result<()> {
    let databases = open_ingesters(data)?;
    let placements = placements(&databases)?;
    for period in split(slots, PERIOD) {
        let mut by_target: BTreeMap<Labels, Vec<SeriesPlan>> = BTreeMap::new();
        for plan in history
            .plans(&period)
            .into_iter()
            .filter(|plan| !plan.is_recorded)
        {
            by_target
                .entry(target_of(&plan.labels))
                .or_default()
                .push(plan);
        }
        let write_share = |share: usize| {
            for (target, plans) in by_target.iter().skip(share).step_by(2) {
                let placement = placements
                    .get(target)
                    .with_context(|| format!("{target} was never scraped"))?;
                let slice = rows(placement, plans, since, &period);
                for replica in &placement.replicas {
                    databases[*replica].receive(vec![slice.clone()], &[], 0)?;
                }
            }
            anyhow::Ok(())
        };
        // One thread generates rows while the other one encodes them.
        thread::scope(|scope| {
            let other = scope.spawn(|| write_share(1));
            write_share(0).and(other.join().expect("writing does not panic"))
        })?;
    }
    Ok(databases.iter().try_for_each(Tsdb::close)?)
}

fn open_ingesters(data: &Path) -> anyhow::Result<Vec<Tsdb>> {
    let mut databases = Vec::new();
    for entry in fs::read_dir(data)? {
        let entry = entry?;
        if entry.path().is_dir() && entry.file_name().to_string_lossy().starts_with("ingester") {
            let store = kv::Db::open(&entry.path(), kv::Tuning::default())?;
            databases.push(Tsdb::open(
                Arc::new(store),
                tsdb::Options {
                    retention: None,
                    ..tsdb::Options::default()
                },
                now(),
            )?);
        }
    }
    Ok(databases)
}

fn target_of(series: &Labels) -> Labels {
    series.filtered(|name| ["job", "instance", "metrics_path"].contains(&name))
}

fn placements(databases: &[Tsdb]) -> anyhow::Result<BTreeMap<Labels, Placement>> {
    let mut all = BTreeMap::new();
    for (index, db) in databases.iter().enumerate() {
        for slice in db.select(&[Matcher::equal(METRIC_NAME, "up")], TimeRange::ALL)? {
            let slice = slice?;
            let new = Placement {
                group: slice.group,
                stamp: Stamp {
                    outcome: Outcome::Success,
                    ..slice.rows[0].stamp
                },
                replicas: Vec::new(),
            };
            all.entry(target_of(&slice.series[0].labels))
                .or_insert(new)
                .replicas
                .push(index);
        }
    }
    Ok(all)
}

/// Returns the scrapes of one target in `period`.
fn rows(
    placement: &Placement,
    plans: &[SeriesPlan],
    since: Timestamp,
    period: &Range<Timestamp>,
) -> GroupSlice {
    let slots = successors(Some(plans[0].first_slot(period.start)), |slot| {
        Some(*slot + plans[0].interval)
    });
    let slots = Vec::from_iter(slots.take_while(|slot| *slot < period.end));
    let column = |SeriesPlan { labels, signal, .. }: &SeriesPlan| {
        let living = (0..)
            .zip(&slots)
            .filter(|(_, slot)| signal.life.as_ref().is_none_or(|life| life.contains(slot)));
        let samples = living.map(|(row, slot)| {
            (
                row,
                signal.housekeeping.map_or(*slot, |times| times.last(*slot)),
            )
        });
        let (rows, times): (Presence, Vec<Timestamp>) = samples
            .filter(|(_, at)| since <= *at)
            .unzip::<u32, _, _, _>();
        (!times.is_empty()).then(|| SeriesSlice {
            labels: labels.clone(),
            rows,
            values: Values::packed(&Vec::from_iter(times.iter().map(|at| signal.value(*at)))),
            times: if signal.housekeeping.is_some() {
                times
            } else {
                Vec::new()
            },
            histograms: SparseColumn::new(),
            starts: SparseColumn::new(),
            omitted: SparseColumn::new(),
        })
    };
    GroupSlice {
        group: placement.group,
        series: plans.iter().filter_map(column).collect(),
        rows: slots
            .iter()
            .map(|&slot| RowHeader {
                slot,
                at: slot,
                stamp: placement.stamp,
            })
            .collect(),
    }
}
