//! The samples of rules on their way to the ingesters.
//!
//! A replica that hangs or cannot be reached delays its copies only: rules go on as soon as each of their series is on another replica, while
//! the write continues or is repeated. A sample that has reached no replica is not overtaken, since receivers of remote write would refuse it.
use std::{collections::HashSet, pin::pin, sync::Arc, time::Duration};

use cluster::{Cluster, Push, PushedSeries, WriteError};
use futures::{StreamExt as _, stream};
use model::{HistogramSample, Labels, Sample, Value};
use rules::RuleSample;
use runtime::{Chain, Components};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout, timeout_at},
};
use tracing::{info, warn};

use crate::metrics::Metrics;

/// How long a rule waits until its samples are stored, since the next rule of the group may query them.
const MAX_DELAY: Duration = Duration::from_secs(2);
/// How long it waits for the other replicas after the first one. Queries cost less if the replicas are equal.
const GRACE: Duration = Duration::from_millis(20);
/// How long samples that nobody waits for stay back, so that the rules of a group share a write.
const LINGER: Duration = Duration::from_millis(100);
/// The time before a failed write is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How many samples may wait for a repetition.
const CAPACITY: usize = 1_000_000;

/// The samples that are not stored yet.
#[derive(Default)]
pub(crate) struct Outbox(watch::Sender<Queues>);

#[derive(Default)]
struct Queues {
    /// The samples before their first attempt.
    new: Vec<Queued>,
    /// The number of all samples that were added, of those whose first attempt has ended, and of those for which it has ended or reached a replica.
    n_added: u64,
    n_ended: u64,
    n_tried: u64,
    /// The number of samples that were added when somebody last began to wait for them.
    n_awaited: u64,
    /// Since when there have been samples that are not tried, without an attempt that succeeded.
    busy_since: Option<Instant>,
    /// The samples whose first attempt has failed, oldest first.
    failed: Vec<Queued>,
    /// The series of those that no replica has.
    blocked: HashSet<Labels>,
}

impl Queues {
    /// Takes the samples for a first attempt. Those of blocked series are queued behind the failed ones instead.
    fn take_new(&mut self) -> Vec<Queued> {
        let is_blocked = |one: &mut Queued| self.blocked.contains(&one.sample.0);
        let behind = Vec::from_iter(self.new.extract_if(.., is_blocked));
        self.n_tried += behind.len() as u64;
        self.n_ended += behind.len() as u64;
        self.failed.extend(behind);
        std::mem::take(&mut self.new)
    }
}

struct Queued {
    sample: RuleSample,
    /// Whether its series was written before, so that ingesters probably know its ID.
    is_continued: bool,
    /// Whether a failed attempt has reached some replica.
    is_stored: bool,
}

impl Queued {
    const fn is_sent_by_id(&self) -> bool {
        self.is_continued && matches!(self.sample.2, Value::Float(_))
    }
}

/// Marks those of `samples` that a failed write of them has `stored`.
fn mark_stored(samples: &mut [Queued], stored: &Stored) {
    let (by_id, others): (Vec<_>, Vec<_>) = samples.iter_mut().partition(|one| one.is_sent_by_id());
    for (one, is_stored) in by_id.into_iter().chain(others).zip(&*stored.borrow()) {
        one.is_stored |= *is_stored;
    }
}

fn unstored_series(samples: &[Queued]) -> impl Iterator<Item = Labels> {
    let unstored = samples.iter().filter(|one| !one.is_stored);
    unstored.map(|one| one.sample.0.clone())
}

/// For each series of a write, whether a replica has stored it.
type Stored = watch::Sender<Vec<bool>>;

impl Outbox {
    /// Queues `samples`, the first `n_continued` of which belong to series that were written before.
    pub(crate) fn add(&self, samples: Vec<RuleSample>, n_continued: usize) {
        if !samples.is_empty() {
            self.0.send_if_modified(|queues| {
                let is_first = queues.new.is_empty();
                queues.n_added += samples.len() as u64;
                queues.busy_since.get_or_insert_with(Instant::now);
                queues
                    .new
                    .extend(samples.into_iter().enumerate().map(|(i, sample)| Queued {
                        sample,
                        is_continued: i < n_continued,
                        is_stored: false,
                    }));
                is_first
            });
        }
    }

    /// Waits until queries find the samples so far, or their first attempt has failed. If all replicas hang, only the first rule waits.
    pub(crate) async fn tried(&self) {
        self.hurry();
        let mut queues = self.0.subscribe();
        let (n_added, busy_since) = {
            let queues = queues.borrow();
            (queues.n_added, queues.busy_since)
        };
        if let Some(since) = busy_since {
            let _ = timeout_at(since + MAX_DELAY, queues.wait_for(|q| q.n_tried >= n_added)).await;
        }
    }

