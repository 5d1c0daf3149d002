//! Schedules the rule groups that this ruler owns.
use std::{collections::BTreeMap, sync::Arc};

use cluster::{Cluster, Membership};
use model::{GroupKey, Millis, NodeId, Timestamp};
use parking_lot::Mutex;
use proto::v1;
use runtime::{Components, TaskError};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;
use tracing::{error, info};

use crate::{
    configuration::LoadedConfig,
    evaluation::{self, EvaluationContext, RuleState},
    metrics::Metrics,
    metrics::RuleGroup,
    notify::{Notification, Notifier},
    outbox::Outbox,
    placement::owner,
    rules::{self, Group},
    slots,
};

/// Time between two notifications of an alert that has not changed, the default of Prometheus.
const RESEND_DELAY: Millis = Millis::from_seconds(60);

/// How long the last samples of a group may take when it ends.
const FLUSH_LIMIT: Duration = Duration::from_secs(5);

/// Shared parts of all group evaluations. Clones share them.
#[derive(Clone)]
pub(crate) struct Evaluator {
    /// The runtime components.
    pub(crate) components: Components,
    /// The membership of this ruler in the cluster.
    pub(crate) membership: Membership,
    /// The queue of notifications.
    pub(crate) notifier: Notifier,
    /// The URL under which users reach the querier.
    pub(crate) external_url: String,
    /// The metrics of the ruler.
    pub(crate) metrics: Metrics,
    /// The status of all groups, for the API.
    pub(crate) status: GroupStatuses,
}

/// The status of each group that this ruler evaluates. Clones share it.
pub(crate) type GroupStatuses = Arc<Mutex<BTreeMap<GroupKey, GroupStatus>>>;

/// The status of a group.
#[derive(Clone, Debug)]
pub(crate) struct GroupStatus {
    /// The group.
    pub(crate) group: Arc<Group>,
    /// The state of each rule, in the order of the group.
    pub(crate) rules: Vec<RuleState>,
    /// When the group was last evaluated, `None` if never.
    pub(crate) at: Option<Timestamp>,
    /// How long the last evaluation took.
    pub(crate) took: Duration,
}

/// Runs one task for each group of the current configuration until `stop` is cancelled.
///
/// # Errors
/// None. Errors of a group are part of its status.
pub(crate) async fn run(
    evaluator: Evaluator,
    mut config: watch::Receiver<Arc<LoadedConfig>>,
    stop: CancellationToken,
) -> Result<(), TaskError> {
    let mut running: BTreeMap<GroupKey, (Arc<Group>, CancellationToken)> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    loop {
        let now = config.borrow_and_update().clone();
        let groups: BTreeMap<GroupKey, Arc<Group>> = match rules::groups(&now.config) {
            Ok(groups) => groups.into_iter().map(|g| (g.key, Arc::new(g))).collect(),
            Err(error) => {
                error!(%error, "loading rules failed");
                BTreeMap::new()
            }
        };
        // A group that has not changed keeps running with its alerts.
        let is_unchanged = |key: &GroupKey, running_group: &Group| {
            groups.get(key).is_some_and(|g| {
                g.config == running_group.config && g.interval == running_group.interval
            })
        };
        running.retain(|key, (group, stop)| {
            let keep = is_unchanged(key, group);
            if !keep {
                stop.cancel();
            }
            keep
        });
        for (key, group) in groups {
            running.entry(key).or_insert_with(|| {
                let child = stop.child_token();
                let runner = Runner {
                    evaluator: evaluator.clone(),
                    group: Arc::clone(&group),
                    outbox: Outbox::new(),
                    config: config.clone(),
                    stop: child.clone(),
                };
                tasks.spawn(runner.run());
                (group, child)
            });
        }
        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            changed = config.changed() => if changed.is_err() { break },
            Some(_) = tasks.join_next() => {}
        }
    }
    // Running evaluations check their token and stop.
    while tasks.join_next().await.is_some() {}
    Ok(())
}

/// The task of one group.
struct Runner {
    evaluator: Evaluator,
    group: Arc<Group>,
    outbox: Outbox,
    /// Provides the external labels and the relabeling rules of alerts.
    config: watch::Receiver<Arc<LoadedConfig>>,
    stop: CancellationToken,
}

impl Runner {
    async fn run(self) {
        let (cluster, name) = (self.evaluator.membership.cluster(), &self.group.config.name);
        let (components, metrics) = (&self.evaluator.components, &self.evaluator.metrics);
        tokio::select! {
            () = self.evaluate_all() => {}
            () = self.outbox.run(name, &cluster, components, metrics) => {}
        }
    }

