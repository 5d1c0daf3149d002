//! Compares targets, series and the results of queries, and remembers the causes that later differences may follow from.
use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use model::{INSTANCE_LABEL, JOB_LABEL, Labels, METRIC_NAME, Matcher, Millis, Steps, TimeRange};
use promql::ast::{AggregateOp, Expr, Node};
use serde_json::Value;

use super::{
    Area, Report,
    bounds::{self, Respelled},
    history,
    nearest::Nearest,
    noise::{N_LASTING, Track},
    servers::{Servers, Tracks},
    sides::{Both, Side},
};
use crate::api::{self, text};

/// The metrics whose values describe the server that has recorded them.
const OWN_METRICS: [&str; 3] = [
    "scrape_duration_seconds",
    "scrape_series_added",
    "ALERTS_FOR_STATE",
];
/// So many differing series of each metric are remembered.
const MAX_BLAMED: usize = 200;

/// A comparison in progress.
pub(super) struct Comparison<'s> {
    pub(super) servers: &'s Servers,
    pub(super) report: Report,
    tolerance: f64,
    ages: Both<Option<Millis>>,
    /// The cause for each target that differs, by its job and instance.
    targets: BTreeMap<Labels, String>,
    /// The labels that differing series have at least, with their causes, by metric.
    blamed: BTreeMap<String, Vec<(Labels, String)>>,
    respelled: Respelled,
}

/// A series that only one side has.
struct Unmatched<'t> {
    labels: &'t Labels,
    side: Side,
    /// How the series differs that Pleiades has in its place, and that series.
    counterpart: Option<(String, &'t Labels)>,
}

fn unmatched(both: &Both<Tracks>) -> Vec<Unmatched<'_>> {
    let Both {
        prometheus: theirs,
        pleiades: mut own,
    } = Both::from_fn(|side| {
        let missing = both[side].iter().filter(|(labels, track)| {
            track.is_missing_in(&both[side.other()].get(*labels).copied().unwrap_or_default())
        });
        BTreeSet::from_iter(missing.map(|(labels, _)| labels))
    });
    let nearest = Nearest::new(own.iter().copied());
    let mut all = Vec::from_iter(theirs.into_iter().map(|labels| Unmatched {
        labels,
        side: Side::Prometheus,
        counterpart: nearest.difference(labels, "Prometheus", "Pleiades"),
    }));
    // Each counterpart stands for the series that is nearest to it.
    all.sort_by_key(|one| one.counterpart.as_ref().map(|(cause, _)| cause.len()));
    for one in &mut all {
        one.counterpart.take_if(|(_, other)| !own.remove(other));
    }
    all.extend(own.into_iter().map(|labels| Unmatched {
        labels,
        side: Side::Pleiades,
        counterpart: None,
    }));
    all
}

/// Returns the series whose values differ, with the last ones.
fn differing(both: &Both<Tracks>, tolerance: f64) -> impl Iterator<Item = (&Labels, Both<f64>)> {
    both.prometheus.iter().filter_map(move |(labels, track)| {
        both.pleiades
            .get(labels)
            .filter(|other| track.differs_from(other, tolerance))
            .map(|other| {
                (
                    labels,
                    Both {
                        prometheus: track,
                        pleiades: other,
                    }
                    .map(Track::last),
                )
            })
    })
}

fn instance(labels: &Labels) -> Labels {
    labels.filtered(|name| name == JOB_LABEL || name == INSTANCE_LABEL)
}

fn of_job(labels: &Labels) -> String {
    labels
        .get(JOB_LABEL)
        .map(|job| format!(" of the job `{job}`"))
        .unwrap_or_default()
}

impl<'s> Comparison<'s> {
    pub(super) async fn new(servers: &'s Servers, tolerance: f64) -> anyhow::Result<Self> {
        Ok(Self {
            servers,
            report: Report::default(),
            tolerance,
            ages: servers.ages().await?,
            targets: BTreeMap::new(),
            blamed: BTreeMap::new(),
            respelled: Respelled::default(),
        })
    }

    pub(super) fn finish(mut self) -> Report {
        let note = (!self.respelled.is_empty()).then(|| bounds::NOTE.to_owned());
        self.report.notes.extend(note);
        self.report
    }

    /// Compares the numbers of samples of a metric in `range`. It leaves out the jobs whose series differ now, since that has a cause already.
    pub(super) async fn history(&mut self, name: &str, range: TimeRange) -> anyhow::Result<()> {
        let mut lacks = match history::lacks(self.servers, name, range).await {
            Err(error) if !error.is::<fetch::FetchError>() => {
                let reason = format!("the history of {name}: {error:#}");
                self.report.uncompared.push(reason);
                return Ok(());
            }
            lacks => lacks?,
        };
        self.report.count(Area::Histories, 1);
        let blamed = self.blamed.get(name).map_or(&[][..], Vec::as_slice);
        lacks.retain(|lack| {
            let is_of_job =
                |labels: &Labels| labels.get(JOB_LABEL).is_none_or(|job| job == lack.job);
            !blamed.iter().any(|(labels, _)| is_of_job(labels))
        });
        for lack in &lacks {
            self.report.add_lacking(lack.range, lack.n_samples);
        }
        if let Some(first) = lacks.first() {
            let example = Labels::from_pairs([(METRIC_NAME, name), (JOB_LABEL, &first.job)]);
            let cause = "Pleiades lacks samples that Prometheus has";
            self.report.add(Area::Histories, cause, example.to_string());
        }
        Ok(())
    }

