//! The vocabulary of all other crates: labels, matchers, time, histograms, targets, rows and relabeling.
//!
//! The crate does no IO, reads no clock and knows no wire format. Constructors validate, so that a [`Labels`] is
//! always sorted, a [`TimeRange`] is never empty and a [`Matcher`] always compiles.

mod cardinality;
mod catalog;
mod deletion;
mod duration;
mod exemplar;
pub mod histogram;
mod kahan;
mod labels;
mod left_out;
mod matcher;
mod metadata;
mod name;
pub mod number;
mod presence;
pub mod protocol;
mod query;
pub mod quote;
pub mod regex;
mod relabel;
mod row;
mod sample;
mod series_id;
mod shard;
mod shrink;
mod sort;
mod sparse;
mod summary;
mod target;
mod thinning;
mod time;

pub use cardinality::CardinalitySketch;
pub use catalog::Catalog;
pub use deletion::Deletion;
pub use duration::{DurationError, format_duration, parse_duration, parse_interval};
pub use exemplar::Exemplar;
pub use histogram::{Histogram, ResetHint};
pub use kahan::KahanSum;
pub use labels::{
    BUCKET_LABEL, BufferedLabels, INSTANCE_LABEL, JOB_LABEL, Labels, LabelsBuffer, LabelsBuilder,
    METRIC_NAME, PairList, Pairs, QUANTILE_LABEL, sort_by_labels,
};
pub use left_out::LeftOut;
pub use matcher::{MatchOp, Matcher, MatcherError};
pub use metadata::{Metadata, MetricType};
pub use name::NameValidation;
pub use presence::{Presence, Rows};
pub use query::{Changes, Damage, DataVersion, SeriesQuery};
pub use relabel::{
    RelabelAction, RelabelError, RelabelRule, relabel, relabel_builder, relabel_steps,
};
pub use row::{
    GroupSlice, MAX_END_DELAY, NodeId, Outcome, RowHeader, SeriesSlice, Stamp, TimestampRules,
    end_delay,
};
pub use sample::{
    DELETED_NAN, HistogramSample, OmittedSamples, STALE_NAN, Sample, Series, StartTimestamp, Value,
    is_deleted_nan, is_stale_nan,
};
pub use series_id::{Fingerprint, SamplesById, SeriesId};
pub use shard::{GroupKey, N_SHARDS, ReplicationFactor, Shard};
pub use shrink::shrink_to_len;
pub use sort::DynSort;
pub use sparse::SparseColumn;
pub use summary::{GroupContent, GroupSummary, InstanceHash, LabelSetHash, RowRun, SummaryOptions};
pub use target::{Target, TargetOverrides, TargetSettings};
pub use thinning::{Omitted, Statistic, Windows};
pub use time::{EmptyTimeRange, Millis, Steps, TimeRange, Timestamp};
