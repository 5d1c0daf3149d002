//! How a querier reads samples from an ingester, in this process or in another.
//!
//! ```text
//! SummaryRequest -> batches of summaries or of samples -> Pin::read -> batches of samples or of aggregates
//!                   └─ picks ─────────────────────────> Pin::read_picked, without another call
//! ```
use std::{collections::BTreeMap, error::Error, num::NonZeroUsize, sync::Arc};

use futures::stream::BoxStream;
use model::{
    Changes, Damage, GroupKey, GroupSlice, GroupSummary, NodeId, SummaryOptions, Timestamp,
};
use promql::{Plan, partial::Partial, source::Selection};
use proto::{WireError, v1};
use tonic::Status;

use crate::{ArchiveReport, ArchiveShare, PickRequest, Picks, partial};

/// The first call of a query to an ingester.
#[derive(Clone, Debug)]
pub struct SummaryRequest {
    /// The selections, and what the summaries of their groups contain. `None` asks for all intact samples instead.
    pub selections: Vec<(Selection, Option<SummaryOptions>)>,
    /// The labels of [`GroupSummary::groupings`], for the indexes of the selections that need them.
    pub grouping_labels: BTreeMap<usize, Vec<String>>,
    /// The memory that summaries and aggregations may take in the ingester, in bytes.
    pub max_memory: u64,
    /// Whether a ruler asks, whose queries have places and memory of their own.
    pub has_priority: bool,
    /// Whether the samples in the answer may be thinned for the windows of their selections.
    pub accepts_thinned: bool,
    /// A selection of a short range with at most this many series is answered with its samples, which saves the second call.
    pub max_small_series: u64,
    /// Asks for this part of the archive in place of the disk.
    pub archived: Option<ArchiveShare>,
    /// The ingester may leave out the groups of which it has only copies from one of these.
    pub writers: Vec<NodeId>,
    /// Which groups the ingester may read at once.
    pub picks: PickRequest,
}

/// A query whose aggregations ingesters may compute over their groups.
#[derive(Clone, Debug)]
pub struct Aggregation {
    /// The text, from which an ingester in another process recreates the plan.
    pub text: Arc<str>,
    /// The steps, windows and functions.
    pub plan: Arc<Plan>,
}

/// An [`Aggregation`] on its way to an ingester.
#[derive(Clone, Debug)]
pub enum SentQuery {
    /// From this process.
    Planned(Aggregation),
    /// From another process.
    Encoded(v1::PlannedQuery),
}

impl SentQuery {
    /// Returns the plan. That of another process is recreated for an evaluation on `threads` threads, which may take long.
    ///
    /// # Errors
    /// If this build would not arrive at the same plan.
    pub fn plan(&self, threads: NonZeroUsize) -> Result<Arc<Plan>, Box<dyn Error>> {
        match self {
            Self::Planned(query) => Ok(Arc::clone(&query.plan)),
            Self::Encoded(message) => partial::plan(message, threads).map(Arc::new),
        }
    }

    pub(crate) fn message(&self) -> v1::PlannedQuery {
        match self {
            Self::Planned(query) => partial::query_message(&query.text, &query.plan),
            Self::Encoded(message) => message.clone(),
        }
    }
}

/// What [`Pin::read`] returns of each group.
#[derive(Clone, Debug)]
pub enum ReadMode {
    /// All samples.
    Raw,
    /// The samples that the windows of the selection need. They cannot be merged with another replica.
    Thinned,
    /// The states of the cuts of a query.
    Aggregated {
        /// The query.
        query: SentQuery,
        /// How the groups are aggregated.
        division: Division,
    },
}

/// How the groups of an aggregation relate to each other and to the groups that are read elsewhere.
#[derive(Clone, Debug, Default)]
pub struct Division {
    /// The groups begin with bundles of these sizes. The groups of a bundle may have series in common, and are merged first.
    pub bundle_sizes: Vec<u32>,
    /// Whether no other group has one of their [`GroupSummary::groupings`], so that the state is that of the outer aggregation.
    pub is_nested: bool,
}

