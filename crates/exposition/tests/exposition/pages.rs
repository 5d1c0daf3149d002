//! Compares the entries of small and unusual pages of every format with the expected ones in `testdata/exposition`.
use expect_test::expect_file;
use exposition::{Encoding, Format, HistogramOptions, ScrapeProtocol, choose_format};

use crate::show::show;

const CLASSIC: HistogramOptions = HistogramOptions {
    native: false,
    always_classic: false,
    to_nhcb: false,
};
const TEXT: Encoding = Encoding::Lines(Format::Text);

/// Compares the entries of a page, and the lines that each option removes or adds, with the file `NAME.entries`.
#[track_caller]
fn check(name: &str, content_type: &str) {
    let page = std::fs::read(testdata::own("exposition").join(name)).unwrap();
    let encoding = choose_format(content_type, None).unwrap().format;
    let native = HistogramOptions {
        native: true,
        ..CLASSIC
    };
    let to_nhcb = HistogramOptions {
        to_nhcb: true,
        ..CLASSIC
    };
    let entries = show(&page, encoding, CLASSIC, false);
    let mut text = entries.clone();
    for (title, options, starts) in [
        ("start timestamps", CLASSIC, true),
        ("native histograms", native, false),
        (
            "classic histograms as native ones with custom buckets",
            to_nhcb,
            false,
        ),
    ] {
        let changed = show(&page, encoding, options, starts);
        if changed != entries {
            text += &format!("\n=== {title}\n");
            text += &lines_missing_in(&changed, &entries, '-');
            text += &lines_missing_in(&entries, &changed, '+');
        }
    }
    expect_file![testdata::own("exposition").join(format!("{name}.entries"))].assert_eq(&text);
}

/// Returns the lines of `text` that are missing in `other`, each prefixed with `sign`.
fn lines_missing_in(other: &str, text: &str, sign: char) -> String {
    let is_missing = |line: &&str| !other.lines().any(|other_line| other_line == *line);
    let lines = text.lines().filter(is_missing);
    lines.map(|line| format!("{sign} {line}\n")).collect()
}

#[test]
fn a_page_in_text_0_0_4_has_the_expected_entries() {
    check("text-0.0.4.txt", "text/plain; version=0.0.4; charset=utf-8");
}

#[test]
fn a_page_in_text_1_0_0_has_the_expected_entries() {
    check(
        "text-1.0.0.txt",
        "text/plain; version=1.0.0; charset=utf-8; escaping=allow-utf-8",
    );
}

#[test]
fn a_page_in_openmetrics_0_0_1_has_the_expected_entries() {
    check(
        "openmetrics-0.0.1.txt",
        "application/openmetrics-text; version=0.0.1; charset=utf-8",
    );
}

#[test]
fn a_page_in_openmetrics_1_0_0_has_the_expected_entries() {
    check(
        "openmetrics-1.0.0.txt",
        "application/openmetrics-text; version=1.0.0; charset=utf-8; escaping=allow-utf-8",
    );
}

#[test]
fn a_protobuf_page_has_the_expected_entries() {
    check(
        "protobuf.pb",
        "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited",
    );
}

#[test]
fn unusual_pages_have_the_expected_entries() {
    let file = testdata::own("exposition/odd-pages.txt");
    let text = std::fs::read_to_string(&file).unwrap();
    let (head, _) = text.split_once("\n\n").unwrap();
    let mut text = format!("{head}\n");
    for odd in testdata::odd_pages() {
        let encoding = choose_format(&odd.content_type, None).unwrap().format;
        let entries = show(odd.page.as_bytes(), encoding, CLASSIC, false);
        text += &format!("\n=== {}\n--- {}\n", odd.title, odd.content_type);
        text += &format!("{}--- entries\n{entries}", odd.page);
    }
    expect_file![file].assert_eq(&text);
}

#[test]
fn blank_lines_missing_line_breaks_byte_order_marks_and_long_values_are_handled() {
    let entries = |page: &str| show(page.as_bytes(), TEXT, CLASSIC, false);
    let expected = "{__name__=\"a\"} 1\n";
    assert_eq!(entries("\n\n   \n\t\na 1\n\n"), expected);
    assert_eq!(entries("a 1"), expected);
    assert_eq!(
        entries("\u{feff}a 1\n"),
        "error: expected a valid start token, got \"\\xef\" (\"INVALID\") while parsing: \"\\xef\"\n"
    );
    let long = "v".repeat(70_000);
    assert_eq!(
        entries(&format!("a{{x=\"{long}\"}} 1\n")),
        format!("{{__name__=\"a\", x=\"{long}\"}} 1\n")
    );
    assert_eq!(
        show(
            b"a 1\n# EOF",
            Encoding::Lines(Format::OpenMetrics),
            CLASSIC,
            false
        ),
        expected
    );
}

#[test]
fn a_page_without_content_type_is_parsed_in_the_fallback_format() {
    let format = |fallback| choose_format("", fallback).map(|negotiated| negotiated.format);
    assert!(format(None).is_err());
    assert_eq!(format(Some(ScrapeProtocol::PrometheusText0_0_4)), Ok(TEXT));
}
