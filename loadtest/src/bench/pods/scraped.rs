//! Appends the history to the disk of a stopped ingester, scrape by scrape, with the maintenance that is due meanwhile.
use std::{path::Path, sync::Arc};

use anyhow::Context as _;
use coverage::ShardSet;
use model::{GroupKey, NodeId, Outcome, RowHeader, Stamp, TimestampRules};
use store::Store as _;
use tsdb::{Options, RowValues, SeriesOrdinals, Tsdb};

use super::history::{History, INTERVAL, Pod};

/// The stamp of all scrapes.
const STAMP: Stamp = Stamp {
    outcome: Outcome::Success,
    epoch: 1,
    rank: 0,
    node: NodeId(1),
    timestamps: TimestampRules::NONE,
};

/// The pod of a seat, with its group and its series unless another ingester has them.
struct Target {
    pod: Pod,
    stored: Option<(GroupKey, SeriesOrdinals)>,
}

/// Gives the ingester in the directory `disk` the pods of its shards.
pub(super) fn write(history: &History, disk: &Path) -> anyhow::Result<()> {
    let store = kv::Db::open(disk, kv::Tuning::default())?;
    let shards = store.get("assignment", b"shards")?;
    let shards = ShardSet::decode(&shards.context("the ingester has no shards")?)?;
    let db = Tsdb::open(Arc::new(store), Options::default(), history.start)?;
    let target = |pod: Pod| {
        let group = GroupKey::for_target(pod.id());
        let define = || (group, db.define(group, &history.labels(pod)));
        Target {
            pod,
            stored: shards.contains(group.shard()).then(define),
        }
    };

    let mut now = history.start;
    let first = |seat| target(history.pod(seat, history.slot(seat, history.start)));
    let mut targets = Vec::from_iter((0..history.n_seats).map(first));
    while now < history.end() {
        for (seat, current) in (0..).zip(&mut targets) {
            let slot = history.slot(seat, now);
            let header = |outcome| RowHeader {
                slot,
                at: slot,
                stamp: Stamp { outcome, ..STAMP },
            };
            if slot == current.pod.ended {
                if let Some((group, series)) = &current.stored {
                    db.append(
                        *group,
                        header(Outcome::End),
                        &RowValues::new(series.dictionary),
                    )?;
                }
                *current = target(history.pod(seat, slot));
            }
            if let Some((group, series)) = &current.stored {
                let mut values = RowValues::new(series.dictionary);
                for (index, ordinal) in series.ordinals.iter().enumerate() {
                    values.set(*ordinal, current.pod.value(index, slot), None);
                }
                db.append(*group, header(Outcome::Success), &values)?;
            }
        }
        now = now + INTERVAL;
        while db.maintain(now)?.has_more {}
    }
    Ok(db.close()?)
}
