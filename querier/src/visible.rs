//! The series that a caller may read.
use std::{collections::BTreeMap, sync::Arc};

use model::{Labels, METRIC_NAME, MatchOp, Matcher};

/// All series by default, or those of some teams and the shared metrics.
#[derive(Clone, Debug, Default)]
pub(crate) struct Visible(Option<Arc<Restriction>>);

#[derive(Debug)]
struct Restriction {
    own: Vec<Matcher>,
    shared_metrics: Option<Matcher>,
    /// Both as text.
    key: Arc<str>,
}

impl Visible {
    /// Returns the series that pass `own`, and the metrics whose names pass `shared_metrics`.
    pub(crate) fn only(own: &[Matcher], shared_metrics: Option<&Matcher>) -> Self {
        let quoted = |matcher: &Matcher| format!("{:?}{matcher}", matcher.name());
        let texts = Vec::from_iter(own.iter().map(quoted));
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

    /// Returns the matchers of the caller's own series, targets and alerts.
    pub(crate) fn own(&self) -> &[Matcher] {
        self.0.as_ref().map_or(&[], |only| &only.own)
    }

    /// Returns true if a target, an alert or a rule with `labels` is the caller's own.
    pub(crate) fn has(&self, labels: &Labels) -> bool {
        Matcher::all_match(self.own(), labels)
    }

    /// Returns true if `rule` is the caller's own, in a group with the labels `of_group`.
    pub(crate) fn has_rule(
        &self,
        of_group: &BTreeMap<String, String>,
        rule: &config::Rule,
    ) -> bool {
        let value = |name: &str| rule.labels.get(name).or(of_group.get(name));
        let passes = |one: &Matcher| one.matches(value(one.name()).map_or("", String::as_str));
        self.own().iter().all(passes)
    }

    /// Makes a selector match only visible series. One that names a shared metric stays as it is.
    pub(crate) fn restrict(&self, selector: &mut Vec<Matcher>) {
        let shared = self
            .0
            .as_ref()
            .and_then(|only| only.shared_metrics.as_ref());
        if !shared
            .zip(exact_name(selector))
            .is_some_and(|(shared, name)| shared.matches(name))
        {
            selector.extend_from_slice(self.own());
        }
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
        for mut selector in selectors {
            if let Some(shared) = &only.shared_metrics
                && exact_name(&selector).is_none()
            {
                restricted.push([&selector[..], std::slice::from_ref(shared)].concat());
            }
            self.restrict(&mut selector);
            restricted.push(selector);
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
