//! Which rules need which metrics.
use std::collections::{BTreeMap, BTreeSet};

use config::{Rule, RuleGroup, RuleKind};
use model::{Matcher, Steps, Timestamp};

use crate::{read_counts::name_matchers, visible::exact_name};

/// A loaded rule.
pub(crate) struct RuleUse<'c> {
    pub(crate) group: &'c RuleGroup,
    pub(crate) rule: &'c Rule,
    /// The metrics that it selects.
    pub(crate) metrics: BTreeSet<String>,
    /// Its selectors that name no metric. The caller adds the metrics that they find.
    pub(crate) broad: Vec<Vec<Matcher>>,
}

/// The rules that select each metric.
pub(crate) struct RulesByMetric<'c> {
    rules: Vec<RuleUse<'c>>,
    selecting: BTreeMap<String, Vec<usize>>,
    /// The metrics on which an alert or a read depends, through any number of recording rules.
    needed: BTreeSet<String>,
    recorded: BTreeSet<&'c str>,
}

impl<'c> RuleUse<'c> {
    /// Returns the rules of `groups`. Patterns are tried with the `active` metrics and with those that rules record.
    pub(crate) fn all(groups: &'c [RuleGroup], active: &BTreeMap<String, u64>) -> Vec<Self> {
        let rules = || {
            groups
                .iter()
                .flat_map(|group| group.rules.iter().map(move |rule| (group, rule)))
        };
        let mut names = BTreeSet::from_iter(active.keys().map(String::as_str));
        names.extend(rules().filter_map(|(_, rule)| recorded(rule)));
        let of = |(group, rule)| {
            let (mut metrics, mut broad) = (names_in_templates(rule, &names), Vec::new());
            for selector in selectors(rule) {
                let patterns = name_matchers(&selector);
                if let Some(name) = exact_name(&selector) {
                    metrics.insert(name.to_owned());
                } else if patterns.is_empty() {
                    broad.push(selector);
                } else {
                    let matching = names
                        .iter()
                        .filter(|name| patterns.iter().all(|one| one.matches(name)));
                    metrics.extend(matching.map(ToString::to_string));
                }
            }
            Self {
                group,
                rule,
                metrics,
                broad,
            }
        };
        rules().map(of).collect()
    }
}

impl<'c> RulesByMetric<'c> {
    pub(crate) fn new(rules: Vec<RuleUse<'c>>, is_read: impl Fn(&str) -> bool) -> Self {
        let mut selecting: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        let (mut recording, mut left) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (index, one) in rules.iter().enumerate() {
            for metric in &one.metrics {
                selecting.entry(metric.clone()).or_default().push(index);
            }
            let name = recorded(one.rule);
            name.inspect(|name| recording.entry(*name).or_default().push(index));
            left.extend(name.is_none_or(&is_read).then_some(index));
        }
        let mut needed = BTreeSet::new();
        while let Some(index) = left.pop() {
            for metric in &rules[index].metrics {
                if needed.insert(metric.clone()) {
                    left.extend(recording.get(metric.as_str()).into_iter().flatten());
                }
            }
        }
        Self {
            recorded: recording.into_keys().collect(),
            rules,
            selecting,
            needed,
        }
    }

    pub(crate) fn selecting(&self, metric: &str) -> impl Iterator<Item = &RuleUse<'c>> {
        let indexes = self.selecting.get(metric).into_iter().flatten();
        indexes.map(|index| &self.rules[*index])
    }

    /// Returns true if an alert depends on `metric`, or a recorded metric that somebody reads.
    pub(crate) fn is_needed(&self, metric: &str) -> bool {
        self.needed.contains(metric)
    }

    pub(crate) fn is_recorded(&self, metric: &str) -> bool {
        self.recorded.contains(metric)
    }
}

fn recorded(rule: &Rule) -> Option<&str> {
    match &rule.kind {
        RuleKind::Record(name) => Some(name),
        RuleKind::Alert { .. } => None,
    }
}

fn selectors(rule: &Rule) -> Vec<Vec<Matcher>> {
    let Ok(expr) = promql::parse_with(&rule.expr, promql::Options::ALL) else {
        return Vec::new();
    };
    let mut all = Vec::from_iter(expr.selectors().into_iter().map(<[_]>::to_vec));
    // The plan also has what `info()` selects.
    if let Ok(plan) = promql::plan(
        &expr,
        Steps::Instant(Timestamp::default()),
        &Default::default(),
    ) {
        all = plan
            .selections
            .into_iter()
            .map(|one| one.matchers)
            .collect();
    }
    all
}

/// Returns those of `names` that are words of a template with a query. Templates put their queries together, so these cannot be parsed.
fn names_in_templates(rule: &Rule, names: &BTreeSet<&str>) -> BTreeSet<String> {
    let RuleKind::Alert { annotations, .. } = &rule.kind else {
        return BTreeSet::new();
    };
    let templates = annotations.values().chain(rule.labels.values());
    let templates = templates.filter(|text| text.contains("{{") && text.contains("query"));
    let words =
        templates.flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && !"_:.".contains(c)));
    words
        .filter(|word| names.contains(word))
        .map(str::to_owned)
        .collect()
}
