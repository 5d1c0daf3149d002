//! `/status/usage/drop`: what dropping some series saves, who would notice, and what to paste where. Not part of Prometheus' API.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::extract::State;
use cluster::MEMORY_PER_SERIES;
use model::{GroupKey, JOB_LABEL, METRIC_NAME, MatchOp, Matcher, quote::quote};
use proto::v1::{self, targets_request::Detail};

use super::{
    tsdb,
    usage::{Survey, is_own, is_sent, series_by_metric},
};
use crate::{
    answers::{DropEffect, DropPlace, DropStep},
    api::{Answered, Api, ApiError, Params, Reply, scraping::scrapes::Scrapes},
    read_counts::selector_text,
};

/// The scrape jobs that come from the resources of the operator begin with these.
const MONITORS: [&str; 4] = ["serviceMonitor/", "podMonitor/", "probe/", "scrapeConfig/"];
const DAY_MILLIS: f64 = 86_400e3;

pub(crate) async fn effect(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let invalid = |why| ApiError::bad_parameter("match[]", why);
    let selectors = params.selectors(&api.engine, invalid).await?;
    if selectors.is_empty() {
        return Err(ApiError::bad_data("no match[] parameter provided"));
    }
    // The rule of a team must drop nothing of other teams.
    let selectors = Vec::from_iter(
        selectors
            .iter()
            .flat_map(|one| api.engine.visible().own_part(one)),
    );
    let relabeling = selectors.iter().map(|selector| Relabeling::of(selector));
    let relabeling = relabeling.collect::<Result<Vec<_>, _>>().map_err(invalid)?;

    // An estimate takes the ingesters as long as a large query.
    let permit = api.engine.permit().await?;
    let request = v1::StatsRequest {
        estimates_disk: true,
        only_active: true,
        ..v1::StatsRequest::default()
    };
    let asked = tsdb::ask_about(&api, selectors.clone(), request).await?;
    drop(permit);
    let series = series_by_metric(&asked);
    if let Some(own) = series.keys().find(|metric| is_own(metric)) {
        return Err(invalid(format!(
            "it selects {own}, which Pleiades writes itself; name the metrics"
        )));
    }
    let configuration = api.engine.configuration();
    let survey = Survey::of(&api, &params, &configuration, &series).await?;
    let Origins { jobs, groups } = origins(&api, &selectors).await?;
    let (recorded, others) = series
        .keys()
        .cloned()
        .partition::<Vec<_>, _>(|metric| survey.rules.is_recorded(metric));
    let mut places = BTreeMap::new();
    let mut warnings = Vec::from_iter(asked.warning());
    if !others.is_empty() {
        places = places_of(&api, &jobs, &groups, &mut warnings).await?;
    }
    places
        .extend((!recorded.is_empty()).then(|| (DropPlace::Rule, recorded.into_iter().collect())));
    places.extend((api.engine.reader.last_tiers()).map(|_| (DropPlace::Archive, BTreeSet::new())));
    let step = |(kind, names): (DropPlace, BTreeSet<String>)| DropStep {
        kind,
        names: names.into_iter().collect(),
        yaml: yaml(kind, &selectors, &relabeling),
    };

    let cluster = api.engine.cluster()?;
    let n_copies = cluster
        .replication_factor
        .min(cluster.members_of(v1::Role::Ingester).count()) as u64;
    let estimates = asked
        .answers
        .iter()
        .filter(|(_, stats)| stats.index.is_some());
    let per_day = estimates
        .map(|(_, stats)| stats.bytes_per_day)
        .sum::<Option<u64>>();
    let per_day = per_day.map(|n_bytes| n_bytes * n_copies);
    let retention = cluster
        .loads
        .iter()
        .filter_map(|load| load.usage.as_ref()?.retention_millis)
        .max();
    let passes = |selector: &[Matcher], label: &str, value: &String| {
        (selector.iter().filter(|one| one.name() == label)).all(|one| one.matches(value))
    };
    let may_match = |selector: &[Matcher]| {
        series
            .keys()
            .any(|metric| passes(selector, METRIC_NAME, metric))
            && (jobs.is_empty() || jobs.iter().any(|job| passes(selector, JOB_LABEL, job)))
    };
    let n_series = series.values().sum();
    let effect = DropEffect {
        recording: survey.recording(),
        metrics: series.keys().cloned().collect(),
        series: n_series,
        memory_bytes: n_series * MEMORY_PER_SERIES * n_copies,
        disk_bytes_per_day: per_day,
        disk_bytes: per_day
            .zip(retention)
            .map(|(n_bytes, millis)| (n_bytes as f64 * millis as f64 / DAY_MILLIS) as u64),
        users: survey.users(series.keys()),
        broad_reads: survey.broad_reads(may_match),
        is_sent: is_sent(&asked),
        steps: places.into_iter().map(step).collect(),
    };
    Ok(Reply::typed(&effect).with_warnings(warnings))
}

