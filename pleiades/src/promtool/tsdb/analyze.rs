//! `pleiades tsdb analyze`: churn and cardinality of the series of a day.
use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Context as _, bail};
use clap::Args;
use model::{METRIC_NAME, Matcher, TimeRange};
use tsdb::{StoredDay, Tsdb};

use super::{
    Directory,
    days::{duration, name, times},
    dump::selectors,
    open,
};

/// Show which metrics and labels have the most series on a day, and which change most.
#[derive(Debug, Args)]
pub(crate) struct Analyze {
    /// The length of the lists.
    #[arg(long, default_value_t = 20)]
    limit: usize,
    /// Count only the series of this selector.
    #[arg(long = "match")]
    matches: Option<String>,
    #[command(flatten)]
    directory: Directory,
    /// Day to analyze, such as 2026-11-23 (default is the last day).
    #[arg(value_name = "block id")]
    day: Option<String>,
}

impl Analyze {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        let matches: Vec<String> = self.matches.iter().cloned().collect();
        let matchers = selectors(&matches)?.pop().unwrap_or_default();
        let db = open::existing(&self.directory.path)?;
        let days = db.days()?;
        let day = match &self.day {
            None => last_with_samples(&db, &days)?.context("no blocks found")?,
            Some(id) => match days.iter().find(|day| name(day) == *id) {
                Some(day) => day,
                None => bail!("block {id} not found"),
            },
        };
        let analysis = DayAnalysis::of(&db, day, &matchers)?;
        let report = analysis.report(&name(day), self.matches.as_deref(), self.limit);
        crate::print(report.trim_end_matches('\n'));
        Ok(())
    }
}

/// Skips the empty days that were sealed together with others.
fn last_with_samples<'d>(
    db: &Tsdb,
    days: &'d [StoredDay],
) -> anyhow::Result<Option<&'d StoredDay>> {
    for day in days.iter().rev() {
        if db.select(&[], day.range)?.next().is_some() {
            return Ok(Some(day));
        }
    }
    Ok(None)
}

/// The series of a label pair or label name, and how much of the day they cover.
#[derive(Clone, Copy, Debug, Default)]
struct Churn {
    n_series: u64,
    /// The sum over the series of the milliseconds between the first and the last sample of the day without the series.
    uncovered: u64,
}

/// The statistics of a label name.
#[derive(Debug, Default)]
struct NameStats<'a> {
    churn: Churn,
    values: BTreeSet<&'a str>,
}

/// The statistics of one day.
#[derive(Debug, Default)]
struct DayAnalysis {
    /// From the first to the last sample.
    range: Option<TimeRange>,
    n_series: u64,
    n_label_pairs: u64,
    pairs: HashMap<(String, String), Churn>,
}

impl DayAnalysis {
    fn of(db: &Tsdb, day: &StoredDay, matchers: &[Matcher]) -> anyhow::Result<Self> {
        let mut analysis = Self::default();
        // `uncovered` first sums the covered time: the range of the samples is known only at the end.
        for slice in db.select(matchers, day.range)? {
            let slice = slice?;
            for series in &slice.series {
                let times = times(&slice, series).filter(|at| day.range.contains(*at));
                let Some(range) = times.map(TimeRange::at).reduce(TimeRange::union) else {
                    continue;
                };
                analysis.range = Some(analysis.range.map_or(range, |all| all.union(range)));
                analysis.n_series += 1;
                let covered = (range.end() - range.start()).as_millis() as u64;
                for (name, value) in series.labels.iter() {
                    analysis.n_label_pairs += 1;
                    let pair = (name.to_owned(), value.to_owned());
                    let churn = analysis.pairs.entry(pair).or_default();
                    churn.n_series += 1;
                    churn.uncovered += covered;
                }
            }
        }
        let span = analysis.span();
        for churn in analysis.pairs.values_mut() {
            churn.uncovered = churn.n_series * span - churn.uncovered;
        }
        Ok(analysis)
    }

    /// Returns the milliseconds from the first to the last sample.
    fn span(&self) -> u64 {
        self.range
            .map_or(0, |range| (range.end() - range.start()).as_millis() as u64)
    }

    /// Returns the report in promtool's format, with at most `limit` items per list.
    fn report(&self, day: &str, matcher: Option<&str>, limit: usize) -> String {
        let span = self.span();
        // The number of series that would leave as much time uncovered if they were absent all day.
        let churned = |churn: &Churn| match span {
            0 => 0,
            _ => (churn.uncovered as f64 / span as f64) as u64,
        };
        let mut names: BTreeMap<&str, NameStats<'_>> = BTreeMap::new();
        for ((name, value), churn) in &self.pairs {
            let stats = names.entry(name).or_default();
            stats.churn.n_series += churn.n_series;
            stats.churn.uncovered += churn.uncovered;
            stats.values.insert(value);
        }
        let mut text = format!(
            "Block ID: {day}\nDuration: {}\nTotal Series: {}\n",
            duration(model::Millis::new(span as i64)),
            self.n_series
        );
        if let Some(matcher) = matcher {
            text.push_str(&format!("Matcher: {matcher}\n"));
        }
        text.push_str(&format!(
            "Label names: {}\nPostings (unique label pairs): {}\nPostings entries (total label pairs): {}\n",
            names.len(),
            self.pairs.len(),
            self.n_label_pairs
        ));
        let mut list = |title: &str, mut items: Vec<(u64, String)>| {
            items.sort_by(|a, b| b.0.cmp(&a.0).then_with(|| a.1.cmp(&b.1)));
            text.push_str(&format!("\n{title}:\n"));
            for (n, item) in items.into_iter().take(limit) {
                text.push_str(&format!("{n} {item}\n"));
            }
        };
        let pairs_by = |measure: &dyn Fn(&Churn) -> u64| {
            let pair = |((name, value), churn): (&(String, String), &Churn)| {
                (measure(churn), format!("{name}={value}"))
            };
            self.pairs.iter().map(pair).collect()
        };
        let names_by = |measure: &dyn Fn(&NameStats<'_>) -> u64| {
            let name =
                |(name, stats): (&&str, &NameStats<'_>)| (measure(stats), (*name).to_owned());
            names.iter().map(name).collect()
        };
        list("Label pairs most involved in churning", pairs_by(&churned));
        list(
            "Label names most involved in churning",
            names_by(&|stats| churned(&stats.churn)),
        );
        list("Most common label pairs", pairs_by(&|churn| churn.n_series));
        list(
            "Label names with highest cumulative label value length",
            names_by(&|stats| stats.values.iter().map(|value| value.len() as u64).sum()),
        );
        list(
            "Highest cardinality labels",
            names_by(&|stats| stats.values.len() as u64),
        );
        let metrics = self
            .pairs
            .iter()
            .filter(|((name, _), _)| name == METRIC_NAME);
        list(
            "Highest cardinality metric names",
            metrics
                .map(|((_, value), churn)| (churn.n_series, value.clone()))
                .collect(),
        );
        text
    }
}
