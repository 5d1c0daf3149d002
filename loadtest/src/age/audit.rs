//! Compares the stored and the sent samples with what was served and pushed.
use std::{collections::BTreeMap, fmt, time::Duration};

use anyhow::{Context as _, ensure};
use harness::{Wait, equal};

use super::{
    DAY,
    installation::{Installation, N_PUSHED, PUSHED, RECORDED, interval},
    outside::{Page, SERIAL, Samples},
};
use crate::print_line;

/// The longest time from the timestamp of a scrape until its page is served.
const MAX_LAG: i64 = 5000;
/// How much earlier than its timestamp a scrape may start.
const TOLERANCE: i64 = 50;

/// What an audit has compared.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tally {
    n_samples: usize,
    n_owed: usize,
    /// The pages around steps of the clock and events. They must not be wrong, but may be missing.
    n_excused: usize,
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            n_samples,
            n_owed,
            n_excused,
        } = self;
        write!(
            f,
            "{n_samples} samples are right; {n_owed} pages had to be there and are, {n_excused} need not"
        )
    }
}

/// Audits the cluster, and the receiver once remote write has caught up.
pub(super) async fn run(installation: &mut Installation) -> anyhow::Result<Tally> {
    let tally = stored(installation, installation.reach()).await?;
    let has_all = async || {
        let requests = installation.outside.requests();
        check_scrapes(installation, &requests.pages, &requests.received, 0)?;
        for instance in 0..N_PUSHED {
            let received = series(&requests.received, PUSHED, instance);
            equal(
                installation
                    .pushes
                    .iter()
                    .find(|at| !received.contains_key(at)),
                None,
            )
            .context("a push was not sent")?;
        }
        Ok(())
    };
    let wait = Wait::default().every(Duration::from_secs(1));
    wait.until("remote write has sent everything", has_all)
        .await?;
    Ok(tally)
}

/// Audits the last `reach` milliseconds of the cluster with one query, which may have no warning.
pub(super) async fn stored(installation: &mut Installation, reach: i64) -> anyhow::Result<Tally> {
    let now = installation.now();
    let expr = format!(
        "{{__name__=~'up|{SERIAL}|{PUSHED}|{RECORDED}'}}[{}s]",
        reach / 1000
    );
    let mut samples = Samples::new();
    for series in installation
        .cluster
        .api()
        .query(&expr, Some(now as f64 / 1000.0))
        .await?
    {
        let label = |name: &str| series.labels[name].as_str().unwrap_or_default();
        let mut values = BTreeMap::new();
        for (seconds, value) in &series.samples {
            values.insert((seconds * 1000.0).round() as i64, value.parse()?);
        }
        let key = (
            label("__name__").to_owned(),
            label("instance").parse().unwrap_or_default(),
        );
        let sibling = samples.insert(key, values.clone());
        ensure!(
            sibling.is_none_or(|other| other == values),
            "{} differs from the rest of its pages",
            series.labels
        );
    }
    let since = now - reach;
    let kept = installation.pushes.iter().filter(|at| **at > since);
    let pushes = BTreeMap::from_iter(kept.map(|at| (*at, *at as f64)));
    for instance in 0..N_PUSHED {
        equal(series(&samples, PUSHED, instance), &pushes)
            .with_context(|| format!("the pushed series {instance}"))?;
    }
    check_permanence(installation, &samples, since)?;
    check_scrapes(
        installation,
        &installation.outside.requests().pages,
        &samples,
        since,
    )
}

fn series<'a>(samples: &'a Samples, metric: &str, instance: u64) -> &'a BTreeMap<i64, f64> {
    static NOTHING: BTreeMap<i64, f64> = BTreeMap::new();
    samples
        .get(&(metric.to_owned(), instance))
        .unwrap_or(&NOTHING)
}

