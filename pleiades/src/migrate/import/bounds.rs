//! Gives `le` and `quantile` the spelling with which their series continue in Pleiades.
//!
//! Blocks do not say whether a series was scraped or pushed, or what its type is, so the current series of Pleiades decide.
use std::{
    cell::RefCell,
    collections::{BTreeSet, HashMap},
};

use anyhow::Context as _;
use model::{BUCKET_LABEL, JOB_LABEL, Labels, quote::quote};
use runtime::{Clock as _, SystemClock};

use super::wait;
use crate::{
    api::Api,
    migrate::spelling::{BOUND_LABELS, scraped_spelling},
};

/// The spellings of one label in the current series of one metric.
#[derive(Default)]
struct Spellings {
    /// Whether each job has a value that a scrape of a histogram or summary would have rewritten.
    is_kept_by_job: HashMap<String, bool>,
}

/// Rewrites bounds, and remembers for which metrics.
pub(super) struct Bounds<'a> {
    api: &'a Api,
    /// By metric and label.
    current: RefCell<HashMap<(String, &'static str), Spellings>>,
    rewritten: RefCell<BTreeSet<String>>,
    /// The rewritten metrics that Pleiades does not have.
    assumed: RefCell<BTreeSet<String>>,
}

impl Spellings {
    fn of(series: &[Labels], label: &str) -> Self {
        let mut spellings = Self::default();
        for labels in series {
            let job = labels.value(JOB_LABEL).to_owned();
            *spellings.is_kept_by_job.entry(job).or_default() |=
                scraped_spelling(labels.value(label)).is_some();
        }
        spellings
    }

    /// Returns whether `job` keeps its spelling, or else whether all other jobs agree on that.
    fn is_kept(&self, job: &str) -> Option<bool> {
        let mut all = self.is_kept_by_job.values();
        let common = all.next().filter(|first| all.all(|other| other == *first));
        self.is_kept_by_job.get(job).or(common).copied()
    }
}

/// Returns true if a series looks like part of a histogram or summary, or like the result of a rule over one.
fn looks_scraped(metric: &str, label: &str, value: &str) -> bool {
    if label == BUCKET_LABEL {
        metric.ends_with("_bucket") || metric.contains(':')
    } else {
        value
            .parse()
            .is_ok_and(|bound: f64| (0.0..=1.0).contains(&bound))
    }
}

impl<'a> Bounds<'a> {
    pub(super) fn new(api: &'a Api) -> Self {
        Self {
            api,
            current: RefCell::default(),
            rewritten: RefCell::default(),
            assumed: RefCell::default(),
        }
    }

    pub(super) fn respell(&self, mut labels: Labels) -> anyhow::Result<Labels> {
        for label in BOUND_LABELS {
            let (metric, value) = (labels.metric_name(), labels.value(label));
            let Some(scraped) = scraped_spelling(value) else {
                continue;
            };
            let is_kept = self.is_kept(metric, label, labels.value(JOB_LABEL))?;
            if is_kept.unwrap_or_else(|| !looks_scraped(metric, label, value)) {
                continue;
            }
            self.rewritten.borrow_mut().insert(metric.to_owned());
            if is_kept.is_none() {
                self.assumed.borrow_mut().insert(metric.to_owned());
            }
            labels = labels.with(label, &scraped);
        }
        Ok(labels)
    }

    fn is_kept(
        &self,
        metric: &str,
        label: &'static str,
        job: &str,
    ) -> anyhow::Result<Option<bool>> {
        let (mut current, key) = (self.current.borrow_mut(), (metric.to_owned(), label));
        if !current.contains_key(&key) {
            let selector = format!("{{__name__={}, {label}!=\"\"}}", quote(metric));
            let query = format!("group by (job, {label}) (last_over_time({selector}[1h]))");
            let series = wait(self.api.label_sets(&query, SystemClock.now()))
                .with_context(|| format!("cannot ask Pleiades for {selector}"))?;
            current.insert(key.clone(), Spellings::of(&series, label));
        }
        Ok(current[&key].is_kept(job))
    }

    /// Describes what was rewritten.
    pub(super) fn report(&self) -> Vec<String> {
        let (rewritten, assumed) = (self.rewritten.borrow(), self.assumed.borrow());
        let first = rewritten.first().map(|first| {
            format!(
                "Metrics whose le or quantile is rewritten as in scrapes, from \"1\" to \"1.0\": {}, such as {}.",
                rewritten.len(),
                quote(first)
            )
        });
        let second = assumed.first().map(|first| {
            format!(
                "Pleiades does not have {} of them now, such as {}. If they will be pushed and not scraped, import them with --keep-bounds.",
                assumed.len(),
                quote(first)
            )
        });
        first.into_iter().chain(second).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_own_job_decides_and_then_the_others_if_they_agree() {
        let of = |series: &[(&str, &str)]| {
            let labels = |&(job, le): &(&str, &str)| Labels::from_pairs([("job", job), ("le", le)]);
            Spellings::of(&Vec::from_iter(series.iter().map(labels)), "le")
        };
        let all = [("pushed", "0.5"), ("pushed", "1"), ("scraped", "1.0")];
        let jobs = ["pushed", "scraped", "gone"];
        assert_eq!(
            jobs.map(|job| of(&all).is_kept(job)),
            [Some(true), Some(false), None]
        );
        assert_eq!(of(&all[..2]).is_kept("gone"), Some(true));
        assert_eq!(of(&[]).is_kept("gone"), None);
        assert!(looks_scraped("a_bucket", "le", "5") && looks_scraped("a", "quantile", "1"));
        assert!(!looks_scraped("a", "le", "5") && !looks_scraped("a", "quantile", "99"));
    }
}
