//! A selection that a query has pinned: on this disk, or in the archive.
use std::{borrow::Cow, collections::BTreeSet, sync::Arc};

use ::archive::Selection;
use merge::{GroupReader, GroupVisitor, SliceVisitor};
use model::{
    GroupContent, GroupKey, GroupSlice, GroupSummary, InstanceHash, LabelSetHash, SummaryOptions,
    Windows,
};
use promql::EvalError;
use tonic::Status;
use tsdb::{Needs, PinnedSelection, TsdbError};

use crate::{
    archive::{Archive, status_of},
    error::status,
};

/// An aggregation holds about this many sealed days of series per thread: 47 million samples at 15 s, which stay encoded.
const SERIES_DAYS_PER_PART: u64 = 8192;

pub(super) enum Selected {
    Stored(Box<PinnedSelection>),
    Archived(Arc<Archive>, Arc<Selection>),
}

/// Why a group cannot be read.
pub(super) enum Unreadable {
    Stored(TsdbError),
    /// [`Selected::repair`] tells the reason, or removes it.
    Archived,
}

impl From<Unreadable> for Status {
    fn from(error: Unreadable) -> Self {
        match error {
            Unreadable::Stored(error) => status(&error),
            Unreadable::Archived => Self::data_loss("a pack cannot be read"),
        }
    }
}

impl From<Unreadable> for EvalError {
    fn from(_: Unreadable) -> Self {
        Self::Indivisible("a group cannot be read")
    }
}

impl Selected {
    pub(super) fn groups(&self) -> Vec<GroupKey> {
        match self {
            Self::Stored(pinned) => pinned.groups().collect(),
            Self::Archived(_, selection) => selection.groups(),
        }
    }

    /// Iterates over the same groups, for a caller that summarizes each.
    pub(super) fn groups_to_summarize(&self) -> Box<dyn Iterator<Item = GroupKey> + '_> {
        match self {
            Self::Stored(pinned) => Box::new(pinned.groups_to_summarize()),
            Self::Archived(_, selection) => Box::new(selection.groups().into_iter()),
        }
    }

    pub(super) fn n_series(&self, key: GroupKey) -> u64 {
        match self {
            Self::Stored(pinned) => pinned.n_series(key),
            Self::Archived(_, selection) => selection.n_series(key),
        }
    }

    /// Describes a group, unless it has no selected sample. The archive has no replica to compare with.
    pub(super) fn summarize(
        &self,
        key: GroupKey,
        options: SummaryOptions,
        grouping_labels: Option<&[String]>,
    ) -> Result<Option<GroupSummary>, TsdbError> {
        let selection = match self {
            Self::Stored(pinned) => {
                let mut summary = pinned.summarize(key, options)?;
                if let Some((summary, names)) = summary.as_mut().zip(grouping_labels) {
                    summary.groupings = pinned.groupings(key, names)?;
                }
                return Ok(summary);
            }
            Self::Archived(_, selection) => selection,
        };
        let (mut instances, mut label_sets) = (BTreeSet::new(), BTreeSet::new());
        selection.visit_series(key, |labels| {
            instances.extend(options.with_instances.then(|| InstanceHash::of(labels).0));
            label_sets.extend(options.with_label_sets.then(|| LabelSetHash::of(labels).0));
        });
        Ok(Some(GroupSummary {
            group: key,
            n_series: selection.n_series(key),
            instances: instances.into_iter().map(InstanceHash).collect(),
            label_sets: label_sets.into_iter().map(LabelSetHash).collect(),
            groupings: Vec::new(),
            content: GroupContent::Rows(Vec::new()),
        }))
    }

    /// Returns all samples of a group.
    pub(super) fn read(&self, key: GroupKey) -> Result<Vec<GroupSlice>, Unreadable> {
        match self {
            Self::Stored(pinned) => Ok(pinned
                .read(key)
                .map_err(Unreadable::Stored)?
                .into_iter()
                .map(Cow::into_owned)
                .collect()),
            Self::Archived(_, selection) => selection.read(key, false).ok_or(Unreadable::Archived),
        }
    }

    /// Returns a group that is merged with no other replica, and may be thinned for `windows`, which are those of the selection.
    pub(super) fn read_only_copy(
        &self,
        key: GroupKey,
        windows: Option<Windows>,
    ) -> Result<Vec<GroupSlice>, Unreadable> {
        match self {
            Self::Stored(pinned) => pinned
                .read_only_copy(key, windows)
                .map_err(Unreadable::Stored),
            Self::Archived(_, selection) => selection
                .read(key, windows.is_some())
                .ok_or(Unreadable::Archived),
        }
    }

    /// Passes the series of each of the groups `keys` to an aggregation, or `None` for one that it must [open](Self::open).
    pub(super) fn read_batch(
        &self,
        keys: &[GroupKey],
        needs: Needs<'_>,
        visit: &mut GroupVisitor<'_>,
    ) -> Result<(), EvalError> {
        match self {
            Self::Stored(pinned) => pinned.floats(needs).read_all(keys, visit),
            Self::Archived(..) => keys.iter().try_for_each(|_| visit(None)),
        }
    }

    /// Opens a group for an aggregation.
    pub(super) fn open<'s>(
        &'s self,
        key: GroupKey,
        needs: Needs<'s>,
    ) -> Result<GroupReader<'s>, EvalError> {
        let Self::Stored(pinned) = self else {
            let slices = self.read_only_copy(key, needs.windows)?;
            return Ok(Box::new(move |visit: &mut SliceVisitor<'_>| {
                slices.iter().try_for_each(visit)
            }));
        };
        let group = pinned
            .open(key, needs, SERIES_DAYS_PER_PART)
            .map_err(Unreadable::Stored)?;
        Ok(Box::new(move |visit: &mut SliceVisitor<'_>| {
            let mut parts = group.parts();
            parts.try_for_each(|part| visit(&*part.map_err(Unreadable::Stored)?))
        }))
    }

    /// Runs `work`, which reads groups. If that fails for lack of the samples of packs, downloads them and runs it again.
    pub(super) async fn with_downloads<T, F>(
        &self,
        mut work: impl FnMut() -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let Self::Archived(archive, selection) = self else {
            return work().await;
        };
        loop {
            let before = selection.n_repairs().await;
            let failure = match work().await {
                Ok(result) => return Ok(result),
                Err(failure) => failure,
            };
            if let Err(error) = selection.repair().await {
                archive.note_damage(&error);
                return Err(status_of(&error));
            } else if selection.n_repairs().await == before {
                return Err(failure);
            }
        }
    }
}
