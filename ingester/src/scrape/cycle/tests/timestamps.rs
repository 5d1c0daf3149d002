//! Samples with explicit timestamps.
use super::*;

/// The times in the tests are relative to this one. Pages are scraped 10 s later.
const ZERO: i64 = 1_700_000_000_000;
const DAY: Millis = Millis::from_seconds(86_400);

/// Compares, for each page, the samples of `m` in the row, the overflow, and the message at the target.
#[track_caller]
fn check(out_of_order_window: Millis, pages: &[&str], expected: Expect) {
    let mut scraper = Scraper::new(ScrapeRules {
        out_of_order_window,
        ..rules()
    });
    scraper.slot = scraper.slot + Millis::new(ZERO);
    let mut text = String::new();
    for page in pages {
        let lines = page.split(',').map(|sample| match sample.split_once(' ') {
            Some((value, time)) => format!("m {value} {}\n", ZERO + time.parse::<i64>().unwrap()),
            None => format!("m {sample}\n"),
        });
        let observation = scraper.scrape(&lines.collect::<String>());
        assert_eq!(observation.error, None);
        text += "row";
        for (ordinal, value, time) in scraper.cycle.row().iter() {
            if scraper.dictionary.labels[ordinal.0 as usize].metric_name() == "m" {
                let time = time.map(|time| format!("@{}", time.as_millis() - ZERO));
                text += &format!(" {value}{}", time.unwrap_or_default());
            }
        }
        for series in &observation.overflow {
            assert_eq!(series.labels.to_string(), r#"{__name__="m", job="j"}"#);
            text += "; overflow";
            for sample in &series.samples {
                text += &format!(" {}@{}", sample.value, sample.at.as_millis() - ZERO);
            }
        }
        text.extend(observation.counts.dropped().map(|why| format!("; {why}")));
        text.push('\n');
    }
    expected.assert_eq(&text);
}

#[test]
fn all_samples_of_a_series_are_stored_once() {
    let pages = [
        "1 10,2 20,3 30",
        "2 20,3 30,4 40,5 50",
        "2 20,5 50",
        "5 50,5 50",
    ];
    let expected = || {
        expect![[r#"
        row 3@30; overflow 1@10 2@20
        row 5@50; overflow 4@40
        row 5@50
        row 5@50
    "#]]
    };
    check(Millis::ZERO, &pages, expected());
    check(DAY, &pages, expected());
}

#[test]
fn samples_that_step_back_need_a_window() {
    let pages = [
        "2 20",
        "1 10",
        "3 20",
        "5 50,4 40,6 60",
        "7,8 70",
        "9 10001,9",
    ];
    check(
        Millis::ZERO,
        &pages,
        expect![[r#"
        row 2@20
        row; samples were dropped: 1 out of order
        row; samples were dropped: 1 duplicate sample for timestamp
        row 6@60; overflow 5@50; samples were dropped: 1 out of order
        row 7; samples were dropped: 1 out of order
        row 9@10001; samples were dropped: 1 duplicate sample for timestamp
    "#]],
    );
    check(
        DAY,
        &pages[..5],
        expect![[r#"
        row 2@20
        row 1@10
        row; samples were dropped: 1 duplicate sample for timestamp
        row 6@60; overflow 4@40 5@50
        row 7; overflow 8@70
    "#]],
    );
}

#[test]
fn samples_older_than_an_hour_need_a_window() {
    let pages = [
        "1 -7200000",
        "1 -7200000",
        "2 -90000000",
        "3 610001",
        "4 610000",
    ];
    check(
        Millis::ZERO,
        &pages,
        expect![[r#"
        row; samples were dropped: 1 too old or too far into the future
        row; samples were dropped: 1 too old or too far into the future
        row; samples were dropped: 1 too old or too far into the future
        row; samples were dropped: 1 too old or too far into the future
        row 4@610000
    "#]],
    );
    check(
        DAY,
        &pages,
        expect![[r#"
        row; overflow 1@-7200000
        row
        row; samples were dropped: 1 too old or too far into the future
        row; samples were dropped: 1 too old or too far into the future
        row 4@610000
    "#]],
    );
}

#[test]
fn a_row_with_timestamps_says_how_they_are_merged() {
    let mut scraper = Scraper::new(ScrapeRules {
        track_timestamps_staleness: true,
        ..rules()
    });
    scraper.scrape("m 1 10\n");
    let tracked = TimestampRules {
        tracks_staleness: true,
        allows_out_of_order: false,
    };
    assert_eq!(scraper.cycle.timestamp_rules(), tracked);
    scraper.scrape("m 1\n");
    assert_eq!(scraper.cycle.timestamp_rules(), TimestampRules::NONE);
}
