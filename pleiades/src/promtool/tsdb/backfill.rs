//! `pleiades tsdb create-blocks-from openmetrics`: imports samples of any age into a data directory.
use std::{fs::File, path::PathBuf};

use anyhow::{Context as _, anyhow};
use clap::Args;
use model::quote::quote;
use tsdb::Tsdb;

use super::destination::Destination;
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
        let mut destination = Destination::open(&self.output)?;
        let imported = openmetrics::read(input, |mut all, _| {
            for series in &mut all {
                for (name, value) in &self.label {
                    series.labels = series.labels.with(name, value);
                }
            }
            Ok(destination.store(all)?)
        });
        imported.map_err(|error| match destination.n_stored() {
            0 => anyhow!("import {name}: {error:#}; nothing was stored"),
            n => anyhow!(
                "import {name}: {error:#}; {n} samples of earlier lines are stored, and importing them again changes nothing"
            ),
        })?;
        destination.finish()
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
