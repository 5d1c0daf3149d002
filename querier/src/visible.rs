//! The series that a caller may read.
use std::{collections::BTreeMap, sync::Arc};

use model::{Labels, METRIC_NAME, MatchOp, Matcher};

/// All series by default, or those of some teams and the shared metrics.
#[derive(Clone, Debug, Default)]
pub(crate) struct Visible(Option<Arc<Restriction>>);

#[derive(Debug)]
struct Restriction {
    /// One selector at least. A series may match any of them.
    own: Vec<Vec<Matcher>>,
    shared_metrics: Option<Matcher>,
    /// Both as text.
    key: Arc<str>,
}

impl Visible {
    /// Returns the series that match a selector of `own`, and the metrics whose names pass `shared_metrics`.
    pub(crate) fn only(own: &[Vec<Matcher>], shared_metrics: Option<&Matcher>) -> Self {
        let quoted = |matcher: &Matcher| format!("{:?}{matcher}", matcher.name());
        let texts = Vec::from_iter(
            own.iter()
                .map(|selector| Vec::from_iter(selector.iter().map(quoted))),
        );
        Self(Some(Arc::new(Restriction {
            key: format!("{texts:?}{shared_metrics:?}").into(),
            own: own.to_vec(),
            shared_metrics: shared_metrics.cloned(),
        })))
    }

    pub(crate) const fn is_all(&self) -> bool {
        self.0.is_none()
    }

    /// Returns a text that differs whenever other series are visible. `None` for all series.
    pub(crate) fn key(&self) -> Option<Arc<str>> {
        self.0.as_ref().map(|only| Arc::clone(&only.key))
    }

    /// Returns the selectors of the caller's own series, targets and alerts.
    fn own(&self) -> &[Vec<Matcher>] {
        static ALL: [Vec<Matcher>; 1] = [Vec::new()];
        self.0.as_ref().map_or(&ALL, |only| &only.own)
    }

    /// Returns true if a target, an alert or a rule with `labels` is the caller's own.
    pub(crate) fn has(&self, labels: &Labels) -> bool {
        self.own().iter().any(|own| Matcher::all_match(own, labels))
    }

    /// Returns true if `rule` is the caller's own, in a group with the labels `of_group`.
    pub(crate) fn has_rule(
        &self,
        of_group: &BTreeMap<String, String>,
        rule: &config::Rule,
    ) -> bool {
        let value = |name: &str| rule.labels.get(name).or(of_group.get(name));
        let passes = |one: &Matcher| one.matches(value(one.name()).map_or("", String::as_str));
        self.own().iter().any(|own| own.iter().all(passes))
    }

    /// Returns selectors that together match the caller's own series among those of `selector`. There is one at least.
    pub(crate) fn own_part(&self, selector: &[Matcher]) -> Vec<Vec<Matcher>> {
        let excludes = |own: &Matcher| {
            selector.iter().any(|one| {
                one.op() == MatchOp::Equal && one.name() == own.name() && !own.matches(one.value())
            })
        };
        let mut possible =
            Vec::from_iter(self.own().iter().filter(|own| !own.iter().any(excludes)));
        if possible.is_empty() {
            possible.push(&self.own()[0]);
        }
        possible
            .into_iter()
            .map(|own| [selector, own].concat())
            .collect()
    }

    /// Like [`Self::own_part`], but a selector that names a shared metric stays as it is.
    pub(crate) fn restrict(&self, selector: &[Matcher]) -> Vec<Vec<Matcher>> {
        let shared = self
            .0
            .as_ref()
            .and_then(|only| only.shared_metrics.as_ref());
        if shared
            .zip(exact_name(selector))
            .is_some_and(|(shared, name)| shared.matches(name))
        {
            return vec![selector.to_vec()];
        }
        self.own_part(selector)
    }

    /// Returns the selectors for a list of all visible series that match one of `selectors`. No selectors stand for all series.
    pub(crate) fn restrict_list(&self, mut selectors: Vec<Vec<Matcher>>) -> Vec<Vec<Matcher>> {
        let Some(only) = &self.0 else {
            return selectors;
        };
        if selectors.is_empty() {
            selectors.push(Vec::new());
        }
        let mut restricted = Vec::new();
        for selector in selectors {
            if let Some(shared) = &only.shared_metrics
                && exact_name(&selector).is_none()
            {
                restricted.push([&selector[..], std::slice::from_ref(shared)].concat());
            }
            restricted.extend(self.restrict(&selector));
        }
        restricted
    }
}

/// Returns the metric that `selector` names with `=`.
pub(crate) fn exact_name(selector: &[Matcher]) -> Option<&str> {
    let is_name = |one: &&Matcher| one.name() == METRIC_NAME && one.op() == MatchOp::Equal;
    let name = selector.iter().find(is_name).map(Matcher::value);
    name.filter(|name| !name.is_empty())
}