    /// Remembers that series with at least `labels` differ.
    pub(super) fn blame(&mut self, labels: Labels, cause: String) {
        let known = self
            .blamed
            .entry(labels.metric_name().to_owned())
            .or_default();
        if known.len() < MAX_BLAMED {
            known.push((labels, cause));
        }
    }

    async fn series(&mut self, area: Area, metric: &str) -> anyhow::Result<Both<Tracks>> {
        let mut both =
            self.servers
                .tracks(&api::selector(metric))
                .await
                .try_map(|side, tracks| {
                    tracks.with_context(|| format!("cannot get {metric} from {side}"))
                })?;
        self.respelled.align(&mut both);
        self.report
            .count(area, both.prometheus.len().max(both.pleiades.len()));
        Ok(both)
    }

    /// Compares `up`, which shows what lasts. `listed` are the targets in the APIs.
    pub(super) async fn targets(&mut self, listed: Both<&[Value]>) -> anyhow::Result<()> {
        let both = self.series(Area::Targets, "up").await?;
        anyhow::ensure!(
            listed.iter().all(|targets| targets.is_empty())
                || self.ages.iter().any(|age| *age != Some(Millis::ZERO)),
            "nothing is scraped yet; compare again later"
        );
        let mut found = Vec::new();
        for Unmatched {
            labels,
            side,
            counterpart,
        } in unmatched(&both)
        {
            self.targets.extend(
                counterpart
                    .iter()
                    .map(|(cause, other)| (instance(other), cause.clone())),
            );
            found.push((
                labels,
                counterpart.map_or_else(
                    || format!("targets{} exist only in {side}", of_job(labels)),
                    |(cause, _)| cause,
                ),
                "",
            ));
        }
        for (labels, up) in differing(&both, 0.0) {
            let side = if up.pleiades == 0.0 {
                Side::Pleiades
            } else {
                Side::Prometheus
            };
            let target = labels.without_metric_name();
            let error = listed[side]
                .iter()
                .find(|listed| api::labels(&listed["labels"]) == target)
                .map_or("", |listed| text(&listed["lastError"]));
            found.push((
                labels,
                format!("targets{} are down only in {side}", of_job(labels)),
                error,
            ));
        }
        for (labels, cause, error) in found {
            self.report.add(
                Area::Targets,
                &cause,
                format!("{} {error}", labels.without_metric_name())
                    .trim_end()
                    .to_owned(),
            );
            self.targets.insert(instance(labels), cause.clone());
            self.blame(labels.clone(), cause);
        }
        Ok(())
    }

    /// Compares which series of a metric exist.
    pub(super) async fn metric(&mut self, area: Area, name: &str) -> anyhow::Result<()> {
        let both = self.series(area, name).await?;
        let jobs = Both::from_fn(|side| {
            BTreeSet::from_iter(
                both[side]
                    .iter()
                    .filter(|(_, track)| track.lasts())
                    .map(|(labels, _)| labels.value(JOB_LABEL)),
            )
        });
        for Unmatched {
            labels,
            side,
            counterpart,
        } in unmatched(&both)
        {
            let of_rule = self
                .blamed
                .get(name)
                .into_iter()
                .flatten()
                .find(|(common, _)| {
                    common
                        .iter()
                        .all(|(name, value)| labels.value(name) == value)
                });
            let earlier = of_rule
                .map(|(_, cause)| cause)
                .or(self.targets.get(&instance(labels)))
                .cloned();
            let cause = earlier
                .or(counterpart.map(|(cause, _)| cause))
                .unwrap_or_else(|| match labels.get("alertname") {
                    Some(alert) if area == Area::Alerts => {
                        format!("the alert `{alert}` is active only in {side}")
                    }
                    _ if jobs[side.other()].contains(labels.value(JOB_LABEL)) => {
                        format!("some series{} exist only in {side}", of_job(labels))
                    }
                    _ => format!("metrics{} exist only in {side}", of_job(labels)),
                });
            self.report.add(area, &cause, labels.to_string());
            self.blame(labels.clone(), cause);
        }
        Ok(())
    }

