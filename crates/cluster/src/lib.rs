//! What the roles share about the cluster: membership, the discoverers' state, the committed configuration, and the way
//! to the ingesters.
//!
//! ```text
//! discoverers ──Watch──> Cluster: members, shard maps, configuration
//!      ▲                    │
//!      └─Join, Heartbeat────┴── Membership       write ──> every replica of a shard
//! ```
mod alertmanagers;
mod archived;
mod args;
pub mod aside;
mod cache;
mod configuration;
mod copies;
mod coverage_cache;
mod discoverers;
mod disk;
mod features;
mod identity;
mod ingester_client;
mod local_ingester;
mod membership;
mod pages;
pub mod partial;
mod picks;
mod reads;
mod role;
mod seen;
mod state;
mod teams;
mod usage;
mod watch;
mod write;

pub use alertmanagers::{current_alertmanagers, follow_alertmanagers};
pub use archived::{ARCHIVE_TOO_LARGE, ArchiveReport, ArchiveShare};
pub use args::{FallbackArgs, IdentityArgs, MemberArgs};
pub use cache::ClusterCache;
pub use configuration::{
    Committed, Configurations, apply_log_level, bundle_of, parse_context, read_config,
    readable_config, reload_context,
};
pub use copies::{n_underreplicated, n_underreplicated_in};
pub use coverage_cache::CoverageCache;
pub use discoverers::{DiscovererClient, Discoverers};
pub use disk::{Disk, Past};
pub use features::{Feature, FeatureArgs};
pub use identity::{GrpcServer, Identity, Listeners, MemberSettings};
pub use ingester_client::{
    IngesterClient, IngesterError, IngesterRpc, Listed, Sessions, request_for,
};
pub use local_ingester::LocalIngester;
pub use membership::{Load, Membership};
pub use pages::PageGuard;
pub use picks::{PickRequest, PickRule, Picks};
pub use reads::{
    Aggregation, Division, Pin, ReadBatch, ReadBatches, ReadMode, SentQuery, SummaryRequest,
};
pub use role::{MemberChannels, callee, check_role, role_label, role_name};
pub use seen::Seen;
pub use state::{Cluster, ring_members};
pub use teams::{CommittedTeams, MAX_TEAM_GROUPS, TeamsCache};
pub use usage::{MEMORY_PER_SERIES, USAGE_READS, USAGE_RECORDING, is_usage_metric};
pub use watch::follow;
pub use write::{KnownSeries, Push, PushedSeries, WriteError, WriteOutcome, write, write_observed};
