//! Why a read has no result.
use cluster::IngesterError;
use model::{NodeId, Steps};

use crate::Strategy;

/// Why a read, or one call of it, has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadError {
    /// One ingester has failed. The read goes on, since replicas may have its data.
    #[error(transparent)]
    Ingester(#[from] IngesterError),
    /// This ingester has failed to read the archive. Another one may succeed.
    #[error("{1}")]
    Archive(NodeId, IngesterError),
    /// The ingesters are not known.
    #[error("no discoverer has reported the members of the cluster yet")]
    NoCluster,
    /// The ingesters have sent more samples than the limit.
    #[error("too many samples")]
    TooManySamples,
    /// The ingesters have sent more data than may be in memory.
    #[error("too much memory")]
    TooMuchMemory,
    /// The read has reached its deadline.
    #[error("timeout")]
    Timeout,
    /// Groups have moved during the steps of the query, which is much cheaper in these pieces.
    #[error("the query should be read in pieces")]
    Divided(Vec<Steps>),
    /// The read can succeed if it is repeated.
    #[error(transparent)]
    Retry(#[from] Retry),
}

/// Why a read is repeated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Retry {
    /// The cluster has other ingesters or deletions than the read knew.
    #[error("the members of the cluster have changed")]
    Outdated,
    /// Too many running digests differ, so that exact ones are cheaper.
    #[error("running digests differ")]
    DigestsDiffer,
    /// Many groups have an instance in common, so that comparing their label sets may save sending them.
    #[error("groups share instances")]
    InstancesShared,
    /// Replicas have left groups to an ingester that is slow, has failed or has lost rows.
    #[error("the copies of some groups are needed")]
    NeedsCopies,
    /// An ingester has begun to read groups of which another one has other samples, or series.
    #[error("the picks of ingesters conflict")]
    PicksConflict,
    /// A thinned series would have to be merged with another group or replica.
    #[error("a thinned series must be merged")]
    NeedsRawSamples,
    /// Some selections have the rows of this ingester and others lack them, so that they may show different scrapes of a target.
    #[error("an ingester has served only some of the selections")]
    Without(NodeId),
    /// The next attempt must use this strategy, for this reason.
    #[error("{1}")]
    Fallback(Strategy, String),
}
