//! `pleiades test-alert`: checks that alerts are delivered.
use clap::Args;
use model::{Labels, Millis, parse_duration};

use crate::run::local::ClusterArgs;

/// Send an alert named PleiadesTest to the Alertmanagers of a cluster, as rulers do. Run it in a ruler's pod.
#[derive(Debug, Args)]
pub(crate) struct TestAlert {
    /// Additional label, to test the routes of Alertmanager. Repeatable.
    #[arg(long = "label", value_name = "NAME=VALUE", value_parser = label)]
    labels: Vec<(String, String)>,
    /// Time after which the alert is resolved.
    #[arg(long, default_value = "5m", value_parser = parse_duration)]
    duration: Millis,
    #[command(flatten)]
    cluster: ClusterArgs,
}

fn label(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE".to_owned()),
    }
}

/// Sends the alert and prints the result for each Alertmanager.
pub(crate) async fn run(args: TestAlert) -> anyhow::Result<()> {
    args.cluster.require(
        "`pleiades all` does not open the gRPC port that this command needs. \
         To test its alerts, add a rule that always fires: {alert: PleiadesTest, expr: vector(1)}",
    )?;
    let (discoverers, components) = args.cluster.connect("ruler")?;
    let mut labels = Labels::from_pairs([("severity", "warning")]).to_builder();
    for (name, value) in &args.labels {
        labels.set(name, value);
    }
    let labels = labels.build();
    let sent = ruler::send_test_alert(&discoverers, &components, &labels, args.duration).await;
    let sent = sent.map_err(|status| anyhow::anyhow!("{}", status.message()))?;
    anyhow::ensure!(
        !sent.is_empty(),
        "no Alertmanager is configured or discovered: see the section `alerting` of prometheus.yml"
    );
    let n_failed = sent.iter().filter(|(_, result)| result.is_err()).count();
    for (url, result) in &sent {
        let result = result.as_ref().map_or_else(String::as_str, |()| "accepted");
        crate::print(&format!("{url}: {result}"));
    }
    anyhow::ensure!(
        n_failed == 0,
        "{n_failed} of {} Alertmanagers did not accept the alert",
        sent.len()
    );
    Ok(())
}
