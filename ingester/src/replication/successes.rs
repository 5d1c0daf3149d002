//! Replaces failed scrapes with the successful ones that other ingesters have for the same slots.
//!
//! A failure covers its slot like any row, so repair does not replace it, and the success would keep a single copy.
//! Each ingester therefore compares its failures with the others in [`rounds`], and a leaver insists on that in its [`handover`].
pub(super) mod handover;
mod ledger;
pub(crate) mod rounds;

use std::time::Duration;

use coverage::{ShardSet, Transfer};
use model::{GroupKey, Millis, NodeId, TimeRange, Timestamp};
use proto::{
    WireError,
    v1::{self, scrapes_client::ScrapesClient},
};
use runtime::TracedChannel;
use tokio::time::timeout;
use tonic::Status;
use tsdb::{FailedSlots, Tsdb, TsdbError};

use super::{Replica, last_rows::client_of, transfer};
use crate::error::status;

const DAY: Millis = Millis::from_seconds(86_400);
/// The most targets that are compared at once.
const PAGE: usize = 1024;
/// How long another ingester may take to read the headers of a page of targets.
const ANSWER_TIME: Duration = Duration::from_secs(60);
/// How long it may take to copy a day of these targets.
const TRANSFER_TIME: Duration = Duration::from_secs(900);

/// Copies those of `groups` for which `source` may have a success in place of an own failure. `slots` has at most a day.
///
/// Returns the last slot for which `source` will get no further success.
pub(crate) async fn take(
    replica: &Replica,
    source: &v1::Member,
    groups: &[GroupKey],
    slots: TimeRange,
) -> Result<Timestamp, Status> {
    let failures = own_failures(replica, groups, slots).await?;
    if failures.is_empty() {
        return Ok(slots.end());
    }

    let from = NodeId(source.node);
    let request = v1::SuccessesRequest {
        failures: failures.iter().map(failed_slots_message).collect(),
    };
    let mut client = client(replica, source)?;
    let call = client.successes(cluster::request_for(from, 0, request));
    let answer = within(ANSWER_TIME, call).await?.into_inner();

    let is_offered = |failed: &&FailedSlots| answer.groups.contains(&failed.group.0);
    let offered = Vec::from_iter(failures.iter().filter(is_offered));
    if let Some(failed) = offered.iter().map(|one| one.slots).reduce(TimeRange::union) {
        let rows = Transfer {
            from,
            shards: ShardSet::from_iter(offered.iter().map(|one| one.group.shard())),
            range: failed.start()..failed.end() + Millis::new(1),
        };
        let copied = within(TRANSFER_TIME, transfer::copy(replica, &rows, source)).await;
        copied.inspect_err(|_| {
            replica.metrics.transfer_failures.inc();
        })?;
    }
    Ok(Timestamp::from_millis(answer.watermark_millis).min(slots.end()))
}

/// Names the groups for which this ingester may have a success in place of a failure in `request`.
pub(crate) async fn offer(
    replica: &Replica,
    request: v1::SuccessesRequest,
) -> Result<v1::SuccessesResponse, Status> {
    let theirs = request.failures.into_iter().map(failed_slots);
    let theirs = theirs.collect::<Result<Vec<_>, _>>()?;

    // Before the rows, so that none is stored in between.
    let watermark = replica.storage.coverage().known().watermark;
    let find = move |db: &Tsdb| {
        let mut groups = Vec::new();
        for failed in theirs {
            if db.may_replace(failed)? {
                groups.push(failed.group.0);
            }
        }
        Ok(groups)
    };
    Ok(v1::SuccessesResponse {
        groups: read(replica, find).await?,
        watermark_millis: watermark.as_millis(),
    })
}

/// Describes the failed scrapes of `groups` in `slots`.
async fn own_failures(
    replica: &Replica,
    groups: &[GroupKey],
    slots: TimeRange,
) -> Result<Vec<FailedSlots>, Status> {
    let groups = groups.to_vec();
    let describe = move |db: &Tsdb| {
        let each = groups.iter().map(|group| db.failed_slots(*group, slots));
        each.filter_map(Result::transpose).collect()
    };
    read(replica, describe).await
}

/// Returns the slots from `start` to the end of its UTC day, but none after `last`.
fn rest_of_day(start: Timestamp, last: Timestamp) -> Option<TimeRange> {
    let end_of_day = start.floor(DAY) + DAY - Millis::new(1);
    TimeRange::new(start, end_of_day.min(last)).ok()
}

/// Returns the time before which there are no rows, if there are any.
fn first_stored(db: &Tsdb) -> Option<Timestamp> {
    db.first_day().map(|day| day.max(db.first_kept()))
}

async fn read<T: Send + 'static>(
    replica: &Replica,
    work: impl FnOnce(&Tsdb) -> Result<T, TsdbError> + Send + 'static,
) -> Result<T, Status> {
    let found = replica.storage.in_background(work).await;
    found.map_err(|error| status(&error))
}

fn client(replica: &Replica, member: &v1::Member) -> Result<ScrapesClient<TracedChannel>, Status> {
    client_of(replica, member)
        .ok_or_else(|| Status::unavailable("the other ingester has no valid address"))
}

async fn within<T>(
    time: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let answer = timeout(time, call).await;
    answer.map_err(|_| Status::deadline_exceeded("no answer in time"))?
}

fn failed_slots_message(failed: &FailedSlots) -> v1::FailedSlots {
    v1::FailedSlots {
        group: failed.group.0,
        slots: Some(failed.slots.into()),
        digest: failed.digest,
    }
}

fn failed_slots(message: v1::FailedSlots) -> Result<FailedSlots, WireError> {
    let slots = message.slots.ok_or(WireError::Missing("a time range"))?;
    Ok(FailedSlots {
        group: GroupKey(message.group),
        slots: slots.try_into()?,
        digest: message.digest,
    })
}