    /// Waits until all samples are stored, for at most `limit`. Returns the number of those that are not.
    pub(crate) async fn flush(&self, limit: Duration) -> u64 {
        self.hurry();
        let n_left = |queues: &Queues| queues.n_added - queues.n_ended + queues.failed.len() as u64;
        let _ = timeout(
            limit,
            self.0.subscribe().wait_for(|queues| n_left(queues) == 0),
        )
        .await;
        n_left(&self.0.borrow())
    }

    /// Ends the [`LINGER`] of the samples so far.
    fn hurry(&self) {
        self.0.send_if_modified(|queues| {
            std::mem::replace(&mut queues.n_awaited, queues.n_added) < queues.n_added
        });
    }

    /// Writes the samples as they come. Never returns.
    pub(crate) async fn run(
        &self,
        cluster: &watch::Receiver<Arc<Cluster>>,
        components: &Components,
        metrics: &Metrics,
    ) {
        let write = |push: Push, stored: Stored| async move {
            let on_stored = |indexes: &[usize]| {
                stored.send_modify(|stored| indexes.iter().for_each(|i| stored[*i] = true));
            };
            let outcome = cluster::write_observed(&push, cluster, components, &on_stored).await?;
            if outcome.n_refused > 0 {
                let (n_rejected, reason) = (outcome.n_refused, outcome.reason);
                warn!(n_rejected, reason, "rule samples rejected");
            }
            metrics.samples.inc_by(push.n_series() as u64);
            Ok(())
        };
        tokio::join!(biased; self.write_new(write, metrics), self.repeat_failed(write, metrics));
    }

    /// Starts the first attempt of new samples when the previous ones are tried.
    async fn write_new<F>(&self, write: impl Fn(Push, Stored) -> F, metrics: &Metrics)
    where
        F: Future<Output = Result<(), WriteError>>,
    {
        let batches = stream::unfold(self.0.subscribe(), |mut changes| async {
            let is_next =
                |q: &Queues| !q.new.is_empty() && q.n_tried + q.new.len() as u64 == q.n_added;
            drop(changes.wait_for(is_next).await.ok()?);
            drop(timeout(LINGER, changes.wait_for(|q| q.n_awaited > q.n_tried)).await);
            let mut samples = Vec::new();
            self.0.send_modify(|queues| samples = queues.take_new());
            Some((samples, changes))
        });
        let attempt = |samples: Vec<Queued>| {
            let stored = Stored::new(vec![false; samples.len()]);
            let written = write(push(&samples), stored.clone());
            self.first_attempt(samples, written, stored, metrics)
        };
        batches.for_each_concurrent(None, attempt).await;
    }

    async fn first_attempt(
        &self,
        mut samples: Vec<Queued>,
        written: impl Future<Output = Result<(), WriteError>>,
        stored: Stored,
        metrics: &Metrics,
    ) {
        let (mut written, n_samples) = (pin!(written), samples.len() as u64);
        let readable = async {
            drop(
                stored
                    .subscribe()
                    .wait_for(|stored| !stored.contains(&false))
                    .await,
            );
            sleep(GRACE).await;
        };
        let ended = tokio::select! {
            biased;
            result = &mut written => Some(result),
            () = readable => None,
        };
        self.0.send_modify(|queues| {
            queues.n_tried += n_samples;
            if queues.new.is_empty() || !stored.borrow().contains(&false) {
                queues.busy_since = (!queues.new.is_empty()).then(Instant::now);
            }
        });
        let result = match ended {
            Some(result) => result,
            None => written.await,
        };
        self.0.send_modify(|queues| {
            queues.n_ended += n_samples;
            let Err(error) = result else { return };
            if queues.failed.is_empty() {
                warn!(error = %Chain(&error), "writing rule samples failed, it is repeated until it succeeds");
            }
            metrics.write_retries.inc();
            mark_stored(&mut samples, &stored);
            queues.blocked.extend(unstored_series(&samples));
            queues.failed.append(&mut samples);
        });
    }

