//! Counts the samples of all series in a window after a repair, when answers must be complete.
use std::collections::BTreeMap;

use anyhow::Context as _;
use harness::Query;
use serde_json::Value;

use super::{
    expectation::{Expectation, Window, warning},
    gaps::Gaps,
};

/// What is wrong with the samples in a window.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SampleErrors {
    /// The gaps by the kind of series.
    gaps: BTreeMap<&'static str, Gaps>,
    /// The number of counters that decrease, which those of the fleet never do.
    pub(super) n_resets: u64,
    /// The first warning of an answer.
    warning: Option<String>,
}

impl SampleErrors {
    /// Creates a value from the gaps by the kind of series and the number of counters that decrease.
    #[cfg(test)]
    pub(super) fn new<const N: usize>(gaps: [(&'static str, Gaps); N], n_resets: u64) -> Self {
        Self {
            gaps: gaps.into(),
            n_resets,
            warning: None,
        }
    }

    /// Compares the samples of `cluster` in `window` with `expectations`.
    pub(super) async fn find(
        server: impl AsyncFn(&Query) -> anyhow::Result<Value>,
        expectations: &[Expectation],
        window: Window,
    ) -> anyhow::Result<Self> {
        let mut found = Self::default();
        for expectation in expectations {
            let kind = expectation.kind;
            let ask = async |query| {
                let answer = server(&query).await;
                answer.with_context(|| format!("query {kind} series"))
            };
            if let Some(query) = expectation.counts(window) {
                let answer = ask(query).await?;
                *found.gaps.entry(kind).or_default() += expectation.gaps(window, &answer)?;
                found.keep_warning(&answer);
            }
            if let Some(query) = expectation.resets(window) {
                let answer = ask(query).await?;
                // Without a reset, the result is empty.
                let count = answer["data"]["result"][0]["value"][1].as_str();
                found.n_resets += count.map_or(Ok(0), str::parse)?;
                found.keep_warning(&answer);
            }
        }
        Ok(found)
    }

    fn keep_warning(&mut self, answer: &Value) {
        if self.warning.is_none() {
            self.warning = warning(answer).map(str::to_owned);
        }
    }

    /// Returns the gaps of all series.
    pub(super) fn total(&self) -> Gaps {
        let mut total = Gaps::default();
        for gaps in self.gaps.values() {
            total += *gaps;
        }
        total
    }

    /// Describes each error.
    pub(super) fn descriptions(&self) -> impl Iterator<Item = String> {
        let gaps = self.gaps.iter().filter(|(_, gaps)| !gaps.is_none());
        let gaps = gaps.map(|(kind, gaps)| format!("{kind}: {gaps}"));
        let resets = (self.n_resets > 0).then(|| format!("{} counters decrease", self.n_resets));
        let warning = self.warning.iter();
        let warning = warning.map(|text| format!("an answer has the warning: {text}"));
        gaps.chain(resets).chain(warning)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_first_warning_is_an_error() {
        let mut errors = SampleErrors::default();
        for text in ["a", "b"] {
            errors.keep_warning(&json!({ "status": "success" }));
            errors.keep_warning(&json!({ "status": "success", "warnings": [text] }));
        }
        let descriptions: Vec<_> = errors.descriptions().collect();
        assert_eq!(descriptions, ["an answer has the warning: a"]);
    }
}
