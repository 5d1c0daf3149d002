//! The list of attacks.
use std::fmt;

use clap::ValueEnum;
use harness::write_request;
use model::{Labels, Millis};

use super::{
    connections, machine,
    requests::{self, query, write},
    servers,
    victim::Victim,
};
use crate::now;

/// An attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Attack {
    /// A query whose aggregation states take gigabytes.
    Aggregation,
    /// A subquery of 50 million steps.
    Subquery,
    /// A query whose nested calls of label_join make a label of 10 GB.
    LabelJoin,
    /// Two queries at once with a regular expression of 50,000 groups.
    RegexGroups,
    /// A query with a regular expression of 100,000 Unicode classes.
    RegexClasses,
    /// A form with five million parameters.
    HugeForm,
    /// A client that reads a result of 100 MB at one byte per second.
    SlowReader,
    /// 1,024 connections without a request.
    IdleConnections,
    /// 1,024 remote writes whose bodies never end.
    StalledBodies,
    /// 1,024 connections to a gRPC port that never begin their handshake.
    SilentPeers,
    /// 16 logins at once with a wrong password.
    WrongPasswords,
    /// A remote write of 60 million empty histograms in 6 MB.
    EmptyHistograms,
    /// A remote write of 60 million empty labels in 6 MB.
    EmptyLabels,
    /// A remote write of a sample 40 days in the future.
    FutureSample,
    /// A page of 7 million series with `sample_limit: 10`. Its text fits into the memory, but its series would not.
    SampleLimit,
    /// A page of 18 million series without a limit.
    ManySeries,
    /// Eight targets whose pages decompress to 10 GB.
    GzipBombs,
    /// A discovery response that decompresses to 10 GB.
    DiscoveryBomb,
    /// A discovery response with 10,000 targets that share a label of 1 MB.
    DiscoveryLabels,
    /// An Alertmanager that never responds, beside a healthy one.
    HangingAlertmanager,
    /// An ingester whose disk is full, during pushes and rules.
    FullDisk,
    /// An ingester whose clock jumps 40 days ahead and back, during pushes and rules.
    ClockJump,
}

impl Attack {
    /// Attacks `cluster` once. Returns how the attack was rejected, and fails if it was not.
    pub(super) async fn run(self, cluster: &Victim) -> anyhow::Result<String> {
        const MEMORY: &str = "--query.max-memory";
        const SCRAPE_MEMORY: &str = "--scrape.max-total-memory";
        const HUGE_PAGE: &str = "metrics_path: /many-series, params: {series: ['18000000']}";
        match self {
            Self::Aggregation => {
                // Each series has a value at the first and at the last steps, and so a slot for most steps.
                let form = r#"start=0&end=10999&step=1&query=topk by (v) (1, count_values("v", vector(time() %25 5500)))"#;
                requests::form(cluster, "query_range", form, MEMORY).await
            }
            Self::Subquery => {
                query(cluster, "vector(time()^time()^time())[49999s:1ms]", MEMORY).await
            }
            Self::LabelJoin => {
                let first = r#"label_replace(vector(1), "l", "x", "", "")"#.to_owned();
                let sources = r#","l""#.repeat(10);
                let join = |inner, _| format!(r#"label_join({inner},"l",""{sources})"#);
                query(cluster, &(0..10).fold(first, join), MEMORY).await
            }
            Self::RegexGroups => {
                // In a selector, groups are ignored and cost little.
                let pattern = "[ab]".repeat(8) + &"(a)".repeat(50_000);
                let text =
                    format!(r#"label_replace(up{{l=~"{pattern}"}}, "l", "", "l", "{pattern}")"#);
                let send = || query(cluster, &text, "invalid regular expression");
                Ok(tokio::try_join!(send(), send())?.0)
            }
            Self::RegexClasses => {
                let text = format!("up{{l=~`{}`}}", r"\pL".repeat(100_000));
                query(cluster, &text, "expression too large").await
            }
            Self::HugeForm => query(cluster, &"a&".repeat(5_000_000), MEMORY).await,
            Self::SlowReader => connections::read_slowly(cluster).await,
            Self::IdleConnections => connections::idle(cluster.querier).await,
            Self::StalledBodies => {
                let head = "POST /api/v1/write HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc";
                connections::stall(cluster.querier, head).await
            }
            Self::SilentPeers => connections::stall(cluster.member("ingester-0")?.grpc, "").await,
            Self::WrongPasswords => requests::guess_passwords(cluster).await,
            Self::EmptyHistograms => write(cluster, &requests::EMPTY_HISTOGRAMS, MEMORY).await,
            Self::EmptyLabels => write(cluster, &requests::EMPTY_LABELS, MEMORY).await,
            Self::FutureSample => {
                let at = now() + Millis::from_seconds(40 * 24 * 3600);
                let labels = Labels::from_pairs([("__name__", "future")]);
                let body = write_request([(labels, [(at.as_millis(), 1.0)])]);
                write(cluster, &body, "too far in the future").await
            }
            Self::SampleLimit => {
                let job =
                    "metrics_path: /many-series, params: {series: ['7000000']}, sample_limit: 10";
                servers::scrape(cluster, 1, job, "sample limit exceeded").await
            }
            Self::ManySeries => servers::scrape(cluster, 1, HUGE_PAGE, SCRAPE_MEMORY).await,
            Self::GzipBombs => {
                servers::scrape(cluster, 8, "metrics_path: /gzip-bomb", SCRAPE_MEMORY).await
            }
            Self::DiscoveryBomb => servers::discover(cluster, "gzip-bomb").await,
            Self::DiscoveryLabels => servers::discover(cluster, "many-targets").await,
            Self::HangingAlertmanager => servers::hang_alertmanager(cluster).await,
            Self::FullDisk => machine::fill_disk(cluster).await,
            Self::ClockJump => machine::jump_clock(cluster).await,
        }
    }
}

impl fmt::Display for Attack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("no attack is hidden");
        f.write_str(value.get_name())
    }
}
