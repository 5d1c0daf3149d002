//! Command-line flags of a querier.
use std::time::Duration;

use clap::Args as ClapArgs;
use cluster::{FallbackArgs, Feature, FeatureArgs, MemberArgs, MemberSettings};
use config::parse_size;
use model::{Millis, parse_interval};
use proto::v1::Role;

use crate::{HaSettings, PushSettings, QuerySettings, Settings, Strategy};

/// Flags of a querier. Each can also be set by an environment variable.
#[derive(Clone, Debug, ClapArgs)]
pub struct Args {
    /// Name, addresses and discoverers.
    #[command(flatten)]
    pub member: MemberArgs,
    /// Where to find the cluster without discoverers.
    #[command(flatten)]
    pub fallback: FallbackArgs,
    /// What the HTTP API offers.
    #[command(flatten)]
    pub api: ApiArgs,
    /// Limits and options of queries.
    #[command(flatten)]
    pub query: QueryArgs,
}

/// The flags that say what the HTTP API offers, and to whom.
#[derive(Clone, Debug, ClapArgs)]
// Each waiting query has a connection, so a querier needs more of them than the other roles.
#[command(mut_arg("max_connections", |arg| arg.default_value("2048")))]
pub struct ApiArgs {
    /// The URL under which users reach the API and the UI. Its path is the default of --web.route-prefix. In `pleiades all`, links in
    /// alerts begin with it, or else with the name of this machine.
    #[arg(
        long = "web.external-url",
        env = "PLEIADES_WEB_EXTERNAL_URL",
        default_value = ""
    )]
    pub web_external_url: web::ExternalUrl,
    /// A notice for every page of the web UI, by which `pleiades demo` marks its data.
    #[arg(long = "web.notice", hide = true)]
    web_notice: Option<String>,
    /// Reload the configuration on POST /-/reload, and stop on POST /-/quit.
    #[arg(long = "web.enable-lifecycle", env = "PLEIADES_WEB_ENABLE_LIFECYCLE")]
    web_enable_lifecycle: bool,
    /// Accept samples by remote write at /api/v1/write.
    #[arg(
        long = "web.enable-remote-write-receiver",
        env = "PLEIADES_WEB_ENABLE_REMOTE_WRITE_RECEIVER"
    )]
    web_enable_remote_write_receiver: bool,
    /// The messages of remote write that are accepted. May be repeated.
    #[arg(long = "web.remote-write-receiver.accepted-protobuf-messages", env = "PLEIADES_WEB_REMOTE_WRITE_RECEIVER_ACCEPTED_PROTOBUF_MESSAGES", value_delimiter = ',', default_values_t = PushSettings::default().versions)]
    messages: Vec<remote::Version>,
    /// The label that tells the replicas of an HA pair apart, such as __replica__. Each series is stored from only one replica, without this label.
    #[arg(long = "ha.replica-label", env = "PLEIADES_HA_REPLICA_LABEL")]
    ha_replica_label: Option<String>,
    /// The labels whose values the senders of one HA pair share, such as cluster,prometheus.
    #[arg(
        long = "ha.cluster-label",
        env = "PLEIADES_HA_CLUSTER_LABEL",
        default_value = "cluster",
        value_delimiter = ','
    )]
    ha_cluster_label: Vec<String>,
    /// Another sender of an HA pair takes over when the stored one has been silent for this long.
    #[arg(long = "ha.failover-timeout", env = "PLEIADES_HA_FAILOVER_TIMEOUT", default_value = "30s", value_parser = parse_interval)]
    ha_failover_timeout: Millis,
    /// The standby of an HA pair must repeat a request whose samples are more than this ahead of the stored ones, so that it still has them when it takes over.
    #[arg(long = "ha.max-lead", env = "PLEIADES_HA_MAX_LEAD", default_value = "10s", value_parser = parse_interval)]
    ha_max_lead: Millis,
    /// Accept the metrics of OpenTelemetry at /api/v1/otlp/v1/metrics, and by gRPC on the same port.
    #[arg(
        long = "web.enable-otlp-receiver",
        env = "PLEIADES_WEB_ENABLE_OTLP_RECEIVER"
    )]
    web_enable_otlp_receiver: bool,
    /// Let clients delete series, take snapshots, flush the archive and cancel queries. Implies --web.enable-import-api.
    #[arg(long = "web.enable-admin-api", env = "PLEIADES_WEB_ENABLE_ADMIN_API")]
    web_enable_admin_api: bool,
    /// Let clients add history with `pleiades import` and `pleiades backfill`.
    #[arg(long = "web.enable-import-api", env = "PLEIADES_WEB_ENABLE_IMPORT_API")]
    web_enable_import_api: bool,
    /// Do not enforce --teams.file, and log the requests that it would refuse.
    #[arg(long = "teams.dry-run", env = "PLEIADES_TEAMS_DRY_RUN")]
    teams_dry_run: bool,
    /// The one tenant that requests may name in X-Scope-OrgID while there are no teams. Defaults to that of the first write.
    #[arg(long = "teams.only-tenant", env = "PLEIADES_TEAMS_ONLY_TENANT")]
    only_tenant: Option<String>,
    /// A regular expression for the other origins whose pages may read the API. It must match the whole origin. Without it, none may.
    #[arg(long = "web.cors.origin", env = "PLEIADES_WEB_CORS_ORIGIN", value_parser = model::regex::Regex::new)]
    cors_origin: Option<model::regex::Regex>,
    #[command(flatten)]
    limits: crate::ApiLimits,
}

