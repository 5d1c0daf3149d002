//! Metrics of a ruler, with the names of Prometheus where they exist.
use std::{sync::atomic::AtomicU64, time::Duration};

use model::Timestamp;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};
use rules::Group;

/// The label with the file and the name of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RuleGroup {
    rule_group: String,
}

impl From<&Group> for RuleGroup {
    fn from(group: &Group) -> Self {
        Self {
            rule_group: format!("{};{}", group.config.file, group.config.name),
        }
    }
}

type GroupGauge = Family<RuleGroup, Gauge<f64, AtomicU64>>;

/// The label with the URL of an Alertmanager.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct AlertmanagerLabel {
    pub(crate) alertmanager: String,
}

/// The metrics of one ruler. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    /// Number of group evaluations.
    iterations: Counter,
    /// Number of group evaluations that were skipped because the previous one took too long.
    pub(crate) iterations_missed: Counter,
    /// Number of rule evaluations.
    pub(crate) evaluations: Counter,
    /// Number of failed rule evaluations.
    pub(crate) evaluation_failures: Counter,
    /// Duration of group evaluations in seconds.
    iteration_seconds: Histogram,
    /// Number of written samples.
    pub(crate) samples: Counter,
    /// Number of samples that were dropped because too many were waiting.
    pub(crate) samples_dropped: Counter,
    /// Number of retried writes.
    pub(crate) write_retries: Counter,
    /// Number of groups that this ruler evaluates.
    pub(crate) groups: Gauge,
    /// Number of rules of each group.
    rules: Family<RuleGroup, Gauge>,
    /// The interval of each group, and the end, the duration and the samples of its last evaluation.
    interval: GroupGauge,
    last_time: GroupGauge,
    last_duration: GroupGauge,
    last_samples: GroupGauge,
    /// Number of rules that wait for data.
    pub(crate) waiting_rules: Gauge,
    /// Number of alerts sent to each Alertmanager.
    pub(crate) alerts_sent: Family<AlertmanagerLabel, Counter>,
    /// Number of alerts dropped because the queue was full or the Alertmanager did not accept them.
    pub(crate) alerts_dropped: Family<AlertmanagerLabel, Counter>,
    /// Number of alerts in failed requests.
    pub(crate) notification_errors: Family<AlertmanagerLabel, Counter>,
    /// Number of alerts in the queue of each Alertmanager.
    pub(crate) queued: Family<AlertmanagerLabel, Gauge>,
    /// Maximum number of alerts in a queue.
    pub(crate) queue_capacity: Gauge,
    /// Number of Alertmanagers.
    pub(crate) alertmanagers: Gauge,
}

