//! `/status/usage`: who reads each metric, and what nobody reads. Not part of Prometheus' API.
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::extract::State;
use cluster::Listed;
use model::{DynSort as _, METRIC_NAME, Matcher, Millis, SeriesQuery, TimeRange};
use proto::v1;

use super::tsdb;
use crate::{
    access::Access,
    answers::{
        BroadRead, MetricState, MetricUsage, Number, Reader, Recording, SelectingRule, UsageReport,
        Users,
    },
    api::{
        Answered, Api, ApiError, Params, Reply,
        common::members::{QuerierRpc, ask_queriers},
        reading::labels,
    },
    configuration::Configuration,
    read::Answers,
    usage::{Reads, Records, RuleUse, RulesByMetric},
};

const DEFAULT_DAYS: i64 = 30;
/// The hours of more days would be too many steps for a query.
const MAX_DAYS: i64 = 400;
/// A selector of a rule that names no metric uses those that it has found in this time.
const RECENT: Millis = Millis::from_seconds(3600);

/// What the rules and the records say about some metrics.
pub(crate) struct Survey<'c> {
    api: &'c Api,
    records: Records,
    is_recording: bool,
    pub(crate) rules: RulesByMetric<'c>,
}

pub(crate) async fn usage(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let asked = tsdb::ask(&api, 0, None).await?;
    let (warning, configuration) = (asked.warning(), api.engine.configuration());
    let (is_sent, series) = (is_sent(&asked), series_by_metric(&asked));
    let survey = Survey::of(&api, &params, &configuration, &series).await?;
    let old = survey.old_metrics().await?;
    let entry = |(name, series): (String, u64)| {
        let users = survey.users([&name].into_iter());
        MetricUsage {
            state: survey.state(&name, &users, &old),
            is_recorded: survey.rules.is_recorded(&name),
            name,
            series,
            users,
        }
    };
    let mut metrics = Vec::from_iter(series.into_iter().map(entry));
    metrics.dyn_sort_by_key(|metric| Reverse(metric.series));
    let usage = UsageReport {
        recording: survey.recording(),
        metrics,
        broad_reads: survey.broad_reads(|_| true),
        is_sent,
    };
    Ok(Reply::typed(&usage).with_warnings(warning))
}

pub(crate) fn is_sent(asked: &Answers<v1::StatsResponse>) -> bool {
    (asked.answers.iter()).any(|(_, stats)| !stats.queues.is_empty())
}

pub(crate) fn series_by_metric(asked: &Answers<v1::StatsResponse>) -> BTreeMap<String, u64> {
    let indexes = asked
        .answers
        .iter()
        .filter_map(|(_, stats)| stats.index.as_ref());
    let mut sums = BTreeMap::new();
    for metric in indexes.flat_map(|index| &index.metrics) {
        *sums.entry(metric.name.clone()).or_default() += metric.n_series;
    }
    sums
}

/// Returns true for the metrics that Pleiades writes itself, which no relabeling drops.
pub(crate) fn is_own(metric: &str) -> bool {
    const OF_SCRAPES: [&str; 8] = [
        "up",
        "scrape_body_size_bytes",
        "scrape_duration_seconds",
        "scrape_sample_limit",
        "scrape_samples_post_metric_relabeling",
        "scrape_samples_scraped",
        "scrape_series_added",
        "scrape_timeout_seconds",
    ];
    OF_SCRAPES.contains(&metric)
        || ["ALERTS", "ALERTS_FOR_STATE"].contains(&metric)
        || cluster::is_usage_metric(metric)
}

impl<'c> Survey<'c> {
    /// `active` has the metrics with which patterns are tried.
    pub(crate) async fn of(
        api: &'c Api,
        params: &Params,
        configuration: &'c Configuration,
        active: &BTreeMap<String, u64>,
    ) -> Result<Self, ApiError> {
        let n_days = match params.get("days") {
            "" => Some(DEFAULT_DAYS),
            text => text
                .parse()
                .ok()
                .filter(|days| (1..=MAX_DAYS).contains(days)),
        };
        let n_days = n_days.ok_or_else(|| {
            ApiError::bad_parameter("days", format!("use a whole number from 1 to {MAX_DAYS}"))
        })?;
        // The reads and rules of other teams count, too. The caller's queue pays for finding them.
        let mut asker = (*api.engine.asker).clone();
        asker.is_counted = false;
        asker.teams.clear();
        let whole = Api {
            engine: api.whole.for_asker(asker, Default::default()),
            access: Access::default(),
            shared: Arc::clone(&api.shared),
        };
        let call = |mut querier: QuerierRpc| async move {
            querier.unsaved_reads(v1::UnsavedReadsRequest {}).await
        };
        let (unsaved, mut gaps) = ask_queriers(api, call).await?;
        let is_recording = unsaved.iter().any(|(_, answer)| answer.is_recording);
        let silent = unsaved.iter().filter(|(_, answer)| !answer.is_recording);
        gaps.extend(silent.map(|(querier, _)| format!("{querier} lacks --usage.record")));
        let unsaved = unsaved.into_iter().map(|(_, answer)| answer).collect();
        let mut records = Records::load(&whole.engine, n_days, unsaved).await?;
        records.gaps.extend(gaps);

        let mut rules = RuleUse::all(&configuration.rule_groups, active);
        let now = api.engine.components.clock.now();
        for rule in rules.iter_mut().filter(|rule| !rule.broad.is_empty()) {
            let query = SeriesQuery {
                selectors: std::mem::take(&mut rule.broad),
                range: TimeRange::between(now - RECENT, now),
                limit: None,
            };
            let (listed, memory) = (
                Listed::Values(METRIC_NAME.to_owned()),
                whole.engine.new_request(),
            );
            let (names, warnings) =
                labels::collect::<String>(&whole, query, listed, &memory).await?;
            rule.metrics.extend(names);
            records.gaps.extend(warnings);
        }
        records.gaps.dedup();
        Ok(Self {
            rules: RulesByMetric::new(rules, |metric| !records.of_metric(metric).is_empty()),
            api,
            records,
            is_recording,
        })
    }

