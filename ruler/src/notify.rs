//! Sends alerts to Alertmanagers.
//!
//! ```text
//! alerts of rules ──relabel for each section──┬──> queue ──> Alertmanager
//!                                             └──> queue ──> Alertmanager
//! ```
//!
//! Source: `notifier/manager.go` in Prometheus.
mod alertmanager;
mod notification;
mod routing;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, sync::Arc};

use cluster::aside::Checkup;
use config::{Alertmanagers, Discovery, alertmanager_urls};
use fetch::Client;
use futures::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use outlier::Trial;
use parking_lot::Mutex;
use proto::v1;
use runtime::Components;
use tokio::{sync::watch, task::JoinSet};
use tokio_util::sync::CancellationToken;

use self::alertmanager::{Alertmanager, PROBE_LIMIT};
pub(crate) use self::notification::PostableAlert;
use crate::{QueueSettings, configuration::LoadedConfig, metrics::Metrics};

/// The Alertmanagers of one section of the configuration.
struct Section {
    config: Alertmanagers,
    client: Arc<Client>,
    alertmanagers: Vec<Arc<Alertmanager>>,
}

impl Section {
    /// Queues `alerts` for each Alertmanager of the section.
    fn push(&self, alerts: &[Arc<PostableAlert>]) {
        let rules = &self.config.alert_relabel;
        if rules.is_empty() {
            return self.alertmanagers.iter().for_each(|one| one.push(alerts));
        }
        let relabeled = alerts.iter().filter_map(|alert| alert.relabel(rules));
        let relabeled: Vec<_> = relabeled.map(Arc::new).collect();
        self.alertmanagers
            .iter()
            .for_each(|one| one.push(&relabeled));
    }
}

/// The current Alertmanagers.
enum State {
    /// The configuration is not known yet. These alerts wait for it.
    Starting(Vec<Arc<PostableAlert>>),
    Started(Vec<Section>),
}

/// Sends alerts to all Alertmanagers. Clones share the queues.
#[derive(Clone)]
pub(crate) struct Notifier {
    state: Arc<Mutex<State>>,
    queue: QueueSettings,
    metrics: Metrics,
    /// Whether other rulers reach Alertmanager better than this one.
    pub(crate) checkup: Arc<Checkup>,
}

impl Notifier {
    pub(crate) fn new(queue: QueueSettings, metrics: Metrics) -> Self {
        metrics.queue_capacity.set(queue.capacity as i64);
        Self {
            state: Arc::new(Mutex::new(State::Starting(Vec::new()))),
            checkup: Arc::new(Checkup::new(v1::Work::Notifications, "", PROBE_LIMIT)),
            queue,
            metrics,
        }
    }

    /// Queues `alerts`. The caller never waits.
    pub(crate) fn notify(&self, alerts: Vec<PostableAlert>) {
        if alerts.is_empty() || self.queue.is_shadow {
            return;
        }
        let alerts: Vec<_> = alerts.into_iter().map(Arc::new).collect();
        match &mut *self.state.lock() {
            State::Starting(waiting) => {
                waiting.extend(alerts);
                waiting.truncate(self.queue.capacity);
            }
            State::Started(sections) => sections.iter().for_each(|section| section.push(&alerts)),
        }
    }

    /// Returns a trial for each section: that of its best Alertmanager, since one is enough for an alert to reach people.
    pub(crate) async fn probe(&self) -> Vec<Trial> {
        if self.queue.is_shadow {
            return Vec::new();
        }
        let best = |(_, alertmanagers): (_, Vec<Arc<Alertmanager>>)| async move {
            let mut probes =
                FuturesUnordered::from_iter(alertmanagers.iter().map(|one| one.probe()));
            let mut best = Trial::Failed;
            while !matches!(best, Trial::Took(_))
                && let Some(trial) = probes.next().await
            {
                best = best.min(trial);
            }
            best
        };
        join_all(self.sections().into_iter().map(best)).await
    }

