//! `pleiades backtest`: says when alerting rules would have fired, and what an edit changes.
mod report;

use std::path::PathBuf;

use anyhow::ensure;
use querier::answers;

use super::rule_files::{self, HistoryArgs};

/// The arguments of `backtest`.
#[derive(Debug, clap::Args)]
pub(crate) struct Backtest {
    #[command(flatten)]
    history: HistoryArgs,
    /// The rules before an edit. Only the firings that differ are listed. May be repeated.
    #[arg(long, value_name = "OLD_FILE")]
    against: Vec<PathBuf>,
    /// Fail if a rule would have fired more often.
    #[arg(long, value_name = "NUMBER")]
    max_firings: Option<u64>,
}

pub(crate) async fn run(args: Backtest) -> anyhow::Result<()> {
    let (api, range) = args.history.open()?;
    let (new, old) = (
        rule_files::with_files(range.clone(), &args.history.files)?,
        rule_files::with_files(range, &args.against)?,
    );
    let mut answer = rule_files::send(&api, "rules/backtest", &new).await?;
    if !args.against.is_empty() {
        answer["against"] = rule_files::send(&api, "rules/backtest", &old).await?["rules"].take();
    }
    let backtest: answers::Backtest = rule_files::parse(&answer)?;
    if args.history.json {
        crate::print(&answer.to_string());
    } else {
        let old: Option<Vec<_>> = rule_files::parse(&answer["against"])?;
        rule_files::print_lines(report::lines(&backtest, old.as_deref()));
    }
    let rules = backtest.rules;
    // An edit may mend an old rule that has an error, or remove the last one.
    if args.against.is_empty() || !rules.is_empty() {
        rule_files::check_outcomes(
            rules.iter().map(|one| (&one.rule, &one.troubles)),
            "alerting",
        )?;
    }
    let max = args.max_firings.unwrap_or(u64::MAX);
    let noisy = Vec::from_iter(
        rules
            .iter()
            .filter(|one| one.tally.as_ref().is_some_and(|tally| tally.count > max))
            .map(|one| &one.rule.name),
    );
    ensure!(
        noisy.is_empty(),
        "these rules would have fired more often than --max-firings={max}: {noisy:?}"
    );
    Ok(())
}
