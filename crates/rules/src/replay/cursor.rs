//! Walks through the evaluation times of one rule, a page at a time.
use std::num::NonZeroU64;

use model::{METRIC_NAME, Matcher, Millis, Series, Steps, TimeRange, Timestamp};
use promql::ast::{Expr, ValueType};

use super::{History, Member, Note, Overlay, Reaches, ReplayError, note};
use crate::{
    Rule,
    alert::{ALERTS, ALERTS_FOR_STATE},
};

/// Pages double from this many steps, up to what the API allows for a range query.
const FIRST_STEPS: i64 = 40;
const MAX_STEPS: i64 = 11_000;
/// A page that takes longer or has more results does not grow.
const PAGE_TIME: Millis = Millis::new(400);
const PAGE_POINTS: usize = 2_000_000;
/// Each failing evaluation takes a query of its own.
const MAX_FAILURES: usize = 2000;

/// The results of consecutive evaluations.
pub(crate) struct Page {
    /// The times of their queries.
    pub(crate) steps: Steps,
    pub(crate) series: Vec<Series>,
}

/// How far a rule has been evaluated.
#[derive(Clone)]
pub(super) struct Cursor<'a> {
    pub(super) member: Member<'a>,
    pub(super) expr: Expr,
    /// The time of the next evaluation.
    pub(super) next: Timestamp,
    query: &'a str,
    pub(super) reaches: Reaches,
    /// Whether the query selects samples after the time of its evaluation.
    looks_ahead: bool,
    /// Whether a range query would differ from instant ones.
    is_instant: bool,
    n_steps: i64,
    n_failures: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(
        member: Member<'a>,
        query: &'a str,
        range: TimeRange,
        history: &dyn History,
    ) -> Result<Self, ReplayError> {
        let (group, stopped) = (member.group, |error: &dyn ToString| {
            ReplayError::Stopped(format!("{}: {}", member.rule.name, error.to_string()))
        });
        let expr =
            promql::parse_with(query, promql::Options::ALL).map_err(|error| stopped(&error))?;
        if !matches!(expr.value_type(), ValueType::Scalar | ValueType::Vector) {
            return Err(stopped(&"rule result is not a vector or scalar"));
        }
        let (options, start) = (history.options(), range.start());
        let plan = promql::plan(&expr, Steps::Instant(start - group.query_offset), &options)
            .map_err(|error| stopped(&error))?;
        Ok(Self {
            reaches: Reaches::of(&expr, range, group.query_offset, &options)
                .map_err(|error| stopped(&error))?,
            member,
            expr,
            query,
            next: group.key.slot_at_or_after(start, group.interval),
            is_instant: !plan.has_independent_steps,
            looks_ahead: plan
                .selections
                .iter()
                .any(|one| one.range.end() > start - group.query_offset),
            n_steps: FIRST_STEPS,
            n_failures: 0,
        })
    }

    /// Returns how far back the query reads the series of `input`, if it does.
    pub(super) fn reach_into(&self, input: &Rule) -> Option<Millis> {
        self.reaches.of_input(input)
    }

    /// Returns why a ruler may have got other results than a replay with the rules `others` does, whatever is stored.
    pub(super) fn doubt(&self, others: &[Member<'_>]) -> Option<&'static str> {
        let selectors = || self.reaches.0.iter().map(|(selector, _)| selector);
        let names = |selector: &[Matcher]| {
            Vec::from_iter(selector.iter().filter(|m| m.name() == METRIC_NAME).cloned())
        };
        let is_of_alerts = |names: Vec<Matcher>| {
            !names.is_empty()
                && [ALERTS, ALERTS_FOR_STATE]
                    .iter()
                    .any(|metric| names.iter().all(|m| m.matches(metric)))
        };
        if self.looks_ahead {
            Some("selects later samples, which a ruler may not have had yet")
        } else if selectors().any(|selector| is_of_alerts(names(selector))) {
            Some("selects the stored alerts, not those of these rules")
        } else if selectors().any(|selector| names(selector).is_empty())
            && others.iter().any(|other| other.rule.alerting.is_none())
        {
            Some("has a selector without a metric name, which may lack the results of these rules")
        } else {
            None
        }
    }

    /// Moves back so far that `reader` finds all samples that it selects.
    pub(super) fn begin_for(&mut self, reader: &Self) {
        let Member { group, rule, .. } = self.member;
        let first = reader
            .reach_into(rule)
            .map(|reach| group.slot_at_or_before(reader.next - reach));
        self.next = first.into_iter().fold(self.next, Timestamp::min);
    }

    pub(super) fn page_end(&self) -> Timestamp {
        let n_later = if self.is_instant { 0 } else { self.n_steps - 1 };
        self.next
            + Millis::new(
                self.member
                    .group
                    .interval
                    .as_millis()
                    .saturating_mul(n_later),
            )
    }

    /// Tries the next page, on which work has `begun`, and which ends at `until` at the latest. Returns what `accept` makes of it.
    pub(super) fn advance<T>(
        &mut self,
        history: &dyn History,
        overlay: &Overlay,
        (begun, until): (Timestamp, Timestamp),
        notes: &mut Vec<Note>,
        accept: impl FnOnce(Page) -> Result<T, ReplayError>,
    ) -> Result<Option<T>, ReplayError> {
        history.check(overlay.n_bytes())?;
        let Member { group, rule, .. } = self.member;
        let last = group
            .slot_at_or_before(self.page_end().min(until))
            .max(self.next);
        let range = TimeRange::at(self.next - group.query_offset)
            .union(TimeRange::at(last - group.query_offset));
        let step = NonZeroU64::new(group.interval.as_millis() as u64).filter(|_| last > self.next);
        let steps = step.map_or(Steps::Instant(range.start()), |step| Steps::Range {
            range,
            step,
        });
        let outcome = history
            .query(self.query, steps, overlay)
            .and_then(|(series, lacking)| {
                let n_points: usize = series.iter().map(Series::n_samples).sum();
                Ok((accept(Page { steps, series })?, n_points, lacking))
            });
        let accepted = match outcome {
            Ok((accepted, n_points, lacking)) => {
                for reason in lacking.into_iter().chain(overlay.take_doubts()) {
                    note(notes, range, group.interval, &reason);
                }
                if n_points < PAGE_POINTS && history.now() - begun < PAGE_TIME {
                    self.n_steps = self.n_steps.max(2 * steps.count() as i64).min(MAX_STEPS);
                } else if n_points > 3 * PAGE_POINTS {
                    self.n_steps = (self.n_steps + 1) / 2;
                }
                Some(accepted)
            }
            Err(ReplayError::Failed(_)) if step.is_some() => {
                self.n_steps = steps.count() as i64 / 2;
                return Ok(None);
            }
            Err(ReplayError::Failed(why)) => {
                self.n_failures += 1;
                if self.n_failures > MAX_FAILURES {
                    return Err(ReplayError::Stopped(format!(
                        "more than {MAX_FAILURES} evaluations of {} fail: {why}",
                        rule.name
                    )));
                }
                note(
                    notes,
                    range,
                    group.interval,
                    &format!("{} fails: {why}", rule.name),
                );
                None
            }
            Err(stopped) => return Err(stopped),
        };
        self.next = last + group.interval;
        Ok(accepted)
    }
}
