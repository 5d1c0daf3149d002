//! Reads pages of any encoding.
use exposition::{
    Encoding, Entry, HistogramOptions, Item, LabelsError, Parser, Sample, SyntaxError,
    read_combined, read_protobuf,
};

/// The error message of an invalid page.
#[derive(Debug, PartialEq)]
pub(crate) struct PageError(pub(crate) String);

impl From<SyntaxError> for PageError {
    fn from(error: SyntaxError) -> Self {
        Self(error.to_string())
    }
}

impl From<LabelsError> for PageError {
    fn from(error: LabelsError) -> Self {
        Self(error.to_string())
    }
}

/// Passes the items of `page` to `visit`, up to the first error. With `starts`, samples have start timestamps.
pub(crate) fn read(
    page: &[u8],
    encoding: Encoding,
    options: HistogramOptions,
    starts: bool,
    mut visit: impl FnMut(Item<'_>) -> Result<(), PageError>,
) -> Result<(), PageError> {
    let Encoding::Lines(format) = encoding else {
        return read_protobuf(page, options, visit);
    };
    if read_combined(page, format, options, starts, &mut visit)? {
        return Ok(());
    }
    for entry in Parser::new(page, format) {
        match entry? {
            Entry::Series(series) => visit(Item::Sample(Sample {
                exemplars: series.exemplar.as_slice(),
                series,
                histogram: None,
                start: None,
            }))?,
            entry => visit(Item::Metadata(entry))?,
        }
    }
    Ok(())
}
