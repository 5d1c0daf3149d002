//! Property tests of the parser for text pages.
use exposition::{Entry, ExpectedSeries, Format, Parser, Series};
use proptest::prelude::*;

const FORMATS: [Format; 2] = [Format::Text, Format::OpenMetrics];

/// Parses a page with the labels of all series and exemplars.
fn read_all(page: &[u8], format: Format) -> Vec<String> {
    Parser::new(page, format)
        .map(|entry| match entry {
            Ok(Entry::Series(series)) => {
                let exemplar = series.exemplar.map(|exemplar| exemplar.labels());
                format!("{series:?} {:?} {exemplar:?}", series.labels())
            }
            other => format!("{other:?}"),
        })
        .collect()
}

/// Generates pages from fragments of lines, which reach more of the grammar than random bytes do.
fn page_of_fragments() -> impl Strategy<Value = Vec<u8>> {
    let fragments = [
        "a",
        "a:b",
        "le",
        "{",
        "}",
        "\"",
        "\"c\"",
        "\"1\"",
        "\\",
        "\\\"",
        "=",
        ",",
        " ",
        "\t",
        "\n",
        "1",
        "2.5",
        "NaN",
        "# ",
        "# HELP ",
        "# TYPE ",
        "# UNIT ",
        "# EOF",
        " # {",
        "histogram",
        "counter",
        "\0",
        "é",
        "#",
        "+Inf",
        "a{b=\"c\"} 1\n",
        "{\"x.y\"} 2 3\n",
        "a 1 1700000000000\n",
        "a_total 1 # {b=\"c\"} 4 5\n",
    ];
    let fragment = prop_oneof![
    9 => prop::sample::select(fragments.to_vec()).prop_map(|fragment| fragment.as_bytes().to_vec()),
        1 => any::<u8>().prop_map(|byte| vec![byte]),
    ];
    prop::collection::vec(fragment, 0..40).prop_map(|fragments| fragments.concat())
}

/// Returns the series of a page up to its first error.
fn series_of(page: &[u8], format: Format) -> Vec<Series<'_>> {
    Parser::new(page, format)
        .filter_map(|entry| match entry {
            Ok(Entry::Series(series)) => Some(series),
            _ => None,
        })
        .collect()
}

/// Formats the series of `page` and its error, read without hints.
fn read_without_hints(page: &[u8], format: Format) -> String {
    let error = Parser::new(page, format).find_map(Result::err);
    format!("{:?} {error:?}", series_of(page, format))
}

/// The result of reading a page with the series of a previous page as hints.
#[derive(Debug, PartialEq)]
struct HintedRead {
    /// The same text as that of [`read_without_hints`].
    content: String,
    /// The number of series that matched their hint.
    n_expected: usize,
    /// The number of metadata lines and comments that were not skipped.
    n_others: usize,
}

/// Reads `page` with the series of `previous` as hints, starting over after the last one.
fn read_with_hints(page: &[u8], previous: &[Series<'_>], format: Format) -> HintedRead {
    let mut parser = Parser::new(page, format);
    let (mut found, mut error) = (Vec::new(), None);
    let (mut n_expected, mut n_others) = (0, 0);
    let mut hints = previous.iter().cycle();
    let mut hint = hints.next();
    loop {
        let entry = match hint {
            Some(series) => parser.next_with_hint(&ExpectedSeries::from(series)),
            None => parser.next(),
        };
        match entry {
            None => {
                return HintedRead {
                    content: format!("{found:?} {error:?}"),
                    n_expected,
                    n_others,
                };
            }
            Some(Ok(Entry::Series(mut series))) => {
                n_expected += usize::from(series.expected);
                series.expected = false;
                found.push(series);
                hint = hints.next();
            }
            Some(Ok(_)) => n_others += 1,
            Some(Err(syntax_error)) => error = Some(syntax_error),
        }
    }
}

proptest! {
    #[test]
    fn random_bytes_never_cause_a_panic(page: Vec<u8>) {
        for format in FORMATS {
            read_all(&page, format);
        }
    }

    #[test]
    fn random_fragments_never_cause_a_panic(page in page_of_fragments()) {
        for format in FORMATS {
            read_all(&page, format);
        }
    }

    #[test]
    fn hints_do_not_change_the_result(page in page_of_fragments(), previous in page_of_fragments()) {
        for format in FORMATS {
            for previous in [&previous, &page] {
                let previous = series_of(previous, format);
                let hinted = read_with_hints(&page, &previous, format);
                prop_assert_eq!(hinted.content, read_without_hints(&page, format));
            }
        }
    }

    #[test]
    fn escaped_names_and_values_are_parsed_to_the_original_text(
        metric in "[a-z.\\\\\"\n é]{1,8}",
        pairs in prop::collection::btree_map("[a-z.\\\\\" é]{1,6}", "[a-z\\\\\"\n{},= é\u{0}]{1,9}", 0..4),
    ) {
        let escaped = |text: &str| {
            format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
        };
        let mut line = format!("{{{}", escaped(&metric));
        for (name, value) in &pairs {
            line += &format!(",{}={}", escaped(name), escaped(value));
        }
        let page = format!("{line}}} 1\n# EOF\n");
        for format in FORMATS {
            let series = series_of(page.as_bytes(), format);
            let labels = series[0].labels().unwrap();
            let mut expected = model::Labels::from_pairs(&pairs).to_builder();
            expected.set(model::METRIC_NAME, &metric);
            prop_assert_eq!(labels, expected.build());
        }
    }
}

#[test]
fn every_series_of_an_unchanged_page_matches_its_hint() {
    for (name, format) in [
        ("text-0.0.4.txt", Format::Text),
        ("text-1.0.0.txt", Format::Text),
        ("openmetrics-1.0.0.txt", Format::OpenMetrics),
    ] {
        let page = std::fs::read(testdata::own("exposition").join(name)).unwrap();
        let previous = series_of(&page, format);
        assert_eq!(
            read_with_hints(&page, &previous, format),
            HintedRead {
                content: read_without_hints(&page, format),
                n_expected: previous.len(),
                n_others: 0,
            }
        );
    }
}

#[test]
fn changed_metadata_is_not_skipped() {
    let page = |kind: &str, value: i32| format!("# TYPE h {kind}\nh{{le=\"1\"}} {value}\ni 1\n");
    let (previous, page) = (page("gauge", 1), page("histogram", 2));
    let previous = series_of(previous.as_bytes(), Format::Text);
    assert_eq!(
        read_with_hints(page.as_bytes(), &previous, Format::Text),
        HintedRead {
            content: read_without_hints(page.as_bytes(), Format::Text),
            n_expected: 2,
            n_others: 1,
        }
    );
}
