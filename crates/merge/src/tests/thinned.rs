//! Compares queries over thinned series with those over all samples.
use std::num::NonZeroU64;

use model::{DELETED_NAN, KahanSum, Statistic, Steps, TimestampRules, Windows};
use promql::{Evaluation, QueryOptions, QueryValue, source::Source};
use proptest::strategy::ValueTree as _;

use super::*;

const PUSHED: u64 = 1 << 47;

/// Returns the time of sample `i` of `series`.
fn time_of(slice: &GroupSlice, series: &SeriesSlice, i: usize) -> Timestamp {
    let row = series.rows.get(i).unwrap() as usize;
    *series.times.get(i).unwrap_or(&slice.rows[row].at)
}

/// Returns for each sample of `series` whether it is kept. Those in `raw` rows always are.
fn kept(
    slice: &GroupSlice,
    series: &SeriesSlice,
    windows: &Windows,
    raw: &Range<u32>,
) -> Vec<bool> {
    let edges = windows.edges(TimeRange::ALL, usize::MAX).unwrap();
    let (values, rows) = (series.values.to_numbers(), Vec::from_iter(&series.rows));
    let time = |i: usize| time_of(slice, series, i);
    let is_ordinary = |i: usize| {
        let is_ordered =
            (0..i).all(|j| time(j) < time(i)) && (i + 1..rows.len()).all(|j| time(i) < time(j));
        // A staleness marker may precede the sample unless the previous row continues the series.
        let is_after = |j: usize| {
            slice.rows[rows[j] as usize + 1].at < time(i) || (j + 1 == i && rows[j] + 1 == rows[i])
        };
        values[i].abs() <= 1e290
            && values[i].to_bits() != (-0.0_f64).to_bits()
            && is_ordered
            && (0..i).all(is_after)
    };
    // Whether nothing separates sample `i` from the next one.
    let is_joined = |i: usize| {
        let between = time(i).as_millis()..time(i + 1).as_millis();
        is_ordinary(i)
            && is_ordinary(i + 1)
            && (slice.group.is_pushed() || rows[i] + 1 == rows[i + 1])
            && !edges.iter().any(|edge| between.contains(edge))
            && (windows.statistic != Statistic::Resets || values[i] <= values[i + 1])
    };
    let n_after = if windows.statistic == Statistic::LastTwo {
        2
    } else {
        1
    };
    let is_omitted = |i: usize| {
        i > 0
            && i + n_after < rows.len()
            && !raw.contains(&rows[i])
            && (i - 1..i + n_after).all(is_joined)
    };
    (0..rows.len()).map(|i| !is_omitted(i)).collect()
}

/// Summarizes `values` without the first and the last one.
fn omitted(values: &[f64], statistic: Statistic) -> Omitted {
    let inner = values[1..values.len() - 1].iter().copied();
    let changes = values.windows(2).filter(|pair| pair[0] != pair[1]);
    Omitted {
        n: inner.len() as u32,
        statistic: match statistic {
            Statistic::Last | Statistic::Count | Statistic::LastTwo | Statistic::Resets => {
                KahanSum::default()
            }
            Statistic::Changes => KahanSum::of(changes.count() as f64),
            Statistic::Min => KahanSum::of(inner.fold(f64::INFINITY, f64::min)),
            Statistic::Max => KahanSum::of(inner.fold(f64::NEG_INFINITY, f64::max)),
            Statistic::Sum => inner.fold(KahanSum::default(), KahanSum::plus),
        },
    }
}

/// Leaves out every sample that `windows` do not need, except those in `raw` rows.
fn thin(slice: &GroupSlice, windows: &Windows, raw: &Range<u32>) -> GroupSlice {
    let mut thinned = Vec::new();
    let mut rows = std::collections::BTreeSet::new();
    for series in &slice.series {
        let (is_kept, values) = (
            kept(slice, series, windows, raw),
            series.values.to_numbers(),
        );
        let indexes: Vec<usize> = (0..values.len()).filter(|i| is_kept[*i]).collect();
        let mut column = SeriesSlice {
            labels: series.labels.clone(),
            ..SeriesSlice::default()
        };
        for (new, &i) in indexes.iter().enumerate() {
            let row = series.rows.get(i).unwrap();
            column.rows.push(row);
            column.values.push(values[i]);
            column.times.extend(series.times.get(i));
            rows.insert(row);
            match indexes.get(new + 1) {
                Some(&next) if next > i + 1 => {
                    let omitted = omitted(&values[i..=next], windows.statistic);
                    column.omitted.push(new as u32, omitted);
                }
                _ => rows.extend(Some(row + 1).filter(|next| (*next as usize) < slice.rows.len())),
            }
        }
        thinned.push(column);
    }
    for column in &mut thinned {
        let renumbered = column
            .rows
            .iter()
            .map(|row| rows.range(..row).count() as u32);
        column.rows = renumbered.collect();
    }
    GroupSlice {
        group: slice.group,
        rows: rows.iter().map(|row| slice.rows[*row as usize]).collect(),
        series: thinned,
    }
}