    async fn repeat_failed<F>(&self, write: impl Fn(Push, Stored) -> F, metrics: &Metrics)
    where
        F: Future<Output = Result<(), WriteError>>,
    {
        let mut changes = self.0.subscribe();
        while changes
            .wait_for(|queues| !queues.failed.is_empty())
            .await
            .is_ok()
        {
            sleep(RETRY_DELAY).await;
            let push = push(&self.0.borrow().failed);
            let n_samples = push.n_series();
            let stored = Stored::new(vec![false; n_samples]);
            let n_done = if write(push, stored.clone()).await.is_ok() {
                info!(n_samples, "delayed rule samples written");
                n_samples
            } else {
                metrics.write_retries.inc();
                let n_dropped = self.0.borrow().failed.len().saturating_sub(CAPACITY);
                if n_dropped > 0 {
                    warn!(
                        n_dropped,
                        "too many rule samples are waiting, the oldest were dropped"
                    );
                }
                metrics.samples_dropped.inc_by(n_dropped as u64);
                n_dropped
            };
            self.0.send_modify(|queues| {
                mark_stored(&mut queues.failed[..n_samples], &stored);
                queues.failed.drain(..n_done);
                queues.blocked = unstored_series(&queues.failed).collect();
            });
        }
    }
}

fn push(queue: &[Queued]) -> Push {
    let mut push = Push {
        // Repetitions and other rulers write older samples.
        kind: proto::WriteKind::AnyOrder,
        ..Push::default()
    };
    for queued in queue {
        let (labels, at, value) = queued.sample.clone();
        let (samples, histograms) = match value {
            Value::Float(value) if queued.is_sent_by_id() => {
                push.known.push_decoded(labels, Sample { at, value });
                continue;
            }
            Value::Float(value) => (vec![Sample { at, value }], Vec::new()),
            Value::Histogram(histogram) => (Vec::new(), vec![HistogramSample { at, histogram }]),
        };
        push.series.push(PushedSeries {
            labels,
            samples,
            histograms,
            exemplars: Vec::new(),
            starts: Vec::new(),
        });
    }
    push
}

#[cfg(test)]
mod tests {
    use model::{Labels, Timestamp};
    use prometheus_client::registry::Registry;

    use super::*;

    /// Returns how long three rules take while writes hang for 20 s, on one replica or on all. Their samples must arrive later.
    async fn delay_of_rules(has_healthy_replica: bool) -> Duration {
        let (outbox, metrics) = (Outbox::default(), Metrics::new(&mut Registry::default()));
        let (began, times) = (Instant::now(), parking_lot::Mutex::new(Vec::new()));
        let write = async |push: Push, stored: Stored| {
            stored.send_modify(|stored| stored.fill(has_healthy_replica));
            if began.elapsed().as_secs() < 20 {
                sleep(Duration::from_secs(5)).await;
                return Err(WriteError::NoMap);
            }
            times
                .lock()
                .extend(push.series.iter().map(|one| one.samples[0].at.as_millis()));
            Ok(())
        };
        let rules = async {
            for millis in 0..3 {
                outbox.add(
                    vec![(
                        Labels::empty(),
                        Timestamp::from_millis(millis),
                        Value::Float(1.0),
                    )],
                    0,
                );
                outbox.tried().await;
            }
            let delay = began.elapsed();
            assert_eq!(outbox.flush(Duration::from_secs(10)).await, 3);
            assert_eq!(outbox.flush(Duration::from_secs(60)).await, 0);
            delay
        };
        let delay = tokio::select! {
            delay = rules => delay,
            () = outbox.write_new(&write, &metrics) => unreachable!(),
            () = outbox.repeat_failed(&write, &metrics) => unreachable!(),
        };
        assert_eq!(*times.lock(), [0, 1, 2]);
        delay
    }

    #[tokio::test(start_paused = true)]
    async fn rules_go_on_while_ingesters_hang_and_their_samples_follow() {
        assert_eq!(delay_of_rules(true).await, 3 * GRACE);
        assert_eq!(delay_of_rules(false).await, MAX_DELAY);
    }

    #[tokio::test(start_paused = true)]
    async fn samples_share_a_write_until_somebody_waits_for_them() {
        let (outbox, metrics) = (Outbox::default(), Metrics::new(&mut Registry::default()));
        let (began, writes) = (Instant::now(), parking_lot::Mutex::new(Vec::new()));
        let write = async |push: Push, _: Stored| {
            writes.lock().push((began.elapsed(), push.n_series()));
            Ok(())
        };
        let add = || {
            outbox.add(
                vec![(Labels::empty(), Timestamp::default(), Value::Float(1.0))],
                0,
            )
        };
        let pause = Duration::from_millis(10);
        let rules = async {
            for _ in 0..3 {
                add();
                sleep(pause).await;
            }
            outbox.tried().await;
            add();
            sleep(2 * LINGER).await;
        };
        tokio::select! {
            () = rules => {}
            () = outbox.write_new(&write, &metrics) => unreachable!(),
        }
        assert_eq!(*writes.lock(), [(3 * pause, 3), (3 * pause + LINGER, 1)]);
    }
}
