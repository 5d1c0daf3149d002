//! Finds what else is unusual on some targets: the metrics that differ from their own past if they have one, and also from other targets or from yesterday.
mod levels;
mod restarts;
mod shares;

use std::collections::BTreeSet;

use model::{Labels, Matcher, TimeRange};

use self::{
    levels::{Level, Targets, quantity},
    shares::Shift,
};
use crate::{
    Reference, Related, Result,
    reader::{DAY, Reader},
    restrict::selector,
};

/// So many targets stand for each side.
const MAX_TARGETS: usize = 6;
const MAX_RELATED: usize = 12;
/// The smallest [`distance`] that is named: that of 4 and 5.
const MIN_DISTANCE: f64 = 1.0 / 9.0;
/// The most that a change from zero counts: as much as a tenfold one. Otherwise each first blip would lead the list.
const DISTANCE_FROM_ZERO: f64 = 9.0 / 11.0;
/// The quantities that have changed on the affected targets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clues {
    /// The largest move comes first.
    pub(crate) all: Vec<Clue>,
    /// The number of the targets that were read, unless these are all.
    pub(crate) n_targets: Option<usize>,
}

/// A quantity that differs from its own past: the level of a metric, or the share that one label has in a counter.
#[derive(Clone, Debug)]
pub(crate) struct Clue {
    pub(crate) metric: String,
    /// Its name in a sentence, such as "the rate of `calls_total`".
    pub(crate) quantity: String,
    /// The query of all its series together, in which a search can find labels.
    pub(crate) query: String,
    /// Its means over time and targets.
    pub(crate) before: f64,
    pub(crate) during: f64,
    score: f64,
}

/// The targets and times that are compared.
pub(crate) struct Comparison<'a> {
    /// The labels of the leaves that have changed, the most important first.
    pub(crate) affected: Vec<&'a Labels>,
    /// Those of them that are neither new nor gone. If there are any, only their targets are read, so that each is compared with itself.
    pub(crate) established: Vec<&'a Labels>,
    /// Those of all leaves that are present during the change.
    pub(crate) present: Vec<&'a Labels>,
    pub(crate) before: TimeRange,
    pub(crate) during: TimeRange,
    /// The selectors of the question, whose metrics are no news.
    pub(crate) asked: Vec<&'a [Matcher]>,
}

