//! Sends a test alert in the same way as all other alerts: with relabeling, to the discovered Alertmanagers, with their HTTP settings.
use cluster::{Cluster, DiscovererClient, Discoverers};
use fetch::Client;
use model::{Labels, Millis};
use proto::v1;
use rules::{ALERT_NAME, Notification};
use runtime::{Chain, Components};
use tonic::Status;

use crate::{evaluation::querier_url, notify::PostableAlert};

/// The name of the alert.
const NAME: &str = "PleiadesTest";

/// Sends an alert with `labels`, which is resolved after `duration`. Returns the URL and the result of each Alertmanager.
///
/// # Errors
/// If no leader answers, or if there is no valid configuration.
pub async fn send_test_alert(
    discoverers: &Discoverers,
    components: &Components,
    labels: &Labels,
    duration: Millis,
) -> Result<Vec<(String, Result<(), String>)>, Status> {
    let first_state = |mut leader: DiscovererClient| async move {
        let request = v1::WatchRequest {
            role: v1::Role::Ruler.into(),
            leader_only: true,
            with_earlier_maps: false,
        };
        let state = leader.watch(request).await?.into_inner().message().await?;
        state.ok_or_else(|| Status::unavailable("the stream ended"))
    };
    let state = discoverers.on_leader(first_state).await?;
    let bundle = state.config.as_ref().map(cluster::bundle_of);
    let bundle = bundle.ok_or_else(|| Status::unavailable("there is no configuration yet"))?;
    let config =
        cluster::read_config(&bundle).map_err(|e| Status::data_loss(Chain(&e).to_string()))?;
    let discovered = cluster::current_alertmanagers(discoverers, &Cluster::default()).await?;

    let now = components.clock.now();
    let alert = Notification {
        labels: labels.with(ALERT_NAME, NAME),
        annotations: Labels::from_pairs([("summary", "This is a test alert of Pleiades")]),
        starts_at: now,
        ends_at: now + duration,
    };
    let notification =
        PostableAlert::new(&alert, "vector(1)", &querier_url(&state.members), &config);
    let mut sent = Vec::new();
    for (section, found) in config
        .alerting
        .alertmanagers
        .iter()
        .zip(discovered.sections)
    {
        let client = Client::new(section.http.clone(), components);
        let relabeled = notification
            .as_ref()
            .and_then(|one| one.relabel(&section.alert_relabel));
        for url in found.urls {
            let result = match &relabeled {
                None => Err("relabeling drops the alert".to_owned()),
                Some(notification) => {
                    let body = serde_json::to_vec(&[notification]).expect("strings are valid JSON");
                    let sent = client.post_json(&url, body, section.timeout.to_std()).await;
                    sent.map_err(|error| Chain(&error).to_string())
                }
            };
            sent.push((fetch::without_secrets(&url), result));
        }
    }
    Ok(sent)
}
