//! Formats the items of a page as text.
use exposition::{Encoding, Entry, HistogramOptions, Item};

use crate::common::{PageError, read};

/// Returns one line per item of `page`, followed by a line with the error if the page is invalid.
pub(crate) fn show(
    page: &[u8],
    encoding: Encoding,
    options: HistogramOptions,
    starts: bool,
) -> String {
    let mut text = String::new();
    let read = read(page, encoding, options, starts, |item| {
        text += &show_item(&item)?;
        Ok(())
    });
    if let Err(PageError(message)) = read {
        text += &format!("error: {message}\n");
    }
    text
}

fn show_item(item: &Item<'_>) -> Result<String, PageError> {
    let sample = match item {
        Item::Sample(sample) => sample,
        Item::Metadata(Entry::Comment(comment)) => {
            return Ok(format!("comment {:?}\n", String::from_utf8_lossy(comment)));
        }
        Item::Metadata(entry) => return Ok(format!("{entry:?}\n")),
    };
    let series = &sample.series;
    let mut line = match &sample.histogram {
        Some(histogram) => format!("{} {histogram}", series.labels()?),
        None => format!("{} {}", series.labels()?, series.value),
    };
    if let Some(time) = series.timestamp {
        line += &format!(" @{time}");
    }
    if let Some(start) = sample.start {
        line += &format!(" since {start}");
    }
    for exemplar in sample.exemplars {
        line += &format!(" # {} {}", exemplar.labels()?, exemplar.value);
        if let Some(time) = exemplar.timestamp {
            line += &format!(" @{time}");
        }
    }
    Ok(line + "\n")
}
