//! Repeated `kill -9` under load: samples that a query returned are not lost, no wrong samples appear, and the store
//! stays consistent.
mod sealing;

use std::{collections::BTreeMap, fs, time::Duration};

use anyhow::bail;
use fastrand::Rng;
use harness::{Api, equal, until};

use crate::support::{Pages, known_value, now, pleiades, start_all};

const TARGETS: usize = 4;
/// The number of kills, unless the environment variable `KILLS` sets it.
const KILLS: u64 = 3;

/// Values by labels and timestamp in milliseconds.
type Samples = BTreeMap<(String, i64), f64>;

fn n_kills() -> u64 {
    let n_kills = std::env::var("KILLS").ok().and_then(|n| n.parse().ok());
    n_kills.unwrap_or(KILLS)
}

/// Returns all stored samples. Asserts that each has the value that the target had at that time.
async fn samples(api: &Api) -> anyhow::Result<Samples> {
    let mut samples = Samples::new();
    for series in api.query("known[1h]", Some(now() + 1.0)).await? {
        let number = |label: &str| series.labels[label].as_str().and_then(|n| n.parse().ok());
        let (target, index) = (number("number").unwrap(), number("index").unwrap());
        for (at, value) in series.samples {
            let millis = (at * 1000.0).round() as i64;
            let value: f64 = value.parse().unwrap();
            assert_eq!(
                value,
                known_value(target, index, millis),
                "{} at {at}",
                series.labels
            );
            samples.insert((series.labels.to_string(), millis), value);
        }
    }
    Ok(samples)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_killed_at_any_time_loses_no_sample_and_stores_no_wrong_one() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let config = dir.path().join("prometheus.yml");
    fs::write(&config, pages.config_with_known_values(TARGETS, "200ms")).unwrap();
    let data = dir.path().join("data");
    let mut before = Samples::new();
    for kill in 0..n_kills() {
        let (process, api) = start_all(&config, &data, &[]).await;
        let answered = until(
            "all samples are back, and new ones are stored",
            async || {
                let found = samples(&api).await?;
                let lost = before
                    .keys()
                    .filter(|sample| !found.contains_key(*sample))
                    .count();
                equal(lost, 0)?;
                if found.len() > before.len() + 100 {
                    Ok(found)
                } else {
                    bail!("{} samples", found.len())
                }
            },
        )
        .await;
        // Each round waits differently, so that kills hit appends, syncs and flushes.
        let wait = Rng::with_seed(kill).u64(..2000);
        tokio::time::sleep(Duration::from_millis(wait)).await;
        before = samples(&api).await.unwrap();
        assert!(answered.keys().all(|sample| before.contains_key(sample)));
        process.kill().await.unwrap();
        let store = format!("--data-dir={}", data.join("ingester").display());
        let verified = pleiades(&["tsdb", "verify", &store]).await;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(
            verified.status.success(),
            "after kill {kill}: {}{}",
            text(&verified.stdout),
            text(&verified.stderr)
        );
    }
    let (_process, api) = start_all(&config, &data, &[]).await;
    until("all samples are back", async || {
        let found = samples(&api).await?;
        equal(
            before
                .keys()
                .filter(|sample| !found.contains_key(*sample))
                .count(),
            0,
        )
    })
    .await;
}