    pub(crate) fn recording(&self) -> Recording {
        Recording {
            is_on: self.is_recording,
            since: self.records.since.map(|at| Number(at.as_seconds().floor())),
            days: Number((self.records.n_hours as f64 / 2.4).floor() / 10.0),
            gaps: self.records.gaps.clone(),
        }
    }

    /// Returns the metrics that the caller has had for seven recorded days.
    async fn old_metrics(&self) -> Result<BTreeSet<String>, ApiError> {
        let Some(range) = self.records.before_last_week else {
            return Ok(BTreeSet::new());
        };
        let (query, memory) = (
            SeriesQuery {
                selectors: Vec::new(),
                range,
                limit: None,
            },
            self.api.engine.new_request(),
        );
        // A name that is missing from an incomplete list only counts as new.
        Ok(labels::collect(
            self.api,
            query,
            Listed::Values(METRIC_NAME.to_owned()),
            &memory,
        )
        .await?
        .0)
    }

    fn state(&self, metric: &str, users: &Users, old: &BTreeSet<String>) -> MetricState {
        if is_own(metric) {
            MetricState::Own
        } else if users.reads > 0 || self.rules.is_needed(metric) {
            MetricState::Used
        } else if !old.contains(metric) || !self.records.gaps.is_empty() {
            MetricState::Unread
        } else {
            MetricState::Unused
        }
    }

    pub(crate) fn users<'a>(&self, metrics: impl Iterator<Item = &'a String> + Clone) -> Users {
        let entry = |one: &RuleUse<'_>| {
            let rule = SelectingRule {
                name: one.rule.name().to_owned(),
                group: one.group.name.clone(),
                is_alert: matches!(one.rule.kind, config::RuleKind::Alert { .. }),
            };
            (
                rule,
                self.api
                    .engine
                    .visible()
                    .has_rule(&one.group.labels, one.rule),
            )
        };
        let rules = metrics
            .clone()
            .flat_map(|metric| self.rules.selecting(metric));
        let (rules, reads) = (
            BTreeSet::from_iter(rules.map(entry)),
            self.records.of_metrics(metrics),
        );
        Users {
            n_rules: rules.len(),
            rules: rules
                .into_iter()
                .filter_map(|(rule, is_own)| is_own.then_some(rule))
                .collect(),
            reads: reads.values().map(|read| read.count).sum(),
            last_read: reads
                .values()
                .map(|read| read.last)
                .max()
                .map(|at| Number(at.as_seconds().floor())),
            readers: self.readers(&reads),
        }
    }

    /// Returns the selectors without names that the caller may see, and for which `is_wanted`.
    pub(crate) fn broad_reads(&self, is_wanted: impl Fn(&[Matcher]) -> bool) -> Vec<BroadRead> {
        let wanted = self
            .records
            .broad()
            .filter(|(_, selector, _)| is_wanted(selector));
        let all = wanted.map(|(text, _, reads)| BroadRead {
            selector: text.to_owned(),
            readers: self.readers(reads),
        });
        all.filter(|read| !read.readers.is_empty()).collect()
    }

    /// Returns the readers that the caller may see.
    fn readers(&self, reads: &Reads) -> Vec<Reader> {
        let own = &self.api.engine.asker.teams;
        let is_seen = |teams: &str| {
            own.is_empty()
                || teams
                    .split('|')
                    .all(|team| own.iter().any(|one| one == team))
        };
        let seen = reads.iter().filter(|((_, team), _)| is_seen(team));
        let mut readers = Vec::from_iter(seen.map(|((name, team), read)| Reader {
            name: name.clone(),
            team: team.clone(),
            reads: read.count,
            last_read: Number(read.last.as_seconds().floor()),
        }));
        readers.dyn_sort_by_key(|reader| Reverse(reader.reads));
        readers
    }
}
