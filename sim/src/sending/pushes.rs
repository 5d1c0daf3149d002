//! The clients that push. The value of a sample is the time of its first attempt.
use std::time::Duration;

use model::{Exemplar, Labels, Metadata, MetricType, Millis, Sample};
use remote::{Encoder, Entry, Version};
use tokio::time::sleep;

use super::{
    World,
    targets::{CLOCK, MIXED},
};
use crate::{client::Client, cluster::EPOCH};

/// The metric of the samples that are pushed on time to a series of their own.
const PUNCTUAL: &str = "punctual_total";
/// Every third sample of this metric comes after newer ones, so that the receiver refuses it.
pub(super) const SHUFFLED: &str = "shuffled";

/// The pause after a failed push.
const RETRY: Duration = Duration::from_secs(1);

/// The metric and job of each client, and the ages of its samples in turn.
pub(super) const CLIENTS: [(&str, &str, &[i64]); 8] = [
    (PUNCTUAL, "a", &[0]),
    (PUNCTUAL, "b", &[0]),
    (PUNCTUAL, "c", &[0]),
    (CLOCK, MIXED, &[0]),
    // It shares the group of a punctual series.
    ("behind", "a", &[20_000]),
    ("delayed", "d", &[70_000]),
    ("old", "e", &[7_200_000]),
    (SHUFFLED, "f", &[0, 0, 9_100]),
];

/// The push of one sample.
pub(super) struct Push {
    pub(super) answered: i64,
    /// Whether an earlier attempt has failed.
    pub(super) is_repeated: bool,
}

/// Pushes one series until the checks begin.
pub(super) async fn run(
    world: &World,
    client: Client<'_>,
    (metric, job, ages): (&str, &str, &[i64]),
) {
    sleep(Duration::from_secs(7)).await;
    for age in ages.iter().cycle() {
        if world.state().cutoff().is_some_and(|at| world.now() > at) {
            return;
        }
        push(world, client, metric, job, *age).await;
        sleep(Duration::from_millis(1700)).await;
    }
}

/// Repeats a push until it is accepted or refused. A counter has an exemplar.
pub(super) async fn push(world: &World, client: Client<'_>, metric: &str, job: &str, age: i64) {
    let now = world.now();
    let labels = Labels::from_pairs([("__name__", metric), ("job", job), ("instance", "0")]);
    let at = EPOCH + Millis::new(now - age);
    let value = now as f64;
    let exemplar = metric.ends_with("_total").then(|| Exemplar {
        has_timestamp: true,
        labels: Labels::from_pairs([("trace", &*now.to_string())]),
        at,
        value,
    });
    let metadata = Metadata {
        metric_type: MetricType::Counter,
        help: String::new(),
        unit: String::new(),
    };
    let mut encoder = Encoder::new(Version::V2);
    encoder.add(&Entry {
        exemplars: exemplar.as_slice(),
        // Pushed metadata would stand in for that of all targets with this metric, and hide that theirs is missing.
        metadata: (metric != CLOCK).then_some(&metadata),
        ..Entry::new(&labels, Sample { at, value })
    });
    let body = encoder.take();
    let mut is_repeated = false;
    while !matches!(client.write(Version::V2, body.clone()).await, Ok((status, _)) if !status.is_server_error())
    {
        is_repeated = true;
        sleep(RETRY).await;
    }
    let series = [metric, job, "0"].map(str::to_owned);
    world.state().pushes.insert(
        (series, now - age),
        Push {
            answered: world.now(),
            is_repeated,
        },
    );
}