    /// Evaluates the group at each of its slots until it is stopped.
    async fn evaluate_all(&self) {
        let clock = Arc::clone(&self.evaluator.components.clock);
        let (key, interval) = (self.group.key, self.group.interval);
        let mut rules = self.new_states();
        let mut next = key.slot_at_or_after(clock.now(), interval);
        loop {
            let wait = next - clock.now();
            tokio::select! {
                biased;
                () = self.stop.cancelled() => break,
                () = tokio::time::sleep(wait.to_std()) => {}
            }
            if self.owns_group() {
                self.stop
                    .run_until_cancelled(self.wait_for_scrapes(next))
                    .await;
                self.evaluate(&mut rules, next).await;
                if self.stop.is_cancelled() {
                    break;
                }
            } else if self.evaluator.status.lock().remove(&key).is_some() {
                info!(
                    group = self.group.config.name,
                    "rule group moved to another ruler"
                );
                rules = self.new_states();
                self.update_metrics();
            }
            let missed = (clock.now() - next).as_millis() / interval.as_millis();
            if missed > 0 {
                self.evaluator
                    .metrics
                    .iterations_missed
                    .inc_by(missed as u64);
            }
            next = key.slot_at_or_after(clock.now().max(next + Millis::new(1)), interval);
        }
        let was_owner = self.evaluator.status.lock().remove(&key).is_some();
        self.update_metrics();
        // The series of a removed group end with staleness markers. After a shutdown, another ruler continues them.
        if was_owner && self.owns_group() && !self.is_configured() {
            let now = clock.now();
            let ended = (rules.into_iter()).flat_map(|r| r.previous_series.staleness_markers(now));
            self.outbox.write(ended.collect()).await;
        }
        let n_lost = self.outbox.flush(FLUSH_LIMIT).await;
        if n_lost > 0 {
            error!(
                group = self.group.config.name,
                n_lost, "rule samples could not be written before the end"
            );
        }
    }

    /// Waits for the samples that the evaluation at `at` should see.
    async fn wait_for_scrapes(&self, at: Timestamp) {
        let cluster = self.evaluator.membership.cluster().borrow().clone();
        let (group, channels) = (&self.group, &self.evaluator.components.channels);
        slots::wait_for(at - group.query_offset, group.interval, &cluster, channels).await;
    }

    fn new_states(&self) -> Vec<RuleState> {
        vec![RuleState::default(); self.group.rules.len()]
    }

    fn update_metrics(&self) {
        let (n_groups, is_here) = {
            let status = self.evaluator.status.lock();
            (status.len(), status.contains_key(&self.group.key))
        };
        let metrics = &self.evaluator.metrics;
        metrics.groups.set(n_groups as i64);
        let config = &self.group.config;
        let label = RuleGroup {
            rule_group: format!("{};{}", config.file, config.name),
        };
        if is_here {
            let n_rules = config.rules.len() as i64;
            metrics.rules.get_or_create(&label).set(n_rules);
        } else {
            metrics.rules.remove(&label);
        }
    }

    /// Returns whether this ruler owns the group. Without a valid lease it does not, since other rulers take over.
    fn owns_group(&self) -> bool {
        let membership = &self.evaluator.membership;
        let node = *membership.node().borrow();
        let cluster = membership.cluster().borrow().clone();
        membership.is_leased() && node.is_some() && owner(self.group.key, rulers(&cluster)) == node
    }

    fn is_configured(&self) -> bool {
        let cluster = self.evaluator.membership.cluster().borrow().clone();
        let config = cluster
            .config
            .as_ref()
            .map(|c| cluster::read_config(&cluster::bundle_of(c)));
        let Some(Ok(config)) = config else {
            return true;
        };
        let is_same = |g: &config::RuleGroup| {
            g.file == self.group.config.file && g.name == self.group.config.name
        };
        config.rule_groups.iter().any(is_same)
    }

    fn context<'w>(&'w self, current: &'w LoadedConfig) -> EvaluationContext<'w> {
        EvaluationContext {
            accepts_partial_data: self.group.config.accepts_partial_data,
            cluster: self.evaluator.membership.cluster(),
            channels: &self.evaluator.components.channels,
            external_labels: &current.config.global.external_labels,
            external_url: &self.evaluator.external_url,
            outbox: &self.outbox,
            metrics: &self.evaluator.metrics,
        }
    }

    async fn evaluate(&self, rules: &mut [RuleState], at: Timestamp) {
        let began = Instant::now();
        let current = Arc::clone(&self.config.borrow());
        let context = self.context(&current);
        for (rule, state) in self.group.rules.iter().zip(rules.iter_mut()) {
            if self.stop.is_cancelled() {
                return;
            }
            evaluation::evaluate(&self.group, rule, state, at, &context).await;
            let due = evaluation::to_send(state, at, RESEND_DELAY, self.group.interval);
            let notifications = due.iter().filter_map(|(alert, ends_at)| {
                Notification::new(
                    alert,
                    *ends_at,
                    rule.expr(),
                    &self.evaluator.external_url,
                    context.external_labels,
                    &current.config.alerting.relabel,
                )
            });
            self.evaluator.notifier.notify(notifications.collect());
        }
        let took = began.elapsed();
        self.evaluator.metrics.iterations.inc();
        self.evaluator
            .metrics
            .iteration_seconds
            .observe(took.as_secs_f64());
        let status = GroupStatus {
            group: Arc::clone(&self.group),
            rules: rules.to_vec(),
            at: Some(at),
            took,
        };
        self.evaluator.status.lock().insert(self.group.key, status);
        self.update_metrics();
    }
}

/// Returns the active rulers.
fn rulers(cluster: &Cluster) -> impl Iterator<Item = NodeId> {
    cluster
        .members_of(v1::Role::Ruler)
        .filter(|m| m.state() == v1::MemberState::Active)
        .map(|m| NodeId(m.node))
}
