//! Replays give what evaluating step by step gives.
use std::collections::BTreeMap;

use model::{Labels, Millis, STALE_NAN, Series, Steps, TimeRange, Timestamp, Value};
use promql::QueryOptions;
use proptest::{prelude::*, sample::select};
use rules::{
    AlertState, Environment, Group, Memory, RuleState,
    backtest::{self, Backtest, Firing, Request, Threshold},
    replay::{self, History, Member, Overlay, ReplayError},
};

use crate::support::{at, group, labels, parse_groups};

const END: i64 = 1500;
const QUERIES: &[&str] = &[
    "x > LIMIT",
    "x <= LIMIT",
    "sum(x) >= LIMIT",
    "x > LIMIT unless x offset 30s > 3",
    "r > LIMIT",
    "max_over_time(r[45s]) < LIMIT",
    "deep > LIMIT",
    "sum_over_time(r[15m:7m]) > LIMIT",
    "min_over_time(max_over_time(r[1m:6m])[9m:]) > LIMIT",
    "x @ end() > LIMIT",
    // Two series on the right are an error.
    "x * on () group_left () (x > 3) > LIMIT",
];
const RECORDED: &[&str] = &[
    "expr: x * 2 > 1",
    "expr: x > 3, labels: {i: same}",
    "expr: x > 2}, {record: r, expr: 4 - (x < 4)",
    "expr: x > 2}, {record: between, expr: r}, {record: r, expr: x < 2",
    "expr: (r + x) % 5 or x",
];
const LABELS: &[&str] = &[
    "",
    "of: '{{ $labels.i }}'",
    "size: '{{ if gt $value 3.0 }}large{{ end }}'",
    "i: same",
    r#"top: '{{ with query "sort_desc(r)" }}{{ first . | label "i" }}{{ end }}'"#,
];

struct Stored(Memory);

impl History for Stored {
    fn query(
        &self,
        expr: &str,
        steps: Steps,
        overlay: &Overlay,
    ) -> Result<(Vec<Series>, Option<String>), ReplayError> {
        Ok((
            self.0
                .query(expr, steps, overlay)
                .map_err(ReplayError::Failed)?
                .into_series(),
            None,
        ))
    }

    fn now(&self) -> Timestamp {
        self.0.now
    }
}

/// The values of each series, with the numbers of scrapes that they last. 5 stands for an end.
type Courses = Vec<Vec<(u8, usize)>>;

fn courses() -> impl Strategy<Value = Courses> {
    prop::collection::vec(prop::collection::vec((0..6_u8, 1..8_usize), 10..50), 3)
}

fn stored(courses: &Courses) -> Stored {
    let mut memory = Memory::new(promql::Options::ALL, QueryOptions::default());
    for (i, course) in courses.iter().enumerate() {
        let values = course.iter().flat_map(|&(value, n)| {
            std::iter::repeat_n(if value == 5 { STALE_NAN } else { value.into() }, n)
        });
        let labels = labels(&format!("x{{i='{i}'}}"));
        memory.write(
            (1..)
                .zip(values)
                .map(|(n, value)| (labels.clone(), at(7 * n), Value::Float(value))),
        );
    }
    memory.now = at(END);
    Stored(memory)
}

fn range() -> TimeRange {
    TimeRange::new(at(0), at(END)).unwrap()
}

/// Evaluates `groups` as the ruler does. Returns the firings, and the store with the recorded series.
fn evaluated(groups: &[Group], courses: &Courses) -> (Vec<Firing>, Memory) {
    let (Stored(mut memory), mut all, mut open) = (stored(courses), Vec::new(), BTreeMap::new());
    let mut running = Vec::from_iter(groups.iter().map(|group| {
        (
            group.slot_at_or_before(at(0)),
            group,
            vec![RuleState::default(); group.rules.len()],
        )
    }));
    while let Some((next, group, states)) = running
        .iter_mut()
        .filter(|one| one.0 <= at(END))
        .min_by_key(|one| one.0)
    {
        memory.now = std::mem::replace(next, *next + group.interval);
        memory.evaluate(
            group,
            states,
            &Environment {
                external_labels: &Labels::empty(),
                external_url: "",
            },
        );
        let alerts = running
            .iter()
            .flat_map(|one| &one.2)
            .flat_map(|state| state.alerts.iter());
        let firing = alerts
            .filter(|alert| alert.state() == AlertState::Firing)
            .map(|alert| (alert.labels.clone(), alert.fired_at.unwrap()));
        let ended = std::mem::replace(&mut open, firing.collect())
            .into_iter()
            .filter(|(labels, _)| !open.contains_key(labels));
        all.extend(ended.map(|(labels, start)| Firing {
            start,
            labels,
            end: Some(memory.now),
        }));
    }
    all.extend(open.into_iter().map(|(labels, start)| Firing {
        start,
        labels,
        end: None,
    }));
    all.sort();
    (all, memory)
}

