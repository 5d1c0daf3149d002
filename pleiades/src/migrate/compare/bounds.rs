//! Prometheus 2 stores `le="1"` where Pleiades has `le="1.0"`. Such series count as equal, but a query that selects either spelling does not.
use std::collections::{BTreeSet, HashSet};

use model::{Labels, Matcher};

use super::{servers::Tracks, sides::Both};
use crate::migrate::spelling::{BOUND_LABELS, scraped_spelling};

pub(super) const NOTE: &str = r#"Prometheus writes bounds as le="1", like Prometheus 2, and Pleiades as le="1.0", like Prometheus 3. Such series count as equal."#;
pub(super) const CAUSE: &str = r#"queries select a bound as Prometheus 2 writes it: change le="1" to le=~"1(\\.0)?", and likewise `quantile`"#;

/// The labels and values of Prometheus that Pleiades spells differently.
#[derive(Default)]
pub(super) struct Respelled(BTreeSet<(&'static str, String)>);

impl Respelled {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Gives the series of Prometheus the spelling that those of Pleiades have.
    pub(super) fn align(&mut self, both: &mut Both<Tracks>) {
        for name in BOUND_LABELS {
            let all = both.pleiades.keys();
            let own: HashSet<&str> = all.filter_map(|labels| labels.get(name)).collect();
            let respell = |labels: &Labels| {
                let scraped = scraped_spelling(labels.value(name))?;
                let respelled = labels.with(name, &scraped);
                let is_free = !both.pleiades.contains_key(labels)
                    && !both.prometheus.contains_key(&respelled);
                (own.contains(&*scraped) && is_free).then(|| (labels.clone(), respelled))
            };
            let changes: Vec<(Labels, Labels)> =
                both.prometheus.keys().filter_map(respell).collect();
            for (old, new) in changes {
                self.0.insert((name, old.value(name).to_owned()));
                let track = both.prometheus.remove(&old).unwrap_or_default();
                both.prometheus.insert(new, track);
            }
        }
    }

    /// Returns true if `matcher` selects only one of the two spellings of a bound.
    pub(super) fn is_told_apart_by(&self, matcher: &Matcher) -> bool {
        self.0.iter().any(|(name, old)| {
            let differs = |new: String| matcher.matches(old) != matcher.matches(&new);
            *name == matcher.name() && scraped_spelling(old).is_some_and(differs)
        })
    }
}
