//! `pleiades tsdb create-blocks-from rules`: stores the results of recording rules in a data directory.
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, ensure};
use model::{Millis, NameValidation, TimeRange, Timestamp, parse_duration};
use rules::{
    AlertTiming, Group,
    replay::{self, Member},
};
use tsdb::Tsdb;

use super::{destination::Destination, open};
use crate::{
    api::Api,
    client::ClientArgs,
    promtool::rule_files::history::RemoteHistory,
    time::{date, timestamp},
};

/// The arguments, which are those of promtool.
#[derive(Debug, clap::Args)]
pub(crate) struct Rules {
    /// The server that evaluates the queries.
    #[arg(long, default_value = "http://localhost:9090")]
    url: String,
    /// The first time: 2026-11-23, 2026-11-23T10:00:00Z, or seconds since 1970.
    #[arg(long, value_parser = timestamp)]
    start: Timestamp,
    /// The last time. The default is three hours ago.
    #[arg(long, value_parser = timestamp)]
    end: Option<Timestamp>,
    /// Data directory of an ingester, created if it does not exist.
    #[arg(long, default_value = "data/")]
    output_dir: PathBuf,
    /// The interval of groups that name none.
    #[arg(long, default_value = "60s", value_parser = parse_duration)]
    eval_interval: Millis,
    /// Rule files. Their alerting rules are skipped.
    #[arg(required = true)]
    files: Vec<String>,
    #[command(flatten)]
    client: ClientArgs,
}

impl Rules {
    /// Evaluates the rules and returns the database. Blocks.
    pub(super) fn run(&self) -> anyhow::Result<Tsdb> {
        let end = self
            .end
            .unwrap_or(open::now() - Millis::from_seconds(3 * 3600));
        let range = TimeRange::new(self.start, end.min(open::now()))
            .ok()
            .context("start time is not before end time")?;
        let (api, groups) = (Api::new(&self.client, &self.url)?, self.groups()?);
        let history = RemoteHistory::new(&api, promql::QueryOptions::default());
        let mut destination = Destination::open(&self.output_dir)?;
        for member in Member::all(&groups)
            .into_iter()
            .filter(|member| member.rule.alerting.is_none())
        {
            let store = |all| destination.store(all).map_err(|error| error.to_string());
            let notes = replay::record(&history, member, &[], range, store)
                .with_context(|| format!("the rule {}", member.rule.name))?;
            for note in notes {
                crate::print_error(&format!(
                    "warning: {} to {}: {}",
                    date(note.range.start()),
                    date(note.range.end()),
                    note.reason
                ));
            }
        }
        destination.finish()
    }

    fn groups(&self) -> anyhow::Result<Vec<Group>> {
        ensure!(
            self.eval_interval > Millis::ZERO,
            "--eval-interval must be above zero"
        );
        let (mut all, context) = (Vec::new(), cluster::parse_context(promql::Options::ALL));
        for file in &self.files {
            let text =
                config::read_text(file.as_ref()).with_context(|| format!("cannot read {file}"))?;
            all.extend(
                config::parse_rules(file, &text, NameValidation::default(), &context)
                    .map_err(|errors| anyhow!("{file}: {}", errors[0]))?,
            );
        }
        Ok(rules::convert(
            &all,
            self.eval_interval,
            Millis::ZERO,
            AlertTiming::default(),
        )?)
    }
}