/// A part of an answer. The fields of all parts add up.
#[derive(Debug, Default)]
pub struct ReadBatch {
    /// The index of the selection in the request.
    pub selection: usize,
    /// In the first batch that answers a [`SummaryRequest`]: the version of the data before it was read.
    pub changes: Option<Changes>,
    /// In that batch: from this time on, the ingester has every scraped sample that it has ever stored.
    pub kept_since: Option<Timestamp>,
    /// In that batch: those [`SummaryRequest::writers`] to which it has left groups.
    pub needed_writers: Vec<NodeId>,
    /// In the first batch that answers a request to the archive: what that has.
    pub archived: Option<ArchiveReport>,
    /// The groups that can be read from the [`Pin`].
    pub summaries: Vec<GroupSummary>,
    /// What the ingester reports in place of other summaries, for the unit to which the selection belongs.
    pub picks: Option<Picks>,
    /// The samples of groups.
    pub slices: Vec<GroupSlice>,
    /// The corrupt data that `slices` lack.
    pub damage: Vec<Damage>,
    /// The index of a cut, and a part of its state.
    pub partial: Option<(usize, Partial)>,
    /// The number of series that were read.
    pub n_series: u64,
    /// The number of their samples.
    pub n_samples: u64,
    /// The number of samples that were left out of thinned series.
    pub n_omitted: u64,
}

/// An answer. Dropping it ends the work.
pub type ReadBatches = BoxStream<'static, Result<ReadBatch, Status>>;

/// The series that a [`SummaryRequest`] has found. The ingester keeps them until this is dropped.
pub trait Pin: Send + Sync {
    /// Returns `groups` of a selection, or the states of aggregations over them.
    fn read(
        self: Arc<Self>,
        selection: usize,
        groups: Vec<GroupKey>,
        mode: ReadMode,
    ) -> ReadBatches;

    /// Returns the same for all picked groups. A caller that has got picks calls this once, or drops the pin.
    fn read_picked(self: Arc<Self>) -> ReadBatches;
}

impl From<&SummaryRequest> for v1::SummarizeRequest {
    fn from(request: &SummaryRequest) -> Self {
        let message =
            |(index, (selection, wanted)): (usize, &(Selection, Option<SummaryOptions>))| {
                let grouping_labels = request.grouping_labels.get(&index);
                let options = wanted.unwrap_or_default();
                v1::summarize_request::Selection {
                    selector: Some(selection.matchers[..].into()),
                    range: Some(selection.range.into()),
                    with_instances: options.with_instances,
                    with_label_sets: options.with_label_sets,
                    grouping_labels: grouping_labels.cloned().unwrap_or_default(),
                    with_running_digests: options.with_running_digests,
                    without_content: options.without_content,
                    with_samples: wanted.is_none(),
                    windows: selection.windows.map(Into::into),
                }
            };
        Self {
            selections: request.selections.iter().enumerate().map(message).collect(),
            max_memory: request.max_memory,
            has_priority: request.has_priority,
            accepts_thinned: request.accepts_thinned,
            max_small_series: request.max_small_series,
            archived: request.archived.as_ref().map(Into::into),
            writers: request.writers.iter().map(|node| node.0).collect(),
            picks: (!request.picks.units.is_empty()).then(|| (&request.picks).into()),
        }
    }
}

/// Compiles the regular expressions of the request, which may take long.
impl TryFrom<v1::SummarizeRequest> for SummaryRequest {
    type Error = Status;

    fn try_from(request: v1::SummarizeRequest) -> Result<Self, Status> {
        let selection = |message: v1::summarize_request::Selection| {
            let range = message.range.ok_or(WireError::Missing("a time range"))?;
            let selection = Selection {
                matchers: (&message.selector.unwrap_or_default()).try_into()?,
                range: range.try_into()?,
                windows: message.windows.and_then(proto::windows),
            };
            let options = SummaryOptions {
                with_instances: message.with_instances,
                with_label_sets: message.with_label_sets,
                with_running_digests: message.with_running_digests,
                without_content: message.without_content,
            };
            Ok((selection, (!message.with_samples).then_some(options)))
        };
        let grouping_labels = request
            .selections
            .iter()
            .map(|one| one.grouping_labels.clone());
        let grouping_labels = grouping_labels
            .enumerate()
            .filter(|(_, names)| !names.is_empty());
        let grouping_labels = grouping_labels.collect();
        let selections = request.selections.into_iter().map(selection);
        Ok(Self {
            grouping_labels,
            selections: selections.collect::<Result<_, Status>>()?,
            max_memory: request.max_memory,
            has_priority: request.has_priority,
            accepts_thinned: request.accepts_thinned,
            max_small_series: request.max_small_series,
            archived: request.archived.map(TryInto::try_into).transpose()?,
            writers: request.writers.into_iter().map(NodeId).collect(),
            picks: request.picks.map(Into::into).unwrap_or_default(),
        })
    }
}
