//! `pleiades tsdb dump`: prints all samples, one per line.
use std::{
    collections::BTreeMap,
    io::{BufWriter, Write as _},
};

use clap::{Args, ValueEnum};
use model::{Labels, METRIC_NAME, Matcher, TimeRange, Timestamp, number::general};

use super::{Directory, days::times, open};

/// Dump samples from a data directory.
#[derive(Debug, Args)]
pub(crate) struct Dump {
    #[command(flatten)]
    selected: Selected,
    /// What is printed.
    #[arg(long, value_enum, default_value_t = Format::Prom)]
    format: Format,
}

/// Some samples of a data directory.
#[derive(Debug, Args)]
pub(crate) struct Selected {
    /// Skip samples before this time, in milliseconds since 1970.
    #[arg(long, default_value_t = i64::MIN, hide_default_value = true, allow_negative_numbers = true)]
    min_time: i64,
    /// Skip samples after this time, in milliseconds since 1970.
    #[arg(long, default_value_t = i64::MAX, hide_default_value = true, allow_negative_numbers = true)]
    max_time: i64,
    /// Print only the series of this selector. May be repeated.
    #[arg(long = "match", default_value = "{__name__=~'(?s:.*)'}")]
    matches: Vec<String>,
    #[command(flatten)]
    directory: Directory,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// A line `{labels} value milliseconds` for each sample.
    Prom,
    /// A line with the labels as a JSON object for each series.
    Seriesjson,
}

/// Parses series selectors.
pub(super) fn selectors(texts: &[String]) -> anyhow::Result<Vec<Vec<Matcher>>> {
    let parsed = texts.iter().map(|text| promql::parse_selector(text));
    Ok(parsed.collect::<Result<_, _>>()?)
}

impl Selected {
    fn open(&self) -> anyhow::Result<(tsdb::Tsdb, Vec<Vec<Matcher>>, TimeRange)> {
        let (selectors, [start, end]) = (
            selectors(&self.matches)?,
            [self.min_time, self.max_time].map(Timestamp::from_millis),
        );
        Ok((
            open::existing(&self.directory.path)?,
            selectors,
            TimeRange::new(start, end)?,
        ))
    }

    /// Prints one metric after the other, since OpenMetrics wants the series of each together, and each series in order.
    pub(super) fn dump_open_metrics(&self) -> anyhow::Result<()> {
        let ((db, selectors, range), mut out) =
            (self.open()?, BufWriter::new(std::io::stdout().lock()));
        let query = model::SeriesQuery {
            selectors,
            range,
            limit: None,
        };
        for name in db.label_values(METRIC_NAME, &query)? {
            let mut slices = merge::Slices::default();
            for slice in db.select(&[Matcher::equal(METRIC_NAME, &name)], range)? {
                let mut slice = slice?;
                slice.series.retain(|series| {
                    query
                        .selectors
                        .iter()
                        .any(|matchers| Matcher::all_match(matchers, &series.labels))
                });
                slices.add(slice);
            }
            let merged = merge::Merged::new(slices, range);
            for part in 0..merged.size().n_parts {
                let mut written = Ok(());
                merged.part(part, &mut |series| {
                    let text = remote::federate::series_text(
                        &name,
                        series
                            .labels
                            .iter()
                            .filter(|(name, _)| *name != METRIC_NAME),
                    );
                    let mut samples = series
                        .samples
                        .iter()
                        .filter(|sample| !model::is_stale_nan(sample.value));
                    if written.is_ok() {
                        written = samples.try_for_each(|sample| {
                            writeln!(
                                out,
                                "{text} {} {:.3}",
                                general(sample.value, None),
                                sample.at.as_seconds()
                            )
                        });
                    }
                    Ok(())
                })?;
                written?;
            }
        }
        writeln!(out, "# EOF")?;
        Ok(out.flush()?)
    }
}

impl Dump {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        let (db, selectors, range) = self.selected.open()?;
        let mut out = BufWriter::new(std::io::stdout().lock());
        if self.format == Format::Seriesjson {
            let query = model::SeriesQuery {
                selectors,
                range,
                limit: None,
            };
            for labels in db.series(&query)? {
                let pairs: BTreeMap<&str, &str> = labels.iter().collect();
                writeln!(out, "{}", serde_json::to_string(&pairs)?)?;
            }
            return Ok(out.flush()?);
        }
        for (i, selector) in selectors.iter().enumerate() {
            // A series that matches several selectors is dumped once, with the first of them.
            let is_dumped = |labels: &Labels| {
                let mut earlier = selectors[..i].iter();
                earlier.any(|earlier| Matcher::all_match(earlier, labels))
            };
            for slice in db.select(selector, range)? {
                let slice = slice?;
                for series in &slice.series {
                    let labels = &series.labels;
                    if is_dumped(labels) {
                        continue;
                    }
                    let values = series.values.to_numbers();
                    for (i, at) in times(&slice, series).enumerate() {
                        if !range.contains(at) || model::is_deleted_nan(values[i]) {
                            continue;
                        }
                        let value = match series.histograms.get(i) {
                            Some(histogram) => histogram.to_string(),
                            None => general(values[i], None),
                        };
                        writeln!(out, "{labels} {value} {}", at.as_millis())?;
                    }
                }
            }
        }
        Ok(out.flush()?)
    }
}
