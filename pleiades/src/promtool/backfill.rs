//! `pleiades backfill`: lets a querier store what recording rules would have recorded.
use indicatif::HumanCount;
use querier::answers::{self, BackfillRule};

use super::rule_files::{self, HistoryArgs};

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
    let answers::Backfill { rules, .. } = rule_files::parse(&answer)?;
    if history.json {
        crate::print(&answer.to_string());
    } else {
        rule_files::print_lines(rules.iter().flat_map(describe));
    }
    rule_files::check_outcomes(
        rules.iter().map(|one| (&one.rule, &one.troubles)),
        "recording",
    )
}

fn describe(
    BackfillRule {
        rule,
        stored,
        troubles,
    }: &BackfillRule,
) -> impl Iterator<Item = String> {
    let mut line = format!("{}: {} samples", rule.name, HumanCount(stored.samples));
    if stored.overlapping > 0 {
        line += &format!(
            ", and {} that are recorded already",
            HumanCount(stored.overlapping)
        );
    }
    if stored.beyond_retention {
        line += "; those before the retention were not stored";
    }
    [line].into_iter().chain(rule_files::troubles(troubles))
}