    /// Compares the results of a query, and returns the cause if they differ. `unknown` is a variable in it that has no value.
    pub(super) async fn query(
        &mut self,
        area: Area,
        place: &str,
        query: &str,
        unknown: Option<&str>,
    ) -> anyhow::Result<Option<String>> {
        let expr = promql::parse_with(query, promql::Options::ALL).ok();
        // Near ties choose other series, but hardly change the sum.
        let is_choice = expr.as_ref().is_some_and(|expr| matches!(&expr.unparenthesized().node, Node::Aggregate(call) if matches!(call.op, AggregateOp::Topk | AggregateOp::Bottomk)));
        let answers = self
            .servers
            .tracks(&if is_choice {
                format!("sum({query}\n)")
            } else {
                query.to_owned()
            })
            .await;
        let shows_nothing = |answer: &anyhow::Result<Tracks>| answer.iter().all(Tracks::is_empty);
        if let Some(name) = unknown.filter(|_| answers.iter().all(shows_nothing)) {
            let reason =
                format!("{place}: the variable ${name} has no value; save the dashboard with one");
            self.report.uncompared.push(reason);
            return Ok(None);
        }
        let difference = match (answers.prometheus, answers.pleiades) {
            (Err(error), _) | (_, Err(error)) if error.is::<fetch::FetchError>() => {
                return Err(error);
            }
            (Err(error), Err(_)) => {
                // A query that does not parse shows nothing in Grafana, either.
                let list = match expr {
                    Some(_) if area == Area::Panels => &mut self.report.uncompared,
                    _ => &mut self.report.skipped,
                };
                list.push(format!("{place}: {error:#}"));
                None
            }
            (Err(error), _) => Some((
                "queries fail only in Prometheus".to_owned(),
                format!("{error:#}"),
            )),
            (_, Err(error)) => Some((
                "queries fail only in Pleiades".to_owned(),
                format!("{error:#}"),
            )),
            (Ok(prometheus), Ok(pleiades)) => {
                let mut both = Both {
                    prometheus,
                    pleiades,
                };
                self.respelled.align(&mut both);
                self.results(expr.as_ref(), &both).await?
            }
        };
        Ok(difference.map(|(cause, example)| {
            self.report.add(area, &cause, format!("{place}: {example}"));
            cause
        }))
    }

    /// Returns the cause and an example if the results of `expr` differ.
    async fn results(
        &mut self,
        expr: Option<&Expr>,
        both: &Both<Tracks>,
    ) -> anyhow::Result<Option<(String, String)>> {
        self.report.n_empty += usize::from(both.iter().all(Tracks::is_empty));
        let first_step = self.servers.before(N_LASTING as i64);
        let options = promql::QueryOptions {
            lookback_delta: Millis::new(1),
            ..promql::QueryOptions::default()
        };
        let plan =
            expr.and_then(|expr| promql::plan(expr, Steps::Instant(first_step), &options).ok());
        let selections = plan.map(|plan| plan.selections).unwrap_or_default();
        let oldest = selections
            .iter()
            .map(|selection| selection.range.start())
            .min()
            .unwrap_or(first_step);
        let names = |matchers: &[Matcher], metric: &str| {
            matchers
                .iter()
                .filter(|matcher| matcher.name() == METRIC_NAME)
                .all(|matcher| matcher.matches(metric))
        };
        let has_own_values = selections.iter().any(|selection| {
            OWN_METRICS.iter().any(|metric| {
                selection
                    .matchers
                    .contains(&Matcher::equal(METRIC_NAME, metric))
            })
        });
        let (reach, step) = (self.servers.end - oldest, self.servers.step);
        let example = if let Some(one) = unmatched(both).first() {
            format!("{} is only in {}", one.labels, one.side)
        } else if let Some((labels, last)) = differing(both, self.tolerance)
            .next()
            .filter(|_| !has_own_values)
        {
            format!(
                "{labels} is {} in Prometheus, {} in Pleiades",
                last.prometheus, last.pleiades
            )
        } else {
            return Ok(None);
        };
        let inherited = selections.iter().find_map(|selection| {
            let mut blamed = self
                .blamed
                .iter()
                .filter(|(metric, _)| names(&selection.matchers, metric))
                .flat_map(|(_, all)| all);
            blamed.find(|(labels, _)| {
                selection.matchers.iter().all(|matcher| {
                    labels
                        .get(matcher.name())
                        .is_none_or(|value| matcher.matches(value))
                })
            })
        });
        let mut matchers = selections.iter().flat_map(|selection| &selection.matchers);
        let selects_spelling = matchers.any(|matcher| self.respelled.is_told_apart_by(matcher));
        let cause = match (inherited, self.ages.prometheus.zip(self.ages.pleiades)) {
            _ if selects_spelling => bounds::CAUSE.to_owned(),
            (Some((_, cause)), _) => cause.clone(),
            // Servers that were started together still differ by their first scrapes.
            (_, Some((a, b)))
                if reach + step > a.min(b)
                    && a.max(b) - a.min(b) <= step + Millis::from_seconds(10) =>
            {
                self.report.skipped.push(format!(
                    "{}: it reaches back before both servers began",
                    expr.map(Expr::to_string).unwrap_or_default()
                ));
                return Ok(None);
            }
            _ if self
                .servers
                .apis
                .pleiades
                .label_sets("count(up)", oldest)
                .await?
                .is_empty() =>
            {
                "queries reach back before the samples of Pleiades: import the history".to_owned()
            }
            _ => "the same series give other results".to_owned(),
        };
        Ok(Some((cause, example)))
    }
}
