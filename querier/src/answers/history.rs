//! Backtests, backfills, checks of rules, and imports.
use std::collections::BTreeSet;

use model::TimeRange;
use rules::replay::{Member, Note, ReplayError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{LabelSet, Number};

/// When alerting rules would have fired.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Backtest<R = BacktestRule> {
    #[serde(flatten)]
    pub period: Period,
    /// Into how many equal parts timelines and peaks divide the period.
    pub bins: usize,
    pub rules: Vec<R>,
}

/// The firings of one rule.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BacktestRule {
    #[serde(flatten)]
    pub rule: Rule,
    /// The seconds between two evaluations.
    pub interval: Number,
    pub labels: LabelSet,
    /// The seconds of `for`.
    pub duration: Number,
    pub keep_firing_for: Number,
    pub annotations: LabelSet,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub threshold: Option<Threshold>,
    /// Absent after an error.
    #[serde(flatten)]
    pub tally: Option<Tally>,
    /// The latest firings, up to the limit.
    pub firings: Vec<Firing>,
    #[serde(flatten)]
    pub troubles: Troubles,
    /// The most extreme value in each bin, if there are variants.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peaks: Option<Vec<Option<Number>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variants: Option<Vec<Variant>>,
}

/// The comparison with a number in an expression.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Threshold {
    /// What is compared.
    pub query: String,
    pub operator: String,
    pub value: Number,
    /// The text of the expression before the number.
    pub before: String,
    pub after: String,
}

/// A rule with another threshold or another `for`.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Variant {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub threshold: Option<Number>,
    pub duration: Number,
    #[serde(flatten)]
    pub tally: Tally,
    pub firings: Vec<Firing>,
}

/// The sum of all firings.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Tally {
    pub count: u64,
    pub seconds: Number,
    pub ended_within5m: u64,
    /// Each run of bins with firings: its first bin, and the bin after its last one.
    pub timeline: Vec<[usize; 2]>,
}

/// One alert from its first notification until it is resolved.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Firing {
    pub labels: LabelSet,
    pub start: Number,
    pub seconds: Number,
    pub ongoing: bool,
}

/// What was stored of recording rules.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Backfill {
    #[serde(flatten)]
    pub period: Period,
    pub rules: Vec<BackfillRule>,
}

/// What was stored of one rule.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct BackfillRule {
    #[serde(flatten)]
    pub rule: Rule,
    #[serde(flatten)]
    pub stored: Stored,
    #[serde(flatten)]
    pub troubles: Troubles,
}

/// What was stored of one request.
#[derive(Debug, Default, Deserialize, JsonSchema, Serialize)]
pub struct Import {
    #[serde(flatten)]
    pub stored: Stored,
    /// Those of `samples` that were too old to be stored.
    #[serde(default)]
    pub expired: u64,
    /// Those of `samples` for whose time an earlier import has stored another value.
    #[serde(default)]
    pub conflicting: u64,
    pub invalid: u64,
    /// Why the first invalid sample is invalid.
    pub reason: String,
}

/// What became of old samples.
#[derive(Debug, Default, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Stored {
    pub samples: u64,
    /// The samples that were left out, since their series has others at that time.
    pub overlapping: u64,
    /// Whether some of `samples` were too old to be stored.
    pub beyond_retention: bool,
}

/// The rules whose selectors or joins match nothing.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Check {
    /// The number of all rules.
    pub checked: usize,
    pub rules: Vec<CheckedRule>,
}

/// Why a rule has no results.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct CheckedRule {
    #[serde(flatten)]
    pub rule: Rule,
    pub problems: BTreeSet<String>,
}

/// A rule and its place.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Rule {
    pub name: String,
    pub group: String,
    pub file: String,
    pub query: String,
}

/// Why the result of a rule is incomplete.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Troubles {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing: Option<Vec<Missing>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A time for which data is missing.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Missing {
    pub reason: String,
    #[serde(flatten)]
    pub period: Period,
}

/// A range of time.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Period {
    /// In seconds since 1970, as all times.
    pub start: Number,
    pub end: Number,
}

impl From<Member<'_>> for Rule {
    fn from(Member { group, rule, .. }: Member<'_>) -> Self {
        Self {
            name: rule.name.clone(),
            group: group.config.name.clone(),
            file: group.config.file.clone(),
            query: rule.expr.clone(),
        }
    }
}

impl From<TimeRange> for Period {
    fn from(range: TimeRange) -> Self {
        Self {
            start: Number(range.start().as_seconds()),
            end: Number(range.end().as_seconds()),
        }
    }
}

impl Troubles {
    pub(crate) fn of(outcome: Result<&[Note], &ReplayError>) -> Self {
        let missing = |note: &Note| Missing {
            reason: note.reason.clone(),
            period: note.range.into(),
        };
        Self {
            missing: outcome
                .ok()
                .map(|notes| notes.iter().map(missing).collect()),
            error: outcome.err().map(ToString::to_string),
        }
    }
}