fn backtested(
    groups: &[Group],
    history: &Stored,
    range: TimeRange,
    thresholds: &[f64],
    holds: &[i64],
) -> Backtest {
    let request = Request {
        range,
        thresholds: thresholds.into(),
        holds: holds.iter().copied().map(Millis::from_seconds).collect(),
        n_listed: usize::MAX,
    };
    let members = Member::all(groups);
    let alert = *members
        .iter()
        .find(|member| member.rule.alerting.is_some())
        .unwrap();
    backtest::run(
        history,
        alert,
        &members,
        &Environment {
            external_labels: &Labels::empty(),
            external_url: "",
        },
        &request,
    )
    .unwrap()
}

/// Returns groups with `alert` after its inputs, before them, or apart from them.
fn file(alert: &str, recorded: &str, layout: usize, settings: &str) -> Vec<Group> {
    let inputs =
        format!("{{record: r, {recorded}}}, {{record: deep, expr: 'sum(avg_over_time(r[1m]))'}}");
    parse_groups(&match layout {
        0 => format!("[{{name: g, rules: [{inputs}, {alert}], {settings}}}]"),
        1 => format!("[{{name: g, rules: [{alert}, {inputs}], {settings}}}]"),
        2 => format!(
            "[{{name: g, rules: [{alert}], {settings}}}, {{name: h, interval: 13s, rules: [{inputs}]}}]"
        ),
        _ => format!("[{{name: g, rules: [{alert}]}}, {{name: h, rules: [{inputs}], {settings}}}]"),
    })
}

fn alert(query: &str, limit: f64, hold: i64, kept: i64, labels: &str) -> String {
    format!(
        "{{alert: A, expr: '{}', for: {hold}s, keep_firing_for: {kept}s, labels: {{{labels}}}}}",
        query.replace("LIMIT", &limit.to_string())
    )
}

fn settings() -> impl Strategy<Value = &'static str> {
    select(&["", "query_offset: 25s", "limit: 2", "interval: 33s"][..])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_backtest_has_the_firings_of_the_ruler(
        courses in courses(), query in select(QUERIES), recorded in select(RECORDED), labels in select(LABELS),
        hold in 0..8_i64, kept in 0..8_i64, layout in 0..4_usize, settings in settings(),
    ) {
        let groups = file(&alert(query, 2.0, 5 * hold, 5 * kept, labels), recorded, layout, settings);
        let backtest = backtested(&groups, &stored(&courses), range(), &[], &[]);
        let (wanted, _) = evaluated(&groups, &courses);
        prop_assume!(!recorded.contains("record: r") || !backtest.notes.iter().any(|note| note.reason.starts_with("r fails")));
        prop_assert_eq!(backtest.variants[backtest.own].tally.firings(), Vec::from_iter(&wanted));
    }

    #[test]
    fn a_backtest_that_begins_later_has_the_rest_of_the_firings(
        courses in courses(), query in select(&QUERIES[..9]), hold in 0..12_i64, kept in 0..20_i64, start in 100..900_i64,
    ) {
        let groups = file(&alert(query, 2.0, 5 * hold, 5 * kept, ""), RECORDED[3], 0, "");
        let backtest = backtested(&groups, &stored(&courses), TimeRange::new(at(start), at(END)).unwrap(), &[], &[]);
        let rest = evaluated(&groups, &courses).0.into_iter().filter(|one| one.end.is_none_or(|end| end > at(start)));
        let mut wanted = Vec::from_iter(rest.map(|one| Firing { start: one.start.max(at(start)), ..one }));
        wanted.sort();
        prop_assert_eq!(backtest.variants[backtest.own].tally.firings(), Vec::from_iter(&wanted));
    }

    #[test]
    fn each_variant_is_the_backtest_of_the_changed_rule(
        courses in courses(), query in select(&QUERIES[..6]), labels in select(&LABELS[..3]), kept in 0..3_i64, index in 0..20_usize,
    ) {
        let groups = |limit, hold| file(&alert(query, limit, hold, 15 * kept, labels), RECORDED[0], 0, "");
        let history = stored(&courses);
        let variant = backtested(&groups(2.0, 20), &history, range(), &[3.0, 0.0, 1.5, 4.0], &[60, 0, 10]).variants.remove(index);
        let changed = groups(variant.threshold.unwrap(), variant.hold.as_millis() / 1000);
        let alone = backtested(&changed, &history, range(), &[], &[]).variants.remove(0);
        let [got, wanted] = [variant, alone].map(|one| (one.tally.n_firings, one.tally.n_brief, one.tally.total, one.tally.timeline));
        prop_assert_eq!(got, wanted);
    }

    #[test]
    fn a_backfill_has_the_series_of_the_ruler(courses in courses(), recorded in select(RECORDED), settings in settings()) {
        let groups = file("{alert: A, expr: none}", recorded, 0, settings);
        let (members, Stored(written)) = (Member::all(&groups), stored(&Courses::new()));
        let mut notes = Vec::new();
        for member in members.iter().rev().skip(1) {
            let store = |all: Vec<Series>| {
                written.write(all.iter().flat_map(|series| series.points().map(|(at, value)| (series.labels.clone(), at, value))));
                Ok(())
            };
            notes.extend(replay::record(&stored(&courses), *member, &members, range(), store).unwrap());
        }
        // If one of two rules with the same name fails, the times of staleness markers may differ, and a note says so.
        let has_failing_rival = recorded.contains("record: r") && !notes.is_empty();
        let query = if has_failing_rival { "{__name__=~'r|deep'}[30m]" } else { "{__name__=~'r|deep|between'}[30m:5s]" };
        let read = |memory: &Memory| memory.query(query, Steps::Instant(at(END)), &Overlay::default()).unwrap();
        prop_assert_eq!(read(&written), read(&evaluated(&groups, &courses).1));
    }
}

