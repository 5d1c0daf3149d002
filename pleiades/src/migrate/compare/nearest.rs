//! Finds the series that another system has in place of one, and says how their labels differ.
use std::collections::{BTreeSet, HashMap};

use model::Labels;

/// So many candidates are tried, those with the rarest labels in common first.
const MAX_TRIED: usize = 64;

/// The label sets of one side that have no equal on the other.
pub(crate) struct Nearest<'l> {
    all: Vec<&'l Labels>,
    by_pair: HashMap<(&'l str, &'l str), Vec<&'l Labels>>,
}

impl<'l> Nearest<'l> {
    pub(crate) fn new(sets: impl IntoIterator<Item = &'l Labels>) -> Self {
        let (mut all, mut by_pair) = (Vec::from_iter(sets), HashMap::<_, Vec<_>>::new());
        all.sort();
        for labels in &all {
            labels
                .iter()
                .for_each(|pair| by_pair.entry(pair).or_default().push(*labels));
        }
        Self { all, by_pair }
    }

    /// Describes how `labels` differs from the nearest set, and returns that set. `labels` is from the place `here`, and the sets from `there`.
    pub(crate) fn difference(
        &self,
        labels: &Labels,
        here: &str,
        there: &str,
    ) -> Option<(String, &'l Labels)> {
        let mut lists = Vec::from_iter(labels.iter().filter_map(|pair| self.by_pair.get(&pair)));
        lists.sort_by_key(|list| list.len());
        let rarest = lists
            .first()
            .map_or(0, |list| list.len().min(64 * MAX_TRIED));
        let tried = lists
            .into_iter()
            .flatten()
            .chain(&self.all)
            .take(rarest + MAX_TRIED);
        let n_changed = |other: &Labels| {
            labels
                .iter()
                .filter(|(name, value)| other.get(name).is_some_and(|own| own != *value))
                .count()
        };
        let nearest = *tried.min_by_key(|other| n_changed(other))?;
        // With more, it is another series.
        if n_changed(nearest) > 1.max(labels.len() / 4) {
            return None;
        }
        let describe = |name: &str| {
            let how = match (labels.get(name), nearest.get(name)) {
                (own, other) if own == other => return None,
                (_, None) => format!("exists only in {here}"),
                (None, _) => format!("exists only in {there}"),
                _ => "has other values".to_owned(),
            };
            Some(format!("the label `{}` {how}", name.escape_debug()))
        };
        let names = BTreeSet::from_iter(labels.iter().chain(nearest.iter()).map(|(name, _)| name));
        Some((
            Vec::from_iter(names.into_iter().filter_map(describe)).join(", and "),
            nearest,
        ))
    }
}