    /// Sends the queued alerts to the Alertmanagers of the current configuration. After `stop`, sends those that are left.
    pub(crate) async fn run(
        self,
        mut config: watch::Receiver<Arc<LoadedConfig>>,
        mut found: watch::Receiver<v1::AlertmanagersResponse>,
        components: Components,
        stop: CancellationToken,
    ) {
        let mut loops = JoinSet::new();
        loop {
            let current = Arc::clone(&config.borrow_and_update());
            let discovered = found.borrow_and_update().clone();
            while loops.try_join_next().is_some() {}
            if current.version > 0 {
                self.update(&current, &discovered, &components, &mut loops);
            }
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Ok(()) = config.changed() => {}
                Ok(()) = found.changed() => {}
            }
        }
        if let State::Started(sections) = &*self.state.lock() {
            let all = sections.iter().flat_map(|section| &section.alertmanagers);
            all.for_each(|alertmanager| alertmanager.close());
        }
        loops.join_all().await;
    }

    /// Replaces the sections. Alertmanagers that remain keep their queues.
    fn update(
        &self,
        current: &LoadedConfig,
        found: &v1::AlertmanagersResponse,
        components: &Components,
        loops: &mut JoinSet<()>,
    ) {
        let mut state = self.state.lock();
        let (waiting, before) = match &mut *state {
            State::Starting(waiting) => (std::mem::take(waiting), Vec::new()),
            State::Started(sections) => (Vec::new(), std::mem::take(sections)),
        };
        let configs = current.config.alerting.alertmanagers.iter().enumerate();
        let sections: Vec<Section> = configs
            .map(|(i, config)| {
                let same = before.iter().find(|before| before.config == *config);
                let discovered =
                    (found.sections.get(i)).filter(|_| found.config_version == current.version);
                let known = same.map_or(&[][..], |same| &same.alertmanagers);
                let mut urls =
                    BTreeSet::from_iter(discovered.map_or(Vec::new(), |d| d.urls.clone()));
                // Until all providers have reported for this version, a section keeps what it had, and its static addresses.
                if discovered.is_none_or(|discovered| discovered.is_pending) {
                    urls.extend(known.iter().map(|one| one.url.clone()));
                    urls.extend(static_urls(config));
                }
                let client = match same {
                    Some(same) => Arc::clone(&same.client),
                    None => Arc::new(Client::new(config.http.clone(), components)),
                };
                let alertmanager = |url: String| {
                    if let Some(known) = known.iter().find(|one| one.url == url) {
                        return Arc::clone(known);
                    }
                    let (client, timeout) = (Arc::clone(&client), config.timeout.to_std());
                    let new =
                        Alertmanager::new(url, client, timeout, self.queue, self.metrics.clone());
                    let new = Arc::new(new);
                    loops.spawn(Arc::clone(&new).run(Arc::clone(&self.checkup)));
                    new
                };
                Section {
                    alertmanagers: urls.into_iter().map(alertmanager).collect(),
                    config: config.clone(),
                    client,
                }
            })
            .collect();
        let all = |sections: &[Section]| -> Vec<Arc<Alertmanager>> {
            let all = sections.iter().flat_map(|section| &section.alertmanagers);
            all.cloned().collect()
        };
        let remaining = all(&sections);
        for ended in all(&before) {
            if !remaining.iter().any(|one| Arc::ptr_eq(one, &ended)) {
                ended.close();
            }
        }
        self.metrics.alertmanagers.set(remaining.len() as i64);
        if !waiting.is_empty() {
            sections.iter().for_each(|section| section.push(&waiting));
        }
        *state = State::Started(sections);
    }
}

/// Returns the addresses in `static_configs`.
fn static_urls(section: &Alertmanagers) -> Vec<String> {
    let groups = section.discovery.iter().flat_map(|one| match one {
        Discovery::Static(groups) => groups.as_slice(),
        _ => &[],
    });
    alertmanager_urls(section, groups).active
}