impl ApiArgs {
    /// Returns the settings of the querier `member`.
    pub fn settings(self, member: MemberSettings, query: QueryArgs) -> Settings {
        let features = &query.features;
        let ha = |replica_label| HaSettings {
            cluster_labels: self.ha_cluster_label,
            replica_label,
            failover_timeout: self.ha_failover_timeout,
            max_lead: self.ha_max_lead,
        };
        let push = PushSettings {
            versions: self.messages,
            ha: self.ha_replica_label.map(ha),
            only_tenant: self.only_tenant,
            enable_otlp: self.web_enable_otlp_receiver,
            deltas: if features.has(Feature::OtlpDeltatocumulative) {
                otlp::Deltas::Accumulated
            } else if features.has(Feature::OtlpNativeDeltaIngestion) {
                otlp::Deltas::Stored
            } else {
                otlp::Deltas::Rejected
            },
            has_metadata_labels: features.has(Feature::TypeAndUnitLabels),
            stores_starts: features.has(Feature::StStorage),
        };
        Settings {
            member,
            push,
            limits: self.limits,
            enable_search: features.has(Feature::SearchApi),
            notice: self.web_notice,
            enable_lifecycle: self.web_enable_lifecycle,
            enable_remote_write_receiver: self.web_enable_remote_write_receiver,
            enable_admin_api: self.web_enable_admin_api,
            enable_import_api: self.web_enable_import_api || self.web_enable_admin_api,
            is_teams_dry_run: self.teams_dry_run,
            waits_for_ingester: false,
            cors_origin: self.cors_origin,
            query: query.into(),
            flags: Vec::new(),
        }
    }
}

/// The flags for queries, which are those of Prometheus.
#[derive(Clone, Debug, ClapArgs)]
pub struct QueryArgs {
    /// A query fails when it has waited and run for this long.
    #[arg(
        long = "query.timeout",
        env = "PLEIADES_QUERY_TIMEOUT",
        default_value = "2m",
        value_parser = parse_interval
    )]
    pub query_timeout: Millis,
    /// A query fails when it holds more samples than this at once.
    #[arg(
        long = "query.max-samples",
        env = "PLEIADES_QUERY_MAX_SAMPLES",
        default_value_t = 50_000_000
    )]
    pub query_max_samples: usize,
    /// Record who reads which metrics, as the series pleiades_usage_reads. The Cardinality page and `pleiades usage` then show what nobody reads.
    #[arg(long = "usage.record", env = "PLEIADES_USAGE_RECORD")]
    pub usage_record: bool,
    /// Maximum memory of a single query, such as 2GB. Queries fail if they need more. Defaults to --query.max-total-memory.
    #[arg(
        long = "query.max-memory",
        env = "PLEIADES_QUERY_MAX_MEMORY",
        value_parser = parse_size
    )]
    pub query_max_memory: Option<u64>,
    /// Maximum memory of all queries and remote writes together. If they need more, the largest ones fail. Defaults to half of
    /// --memory.limit.
    #[arg(
        long = "query.max-total-memory",
        env = "PLEIADES_QUERY_MAX_TOTAL_MEMORY",
        value_parser = parse_size
    )]
    pub query_max_total_memory: Option<u64>,
    /// For how long a sample counts as the current value of its series.
    #[arg(
        long = "query.lookback-delta",
        env = "PLEIADES_QUERY_LOOKBACK_DELTA",
        default_value = "5m",
        value_parser = parse_interval
    )]
    pub query_lookback_delta: Millis,
    /// How many queries run at once. Further ones wait.
    #[arg(
        long = "query.max-concurrency",
        env = "PLEIADES_QUERY_MAX_CONCURRENCY",
        default_value_t = 20,
        value_parser = at_least_one
    )]
    pub query_max_concurrency: usize,
    /// Fail a query whose answer would lack data, in place of a warning. A request can still ask for the rest with partial_response=true.
    #[arg(
        long = "query.deny-partial-response",
        env = "PLEIADES_QUERY_DENY_PARTIAL_RESPONSE"
    )]
    pub query_deny_partial_response: bool,
    /// How queries get their data from ingesters.
    #[arg(
        long = "query.strategy",
        env = "PLEIADES_QUERY_STRATEGY",
        value_enum,
        default_value_t
    )]
    pub query_strategy: Strategy,
    /// How long a query waits for a slow ingester when other ingesters have the same samples. It goes on without that ingester after
    /// twice the time that the others needed, plus this delay.
    #[arg(long = "query.hedge-delay", env = "PLEIADES_QUERY_HEDGE_DELAY", default_value = "20ms", value_parser = parse_interval)]
    pub query_hedge_delay: Millis,
    /// Saves small queries a second call. If a selector covers at most two hours and matches at most this many series of at most 16
    /// targets on an ingester, the ingester sends their samples with its first answer, unless more than 256 are native histograms.
    #[arg(
        long = "query.max-small-series",
        env = "PLEIADES_QUERY_MAX_SMALL_SERIES",
        default_value_t = 128
    )]
    pub query_max_small_series: u64,
    /// Memory for the results of recent range queries; 0B disables the cache. Defaults to a sixteenth of --query.max-total-memory, at most
    /// 256MB.
    #[arg(long = "query.cache-size", env = "PLEIADES_QUERY_CACHE_SIZE", value_parser = parse_size)]
    pub query_cache_size: Option<u64>,
    /// Features that are not stable yet.
    #[command(flatten)]
    pub features: FeatureArgs,
}

