//! Metrics of a ruler, with the names of Prometheus where they exist.
use std::{
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use model::{Millis, Timestamp};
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
use rules::{Group, TemplateCounts};
use runtime::{Register as _, Summary};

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

type GroupCounter = Family<RuleGroup, Counter>;
type GroupGauge = Family<RuleGroup, Gauge<f64, AtomicU64>>;

/// The label with the URL of an Alertmanager.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct AlertmanagerLabel {
    pub(crate) alertmanager: String,
}

/// The metrics of one ruler. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    iterations: GroupCounter,
    iterations_missed: GroupCounter,
    evaluations: GroupCounter,
    evaluation_failures: GroupCounter,
    iteration_seconds: Histogram,
    /// Exposed by `Exposed::add_summary`, since the registry has no summaries.
    pub(crate) evaluation_seconds: Arc<Summary>,
    templates: Counter,
    template_failures: Counter,
    pub(crate) samples: Counter,
    pub(crate) samples_dropped: Counter,
    pub(crate) write_retries: Counter,
    pub(crate) groups: Gauge,
    rules: Family<RuleGroup, Gauge>,
    interval: GroupGauge,
    last_time: GroupGauge,
    last_duration: GroupGauge,
    last_samples: GroupGauge,
    pub(crate) waiting_rules: Gauge,
    pub(crate) alerts_sent: Family<AlertmanagerLabel, Counter>,
    pub(crate) alerts_dropped: Family<AlertmanagerLabel, Counter>,
    pub(crate) notification_errors: Family<AlertmanagerLabel, Counter>,
    pub(crate) notification_seconds: Family<AlertmanagerLabel, Histogram>,
    pub(crate) queued: Family<AlertmanagerLabel, Gauge>,
    pub(crate) queue_capacity: Gauge,
    pub(crate) alertmanagers: Gauge,
}

impl Metrics {
    /// Creates and registers the metrics.
    pub(crate) fn new(r: &mut Registry) -> Self {
        Self {
            iterations: r.add(
                "prometheus_rule_group_iterations",
                "Evaluations of rule groups",
            ),
            iterations_missed: r.add(
                "prometheus_rule_group_iterations_missed",
                "Evaluations of groups that were skipped because the previous one still ran",
            ),
            evaluations: r.add("prometheus_rule_evaluations", "Evaluations of rules"),
            evaluation_failures: r.add(
                "prometheus_rule_evaluation_failures",
                "Evaluations of rules that failed",
            ),
            iteration_seconds: r.add_with(
                "prometheus_rule_group_duration_seconds",
                "How long evaluations of groups took",
                Histogram::new(exponential_buckets(0.001, 4.0, 8)),
            ),
            evaluation_seconds: Arc::new(Summary::new(
                "prometheus_rule_evaluation_duration_seconds",
                "How long evaluations of single rules took, to the millisecond",
            )),
            templates: r.add(
                "prometheus_template_text_expansions",
                "Templates in labels and annotations of alerts that were run",
            ),
            template_failures: r.add(
                "prometheus_template_text_expansion_failures",
                "Templates whose error became the text of a label or annotation",
            ),
            notification_seconds: r.add_with(
                "prometheus_notifications_latency_histogram_seconds",
                "Duration of successful requests to an Alertmanager",
                Family::new_with_constructor(|| Histogram::new([0.01, 0.1, 1.0, 10.0])),
            ),
            samples: r.add(
                "pleiades_ruler_samples_written",
                "Samples of rules written to ingesters",
            ),
            samples_dropped: r.add(
                "pleiades_ruler_samples_dropped",
                "Samples of rules dropped because ingesters could not be reached for long",
            ),
            write_retries: r.add(
                "pleiades_ruler_write_retries",
                "Failed writes that were retried",
            ),
            groups: r.add(
                "pleiades_ruler_groups",
                "Rule groups that this ruler evaluates",
            ),
            rules: r.add("prometheus_rule_group_rules", "Rules of a group"),
            interval: r.add(
                "prometheus_rule_group_interval_seconds",
                "Time between two evaluations of a group",
            ),
            last_time: r.add(
                "prometheus_rule_group_last_evaluation_timestamp_seconds",
                "When a group was last evaluated",
            ),
            last_duration: r.add(
                "prometheus_rule_group_last_duration_seconds",
                "How long the last evaluation of a group took",
            ),
            last_samples: r.add(
                "prometheus_rule_group_last_evaluation_samples",
                "Samples and staleness markers of the last evaluation of a group",
            ),
            waiting_rules: r.add(
                "pleiades_ruler_waiting_rules",
                "Rules that are not evaluated because data is missing",
            ),
            alerts_sent: r.add(
                "prometheus_notifications_sent",
                "Alerts sent to an Alertmanager",
            ),
            alerts_dropped: r.add(
                "prometheus_notifications_dropped",
                "Alerts that did not fit into a queue or were not accepted",
            ),
            notification_errors: r.add(
                "prometheus_notifications_errors",
                "Alerts in failed requests",
            ),
            queued: r.add(
                "prometheus_notifications_queue_length",
                "Alerts that wait for an Alertmanager",
            ),
            queue_capacity: r.add(
                "prometheus_notifications_queue_capacity",
                "Alerts that fit into a queue",
            ),
            alertmanagers: r.add(
                "prometheus_notifications_alertmanagers_discovered",
                "Alertmanagers that get the alerts",
            ),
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
        for counters in self.counters() {
            drop(counters.get_or_create(&label));
        }
    }

    const fn counters(&self) -> [&GroupCounter; 4] {
        [
            &self.iterations,
            &self.iterations_missed,
            &self.evaluations,
            &self.evaluation_failures,
        ]
    }

    pub(crate) fn count_missed(&self, group: &Group, n_missed: u64) {
        count(&self.iterations_missed, group, n_missed);
    }

    pub(crate) fn count_evaluation(&self, group: &Group, took: Millis, templates: TemplateCounts) {
        self.evaluation_seconds.observe(took.as_seconds());
        self.templates.inc_by(templates.n_run);
        self.template_failures.inc_by(templates.n_failed);
        count(&self.evaluations, group, 1);
    }

    pub(crate) fn count_failure(&self, group: &Group) {
        count(&self.evaluation_failures, group, 1);
    }

    /// Records an evaluation of a group that has ended at `now`.
    pub(crate) fn observe_group(
        &self,
        group: &Group,
        now: Timestamp,
        took: Duration,
        n_samples: usize,
    ) {
        count(&self.iterations, group, 1);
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
        for counters in self.counters() {
            counters.remove(&label);
        }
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

/// Adds `n` to the counter of `group`, unless the group has moved meanwhile.
fn count(counters: &GroupCounter, group: &Group, n: u64) {
    if let Some(counter) = counters.get(&group.into()) {
        counter.inc_by(n);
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
        assert_eq!(n_series(), 9);
        metrics.remove_group(group);
        metrics.observe_group(group, Timestamp::default(), Duration::ZERO, 0);
        assert_eq!(n_series(), 0);
    }
}