struct OneSelection(Merged);

impl Source for OneSelection {
    fn size(&self, _: usize) -> SelectionSize {
        self.0.size()
    }

    fn visit_part(
        &self,
        _: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        self.0.part(part, visit)
    }
}

fn collect(slices: impl IntoIterator<Item = GroupSlice>) -> Slices {
    let mut collected = Slices::default();
    for slice in slices {
        collected.add(slice);
    }
    collected
}

fn evaluate(plan: &promql::Plan, slices: Vec<GroupSlice>) -> Evaluation {
    let slices = collect(slices);
    assert!(!slices.needs_raw_samples());
    let source = OneSelection(Merged::new(slices, plan.selections[0].range));
    promql::evaluate(plan, &source, &|_| Ok(())).unwrap()
}

/// Returns a slice for each series, as if a large pushed group were split.
fn chunks(slice: &GroupSlice) -> Vec<GroupSlice> {
    let chunk = |series: &SeriesSlice| GroupSlice {
        series: vec![series.clone()],
        ..slice.clone()
    };
    slice.series.iter().map(chunk).collect()
}

/// Generates a group with rows every 10 ms. The series `a` and `b` are present in the same rows, and `c` has timestamps.
fn group() -> impl Strategy<Value = GroupSlice> {
    let special = vec![
        f64::NAN,
        STALE_NAN,
        DELETED_NAN,
        f64::INFINITY,
        1.7e308,
        1.6e308,
        -0.0,
        0.0,
    ];
    let value = prop_oneof![
        30 => (0..4).prop_map(|increase| Ok(f64::from(increase) * 0.1)),
        2 => (0..3).prop_map(|value| Err(f64::from(value))),
        1 => prop::sample::select(special).prop_map(Err),
    ];
    let lag = prop_oneof![20 => 0..4_i64, 1 => 0..25_i64];
    let row = (
        prop::array::uniform3(value),
        prop::array::uniform2(prop::bool::weighted(0.95)),
        lag,
    );
    let rules =
        any::<(bool, bool)>().prop_map(|(tracks_staleness, allows_out_of_order)| TimestampRules {
            tracks_staleness,
            allows_out_of_order,
        });
    let key = prop_oneof![2 => Just(1), 1 => Just(PUSHED)];
    (key, rules, prop::collection::vec(row, 20..70)).prop_map(|(group, timestamps, rows)| {
        let (is_pushed, mut counters) = (GroupKey(group).is_pushed(), [0.0; 3]);
        let rows = (0..).zip(rows).map(|(i, (values, is_present, lag))| {
            let mut samples = BTreeMap::new();
            for (column, name) in ["a", "b", "c"].into_iter().enumerate() {
                let value = values[column]
                    .map_or_else(|value| value, |increase| counters[column] + increase);
                counters[column] = if value < 1e9 { value } else { 0.0 };
                let time = (name == "c" && !is_pushed).then_some(i * 10 - lag);
                if is_present[column / 2] && !(is_pushed && model::is_deleted_nan(value)) {
                    samples.insert(name.to_owned(), (value.to_bits(), time));
                }
            }
            let stamp = Stamp {
                timestamps,
                ..stamp(OK, 0)
            };
            Row {
                group,
                slot: i * 10,
                at: i * 10,
                stamp,
                samples,
            }
        });
        let mut slice = slices(&rows.collect::<Vec<_>>()).remove(0);
        for series in &mut slice.series {
            series.labels =
                Labels::from_pairs([("__name__", "x"), ("s", series.labels.metric_name())]);
        }
        slice
    })
}