fn at_least_one(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) => Err("must be above zero".to_owned()),
        Ok(n) => Ok(n),
        Err(error) => Err(format!("{error}")),
    }
}

impl From<Args> for Settings {
    fn from(args: Args) -> Self {
        let mut member = args.member.settings(Role::Querier);
        member.web = args.member.own.web.settings(&args.api.web_external_url);
        member.ingesters = args.fallback.ingesters;
        args.api.settings(member, args.query)
    }
}

impl From<QueryArgs> for QuerySettings {
    fn from(args: QueryArgs) -> Self {
        Self {
            timeout: args.query_timeout.to_std().max(Duration::from_millis(1)),
            max_samples: args.query_max_samples,
            max_memory: args.query_max_memory,
            max_total_memory: args.query_max_total_memory,
            lookback_delta: args.query_lookback_delta,
            max_concurrency: args.query_max_concurrency,
            strategy: args.query_strategy,
            hedge_delay: args.query_hedge_delay.to_std(),
            max_small_series: args.query_max_small_series,
            cache_size: args.query_cache_size,
            language: args.features.language(),
            start_timestamps: args.features.has(Feature::UseStartTimestamps),
            metadata_labels: args.features.has(Feature::TypeAndUnitLabels),
            delayed_name_removal: args.features.has(Feature::PromqlDelayedNameRemoval),
            per_step_stats: args.features.has(Feature::PromqlPerStepStats),
            records_usage: args.usage_record,
            denies_partial_response: args.query_deny_partial_response,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser};

    use super::*;

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn the_defaults_are_those_of_prometheus() {
        Cli::command().debug_assert();
        let with = |flags: &[&str]| {
            let flags = ["querier", "--id=querier-0", "--discoverers=a:1,b:2"]
                .iter()
                .chain(flags);
            Cli::try_parse_from(flags).map(|cli| Settings::from(cli.args))
        };
        let settings = with(&[]).unwrap();
        assert_eq!(settings.member.discoverers, ["a:1", "b:2"]);
        assert_eq!(settings.query, QuerySettings::default());
        assert_eq!(settings.member.web.max_connections, 2048);
        let error = with(&["--query.timeout=0"]).unwrap_err();
        assert!(error.to_string().contains("above zero"));
        let settings = with(&["--enable-feature=promql-experimental-functions"]).unwrap();
        assert!(settings.query.language.experimental_functions);
        let settings = with(&["--enable-feature=promql-per-step-stats"]).unwrap();
        assert!(settings.query.per_step_stats);
        let settings = with(&["--enable-feature=use-start-timestamps"]).unwrap();
        assert!(settings.query.start_timestamps);
    }

    #[test]
    fn unsupported_features_are_rejected_by_name() {
        let flags = [
            "querier",
            "--id=querier-0",
            "--discoverers=a:1",
            "--enable-feature=promql-per-step-stats,metadata-wal-records",
        ];
        let error = Cli::try_parse_from(flags).unwrap_err().to_string();
        assert!(
            error.contains("invalid value 'metadata-wal-records'"),
            "{error}"
        );
    }
}
