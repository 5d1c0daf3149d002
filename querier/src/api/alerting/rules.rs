//! `/rules`, `/alerts` and `/alertmanagers`.
use std::{collections::BTreeMap, sync::Arc};

use axum::extract::State;
use cluster::Cluster;
use model::{Labels, Matcher, Millis, Timestamp};
use proto::v1;
use tokio::time::timeout;

use crate::{
    api::{
        Answered, Api, ApiError, Params, Reply,
        common::members::{RulerRpc, ask_rulers},
    },
    json::{Fields, Json},
    number::push_exponent,
    query::Engine,
    times::rfc3339,
    visible::Visible,
};

/// How long the roles of one process may take to find each other.
const STARTUP: Millis = Millis::from_seconds(2);

/// The rule groups of all rulers, sorted by file and name.
struct Groups {
    groups: Vec<v1::RuleGroup>,
    warnings: Vec<String>,
}

/// Collects the groups of the latest configuration, each from the ruler that knows its latest evaluation.
/// Without `needs_alerts`, the rules may come without their active alerts.
async fn groups(api: &Api, needs_alerts: bool) -> Result<Groups, ApiError> {
    wait_for_first_ruler(api).await;
    let config = api.engine.cluster()?.config.clone();
    let visible = api.engine.visible();
    let request = v1::RulesRequest {
        config_version: config.map_or(0, |config| config.version),
        // The alerts decide which rules a team sees, and their states.
        without_alerts: !needs_alerts && visible.is_all(),
    };
    let call = |mut ruler: RulerRpc| async move { ruler.rules(request).await };
    let (mut answers, mut warnings) = (Vec::new(), Vec::new());
    for answer in ask_rulers(api, call).await? {
        match answer {
            Ok(answer) => answers.push(answer),
            Err(why) => warnings.push(format!("missing the rules of a ruler: {why}")),
        }
    }
    let latest = answers.iter().map(|answer| answer.config_version).max();
    match latest {
        // That ruler has all groups, and takes over those of a ruler that it cannot reach.
        Some(1..) => warnings.clear(),
        None if warnings.is_empty() && !api.engine.configuration().rule_groups.is_empty() => {
            warnings.push("no rules are evaluated, since the cluster has no ruler".to_owned());
        }
        _ => {}
    }
    answers.retain(|answer| [Some(0), latest].contains(&Some(answer.config_version)));
    let mut known: BTreeMap<(String, String), v1::RuleGroup> = BTreeMap::new();
    for group in answers.into_iter().flat_map(|answer| answer.groups) {
        let name = (group.file.clone(), group.name.clone());
        let is_older =
            |held: &v1::RuleGroup| held.last_evaluation_millis < group.last_evaluation_millis;
        if known.get(&name).is_none_or(is_older) {
            known.insert(name, group);
        }
    }
    let mut groups = Vec::from_iter(known.into_values());
    if !visible.is_all() {
        groups.retain_mut(|group| {
            group.rules.retain_mut(|rule| keep_visible(rule, visible));
            !group.rules.is_empty()
        });
    }
    Ok(Groups { groups, warnings })
}

/// Returns the alerting rules that `/rules` shows to the caller, each with the labels of its active alerts.
pub(super) async fn alerting_rules(api: &Api) -> Result<Vec<(why::Rule, Vec<Labels>)>, ApiError> {
    let all = groups(api, true)
        .await?
        .groups
        .into_iter()
        .flat_map(|group| group.rules);
    let convert = |rule: v1::Rule| {
        let alerting = rule.alerting?;
        let alerts = alerting.alerts.iter().map(|alert| labels(&alert.labels));
        let rule = why::Rule {
            labels: labels(&rule.labels),
            annotations: labels(&alerting.annotations),
            name: rule.name,
            is_alerting: true,
            expr: rule.query,
        };
        Some((rule, alerts.collect()))
    };
    Ok(all.filter_map(convert).collect())
}

/// Removes the alerts of other teams from `rule`. Returns true if its labels, or those of an alert, are the caller's own.
fn keep_visible(rule: &mut v1::Rule, visible: &Visible) -> bool {
    let is_own = visible.has(&labels(&rule.labels));
    if !rule.last_error.is_empty() {
        "the evaluation failed; only admins see why, since the error may name the series of any team".clone_into(&mut rule.last_error);
    }
    if !rule.warning.is_empty() {
        "some data is missing".clone_into(&mut rule.warning);
    }
    let Some(alerting) = &mut rule.alerting else {
        return is_own;
    };
    (alerting.alerts).retain(|alert| visible.has(&labels(&alert.labels)));
    let has = |state: &&str| alerting.alerts.iter().any(|alert| alert.state == *state);
    let state = ["firing", "pending"].into_iter().find(has);
    if alerting.state != "unknown" {
        state.unwrap_or("inactive").clone_into(&mut alerting.state);
    }
    is_own || !alerting.alerts.is_empty()
}