/// Checks that each value is that of a page of its time, and that the pages of calm times after `since` have a row.
fn check_scrapes(
    installation: &Installation,
    pages: &[Page],
    samples: &Samples,
    since: i64,
) -> anyhow::Result<Tally> {
    let mut tally = Tally::default();
    for ((_, target), values) in samples.iter().filter(|((metric, _), _)| metric == SERIAL) {
        for (at, value) in values {
            let page = pages
                .get(*value as usize)
                .filter(|page| page.target == *target);
            let is_of_its_time = |page: &Page| {
                // The clock may have been stepped during the scrape.
                let earliest = page.at - MAX_LAG;
                let steps = installation
                    .offsets
                    .range(earliest..=page.at)
                    .map(|(_, offset)| *offset);
                steps
                    .chain([installation.offset_at(earliest)])
                    .any(|offset| (-TOLERANCE..MAX_LAG).contains(&(page.at + offset - at)))
            };
            ensure!(
                page.is_some_and(is_of_its_time),
                "target {target} has {value} at {at}, which is {page:?}"
            );
            tally.n_samples += 1;
        }
    }
    for (at, value) in series(samples, RECORDED, 0) {
        equal((value * 1000.0).round() as i64, *at).context("a recorded sample is wrong")?;
        tally.n_samples += 1;
    }
    for page in pages {
        let (at, interval) = (
            page.at + installation.offset_at(page.at),
            interval(page.target),
        );
        if at - MAX_LAG <= since {
            continue;
        }
        if installation
            .calm
            .iter()
            .any(|(time, targets)| time.contains(&page.at) && targets.contains(&page.target))
        {
            // The row of the other replica may have won.
            let mut near =
                series(samples, "up", page.target).range(at - interval - TOLERANCE..at + interval);
            ensure!(
                near.next().is_some(),
                "target {} has no row for its page of {at}",
                page.target
            );
            tally.n_owed += 1;
        } else {
            tally.n_excused += 1;
        }
    }
    ensure!(
        tally.n_owed > 0 && tally.n_samples > 0,
        "nothing was scraped"
    );
    Ok(tally)
}

/// Checks that the calm times after `since` still have each row that an earlier audit has found.
fn check_permanence(
    installation: &mut Installation,
    samples: &Samples,
    since: i64,
) -> anyhow::Result<()> {
    for (time, targets) in &installation.calm {
        let [start, end] = [time.start, time.end].map(|real| real + installation.offset_at(real));
        if start - MAX_LAG <= since {
            continue;
        }
        let scraped = targets
            .clone()
            .map(|target| ("up", target, interval(target) - TOLERANCE));
        let mut n_rows = 0;
        for (metric, instance, reach) in scraped.chain([(RECORDED, 0, 0)]) {
            let values = series(samples, metric, instance);
            let found = installation
                .found
                .entry((start, metric, instance))
                .or_insert_with(|| values.range(start..end).map(|(at, _)| *at).collect());
            // The other replica may answer now, whose scrape of the same interval began at another time.
            let mut unused = values.keys();
            for at in &*found {
                let same = unused.find(|other| **other >= at - reach);
                ensure!(
                    same.is_some_and(|other| *other <= at + reach),
                    "{metric} of the instance {instance} has lost its row of {at}"
                );
            }
            n_rows += found.len();
        }
        ensure!(n_rows > 0, "the time from {start} to {end} has no rows");
    }
    Ok(())
}

/// Checks that retention has deleted the old days.
pub(super) async fn check_expiry(installation: &Installation) -> anyhow::Result<()> {
    for member in installation
        .cluster
        .members_of("ingester")?
        .iter()
        .filter(|member| member.is_running())
    {
        let delayed = "pleiades_ingester_retention_delayed_seconds";
        if member.api().metric_sum(delayed).await? > 0.0 {
            print_line(&format!(
                "{} delays a deletion, so expiry was not checked",
                member.id
            ));
            return Ok(());
        }
    }
    // A volume is deleted when all of it has expired.
    let end = installation.now() - installation.retention * 9 / 8 - 2 * DAY;
    if installation.bucket.is_some() {
        return wait_until_dropped(installation, end).await;
    }
    let old = installation
        .cluster
        .api()
        .query("count(last_over_time(up[10y]))", Some(end as f64 / 1000.0))
        .await?;
    equal(old, Vec::new()).context("samples beyond the retention are left")
}

/// Waits until the archive works and has all days, and the disks have none that end before `end`.
async fn wait_until_dropped(installation: &Installation, end: i64) -> anyhow::Result<()> {
    let api = installation.cluster.api();
    let is_dropped = async || {
        let status = api.data("/api/v1/status/archive").await?;
        let is_empty = |list: &serde_json::Value| list.as_array().is_some_and(Vec::is_empty);
        let is_whole = is_empty(&status["errors"]) && is_empty(&status["contents"]["holes"]);
        ensure!(is_whole && status["pendingDays"] == 0, "{status}");
        let blocks = api.data("/api/v1/status/tsdb/blocks").await?;
        let ends = blocks["blocks"].as_array().into_iter().flatten();
        let first = ends.filter_map(|block| block["maxTime"].as_i64()).min();
        ensure!(
            first >= Some(end),
            "the disks have a day that ends at {first:?}"
        );
        Ok(())
    };
    let wait = Wait::default().every(Duration::from_secs(1));
    wait.until("only the archive has the old days", is_dropped)
        .await
}