#[test]
fn an_edited_recording_rule_hides_its_stored_series_and_times_without_samples_are_named() {
    let history = stored(&vec![vec![(4, 100), (5, 20), (4, 20), (0, 99)]]);
    let groups = parse_groups(&group(
        "{record: r, expr: x}, {alert: A, expr: r > 1, for: 1m}",
    ));
    history.0.write([(
        labels("r{i='stored'}"),
        groups[0].slot_at_or_before(at(500)),
        Value::Float(9.0),
    )]);
    let Backtest {
        variants, notes, ..
    } = backtested(
        &groups,
        &history,
        TimeRange::new(at(600), at(END)).unwrap(),
        &[],
        &[],
    );
    let tally = &variants[0].tally;
    assert_eq!(
        (tally.n_firings, tally.n_brief, tally.firings()[0].start),
        (2, 1, at(600))
    );
    assert_eq!(
        notes,
        [replay::Note {
            range: TimeRange::new(at(710), at(840)).unwrap(),
            reason: "no samples of x".to_owned()
        }]
    );
}

#[test]
fn a_threshold_is_a_number_that_filters_the_whole_result() {
    let found = |query| Threshold::of(query).map(|one| format!("{} | {}", one.query, one.value));
    assert_eq!(
        found("(a / b >= (2 * 0.25)) and on (x) c > 7").unwrap(),
        "(a / b) and on (x) c > 7 | 0.5"
    );
    assert_eq!(found("sum by (x) (a) < -3").unwrap(), "sum by (x) (a) | -3");
    assert_eq!(
        [
            "a > 1 or b",
            "a > bool 1",
            "a > b",
            "a == 0",
            "count(a > 1)"
        ]
        .map(found),
        [const { None }; 5]
    );
}

#[test]
fn a_backtest_names_what_it_cannot_know() {
    let history = stored(&vec![vec![(4, 220)]]);
    history
        .0
        .write([(labels("job:x"), at(500) + Millis::new(1), Value::Float(9.0))]);
    for (recorded, query, n_firings, reason) in [
        (
            "x, expr: vector(0)",
            "x > 1",
            1,
            "are used beside its results",
        ),
        ("'job:x', expr: x", "job:x > 5", 0, "are left out"),
        ("r, expr: x or r", "r", 1, "r selects its own results"),
        ("r, expr: x", "x offset -1m", 1, "A selects later samples"),
        (
            "r, expr: x",
            "count(ALERTS)",
            0,
            "A selects the stored alerts",
        ),
        ("r, expr: x", "count({i=\"0\"})", 1, "without a metric name"),
    ] {
        let groups = parse_groups(&group(&format!(
            "{{record: {recorded}}}, {{alert: A, expr: '{query}'}}"
        )));
        let Backtest {
            variants, notes, ..
        } = backtested(&groups, &history, range(), &[], &[]);
        assert_eq!(variants[0].tally.n_firings, n_firings, "{query}");
        assert!(
            notes.iter().any(|note| note.reason.contains(reason)),
            "{notes:?}"
        );
    }
}
