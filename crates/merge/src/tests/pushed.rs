//! A pushed group is the union of its replicas.
use super::*;

/// The samples that one replica has of the group [`PUSHED`]: the bits of the value by series and time.
type ReplicaSamples = BTreeMap<(String, i64), u64>;

const PUSHED: GroupKey = GroupKey(1 << 47);

/// Returns the slice of a replica, whose rows are partial.
fn pushed_slice(rank: u8, replica_samples: &ReplicaSamples) -> GroupSlice {
    let mut times: Vec<i64> = replica_samples.keys().map(|(_, time)| *time).collect();
    times.sort_unstable();
    times.dedup();
    let mut series: BTreeMap<&str, SeriesSlice> = BTreeMap::new();
    for ((name, time), bits) in replica_samples {
        let column = series.entry(name).or_insert_with(|| SeriesSlice {
            labels: labels(name),
            ..SeriesSlice::default()
        });
        let row = times.binary_search(time).unwrap();
        if let Some(histogram) = native(*bits) {
            (column.histograms).push(column.rows.len() as u32, Arc::new(histogram));
        }
        column.rows.push(row as u32);
        column.values.push(f64::from_bits(*bits));
    }
    let head = |time: &i64| RowHeader {
        slot: at(*time),
        at: at(*time),
        stamp: stamp(OK, rank),
    };
    GroupSlice {
        group: PUSHED,
        rows: times.iter().map(head).collect(),
        series: series.into_values().collect(),
    }
}

/// Returns the gauge histogram that the bits of its sum encode.
fn native(bits: u64) -> Option<Histogram> {
    (bits > 2).then(|| Histogram {
        reset_hint: ResetHint::Gauge,
        count: bits as f64,
        sum: f64::from_bits(bits),
        ..Histogram::default()
    })
}

fn replica_samples() -> impl Strategy<Value = ReplicaSamples> {
    prop::collection::btree_map(("[a-c]", 0_i64..20), 0_u64..6, 0..30)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn a_pushed_group_is_the_union_of_its_replicas(
        replicas in prop::collection::vec(replica_samples(), 1..4), start in 0_i64..20, span in 0_i64..20,
    ) {
        let range = TimeRange::new(at(start), at(start + span)).unwrap();
        // The lower rank is believed.
        let mut expected: BTreeMap<String, BTreeMap<i64, u64>> = BTreeMap::new();
        for ((name, time), bits) in replicas.iter().rev().flatten() {
            if range.contains(at(*time)) {
                expected.entry(name.clone()).or_default().insert(*time, *bits);
            }
        }
        let series = |(name, samples): (String, BTreeMap<i64, u64>)| {
            let mut series = Series::from_samples(labels(&name), Vec::new());
            for (time, bits) in samples {
                let (at, value) = (at(time), f64::from_bits(bits));
                match native(bits).map(Arc::new) {
                    Some(histogram) => series.histograms.push(HistogramSample { at, histogram }),
                    None => series.samples.push(Sample { at, value }),
                }
            }
            series
        };
        let expected: Vec<Series> = expected.into_iter().map(series).collect();
        let sent: Vec<GroupSlice> = (0..).zip(&replicas).map(|(rank, replica_samples)| pushed_slice(rank, replica_samples)).collect();
        prop_assert_eq!(&merge(sent.clone(), range), &expected);
        prop_assert_eq!(&merge(sent.into_iter().rev(), range), &expected);
    }
}

#[test]
fn a_pushed_replica_without_further_samples_is_dropped() {
    let replica_samples = |samples: &[(&str, i64)]| -> ReplicaSamples {
        let sample = |(name, time): &(&str, i64)| (((*name).to_owned(), *time), 1);
        samples.iter().map(sample).collect()
    };
    let whole = pushed_slice(0, &replica_samples(&[("a", 10), ("a", 20), ("b", 15)]));
    let part = pushed_slice(1, &replica_samples(&[("a", 20), ("b", 15)]));
    let other = pushed_slice(1, &replica_samples(&[("a", 30)]));
    let mut slices = Slices::default();
    assert_eq!(slices.add(part.clone()).n_samples, 0);
    assert_eq!(slices.add(whole.clone()).n_samples, 2);
    assert_eq!(slices.add(part).n_samples, 2);
    assert_eq!(slices.add(other).n_samples, 0);
    let held: usize = slices.groups.values().flatten().map(n_samples).sum();
    assert_eq!(held, 4);
}