impl Metrics {
    /// Creates and registers the metrics.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        let mut counter = |name: &str, help: &str| {
            let counter = Counter::default();
            registry.register(name, help, counter.clone());
            counter
        };
        let iterations = counter(
            "prometheus_rule_group_iterations",
            "Evaluations of rule groups",
        );
        let iterations_missed = counter(
            "prometheus_rule_group_iterations_missed",
            "Evaluations of groups that were skipped because the previous one still ran",
        );
        let evaluations = counter("prometheus_rule_evaluations", "Rule evaluations");
        let evaluation_failures = counter(
            "prometheus_rule_evaluation_failures",
            "Rule evaluation failures",
        );
        let samples = counter(
            "pleiades_ruler_samples_written",
            "Samples of rules written to ingesters",
        );
        let samples_dropped = counter(
            "pleiades_ruler_samples_dropped",
            "Samples of rules dropped because ingesters could not be reached for long",
        );
        let write_retries = counter(
            "pleiades_ruler_write_retries",
            "Failed writes that were retried",
        );
        let mut by_alertmanager = |name: &str, help: &str| {
            let counters = Family::<AlertmanagerLabel, Counter>::default();
            registry.register(name, help, counters.clone());
            counters
        };
        let alerts_sent = by_alertmanager(
            "prometheus_notifications_sent",
            "Total number of alerts sent",
        );
        let alerts_dropped = by_alertmanager(
            "prometheus_notifications_dropped",
            "Total number of alerts dropped due to errors when sending to Alertmanager",
        );
        let notification_errors = by_alertmanager(
            "prometheus_notifications_errors",
            "Total number of sent alerts affected by errors",
        );
        let queued = Family::default();
        registry.register(
            "prometheus_notifications_queue_length",
            "The number of alert notifications in the queue",
            queued.clone(),
        );
        let iteration_seconds = Histogram::new(exponential_buckets(0.001, 4.0, 8));
        registry.register(
            "prometheus_rule_group_duration_seconds",
            "How long rule group evaluations took",
            iteration_seconds.clone(),
        );
        let groups = Gauge::default();
        registry.register(
            "pleiades_ruler_groups",
            "Rule groups that this ruler evaluates",
            groups.clone(),
        );
        let rules = Family::default();
        registry.register(
            "prometheus_rule_group_rules",
            "The number of rules",
            rules.clone(),
        );
        let mut by_group = |name: &str, help: &str| {
            let gauges = GroupGauge::default();
            registry.register(
                format!("prometheus_rule_group_{name}"),
                help,
                gauges.clone(),
            );
            gauges
        };
        let interval = by_group(
            "interval_seconds",
            "Time between two evaluations of a group",
        );
        let last_time = by_group(
            "last_evaluation_timestamp_seconds",
            "When a group was last evaluated",
        );
        let last_duration = by_group(
            "last_duration_seconds",
            "How long the last evaluation of a group took",
        );
        let last_samples = by_group(
            "last_evaluation_samples",
            "Samples and staleness markers of the last evaluation of a group",
        );
        let mut gauge = |name: &str, help: &str| {
            let gauge = Gauge::default();
            registry.register(name, help, gauge.clone());
            gauge
        };
        let alertmanagers = gauge(
            "prometheus_notifications_alertmanagers_discovered",
            "The number of alertmanagers discovered and active",
        );
        let waiting_rules = gauge(
            "pleiades_ruler_waiting_rules",
            "Rules that are not evaluated because data is missing",
        );
        let queue_capacity = gauge(
            "prometheus_notifications_queue_capacity",
            "The capacity of the alert notifications queue",
        );
        Self {
            iterations,
            iterations_missed,
            evaluations,
            evaluation_failures,
            iteration_seconds,
            samples,
            samples_dropped,
            write_retries,
            groups,
            rules,
            interval,
            last_time,
            last_duration,
            last_samples,
            waiting_rules,
            alerts_sent,
            alerts_dropped,
            notification_errors,
            queued,
            queue_capacity,
            alertmanagers,
        }
    }

    /// Creates the series of a group that this ruler now evaluates.
    pub(crate) fn add_group(&self, group: &Group) {
        let label = RuleGroup::from(group);
        self.rules
            .get_or_create(&label)
            .set(group.rules.len() as i64);
        self.interval
            .get_or_create(&label)
            .set(group.interval.as_seconds());
        for gauges in [&self.last_time, &self.last_duration, &self.last_samples] {
            drop(gauges.get_or_create(&label));
        }
    }

    /// Records an evaluation of a group that has ended at `now`.
    pub(crate) fn observe_group(
        &self,
        group: &Group,
        now: Timestamp,
        took: Duration,
        n_samples: usize,
    ) {
        self.iterations.inc();
        self.iteration_seconds.observe(took.as_secs_f64());
        let label = RuleGroup::from(group);
        for (gauges, value) in [
            (&self.last_time, now.as_seconds()),
            (&self.last_duration, took.as_secs_f64()),
            (&self.last_samples, n_samples as f64),
        ] {
            // The group may have moved meanwhile.
            if let Some(gauge) = gauges.get(&label) {
                gauge.set(value);
            }
        }
    }

    /// Removes the series of a group.
    pub(crate) fn remove_group(&self, group: &Group) {
        let label = RuleGroup::from(group);
        self.rules.remove(&label);
        for gauges in [
            &self.interval,
            &self.last_time,
            &self.last_duration,
            &self.last_samples,
        ] {
            gauges.remove(&label);
        }
    }
}

#[cfg(test)]
mod tests {
    use config::{Bundle, Config, ParseContext};

    use super::*;

    #[test]
    fn the_series_of_a_group_come_and_go_with_it() {
        let bundle = Bundle {
            path: "/prometheus.yml".into(),
            main: "rule_files: [r.yml]".to_owned(),
            files: [("/r.yml".to_owned(), "groups: [{name: g}]".to_owned())].into(),
            ..Bundle::default()
        };
        let config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
        let (group, mut registry) = (
            &rules::groups(&config, rules::AlertTiming::default()).unwrap()[0],
            Registry::default(),
        );
        let metrics = Metrics::new(&mut registry);
        let n_series = || {
            let mut page = String::new();
            prometheus_client::encoding::text::encode(&mut page, &registry).unwrap();
            page.matches(r#"{rule_group="/r.yml;g"}"#).count()
        };
        metrics.add_group(group);
        assert_eq!(n_series(), 5);
        metrics.remove_group(group);
        metrics.observe_group(group, Timestamp::default(), Duration::ZERO, 0);
        assert_eq!(n_series(), 0);
    }
}
