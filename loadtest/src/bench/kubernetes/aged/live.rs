//! Continues the history with real scrapes and rules, and measures them.
use anyhow::Context as _;
use futures::future::try_join_all;
use model::{Millis, Timestamp};

use super::{candidate::RunningSystem, delivery::Delivery};
use crate::{
    bench::{
        kubernetes::{
            report::Costs,
            trial::{N_MEASURED, RULE_ROUND, Trial, rule_groups},
        },
        receiver::NO_TARGETS,
    },
    now,
};

/// How often a system gets the samples that have become due. Each pass covers the duration of the one before.
const MAX_PASSES: usize = 4;
/// A system may begin to scrape when its history is at most this far behind.
const MAX_LAG: Millis = Millis::from_seconds(2);

/// Returns the costs of each of `systems`, whose history lasts until `end`, and the time until which all have samples. It leaves them idle.
pub(super) async fn measure(
    trial: &Trial<'_>,
    delivery: &Delivery<'_>,
    systems: &[RunningSystem],
    end: Timestamp,
    until: Timestamp,
) -> anyhow::Result<(Vec<Costs>, Timestamp)> {
    let (scrapers, others): (Vec<_>, Vec<_>) =
        systems.iter().partition(|system| system.has_ruler());
    for system in &scrapers {
        let folder = tempfile::tempdir_in(delivery.work)?.keep();
        let rules = trial.workload.write_rules(&folder)?;
        let config = trial.exporters.config(trial.interval.into(), &rules);
        catch_up(delivery, system, end, until).await?;
        system.reload(&config.to_string()).await?;
        system.receiver.reset_peak()?;
    }
    trial.warm_up().await;
    let costs = try_join_all(systems.iter().map(async |system| {
        let costs = measure_rounds(trial, system).await;
        costs.with_context(|| format!("measure {}", system.receiver.name))
    }))
    .await?;
    let live_end = now();
    for system in scrapers {
        system.reload(NO_TARGETS).await?;
    }
    for system in others {
        delivery.append(end..live_end, system).await?;
        system.receiver.client.body("/internal/force_flush").await?;
    }
    for system in systems {
        system.receiver.wait_until_idle().await?;
    }
    Ok((costs, live_end))
}

/// Extends the history of `system` from `end` to the present, or to `until` if that is earlier.
async fn catch_up(
    delivery: &Delivery<'_>,
    system: &RunningSystem,
    mut end: Timestamp,
    until: Timestamp,
) -> anyhow::Result<()> {
    for _ in 0..MAX_PASSES {
        let present = now().min(until);
        if present - end <= MAX_LAG {
            break;
        }
        delivery.append(end..present, system).await?;
        end = present;
    }
    Ok(())
}

/// Measures whole intervals of the slowest rule group, which each system evaluates at other times.
async fn measure_rounds(trial: &Trial<'_>, system: &RunningSystem) -> anyhow::Result<Costs> {
    if !system.has_ruler() {
        return Ok(Costs::new());
    }
    let (groups, interval) = (
        rule_groups(&system.receiver.client).await?,
        trial.interval.as_secs_f64(),
    );
    let intervals = groups.iter().filter_map(|group| group["interval"].as_f64());
    let rounds_per_cycle = (intervals.fold(interval, f64::max) / interval).ceil() as u32;
    let n_rounds = N_MEASURED.next_multiple_of(rounds_per_cycle);
    let n_evaluations = async || {
        // The metric has a series for each group.
        if groups.is_empty() {
            return anyhow::Ok(0.0);
        }
        system.metric_sum("prometheus_rule_evaluations_total").await
    };
    let before = n_evaluations().await?;
    let (mut costs, after) =
        tokio::try_join!(trial.measure_rounds(&system.receiver, n_rounds), async {
            tokio::time::sleep(trial.interval * n_rounds).await;
            n_evaluations().await
        })?;
    costs.retain(|(name, _)| name != RULE_ROUND);
    costs.push(("evaluations of rules".to_owned(), after - before));
    Ok(costs)
}