/// Waits for a ruler and the configuration if the querier has just started, as the other roles may have.
async fn wait_for_first_ruler(api: &Api) {
    let left = api.started + STARTUP - api.engine.components.clock.now();
    let mut cluster = api.engine.view.cluster.clone();
    let has_ruler = |cluster: &Arc<Cluster>| {
        cluster.config.is_some() && cluster.members_of(v1::Role::Ruler).next().is_some()
    };
    let _ = timeout(left.min(STARTUP).to_std(), cluster.wait_for(has_ruler)).await;
}

/// The filters of the request.
struct Filter<'p> {
    names: Vec<&'p str>,
    groups: Vec<&'p str>,
    files: Vec<&'p str>,
    selectors: Vec<Vec<Matcher>>,
    /// `alert`, `record` or, for both, empty.
    kind: String,
    with_alerts: bool,
}

impl<'p> Filter<'p> {
    async fn of(engine: &Engine, params: &'p Params) -> Result<Self, ApiError> {
        let kind = params.get("type").to_lowercase();
        if !["", "alert", "record"].contains(&kind.as_str()) {
            return Err(ApiError::bad_parameter(
                "type",
                format!("not supported value \"{kind}\""),
            ));
        }
        let with_alerts = match params.get("exclude_alerts").to_lowercase().as_str() {
            "" | "0" | "f" | "false" => true,
            "1" | "t" | "true" => false,
            other => {
                return Err(ApiError::bad_parameter(
                    "exclude_alerts",
                    format!(
                        "error converting exclude_alerts: strconv.ParseBool: parsing \"{other}\": invalid syntax"
                    ),
                ));
            }
        };
        Ok(Self {
            names: params.all("rule_name[]").collect(),
            groups: params.all("rule_group[]").collect(),
            files: params.all("file[]").collect(),
            selectors: params.selectors(engine, ApiError::bad_data).await?,
            kind,
            with_alerts,
        })
    }

    fn wants_group(&self, group: &v1::RuleGroup) -> bool {
        (self.groups.is_empty() || self.groups.contains(&group.name.as_str()))
            && (self.files.is_empty() || self.files.contains(&group.file.as_str()))
    }

    fn wants(&self, rule: &v1::Rule) -> bool {
        let kind = match rule.alerting {
            Some(_) => "alert",
            None => "record",
        };
        let is_selected = || {
            let labels = labels(&rule.labels);
            (self.selectors.iter()).any(|selector| Matcher::all_match(selector, &labels))
        };
        (self.names.is_empty() || self.names.contains(&rule.name.as_str()))
            && (self.kind.is_empty() || self.kind == kind)
            && (self.selectors.is_empty() || is_selected())
    }
}

/// Returns the token of the page that starts with `group`.
fn token(group: &v1::RuleGroup) -> String {
    let name = [("file", &group.file), ("group", &group.name)];
    format!("{:016x}", Labels::from_pairs(name).stable_hash())
}

/// Parses the number of groups per page and the token of the page.
fn page(params: &Params) -> Result<(Option<usize>, &str), ApiError> {
    let (limit, next) = (params.get("group_limit"), params.get("group_next_token"));
    if limit.is_empty() {
        return if next.is_empty() {
            Ok((None, ""))
        } else {
            Err(ApiError::bad_parameter(
                "group_next_token",
                "group_limit needs to be present in order to paginate over the groups",
            ))
        };
    }
    match limit.parse::<i32>() {
        Ok(limit @ 1..) => Ok((Some(limit as usize), next)),
        Ok(_) => Err(ApiError::bad_parameter(
            "group_limit",
            "group_limit needs to be greater than 0",
        )),
        Err(_) => Err(ApiError::bad_parameter(
            "group_limit",
            format!(
                "group_limit needs to be a valid number: strconv.ParseInt: parsing \"{limit}\": invalid syntax"
            ),
        )),
    }
}

/// `/api/v1/rules`
pub(crate) async fn rules(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let filter = Filter::of(&api.engine, &params).await?;
    let (limit, next) = page(&params)?;
    let Groups { groups, warnings } = groups(&api, filter.with_alerts).await?;
    let first = match next {
        "" => 0,
        next => groups
            .iter()
            .position(|group| token(group) == next)
            .ok_or_else(|| {
                let why = format!("invalid group_next_token '{next}'. were rule groups changed?");
                ApiError::bad_parameter("group_next_token", why)
            })?,
    };
    let wanted = |group: &&v1::RuleGroup| {
        filter.wants_group(group) && group.rules.iter().any(|rule| filter.wants(rule))
    };
    let mut wanted: Vec<&v1::RuleGroup> = groups[first..].iter().filter(wanted).collect();
    let limit = limit.unwrap_or(usize::MAX);
    let next = wanted.get(limit).map(|group| token(group));
    wanted.truncate(limit);
    let reply = Reply::object(|fields| {
        fields.objects("groups", wanted, |fields, group| {
            write_group(fields, group, &filter)
        });
        if let Some(next) = next {
            fields.string("groupNextToken", &next);
        }
    });
    Ok(reply.with_warnings(warnings))
}

