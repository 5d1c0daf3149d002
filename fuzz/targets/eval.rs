//! Evaluation: any query of a few series returns a result or an error within the sample limit.
#![no_main]
mod evaluation;

use std::{
    num::NonZeroU64,
    sync::{Arc, LazyLock},
};

use libfuzzer_sys::fuzz_target;
use model::{Labels, Sample, Series, Steps, TimeRange, Timestamp};
use promql::QueryOptions;

/// Counters, gauges and buckets with gaps, resets and special values such as NaN.
static STORED: LazyLock<Vec<Arc<Series>>> = LazyLock::new(|| {
    let special = [f64::NAN, f64::INFINITY, -0.0, f64::MIN_POSITIVE, 1e300];
    let names = ["a", "b_total", "b_bucket", "up", "info"];
    let series = names.iter().enumerate().flat_map(|(n, name)| {
        (0..4).map(move |i| {
            let le = ["0.1", "1", "10", "+Inf"][i];
            let labels = [
                ("__name__", *name),
                ("job", ["x", "y"][i % 2]),
                ("le", le),
                ("instance", ["i", "j"][i / 2]),
            ];
            let samples = (0..60)
                .filter(|k| (k + n) % 11 != 0)
                .map(|k| Sample {
                    at: Timestamp::from_millis(k as i64 * 15_000),
                    value: match (k * 7 + i * 3 + n) % 23 {
                        0 => special[(k + i) % special.len()],
                        _ => ((k % 20) * (i + 1)) as f64 * 0.7,
                    },
                })
                .collect();
            let labels = Labels::from_pairs(labels);
            Arc::new(Series::from_samples(labels, samples))
        })
    });
    series.collect()
});

fuzz_target!(|input: (u8, &str)| {
    let (shape, text) = input;
    let at = |seconds: i64| Timestamp::from_millis(seconds * 1000);
    let steps = match shape % 3 {
        0 => Steps::Instant(at(600)),
        _ => Steps::Range {
            range: TimeRange::new(at(300), at(900)).expect("a good range"),
            step: NonZeroU64::new(60_000).expect("above zero"),
        },
    };
    let options = QueryOptions {
        max_samples: 20_000,
        delayed_name_removal: shape & 4 != 0,
        ..QueryOptions::default()
    };
    evaluation::run(text, steps, &options, &STORED, |_, s| Some(Arc::clone(s)));
});
