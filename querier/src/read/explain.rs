//! How a query was answered: what its parts cost, what each ingester did, and for which times data is missing.
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use cluster::Cluster;
use model::{DynSort as _, GroupKey, NodeId, Shard};
use promql::{Subexpression, SubexpressionCost, ast::Span};

use super::{Answers, Gap};
use crate::Strategy;

/// The explanation of an answer, for people who write queries.
#[derive(Clone, Debug, Default)]
pub(crate) struct Explanation {
    /// The parts of the expression, each before those inside it.
    pub(crate) parts: Vec<(Subexpression, SubexpressionCost)>,
    /// The aggregations of which ingesters have computed a share.
    pub(crate) cuts: Vec<Span>,
    /// The strategy that gave the result.
    pub(crate) strategy: Strategy,
    /// Why the strategies before it did not.
    pub(crate) fallbacks: Vec<String>,
    /// The number of groups by how they were read. Empty if all replicas were read.
    pub(crate) groups: BTreeMap<Handling, usize>,
    /// The ingesters that were asked, sorted by name.
    pub(crate) ingesters: Vec<AskedIngester>,
    /// The times for which data is missing.
    pub(crate) gaps: Vec<Gap>,
    /// If the archive was read: the number of packs, and the bytes that were in no cache.
    pub(crate) archive: Option<(u64, u64)>,
}

/// Whether a group is aggregated by an ingester, or why its samples are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Handling {
    Aggregated,
    SamplesNeeded,
    SharedInstance,
    SmallSelection,
    ReplicasDiffer,
}

impl Handling {
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Aggregated => "aggregated by one replica",
            Self::SamplesNeeded => "sent by one replica: the querier needs the samples",
            Self::SharedInstance => {
                "sent by one replica: another group has the same job and instance"
            }
            Self::SmallSelection => "sent without a second call: the query selects few series",
            Self::ReplicasDiffer => "sent by all replicas: none has all samples",
        }
    }
}

/// An ingester that was asked.
#[derive(Clone, Debug)]
pub(crate) struct AskedIngester {
    pub(crate) id: String,
    pub(crate) work: Work,
}

/// What an ingester has done for a query.
#[derive(Clone, Debug, Default)]
pub(crate) struct Work {
    /// The shards of the groups that it has sent or aggregated, with repetitions.
    shards: Vec<Shard>,
    pub(crate) n_series: u64,
    pub(crate) n_samples: u64,
    /// The number of further samples, for which summaries stood.
    pub(crate) n_omitted: u64,
    /// The size of its responses.
    pub(crate) n_bytes: u64,
    /// The time until its last response was complete.
    pub(crate) time: Duration,
    /// Whether other replicas have finished some of its work before it.
    pub(crate) is_hedged: bool,
    /// Why it did not answer.
    pub(crate) error: Option<String>,
}

impl Work {
    pub(crate) fn n_shards(&self) -> usize {
        BTreeSet::from_iter(&self.shards).len()
    }

    /// Adds the work for other steps, which has run at the same time.
    fn join(&mut self, other: Self) {
        self.add(&[], other.n_series, other.n_samples, other.n_omitted);
        self.shards.extend(other.shards);
        self.n_bytes += other.n_bytes;
        self.time = self.time.max(other.time);
        self.is_hedged |= other.is_hedged;
        self.error = self.error.take().or(other.error);
    }

    pub(crate) fn add(
        &mut self,
        groups: &[GroupKey],
        n_series: u64,
        n_samples: u64,
        n_omitted: u64,
    ) {
        self.shards.extend(groups.iter().map(|key| key.shard()));
        self.n_series += n_series;
        self.n_samples += n_samples;
        self.n_omitted += n_omitted;
    }
}

impl Explanation {
    /// Adds the explanation of other steps of the same query.
    pub(crate) fn add(&mut self, other: Self) {
        for ((_, cost), (_, more)) in self.parts.iter_mut().zip(other.parts) {
            cost.n_series = cost.n_series.max(more.n_series);
            cost.n_samples += more.n_samples;
            cost.time += more.time;
        }
        self.cuts.extend(other.cuts);
        self.strategy = self.strategy.max(other.strategy);
        self.fallbacks.extend(other.fallbacks);
        self.fallbacks.dedup();
        for (handling, n_groups) in other.groups {
            *self.groups.entry(handling).or_default() += n_groups;
        }
        for AskedIngester { id, work } in other.ingesters {
            match self.ingesters.binary_search_by(|one| one.id.cmp(&id)) {
                Ok(index) => self.ingesters[index].work.join(work),
                Err(index) => self.ingesters.insert(index, AskedIngester { id, work }),
            }
        }
        self.gaps.extend(other.gaps);
        let archives = self.archive.into_iter().chain(other.archive);
        self.archive = archives.reduce(|a, b| (a.0 + b.0, a.1 + b.1));
    }

    /// Returns the explanation of the `answers` to a query.
    pub(crate) fn of_answers<T>(
        cluster: &Cluster,
        answers: &Answers<T>,
        mut work: BTreeMap<NodeId, Work>,
    ) -> Self {
        let answered = answers.times.iter().map(|(node, time)| {
            let mut work = work.remove(node).unwrap_or_default();
            work.time = work.time.max(*time);
            AskedIngester {
                id: id_of(cluster, *node),
                work,
            }
        });
        let failed = answers.failures.iter().map(|failure| AskedIngester {
            // The address follows the name.
            id: failure
                .member
                .split(' ')
                .next()
                .unwrap_or_default()
                .to_owned(),
            work: Work {
                error: Some(failure.error.to_string()),
                ..Work::default()
            },
        });
        let mut ingesters: Vec<_> = answered.chain(failed).collect();
        ingesters.dyn_sort_by(|a, b| a.id.cmp(&b.id));
        Self {
            ingesters,
            gaps: answers.gaps.clone(),
            ..Self::default()
        }
    }
}

/// Returns the name of a member.
pub(crate) fn id_of(cluster: &Cluster, node: NodeId) -> String {
    cluster
        .member(node)
        .map_or_else(String::new, |member| member.id.clone())
}
