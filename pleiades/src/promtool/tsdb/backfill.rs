//! `pleiades tsdb create-blocks-from openmetrics`: imports samples of any age into a data directory.
use std::{fs::File, path::PathBuf};

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use model::{Series, Stamp, quote::quote};
use tsdb::{PushedSamples, Tsdb};

use super::open;
use crate::openmetrics;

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
        let imported = import.file(input);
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
    fn file(&mut self, input: File) -> anyhow::Result<()> {
        openmetrics::read(input, |series, _| self.page(series))
    }

    fn page(&mut self, mut series: Vec<Series>) -> anyhow::Result<()> {
        for one in &mut series {
            for (name, value) in self.labels {
                one.labels = one.labels.with(name, value);
            }
        }
        let pushed = Vec::from_iter(
            series
                .iter()
                .map(|one| PushedSamples::floats(&one.labels, &one.samples)),
        );
        let samples = series.iter().flat_map(|one| &one.samples);
        if let Some(newest) = samples.map(|sample| sample.at).max() {
            self.db.record_unreplicated(newest.min(open::now()))?;
        }
        let written = self.db.append_unordered(&pushed, &|_| Stamp::HISTORY)?;
        self.n_samples += series.iter().map(Series::n_samples).sum::<usize>();
        self.n_rejected += written.rejected.len();
        if let (None, Some(rejection)) = (&self.first_rejection, written.rejected.first()) {
            let (labels, at) = (&series[rejection.series].labels, rejection.sample.at);
            self.first_rejection = Some(format!("{}: {labels} at {at}", rejection.reason));
        }
        self.db.maintain(open::now())?;
        Ok(())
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
