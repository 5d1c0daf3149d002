//! Walks through the evaluation times of one rule, a page at a time.
use std::num::NonZeroU64;

use model::{Matcher, Millis, Series, Steps, TimeRange, Timestamp};
use promql::{
    QueryOptions,
    ast::{Expr, ValueType},
};

use super::{History, Member, Note, Overlay, ReplayError, note};
use crate::Rule;

/// Pages double from this many steps, up to what the API allows for a range query.
const FIRST_STEPS: i64 = 40;
const MAX_STEPS: i64 = 11_000;
/// A page that takes longer or has more results does not grow.
const PAGE_TIME: Millis = Millis::new(400);
const PAGE_POINTS: usize = 2_000_000;
/// Each failing evaluation takes a query of its own.
const MAX_FAILURES: usize = 2000;
/// An input is evaluated for at most this time before its reader.
const MAX_REACH: Millis = Millis::from_seconds(400 * 86_400);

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
    /// The selectors, each with how long before an evaluation it begins to read.
    reaches: Vec<(Vec<Matcher>, Millis)>,
    /// Whether a range query would differ from instant ones.
    is_instant: bool,
    n_steps: i64,
    n_failures: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(
        member: Member<'a>,
        query: &'a str,
        start: Timestamp,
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
        let options = QueryOptions {
            lookback_delta: history.lookback(),
            ..QueryOptions::default()
        };
        let plan = promql::plan(&expr, Steps::Instant(start - group.query_offset), &options)
            .map_err(|error| stopped(&error))?;
        Ok(Self {
            member,
            expr,
            query,
            next: group.key.slot_at_or_after(start, group.interval),
            is_instant: !plan.has_independent_steps,
            reaches: plan
                .selections
                .into_iter()
                .map(|one| (one.matchers, (start - one.range.start()).min(MAX_REACH)))
                .collect(),
            n_steps: FIRST_STEPS,
            n_failures: 0,
        })
    }

    /// Returns how far back the query reads the series of `input`, if it does.
    pub(super) fn reach_into(&self, input: &Rule) -> Option<Millis> {
        self.reaches
            .iter()
            .filter(|(selector, _)| input.is_named_by(selector))
            .map(|(_, reach)| *reach)
            .max()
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
                lacking.inspect(|reason| note(notes, range, group.interval, reason));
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
