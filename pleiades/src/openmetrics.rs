//! Reads an OpenMetrics file of any size.
mod pages;

use std::io::{BufRead as _, BufReader, Read};

use anyhow::{Context as _, anyhow, bail};
use exposition::{Entry, Format, Parser};
use flate2::bufread::MultiGzDecoder;
use foldhash::HashMap;
use model::{Sample, Series};

use self::pages::Pages;

/// Passes the series of some megabytes at a time to `each`, with the number of their last line. `input` may be compressed with gzip.
pub(crate) fn read(
    input: impl Read,
    mut each: impl FnMut(Vec<Series>, usize) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut input = BufReader::new(input);
    let input: Box<dyn Read> = if input.fill_buf()?.starts_with(b"\x1f\x8b") {
        Box::new(MultiGzDecoder::new(input))
    } else {
        Box::new(input)
    };
    let mut input = BufReader::new(input);
    match input.fill_buf()? {
        [0xef, 0xbb, 0xbf, ..] => input.consume(3),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => bail!("the file is in UTF-16; save it as UTF-8"),
        _ => {}
    }
    let mut pages = Pages::new(input);
    while let (line_offset, Some(page)) = (pages.line_offset(), pages.next().transpose()?) {
        let (series, last_line) = parse(&page, line_offset).map_err(|error| {
            if page.contains(&b'\r') {
                anyhow!(
                    "{error:#}; the file has carriage returns: save it with LF as the end of lines"
                )
            } else {
                error
            }
        })?;
        each(series, last_line)?;
    }
    Ok(())
}

/// Returns the series of a page that follows `line_offset` lines, and the number of its last line before `# EOF`.
fn parse(page: &[u8], line_offset: usize) -> anyhow::Result<(Vec<Series>, usize)> {
    let (mut indexes, mut all) = (HashMap::<&[u8], usize>::default(), Vec::new());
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
        let Entry::Series(entry) = entry else {
            continue;
        };
        let index = *indexes.entry(entry.text).or_insert(all.len());
        if index == all.len() {
            all.push(Series::from_samples(
                entry.labels().with_context(line)?,
                Vec::new(),
            ));
        }
        let Some(at) = entry.timestamp else {
            bail!(
                "{}: expected timestamp for series {}, got none",
                line(),
                all[index].labels
            )
        };
        all[index].samples.push(Sample {
            at,
            value: entry.value,
        });
    }
    Ok((
        all,
        line_offset
            + page
                .trim_ascii_end()
                .iter()
                .filter(|byte| **byte == b'\n')
                .count(),
    ))
}