fn write_group(fields: &mut Fields<'_>, group: &v1::RuleGroup, filter: &Filter<'_>) {
    fields
        .string("name", &group.name)
        .string("file", &group.file);
    let rules = group.rules.iter().filter(|rule| filter.wants(rule));
    fields.objects("rules", rules, |fields, rule| {
        write_rule(fields, rule, filter.with_alerts)
    });
    fields
        .number("interval", group.interval_seconds)
        .integer("limit", group.limit as i64)
        .number("evaluationTime", group.evaluation_seconds)
        .string("lastEvaluation", &time(group.last_evaluation_millis));
}

fn write_rule(fields: &mut Fields<'_>, rule: &v1::Rule, with_alerts: bool) {
    if let Some(alerting) = &rule.alerting {
        fields.string("state", &alerting.state);
    }
    fields
        .string("name", &rule.name)
        .string("query", &rule.query);
    if let Some(alerting) = &rule.alerting {
        fields
            .number("duration", alerting.for_seconds)
            .number("keepFiringFor", alerting.keep_firing_for_seconds);
    }
    fields.labels("labels", &labels(&rule.labels));
    if let Some(alerting) = &rule.alerting {
        fields.labels("annotations", &labels(&alerting.annotations));
        let alerts = fields.key("alerts");
        if with_alerts {
            alerts.array(&alerting.alerts, write_alert)
        } else {
            alerts.raw("null")
        }
    }
    fields.string("health", &rule.health);
    if !rule.last_error.is_empty() {
        fields.string("lastError", &rule.last_error);
    }
    if !rule.warning.is_empty() {
        fields.string("warning", &rule.warning);
    }
    let kind = match rule.alerting {
        Some(_) => "alerting",
        None => "recording",
    };
    fields
        .number("evaluationTime", rule.evaluation_seconds)
        .string("lastEvaluation", &time(rule.last_evaluation_millis))
        .string("type", kind);
}

fn write_alert(json: &mut Json, alert: &v1::Alert) {
    let mut value = String::new();
    push_exponent(&mut value, alert.value);
    json.object(|fields| {
        fields
            .labels("labels", &labels(&alert.labels))
            .labels("annotations", &labels(&alert.annotations))
            .string("state", &alert.state)
            .string("activeAt", &time(alert.active_at_millis));
        if alert.keep_firing_since_millis != 0 {
            fields.string("keepFiringSince", &time(alert.keep_firing_since_millis));
        }
        fields.string("value", &value);
    });
}

fn labels(labels: &Option<v1::Labels>) -> Labels {
    labels.as_ref().map(Labels::from).unwrap_or_default()
}

fn time(millis: i64) -> String {
    rfc3339(Timestamp::from_millis(millis))
}

/// `/api/v1/alerts`
pub(crate) async fn alerts(State(api): State<Arc<Api>>) -> Answered {
    let Groups { groups, warnings } = groups(&api, true).await?;
    let rules = groups.iter().flat_map(|group| &group.rules);
    let alerts = rules
        .filter_map(|rule| rule.alerting.as_ref())
        .flat_map(|alerting| &alerting.alerts);
    let reply = Reply::object(|fields| fields.key("alerts").array(alerts, write_alert));
    Ok(reply.with_warnings(warnings))
}

/// `/api/v1/alertmanagers`: the Alertmanagers that the leading discoverer has found.
pub(crate) async fn alertmanagers(State(api): State<Arc<Api>>) -> Answered {
    let cluster = Arc::clone(&api.engine.view.cluster.borrow());
    let (sections, warning) = match cluster::current_alertmanagers(&api.discoverers, &cluster).await
    {
        Ok(found) => (found.sections, None),
        Err(status) => (Vec::new(), Some(status.message().to_owned())),
    };
    let write = |json: &mut Json, url: &String| {
        json.object(|fields| {
            fields.string("url", &fetch::without_secrets(url));
        });
    };
    let reply = Reply::object(|fields| {
        let active = sections.iter().flat_map(|section| &section.urls);
        fields.key("activeAlertmanagers").array(active, write);
        let dropped = sections.iter().flat_map(|section| &section.dropped_urls);
        fields.key("droppedAlertmanagers").array(dropped, write);
    });
    Ok(reply.with_warnings(warning))
}
