use std::time::Duration;

use axum::{
    Json, Router,
    extract::Path,
    http::{StatusCode, header::LOCATION},
    routing::post,
};
use config::{Bundle, Config, ParseContext};
use model::{Labels, Timestamp};
use prometheus_client::registry::Registry;
use runtime::{InProcess, Network as _, Offload, TokioClock};
use serde_json::{Value, json};
use tokio::{sync::mpsc, task::JoinHandle, time::timeout};

use super::*;
use crate::metrics::AlertmanagerLabel;

/// A notifier and its network.
struct Setup {
    network: InProcess,
    notifier: Notifier,
    config: watch::Sender<Arc<LoadedConfig>>,
    found: watch::Sender<v1::AlertmanagersResponse>,
    stop: CancellationToken,
    running: JoinHandle<()>,
}

/// The batches that an Alertmanager receives.
struct Received(mpsc::Receiver<Vec<Value>>);

impl Setup {
    fn new() -> Self {
        let (network, stop) = (InProcess::default(), CancellationToken::new());
        let (config, found) = (watch::Sender::default(), watch::Sender::default());
        let clock = Arc::new(TokioClock::starting_at(Timestamp::from_millis(0)));
        let components = Components::new(clock, Arc::new(network.clone()), Offload::Inline);
        let notifier = Notifier::new(
            QueueSettings::default(),
            Metrics::new(&mut Registry::default()),
        );
        let run = notifier.clone().run(
            config.subscribe(),
            found.subscribe(),
            components,
            stop.clone(),
        );
        Self {
            network,
            notifier,
            config,
            found,
            stop,
            running: tokio::spawn(run),
        }
    }

    /// Starts an Alertmanager that takes `seconds` for each request. Under `/STATUS`, it redirects.
    async fn alertmanager(&self, name: &str, seconds: u64) -> Received {
        let (to, received) = mpsc::channel(100);
        let receive = async move |Json(alerts): Json<Vec<Value>>| {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            to.send(alerts).await.unwrap();
        };
        let redirect = async |Path(status): Path<u16>| {
            (
                StatusCode::from_u16(status).unwrap(),
                [(LOCATION, "/api/v2/alerts")],
            )
        };
        let router = Router::new()
            .route("/api/v2/alerts", post(receive).get(async || "[]"))
            .route("/{status}/api/v2/alerts", post(redirect));
        let listener = self
            .network
            .listen(format!("{name}.inside:1"))
            .await
            .unwrap();
        tokio::spawn(web::serve(listener, router, CancellationToken::new()));
        Received(received)
    }

    async fn configure(&self, alerting: &str) {
        let bundle = Bundle {
            main: format!("alerting: {{{alerting}}}"),
            ..Bundle::default()
        };
        let version = self.config.borrow().version + 1;
        self.config.send_replace(Arc::new(LoadedConfig {
            edited_at: None,
            version,
            config: Config::from_bundle(&bundle, &ParseContext::default()).unwrap(),
            groups: Vec::new(),
        }));
        tokio::task::yield_now().await;
    }

    /// Queues alerts with the names `a0`, `a1` and so on.
    fn notify(&self, n: usize) {
        let (at, current) = (Timestamp::from_millis(0), self.config.borrow());
        let alert = |i: usize| {
            let alert = rules::Notification {
                labels: Labels::from_pairs([("alertname", &*format!("a{i}"))]),
                annotations: Labels::empty(),
                starts_at: at,
                ends_at: at,
            };
            PostableAlert::new(&alert, "up", "", &current.config)
        };
        self.notifier.notify((0..n).filter_map(alert).collect());
    }

    /// Returns how many alerts were sent to the Alertmanager at `base`, how many were dropped, and how many of those by errors.
    fn counts(&self, base: &str) -> [u64; 3] {
        let (metrics, alertmanager) = (
            &self.notifier.metrics,
            format!("http://{base}/api/v2/alerts"),
        );
        let label = AlertmanagerLabel { alertmanager };
        [
            &metrics.alerts_sent,
            &metrics.alerts_dropped,
            &metrics.notification_errors,
        ]
        .map(|counters| counters.get_or_create(&label).get())
    }
}

impl Received {
    /// Returns the labels of the batches in the next `seconds`.
    async fn during(&mut self, seconds: u64) -> Vec<Vec<Value>> {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        let batches = std::iter::from_fn(|| self.0.try_recv().ok());
        batches
            .map(|batch| batch.iter().map(|alert| alert["labels"].clone()).collect())
            .collect()
    }

    async fn sizes(&mut self, seconds: u64) -> Vec<usize> {
        self.during(seconds).await.iter().map(Vec::len).collect()
    }
}

/// Returns a section with the Alertmanagers `names`, and more `fields`.
fn section(names: &[&str], fields: &str) -> String {
    let targets: Vec<_> = names
        .iter()
        .map(|name| format!("{name}.inside:1"))
        .collect();
    format!("{{static_configs: [{{targets: {targets:?}}}], {fields}}}")
}

