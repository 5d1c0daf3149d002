//! Runs a task for each rule group that this ruler owns.
use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{GroupKey, Timestamp};
use proto::v1;
use rules::{Group, WaitingAlert};
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinError, JoinSet},
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::DropGuard;
use tracing::{error, info};

use crate::{
    evaluation::Evaluator,
    peers::Peers,
    placement::{in_force_since, owns},
};

/// How often the rules that wait are counted.
const WAITING_CHECK: Duration = Duration::from_secs(2);
/// How long the last samples may take at shutdown.
const FLUSH_LIMIT: Duration = Duration::from_secs(5);
/// The query that the alert about waiting rules links to.
const WAITING_QUERY: &str = "pleiades_ruler_waiting_rules";

/// Starts and ends the tasks of groups as the configuration and the rulers change.
pub(crate) struct Scheduler {
    /// The name of this ruler.
    id: String,
    evaluator: Arc<Evaluator>,
    presence: watch::Receiver<v1::Presence>,
    peers: watch::Receiver<Peers>,
    running: BTreeMap<GroupKey, (Arc<Group>, AbortHandle)>,
    tasks: JoinSet<()>,
    /// When the current rules replaced others.
    edited_at: Option<Timestamp>,
}

impl Scheduler {
    pub(crate) fn new(
        id: String,
        evaluator: Evaluator,
        presence: watch::Receiver<v1::Presence>,
        peers: watch::Receiver<Peers>,
    ) -> Self {
        Self {
            id,
            evaluator: Arc::new(evaluator),
            presence,
            peers,
            running: BTreeMap::new(),
            tasks: JoinSet::new(),
            edited_at: None,
        }
    }

    /// Evaluates groups until the ruler stops, and then writes the last samples. `evaluating` is dropped in between.
    ///
    /// # Errors
    /// If an evaluation has panicked. The process ends, so that another ruler takes over.
    pub(crate) async fn run(self, evaluating: DropGuard) -> Result<(), JoinError> {
        let evaluator = Arc::clone(&self.evaluator);
        let Evaluator {
            outbox,
            cluster,
            components,
            metrics,
            ..
        } = &*evaluator;
        let evaluate = async {
            self.schedule().await?;
            drop(evaluating);
            let n_lost = outbox.flush(FLUSH_LIMIT).await;
            if n_lost > 0 {
                error!(n_lost, "rule samples could not be written before the end");
            }
            Ok(())
        };
        tokio::select! {
            biased;
            ended = evaluate => ended,
            () = outbox.run(cluster, components, metrics) => Ok(()),
        }
    }

    async fn schedule(mut self) -> Result<(), JoinError> {
        let evaluator = Arc::clone(&self.evaluator);
        let (mut config, mut waiting_alert) = (evaluator.config.clone(), WaitingAlert::default());
        let mut checks = interval(WAITING_CHECK);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                () = evaluator.stop.cancelled() => break,
                Some(ended) = self.tasks.join_next() => match ended {
                    Err(error) if error.is_panic() => return Err(error),
                    _ => continue,
                },
                Ok(()) = config.changed() => {
                    let current = Arc::clone(&config.borrow_and_update());
                    for removal in evaluator.states.configure(&current, evaluator.now()) {
                        if self.running.contains_key(&removal.group) {
                            evaluator.outbox.add(removal.samples, 0);
                            evaluator.notify(&removal.notifications, &removal.expr);
                        }
                    }
                    self.edited_at = current.edited_at.map(|_| evaluator.now());
                }
                Ok(()) = self.presence.changed() => {}
                Ok(()) = self.peers.changed() => {}
                _ = checks.tick() => {
                    self.report_waiting(&mut waiting_alert);
                    continue;
                }
            }
            self.assign();
        }
        self.tasks.shutdown().await;
        Ok(())
    }

    /// Brings the tasks in line with the groups that this ruler owns.
    fn assign(&mut self) {
        let (own, metrics) = (*self.presence.borrow_and_update(), &self.evaluator.metrics);
        let others: Vec<_> = self
            .peers
            .borrow_and_update()
            .values()
            .flatten()
            .copied()
            .collect();
        let owned: BTreeMap<_, _> = (self.evaluator.states.rules().groups.iter())
            .filter(|(key, _)| owns(**key, &own, &others))
            .map(|(key, state)| (*key, Arc::clone(&state.group)))
            .collect();
        if !owned.keys().eq(self.running.keys()) {
            info!(
                n_groups = owned.len(),
                n_rulers = others.len() + 1,
                "evaluated rule groups changed"
            );
        }
        metrics.groups.set(owned.len() as i64);
        self.running.retain(|key, (group, task)| {
            let is_current = owned
                .get(key)
                .is_some_and(|owned| Arc::ptr_eq(owned, group));
            if !is_current {
                task.abort();
            }
            if !owned.contains_key(key) {
                metrics.remove_group(group);
            }
            is_current
        });
        let version = *self.evaluator.states.version().borrow();
        let since = in_force_since(version, self.edited_at, &others);
        for (key, group) in owned {
            self.running.entry(key).or_insert_with(|| {
                metrics.add_group(&group);
                let task = Arc::clone(&self.evaluator).run(Arc::clone(&group), since);
                (group, self.tasks.spawn(task))
            });
        }
    }

    /// Counts the rules that wait, and sends the alert about them. All rulers send the same one, and Alertmanager merges them.
    fn report_waiting(&self, alert: &mut WaitingAlert) {
        let (evaluator, rules) = (&self.evaluator, self.evaluator.states.rules());
        let own = self.running.keys().filter_map(|key| rules.groups.get(key));
        let waiting = own
            .flat_map(|group| &group.rules)
            .filter(|rule| rule.progress.waiting.is_some());
        evaluator.metrics.waiting_rules.set(waiting.count() as i64);
        evaluator.notify(
            alert
                .update(&self.id, &rules, evaluator.now(), &evaluator.external_url())
                .as_slice(),
            WAITING_QUERY,
        );
    }
}
