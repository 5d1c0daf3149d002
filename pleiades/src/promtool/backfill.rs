//! `pleiades backfill`: lets a querier store what recording rules would have recorded.
use indicatif::HumanCount;
use serde_json::Value;

use crate::{
    api::{items, text},
    promtool::rule_files::{self, HistoryArgs},
};

/// The arguments of `backfill`.
#[derive(Debug, clap::Args)]
pub(crate) struct Backfill {
    #[command(flatten)]
    history: HistoryArgs,
}

pub(crate) async fn run(Backfill { history }: Backfill) -> anyhow::Result<()> {
    let (api, range) = history.open()?;
    let answer = rule_files::send(
        &api,
        "admin/tsdb/backfill",
        &rule_files::with_files(range, &history.files)?,
    )
    .await?;
    let rules = items(&answer["rules"]);
    if history.json {
        crate::print(&answer.to_string());
    } else {
        rule_files::print_lines(rules.iter().flat_map(describe));
    }
    rule_files::check_outcomes(rules, "recording")
}

fn describe(rule: &Value) -> impl Iterator<Item = String> {
    let mut line = format!(
        "{}: {} samples",
        text(&rule["name"]),
        HumanCount(rule["samples"].as_u64().unwrap_or_default())
    );
    line.extend(
        rule["overlapping"]
            .as_u64()
            .filter(|n| *n > 0)
            .map(|n| format!(", and {} that are recorded already", HumanCount(n))),
    );
    line.extend(
        (rule["beyondRetention"] == true).then_some("; those before the retention were not stored"),
    );
    [line].into_iter().chain(rule_files::troubles(rule))
}
