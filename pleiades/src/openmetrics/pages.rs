//! Splits an OpenMetrics file of any size into pages that fit into memory.
//!
//! Pages end between lines, and each one is a valid page: it starts with the last `# TYPE` line of the previous pages,
//! as the type determines how bucket labels are parsed, and ends with `# EOF`.
use std::io::{self, Read};

/// The approximate size of a page.
const PAGE_BYTES: usize = 4 << 20;
/// The maximum length of a line.
const MAX_LINE_BYTES: usize = 64 << 20;
const EOF: &[u8] = b"# EOF";

/// An iterator over the pages of `input`.
pub(super) struct Pages<R> {
    input: R,
    page_bytes: usize,
    /// The last `# TYPE` line, including its newline.
    type_line: Vec<u8>,
    /// The number of lines of the input in the pages so far.
    n_lines: usize,
    /// Input after the last page.
    rest: Vec<u8>,
    /// Whether the end of the input or `# EOF` was read.
    ended: bool,
}

impl<R: Read> Pages<R> {
    pub(super) const fn new(input: R) -> Self {
        Self::of_size(input, PAGE_BYTES)
    }

    const fn of_size(input: R, page_bytes: usize) -> Self {
        Self {
            input,
            page_bytes,
            type_line: Vec::new(),
            n_lines: 0,
            rest: Vec::new(),
            ended: false,
        }
    }

    /// Returns what to add to the number of a line in the next page to get its number in the input.
    pub(super) fn line_offset(&self) -> usize {
        self.n_lines - usize::from(!self.type_line.is_empty())
    }

    /// Reads until `rest` contains a page with at least one complete line, or until the input ends.
    fn fill(&mut self) -> io::Result<()> {
        let mut wanted = self.page_bytes;
        while !self.ended {
            if self.rest.len() >= wanted {
                if self.rest.contains(&b'\n') {
                    return Ok(());
                }
                if self.rest.len() > MAX_LINE_BYTES {
                    let message = format!("a line is longer than {MAX_LINE_BYTES} bytes");
                    return Err(io::Error::new(io::ErrorKind::InvalidData, message));
                }
                wanted = 2 * self.rest.len();
            }
            let missing = wanted.saturating_sub(self.rest.len()) as u64;
            let n = self
                .input
                .by_ref()
                .take(missing)
                .read_to_end(&mut self.rest)?;
            self.ended = n == 0;
        }
        Ok(())
    }

    /// Returns the next page, or `None` after the last one.
    fn page(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.ended && self.rest.is_empty() {
            return Ok(None);
        }
        self.fill()?;
        let mut page = self.type_line.clone();
        if self.ended {
            page.append(&mut self.rest);
            return Ok(Some(page));
        }
        let end = self.rest.iter().rposition(|byte| *byte == b'\n');
        let end = end.expect("`fill` reads at least one line") + 1;
        let lines = &self.rest[..end];
        let has_end = lines.split(|byte| *byte == b'\n').any(|line| line == EOF);
        if has_end {
            // The parser rejects input after `# EOF`. One byte of it is enough for that.
            self.ended = true;
            let mut more = [0];
            let n = self.input.read(&mut more)?;
            page.append(&mut self.rest);
            page.extend_from_slice(&more[..n]);
            return Ok(Some(page));
        }
        page.extend_from_slice(lines);
        page.extend_from_slice(EOF);
        page.push(b'\n');
        let mut backwards = lines.rsplit(|byte| *byte == b'\n');
        if let Some(line) = backwards.find(|line| line.starts_with(b"# TYPE ")) {
            self.type_line = [line, b"\n"].concat();
        }
        self.n_lines += self.rest.drain(..end).filter(|byte| *byte == b'\n').count();
        Ok(Some(page))
    }
}

impl<R: Read> Iterator for Pages<R> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.page().transpose()
    }
}

#[cfg(test)]
mod tests {
    use exposition::{Entry, Format, Parser};

    use super::*;

    /// Returns the series in the pages of `text`, and the first error.
    fn series(text: &str, page_bytes: usize) -> (Vec<String>, Option<String>) {
        let mut all = Vec::new();
        for page in Pages::of_size(text.as_bytes(), page_bytes) {
            for entry in Parser::new(&page.unwrap(), Format::OpenMetrics) {
                match entry {
                    Ok(Entry::Series(series)) => {
                        let labels = series.labels().unwrap();
                        all.push(format!("{labels} {} {:?}", series.value, series.timestamp));
                    }
                    Ok(_) => {}
                    Err(error) => return (all, Some(error.to_string())),
                }
            }
        }
        (all, None)
    }

    const TEXT: &str = "# TYPE a histogram\na_bucket{le=\"1\"} 1 1.5\na_bucket{le=\"2\"} 2 1.5\na_count 2 1.5\n\
                        # HELP b Of b.\n# TYPE b counter\nb_total 7 2\nb_total 8 3\n# EOF\n";

    #[test]
    fn the_page_size_does_not_change_the_series() {
        let whole = series(TEXT, 1 << 20);
        assert_eq!(whole.0.len(), 5);
        assert_eq!(whole.1, None);
        for page_bytes in 1..TEXT.len() + 2 {
            assert_eq!(series(TEXT, page_bytes), whole, "{page_bytes}");
        }
    }

    #[test]
    fn an_error_has_the_line_of_the_input() {
        let text = TEXT.replace("8 3", "8,5 3");
        for page_bytes in 1..text.len() {
            let mut pages = Pages::of_size(text.as_bytes(), page_bytes);
            let line = loop {
                let (offset, page) = (pages.line_offset(), pages.next().unwrap().unwrap());
                if let Some(error) = Parser::new(&page, Format::OpenMetrics).find_map(Result::err) {
                    break offset + error.line;
                }
            };
            assert_eq!(line, 8, "{page_bytes}");
        }
    }

    #[test]
    fn a_missing_eof_line_and_input_after_it_are_errors() {
        for page_bytes in [1, 10, 30, 1000] {
            let cut = TEXT.strip_suffix("# EOF\n").unwrap();
            assert!(series(cut, page_bytes).1.is_some(), "{page_bytes}");
            let more = format!("{TEXT}c 1 1\n");
            assert!(series(&more, page_bytes).1.is_some(), "{page_bytes}");
        }
    }
}
