//! The samples of a rule group on their way to the ingesters.
//!
//! A replica that cannot be reached delays its copies only: each attempt writes everything that is waiting, so the other replicas
//! have the newest samples, and rules and alerts go on.
use std::time::Duration;

use cluster::Cluster;
use runtime::{Chain, Components};
use std::sync::Arc;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::{info, warn};

use crate::{metrics::Metrics, result::RuleResult, write};

/// How long a rule waits until its samples are stored, since the next rule of the group may query them.
const MAX_DELAY: Duration = Duration::from_secs(2);
/// The time before a failed write is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How many samples may wait. More than an hour of most groups.
const CAPACITY: usize = 1_000_000;

/// The waiting samples, oldest first.
pub(crate) struct Outbox(watch::Sender<RuleResult>);

impl Outbox {
    pub(crate) fn new() -> Self {
        Self(watch::Sender::default())
    }

    /// Adds `samples`, and waits for a short time until all replicas have stored them. It does not wait if older ones are waiting
    /// already.
    pub(crate) async fn write(&self, samples: RuleResult) {
        let is_delayed = !self.0.borrow().is_empty();
        self.0.send_modify(|waiting| waiting.extend(samples));
        if !is_delayed {
            self.flush(MAX_DELAY).await;
        }
    }

    /// Waits until all samples are stored, for at most `limit`. Returns the number of those that are not.
    pub(crate) async fn flush(&self, limit: Duration) -> usize {
        let mut waiting = self.0.subscribe();
        let stored = timeout(limit, waiting.wait_for(Vec::is_empty))
            .await
            .is_ok();
        if stored { 0 } else { self.0.borrow().len() }
    }

    /// Writes the samples of `group` as they come. Never returns.
    pub(crate) async fn run(
        &self,
        group: &str,
        cluster: &watch::Receiver<Arc<Cluster>>,
        components: &Components,
        metrics: &Metrics,
    ) {
        let mut changes = self.0.subscribe();
        let mut is_failing = false;
        loop {
            let waiting = changes.wait_for(|waiting| !waiting.is_empty()).await;
            let Ok(samples) = waiting.map(|waiting| waiting.clone()) else {
                return;
            };
            let n_done = match write::write(&samples, cluster, components).await {
                Ok(outcome) => {
                    if outcome.n_refused > 0 {
                        let (n_rejected, reason) = (outcome.n_refused, outcome.reason);
                        warn!(group, n_rejected, reason, "rule samples rejected");
                    }
                    if is_failing {
                        info!(
                            group,
                            n_samples = samples.len(),
                            "delayed rule samples written"
                        );
                    }
                    is_failing = false;
                    metrics.samples.inc_by(samples.len() as u64);
                    samples.len()
                }
                Err(error) => {
                    if !is_failing {
                        let error = Chain(&error);
                        warn!(group, %error, "writing rule samples failed, it is repeated until it succeeds");
                    }
                    is_failing = true;
                    metrics.write_retries.inc();
                    sleep(RETRY_DELAY).await;
                    let n_dropped = self.0.borrow().len().saturating_sub(CAPACITY);
                    if n_dropped > 0 {
                        warn!(
                            group,
                            n_dropped, "too many rule samples are waiting, the oldest were dropped"
                        );
                    }
                    metrics.samples_dropped.inc_by(n_dropped as u64);
                    n_dropped
                }
            };
            self.0.send_modify(|waiting| drop(waiting.drain(..n_done)));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::slice;

    use model::{Labels, Timestamp, Value};
    use prometheus_client::registry::Registry;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn rules_go_on_while_their_samples_wait_for_an_ingester() {
        let (outbox, metrics) = (Outbox::new(), Metrics::new(&mut Registry::default()));
        let (_sender, no_ingester) = watch::channel(Arc::new(Cluster::default()));
        let components = Components::system();
        let sample = (
            Labels::default(),
            Timestamp::from_millis(5),
            Value::Float(1.0),
        );
        let rules = async {
            let began = Instant::now();
            for _ in 0..3 {
                outbox.write(slice::from_ref(&sample).to_vec()).await;
            }
            assert_eq!(began.elapsed(), MAX_DELAY);
            assert_eq!(outbox.flush(Duration::from_secs(60)).await, 3);
        };
        tokio::select! {
            () = rules => {}
            () = outbox.run("group", &no_ingester, &components, &metrics) => {}
        }
        assert!(metrics.write_retries.get() > 100);
    }
}