const QUERIES: &[&str] = &[
    "x",
    "timestamp(x)",
    "rate(X)",
    "increase(X)",
    "delta(X)",
    "resets(X)",
    "irate(X)",
    "idelta(X)",
    "changes(X)",
    "count_over_time(X)",
    "first_over_time(X)",
    "last_over_time(X)",
    "present_over_time(X)",
    "absent_over_time(X)",
    "min_over_time(X)",
    "max_over_time(X)",
    "sum_over_time(X)",
    "avg_over_time(X)",
    "max_over_time(X) / count_over_time(X)",
    "max_over_time(rate(X)[300ms:110ms])",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn thinned_series_give_the_results_of_all_samples(
        slice in group(), start in 0..200_i64, step in 40..200_u64, width in 1..400_i64,
        modifier in prop::sample::select(vec!["", "", "offset 33ms", "offset -20ms", "@ 0.4"]),
        raw in 0..100_u32, is_split: bool,
    ) {
        let steps = Steps::Range {
            range: TimeRange::new(at(start), at(700)).unwrap(),
            step: NonZeroU64::new(step).unwrap(),
        };
        let options = QueryOptions { lookback_delta: model::Millis::new(width), ..QueryOptions::default() };
        for query in QUERIES {
            let query = query.replace('X', &format!("x[{width}ms] {modifier}"));
            let plan = promql::plan(&promql::parse(&query).unwrap(), steps, &options).unwrap();
            let thinned = thin(&slice, &plan.selections[0].windows.unwrap(), &(raw..raw + 10));
            prop_assert_eq!(n_omitted(&thinned) as usize + n_samples(&thinned), n_samples(&slice));
            let sent = if is_split && slice.group.is_pushed() { chunks(&thinned) } else { vec![thinned] };
            let (mut got, expected) = (evaluate(&plan, sent), evaluate(&plan, vec![slice.clone()]));
            if query.starts_with("sum") || query.starts_with("avg") {
                round_like(&mut got.value, &expected.value);
            }
            prop_assert_eq!(got.value, expected.value, "{}", query);
            prop_assert_eq!(got.samples.total, expected.samples.total, "{}", query);
            prop_assert!(got.samples.peak <= expected.samples.peak);
        }
    }

    #[test]
    fn thinned_series_of_two_groups_are_joined_exactly_or_read_again(
        earlier in group(), mut later in group(), distance in -30..60_i64, step in 40..200_u64, width in 1..400_i64,
    ) {
        let shift = earlier.rows.last().unwrap().at - at(-distance);
        later.group.0 += 2;
        let times = later.series.iter_mut().flat_map(|series| &mut series.times);
        for time in later.rows.iter_mut().flat_map(|row| [&mut row.slot, &mut row.at]).chain(times) {
            *time = *time + shift;
        }
        let steps = Steps::Range {
            range: TimeRange::new(at(0), at(1500)).unwrap(),
            step: NonZeroU64::new(step).unwrap(),
        };
        let options = QueryOptions { lookback_delta: model::Millis::new(width), ..QueryOptions::default() };
        for query in QUERIES {
            let query = query.replace('X', &format!("x[{width}ms]"));
            let plan = promql::plan(&promql::parse(&query).unwrap(), steps, &options).unwrap();
            let thinned = [&earlier, &later].map(|slice| thin(slice, &plan.selections[0].windows.unwrap(), &(0..0)));
            if collect(thinned.clone()).needs_raw_samples() {
                prop_assert!(distance < 25, "series that lie apart need no merge");
                continue;
            }
            let (mut got, expected) = (evaluate(&plan, thinned.into()), evaluate(&plan, vec![earlier.clone(), later.clone()]));
            if query.starts_with("sum") || query.starts_with("avg") {
                round_like(&mut got.value, &expected.value);
            }
            prop_assert_eq!(got.value, expected.value, "{}", query);
        }
    }
}

/// Replaces the values of `got` that differ from those of `expected` only by rounding, or by the bits of a NaN.
fn round_like(got: &mut QueryValue, expected: &QueryValue) {
    let (QueryValue::Matrix(got), QueryValue::Matrix(expected)) = (got, expected) else {
        panic!("a range query returns a matrix");
    };
    let expected = expected.iter().flat_map(|series| &series.samples);
    for (a, b) in got
        .iter_mut()
        .flat_map(|series| &mut series.samples)
        .zip(expected)
    {
        if (a.value / b.value - 1.0).abs() < 1e-14 || (a.value.is_nan() && b.value.is_nan()) {
            a.value = b.value;
        }
    }
}

#[test]
fn a_thinned_series_is_not_merged_with_another_slice() {
    let raw = |group, name: &str| {
        let row = |i: i64| Row {
            group,
            slot: i,
            at: i,
            stamp: stamp(OK, 0),
            samples: BTreeMap::from([(name.to_owned(), (0, None))]),
        };
        slices(&[row(0), row(9)]).remove(0)
    };
    let thinned = |group, name| {
        let mut slice = raw(group, name);
        (slice.series[0].omitted).push(0, omitted(&[0.0; 3], Statistic::Count));
        slice
    };
    let needs_raw = |a: GroupSlice, b: GroupSlice| {
        let result = collect([a.clone(), b.clone()]).needs_raw_samples();
        assert_eq!(collect([b, a]).needs_raw_samples(), result);
        result
    };
    assert!(needs_raw(thinned(1, "a"), raw(1, "b")));
    assert!(needs_raw(thinned(1, "a"), raw(2, "a")));
    assert!(needs_raw(thinned(PUSHED, "a"), raw(PUSHED, "a")));
    assert!(!needs_raw(thinned(1, "a"), thinned(2, "b")));
    assert!(!needs_raw(thinned(PUSHED, "a"), thinned(PUSHED, "b")));
    assert!(!needs_raw(raw(1, "a"), raw(2, "a")));
}

#[test]
fn the_reference_leaves_out_a_good_part_of_random_groups() {
    let windows = Windows {
        first_end: at(100),
        step: model::Millis::new(100),
        n_steps: 7,
        width: model::Millis::new(200),
        statistic: Statistic::Resets,
    };
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let (mut n_all, mut n_kept) = (0, 0);
    for _ in 0..20 {
        let slice = group().new_tree(&mut runner).unwrap().current();
        n_all += n_samples(&slice);
        n_kept += n_samples(&thin(&slice, &windows, &(0..0)));
    }
    assert!(n_kept * 4 < n_all * 3, "{n_kept} of {n_all}");
}