/// Where the selected series come from.
#[derive(Default)]
struct Origins {
    /// Their values of `job`. With `honor_labels`, these say nothing about their targets.
    jobs: BTreeSet<String>,
    groups: BTreeSet<GroupKey>,
}

async fn origins(api: &Api, selectors: &[Vec<Matcher>]) -> Result<Origins, ApiError> {
    let request = v1::StatsRequest {
        n_pairs: u32::MAX,
        usage_by: Some(JOB_LABEL.to_owned()),
        lists_groups: true,
        ..v1::StatsRequest::default()
    };
    let answers = tsdb::ask_about(api, selectors.to_vec(), request)
        .await?
        .answers;
    let mut origins = Origins::default();
    for (_, stats) in answers {
        (origins.jobs).extend(stats.usage.into_iter().map(|job| job.name));
        (origins.groups).extend(stats.groups.into_iter().map(GroupKey));
    }
    Ok(origins)
}

/// Returns where the series of these [`Origins`] can be dropped.
async fn places_of(
    api: &Api,
    jobs: &BTreeSet<String>,
    groups: &BTreeSet<GroupKey>,
    warnings: &mut Vec<String>,
) -> Result<BTreeMap<DropPlace, BTreeSet<String>>, ApiError> {
    let mut scrapes = Scrapes::ask(api, Detail::WithoutDiscovered).await?;
    warnings.append(&mut scrapes.warnings);
    let (mut places, mut pushed) = (BTreeMap::<_, BTreeSet<_>>::new(), jobs.clone());
    for (group, target, _) in scrapes.targets() {
        if groups.contains(&group) {
            pushed.remove(target.labels.value(JOB_LABEL));
            let is_monitor = MONITORS.iter().any(|prefix| target.job.starts_with(prefix));
            let place = if is_monitor {
                DropPlace::Monitor
            } else {
                DropPlace::Job
            };
            // A team gets its series from the targets of others, too, whose names it may not see.
            let name =
                Some(target.job.clone()).filter(|_| api.engine.visible().has(&target.labels));
            places.entry(place).or_default().extend(name);
        }
    }
    let has_pushed = groups.iter().any(|group| group.is_pushed());
    if has_pushed && (!pushed.is_empty() || places.is_empty()) {
        places.insert(DropPlace::Sender, pushed);
    }
    Ok(places)
}

/// The rule that drops the series of a selector.
struct Relabeling {
    source_labels: Vec<String>,
    regex: String,
}

impl Relabeling {
    fn of(selector: &[Matcher]) -> Result<Self, String> {
        let pattern = |one: &Matcher| match one.op() {
            MatchOp::Equal => {
                let escaped = Matcher::any_of(one.name(), [one.value()]);
                Ok(escaped
                    .map_err(|error| error.to_string())?
                    .value()
                    .to_owned())
            }
            MatchOp::Regex if selector.len() == 1 => Ok(one.value().to_owned()),
            MatchOp::Regex => Ok(format!("(?:{})", one.value())),
            MatchOp::NotEqual | MatchOp::NotRegex => {
                Err(format!("relabeling cannot express {one}; use = or =~"))
            }
        };
        Ok(Self {
            source_labels: selector.iter().map(|one| one.name().to_owned()).collect(),
            regex: selector
                .iter()
                .map(pattern)
                .collect::<Result<Vec<_>, _>>()?
                .join(";"),
        })
    }
}

fn yaml(place: DropPlace, selectors: &[Vec<Matcher>], rules: &[Relabeling]) -> String {
    let (section, sources) = match place {
        DropPlace::Job => ("metric_relabel_configs", "source_labels"),
        DropPlace::Monitor => ("metricRelabelings", "sourceLabels"),
        DropPlace::Sender => ("write_relabel_configs", "source_labels"),
        DropPlace::Rule => return String::new(),
        DropPlace::Archive => {
            let rule = |one| {
                format!(
                    "  - {{match: {}, keep: 30d}}\n",
                    scalar(&selector_text(one))
                )
            };
            return format!("rules:\n{}", String::from_iter(selectors.iter().map(rule)));
        }
    };
    let rule = |rule: &Relabeling| {
        let labels = Vec::from_iter(rule.source_labels.iter().map(|name| scalar(name))).join(", ");
        format!(
            "  - {sources}: [{labels}]\n    regex: {}\n    action: drop\n",
            scalar(&rule.regex)
        )
    };
    format!("{section}:\n{}", String::from_iter(rules.iter().map(rule)))
}

/// Returns `text` as a string of YAML.
fn scalar(text: &str) -> String {
    if text.contains(char::is_control) {
        return quote(text);
    }
    format!("'{}'", text.replace('\'', "''"))
}