impl Comparison<'_> {
    pub(crate) fn run(&self, reader: &mut Reader<'_>) -> Result<(Vec<Related>, Clues)> {
        let Some((affected, others)) = self.targets() else {
            return Ok(Default::default());
        };
        let now = affected.read(reader, self.during)?;
        let before = affected.read(reader, self.before)?;
        let yesterday = TimeRange::between(self.during.start() - DAY, self.during.end() - DAY);
        let (reference, elsewhere) = match &others {
            Some(others) => (Reference::OtherTargets, others.read(reader, self.during)?),
            None => (Reference::Yesterday, affected.read(reader, yesterday)?),
        };

        let levels = now.levels(Some(&before));
        let earlier = before.levels(Some(&now));
        let usual_levels = elsewhere.levels(others.is_none().then_some(&now));

        let (mut moved, mut clues) = (Vec::new(), Vec::new());
        for (metric, &Level { mean: value, .. }) in &levels {
            let past = earlier.get(metric);
            let is_usual = |usual: &Level| (usual.lowest..=usual.highest).contains(&value);
            if self.is_asked(metric) || past.is_some_and(is_usual) {
                continue;
            }
            let references = [
                usual_levels
                    .get(metric)
                    .map(|usual| (reference, usual.mean)),
                past.map(|usual| (Reference::Before, usual.mean)),
            ];
            let mut references = references.into_iter().flatten();
            let scores = references.clone().map(|(_, usual)| score(value, usual));
            let score = scores.fold(1.0, f64::min);
            let Some((reference, usual)) = references.next().filter(|_| score >= MIN_DISTANCE)
            else {
                continue;
            };

            let usual_query = match reference {
                Reference::OtherTargets => others.as_ref().map(|others| others.query(metric, "")),
                Reference::Yesterday => Some(affected.query(metric, " offset 1d")),
                Reference::Before => None,
            };
            let related = Related {
                metric: metric.strip_suffix("_sum").unwrap_or(metric).to_owned(),
                value,
                query: affected.query(metric, ""),
                reference,
                usual,
                usual_query,
            };
            let past = past.filter(|_| !self.established.is_empty());
            clues.extend(past.map(|past| Clue {
                metric: related.metric.clone(),
                quantity: quantity(metric),
                query: affected.total(metric, ""),
                before: past.mean,
                during: value,
                score,
            }));
            moved.push((score, related));
        }

        let shifts = now.shares.shifts(&before.shares, &elsewhere.shares);
        let is_news =
            |shift: &Shift<'_>| !self.established.is_empty() && !self.is_asked(shift.metric);
        clues.extend(
            shifts
                .filter(is_news)
                .map(|shift| Clue::of_shift(&affected, &shift)),
        );
        clues.sort_by(|a, b| b.score.total_cmp(&a.score));
        moved.sort_by(|a, b| b.0.total_cmp(&a.0));

        let names = self
            .affected
            .iter()
            .map(|labels| labels.value(affected.key));
        let n_affected = BTreeSet::from_iter(names).len();
        let clues = Clues {
            all: clues,
            n_targets: Some(affected.n_targets).filter(|n| *n < n_affected),
        };
        let related = moved.into_iter().take(MAX_RELATED);
        Ok((related.map(|(_, related)| related).collect(), clues))
    }

    fn is_asked(&self, metric: &str) -> bool {
        self.asked
            .iter()
            .any(|matchers| matchers.contains(&Matcher::equal(model::METRIC_NAME, metric)))
    }

    /// Returns the affected targets, and the others of the same workload.
    fn targets(&self) -> Option<(Targets, Option<Targets>)> {
        let read = match self.established.is_empty() {
            true => &self.affected,
            false => &self.established,
        };
        let first = read.first()?;
        let (key, within) = [("pod", "namespace"), ("instance", "job")]
            .into_iter()
            .find(|(key, _)| first.get(key).is_some())?;
        let is_sibling = |labels: &&&Labels| {
            ["job", "namespace", "container"]
                .iter()
                .all(|name| labels.value(name) == first.value(name))
        };
        let select = |leaves: &[&Labels], excluded: &BTreeSet<&str>| {
            let mut names = BTreeSet::new();
            for name in leaves
                .iter()
                .filter(is_sibling)
                .filter_map(|labels| labels.get(key))
                .filter(|name| !excluded.contains(name))
            {
                if names.insert(name) && names.len() == MAX_TARGETS {
                    break;
                }
            }
            let n_targets = Some(names.len()).filter(|n| *n > 0)?;
            let mut matchers =
                Vec::from_iter(first.get(within).map(|value| Matcher::equal(within, value)));
            matchers.push(Matcher::any_of(key, names).ok()?);
            Some(Targets {
                key,
                matchers,
                n_targets,
                is_reference: !excluded.is_empty(),
            })
        };
        let affected = BTreeSet::from_iter(self.affected.iter().map(|labels| labels.value(key)));
        Some((
            select(read, &BTreeSet::new())?,
            select(&self.present, &affected),
        ))
    }
}

impl Clue {
    fn of_shift(targets: &Targets, shift: &Shift<'_>) -> Self {
        let (metric, label) = (shift.metric, Matcher::equal(&shift.label.0, &shift.label.1));
        let quantity = format!("the share of {label} in {metric}");
        let part = selector(metric, [&targets.matchers[..], &[label]].concat());
        Self {
            metric: metric.to_owned(),
            quantity,
            query: format!("sum(rate({part}[5m])) / {}", targets.total(metric, "")),
            before: shift.before,
            during: shift.share,
            score: score(shift.share, shift.before),
        }
    }
}

/// Returns how far `value` is from what is `usual`, from 0 to 1.
fn score(value: f64, usual: f64) -> f64 {
    let most = if usual == 0.0 {
        DISTANCE_FROM_ZERO
    } else {
        1.0
    };
    distance(value, usual).min(most)
}

/// Returns 0 for equal numbers, and 1 if only one of them is zero.
pub(crate) fn distance(a: f64, b: f64) -> f64 {
    if a == b {
        0.0
    } else {
        (a - b).abs() / (a.abs() + b.abs())
    }
}
