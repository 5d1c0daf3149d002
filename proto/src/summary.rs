//! Converts summaries of groups and of changes to and from messages.
use model::{
    Changes, DataVersion, GroupContent, GroupKey, GroupSummary, InstanceHash, LabelSetHash, Millis,
    RowRun, Timestamp,
};

use crate::{
    slice::{stamp, stamp_run},
    v1,
};

impl From<GroupSummary> for v1::GroupSummary {
    fn from(summary: GroupSummary) -> Self {
        let run = |run: RowRun| v1::group_summary::RowRun {
            first_millis: run.first.as_millis(),
            interval_millis: run.interval.as_millis(),
            stamp: Some(stamp_run(run.stamp, run.n_rows)),
            is_in_range: run.is_in_range,
        };
        let mut message = Self {
            group: summary.group.0,
            n_series: summary.n_series,
            label_sets: summary.label_sets.into_iter().map(|hash| hash.0).collect(),
            groupings: summary.groupings.into_iter().map(|hash| hash.0).collect(),
            instances: summary.instances.into_iter().map(|hash| hash.0).collect(),
            ..Self::default()
        };
        match summary.content {
            GroupContent::Rows(runs) => message.rows = runs.into_iter().map(run).collect(),
            GroupContent::Digest(digest) => message.digest = Some(digest),
            GroupContent::RunningDigest(digest) => message.running_digest = Some(digest),
        }
        message
    }
}

impl From<v1::GroupSummary> for GroupSummary {
    fn from(message: v1::GroupSummary) -> Self {
        let run = |run: v1::group_summary::RowRun| {
            let stamps = run.stamp.unwrap_or_default();
            RowRun {
                first: Timestamp::from_millis(run.first_millis),
                interval: Millis::new(run.interval_millis),
                n_rows: stamps.n_rows,
                stamp: stamp(&stamps),
                is_in_range: run.is_in_range,
            }
        };
        Self {
            group: GroupKey(message.group),
            n_series: message.n_series,
            label_sets: message.label_sets.into_iter().map(LabelSetHash).collect(),
            groupings: message.groupings.into_iter().map(LabelSetHash).collect(),
            instances: message.instances.into_iter().map(InstanceHash).collect(),
            content: match (message.digest, message.running_digest) {
                (Some(digest), _) => GroupContent::Digest(digest),
                (_, Some(digest)) => GroupContent::RunningDigest(digest),
                _ => GroupContent::Rows(message.rows.into_iter().map(run).collect()),
            },
        }
    }
}

impl From<DataVersion> for v1::DataVersion {
    fn from(version: DataVersion) -> Self {
        Self {
            opened_millis: version.opened,
            n_writes: version.n_writes,
        }
    }
}

impl From<v1::DataVersion> for DataVersion {
    fn from(message: v1::DataVersion) -> Self {
        Self {
            opened: message.opened_millis,
            n_writes: message.n_writes,
        }
    }
}

impl From<Changes> for v1::ChangesResponse {
    fn from(changes: Changes) -> Self {
        Self {
            version: Some(changes.version.into()),
            first_slot_millis: changes.first_slot.as_millis(),
            max_lag_millis: changes.max_lag.as_millis(),
        }
    }
}

impl From<v1::ChangesResponse> for Changes {
    fn from(message: v1::ChangesResponse) -> Self {
        Self {
            version: message.version.unwrap_or_default().into(),
            first_slot: Timestamp::from_millis(message.first_slot_millis),
            max_lag: Millis::new(message.max_lag_millis),
        }
    }
}