#[tokio::test(start_paused = true)]
async fn an_alertmanager_that_hangs_delays_no_other_one() {
    let setup = Setup::new();
    let mut healthy = setup.alertmanager("healthy", 0).await;
    let mut slow = setup.alertmanager("slow", 5).await;
    let _hanging = setup.alertmanager("hanging", 1_000_000).await;
    // These wait for the configuration.
    setup.notify(300);
    let all = section(&["healthy", "slow", "hanging"], "");
    setup.configure(&format!("alertmanagers: [{all}]")).await;
    assert_eq!(healthy.sizes(1).await, [256, 44]);
    setup.notify(3);
    assert_eq!(healthy.sizes(1).await, [3]);
    // The rest is sent at the end.
    setup.stop.cancel();
    assert_eq!(slow.sizes(10).await, [256, 47]);
    timeout(Duration::from_secs(30), setup.running)
        .await
        .unwrap()
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn each_section_relabels_its_own_copy() {
    let setup = Setup::new();
    let (mut a, mut b) = (
        setup.alertmanager("a", 0).await,
        setup.alertmanager("b", 0).await,
    );
    let drop = |name| format!("{{action: drop, source_labels: [alertname], regex: {name}}}");
    let own = format!(
        "alert_relabel_configs: [{}, {{target_label: to, replacement: a}}]",
        drop("a1")
    );
    let (first, second) = (section(&["a"], &own), section(&["b", "b"], ""));
    let alerting = format!(
        "alert_relabel_configs: [{}], alertmanagers: [{first}, {second}]",
        drop("a0")
    );
    setup.configure(&alerting).await;
    setup.notify(3);
    assert_eq!(a.during(1).await, [[json!({"alertname": "a2", "to": "a"})]]);
    assert_eq!(
        b.during(1).await,
        [[json!({"alertname": "a1"}), json!({"alertname": "a2"})]]
    );
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_drops_its_oldest_alerts() {
    let setup = Setup::new();
    let mut a = setup.alertmanager("a", 0).await;
    setup
        .configure(&format!("alertmanagers: [{}]", section(&["a"], "")))
        .await;
    setup.notify(QueueSettings::default().capacity + 5);
    assert_eq!(a.during(1).await[0][0], json!({"alertname": "a5"}));
    assert_eq!(
        setup.counts("a.inside:1"),
        [QueueSettings::default().capacity as u64, 5, 0]
    );
}

#[tokio::test(start_paused = true)]
async fn a_reload_loses_no_queued_alert_and_a_removed_alertmanager_gets_no_new_one() {
    let setup = Setup::new();
    let (mut kept, mut removed) = (
        setup.alertmanager("a", 2).await,
        setup.alertmanager("b", 2).await,
    );
    let (a, b) = (section(&["a"], ""), section(&["b"], ""));
    setup.configure(&format!("alertmanagers: [{b}, {a}]")).await;
    setup.notify(300);
    setup.configure(&format!("alertmanagers: [{a}]")).await;
    setup.notify(1);
    assert_eq!(kept.sizes(10).await, [256, 45]);
    assert_eq!(removed.sizes(10).await, [256, 44]);
}

#[tokio::test(start_paused = true)]
async fn an_alertmanager_is_used_while_other_discoveries_are_pending_and_until_they_say_that_it_is_gone()
 {
    let setup = Setup::new();
    let mut a = setup.alertmanager("a", 0).await;
    setup
        .configure("alertmanagers: [{file_sd_configs: [{files: [a.json]}]}]")
        .await;
    let url = || vec!["http://a.inside:1/api/v2/alerts".to_owned()];
    for (urls, is_pending, n_batches) in [(url(), true, 1), (vec![], true, 1), (vec![], false, 0)] {
        setup.found.send_replace(v1::AlertmanagersResponse {
            config_version: 1,
            sections: vec![v1::AlertmanagerSection {
                urls,
                is_pending,
                dropped_urls: Vec::new(),
            }],
        });
        tokio::task::yield_now().await;
        setup.notify(1);
        assert_eq!(a.sizes(1).await.len(), n_batches);
    }
}

#[tokio::test(start_paused = true)]
async fn only_redirects_that_keep_the_alerts_are_followed() {
    let setup = Setup::new();
    let mut a = setup.alertmanager("a", 0).await;
    for (status, follows, arrives) in [
        (307, true, true),
        (308, true, true),
        (302, true, false),
        (307, false, false),
    ] {
        let only = section(
            &["a"],
            &format!("path_prefix: /{status}, follow_redirects: {follows}"),
        );
        setup.configure(&format!("alertmanagers: [{only}]")).await;
        setup.notify(1);
        assert_eq!(a.sizes(1).await.len(), usize::from(arrives), "{status}");
        let expected = if arrives { [1, 0, 0] } else { [0, 1, 1] };
        assert_eq!(setup.counts(&format!("a.inside:1/{status}")), expected);
    }
}
