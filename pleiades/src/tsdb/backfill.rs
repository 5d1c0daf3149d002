//! `pleiades tsdb create-blocks-from openmetrics`: imports samples of any age into a data directory.
use std::{collections::HashMap, fs::File, path::PathBuf};

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use exposition::{Entry, Format, Parser};
use model::{GroupKey, Labels, NodeId, Outcome, Sample, Stamp, quote::quote};
use tsdb::{PushedSamples, Tsdb};

use super::{open, pages::Pages};

/// Read a file in the OpenMetrics format, which may be larger than memory.
#[derive(Debug, Args)]
pub(crate) struct OpenMetrics {
    /// A label for all series, as name=value. May be repeated.
    #[arg(long, value_name = "LABEL", value_parser = label)]
    label: Vec<(String, String)>,
    /// The file. Each sample needs a timestamp.
    #[arg(value_name = "input file")]
    input: PathBuf,
    /// Data directory of an ingester, created if it does not exist.
    #[arg(value_name = "output directory", default_value = "data/")]
    output: PathBuf,
}

/// Parses `name=value`.
fn label(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err(format!("expected name=value, got {}", quote(text))),
    }
}

impl OpenMetrics {
    /// Imports the file and returns the database.
    pub(super) fn run(&self) -> anyhow::Result<Tsdb> {
        let name = self.input.display();
        let input = File::open(&self.input).with_context(|| format!("open {name}"))?;
        let db = open::or_new(&self.output)?;
        let mut import = Import {
            db,
            labels: &self.label,
            n_samples: 0,
            n_rejected: 0,
            first_rejection: None,
        };
        let imported = import.pages(Pages::new(input));
        import.db.sync()?;
        import.db.compact(open::now())?;
        imported.map_err(|error| match import.n_samples - import.n_rejected {
            0 => anyhow!("import {name}: {error:#}; nothing was stored"),
            n => anyhow!(
                "import {name}: {error:#}; {n} samples of earlier lines are stored, and importing them again changes nothing"
            ),
        })?;
        match import.first_rejection {
            None => Ok(import.db),
            Some(first) => bail!(
                "{} of {} samples were not stored, the first: {first}",
                import.n_rejected,
                import.n_samples
            ),
        }
    }
}

/// An import in progress.
struct Import<'a> {
    db: Tsdb,
    labels: &'a [(String, String)],
    n_samples: usize,
    n_rejected: usize,
    /// The first rejected sample with the reason.
    first_rejection: Option<String>,
}

impl Import<'_> {
    fn pages(&mut self, mut pages: Pages<File>) -> anyhow::Result<()> {
        while let (line_offset, Some(page)) = (pages.line_offset(), pages.next()) {
            self.page(&page?, line_offset)?;
        }
        Ok(())
    }

    /// Imports one page, which follows `line_offset` lines.
    fn page(&mut self, page: &[u8], line_offset: usize) -> anyhow::Result<()> {
        let series = self.series(page, line_offset)?;
        let pushed: Vec<PushedSamples<'_>> = series
            .iter()
            .map(|(labels, samples)| PushedSamples::floats(labels, samples))
            .collect();
        let samples = series.iter().flat_map(|(_, samples)| samples);
        if let Some(newest) = samples.map(|sample| sample.at).max() {
            self.db.record_unreplicated(newest.min(open::now()))?;
        }
        let written = self.db.backfill(&pushed, &stamp)?;
        self.n_samples += series
            .iter()
            .map(|(_, samples)| samples.len())
            .sum::<usize>();
        self.n_rejected += written.rejected.len();
        if let (None, Some(rejection)) = (&self.first_rejection, written.rejected.first()) {
            let (labels, at) = (&series[rejection.series].0, rejection.sample.at);
            self.first_rejection = Some(format!("{}: {labels} at {at}", rejection.reason));
        }
        self.db.maintain(open::now())?;
        Ok(())
    }

    /// Parses `page` into series with their samples.
    fn series(
        &self,
        page: &[u8],
        line_offset: usize,
    ) -> anyhow::Result<Vec<(Labels, Vec<Sample>)>> {
        let mut indexes: HashMap<&[u8], usize> = HashMap::new();
        let mut all: Vec<(Labels, Vec<Sample>)> = Vec::new();
        let mut parser = Parser::new(page, Format::OpenMetrics);
        while let Some(entry) = parser.next() {
            let entry = entry.map_err(|error| {
                anyhow!(
                    "parse: line {}: {}",
                    line_offset + error.line,
                    error.message
                )
            })?;
            let line = || format!("line {}", line_offset + parser.line());
            let Entry::Series(series) = entry else {
                continue;
            };
            let series_idx = match indexes.get(series.text) {
                Some(series_idx) => *series_idx,
                None => {
                    let mut labels = series.labels().with_context(line)?.to_builder();
                    for (name, value) in self.labels {
                        labels.set(name, value);
                    }
                    all.push((labels.build(), Vec::new()));
                    indexes.insert(series.text, all.len() - 1);
                    all.len() - 1
                }
            };
            let (labels, samples) = &mut all[series_idx];
            let Some(at) = series.timestamp else {
                bail!(
                    "{}: expected timestamp for series {labels}, got none",
                    line()
                );
            };
            samples.push(Sample {
                at,
                value: series.value,
            });
        }
        Ok(all)
    }
}

/// Returns the lowest stamp, so that samples that a cluster wrote win over imported ones.
fn stamp(_: GroupKey) -> Stamp {
    Stamp {
        outcome: Outcome::Success,
        epoch: 0,
        rank: u8::MAX,
        node: NodeId(0),
        timestamps: model::TimestampRules::NONE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_a_name_and_a_value() {
        assert_eq!(label("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert!(label("=c").is_err());
        assert!(label("c").is_err());
    }
}
