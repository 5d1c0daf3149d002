//! When an alerting rule would have fired, also with other thresholds and other values of `for`.
//!
//! ```text
//! pages of a replay -> spans: for each alert, how many thresholds it passes when -> courses: pending, firing -> a tally for each variant
//! ```
//!
//! The costs follow the changes of alerts, and not their evaluations. A property test holds the results to those of [`crate::evaluate`].
//! A change to the states of alerts therefore belongs in both.
mod courses;
mod gaps;
mod spans;
mod tally;
mod threshold;
mod warm_up;

use std::ops::ControlFlow;

use model::{METRIC_NAME, Matcher, Millis, TimeRange, Timestamp};

use self::{courses::Courses, spans::Reader, warm_up::WarmUp};
pub use self::{
    tally::{Firing, N_BINS, Tally},
    threshold::Threshold,
};
use crate::{
    Environment,
    replay::{History, Member, Note, Reaches, Replay, ReplayError},
};

/// The most evaluations of one rule: three years at 30 s.
const MAX_STEPS: i64 = 3_200_000;
/// How far back the start of a firing is searched that `keep_firing_for` may have held since.
const MAX_SEARCH: Millis = Millis::from_seconds(7 * 86_400);
/// So many of the last firings of each variant are listed.
const N_LISTED_OF_VARIANT: usize = 3;

/// What is asked of a backtest.
#[derive(Clone, Debug)]
pub struct Request {
    /// The time in which firings count.
    pub range: TimeRange,
    /// Other thresholds, for rules that have one.
    pub thresholds: Vec<f64>,
    /// Other values of `for`.
    pub holds: Vec<Millis>,
    /// How many of the last firings of the rule are listed.
    pub n_listed: usize,
}

/// The result of a backtest.
#[derive(Debug)]
pub struct Backtest {
    /// The rule with each threshold and each `for`, among them its own.
    pub variants: Vec<Variant>,
    /// The index of the rule as it is.
    pub own: usize,
    /// The most alarming value in each of the [`N_BINS`] parts of the range, or NaN.
    pub peaks: Vec<f64>,
    /// The times without data, and those at which evaluations fail.
    pub notes: Vec<Note>,
}

/// The firings of a rule with one threshold and one `for`.
#[derive(Debug)]
pub struct Variant {
    /// `None` unless thresholds vary.
    pub threshold: Option<f64>,
    /// The value of `for`.
    pub hold: Millis,
    /// The firings.
    pub tally: Tally,
}

/// Numbers the evaluations of a rule.
#[derive(Clone, Copy, Debug)]
struct Grid {
    origin: Timestamp,
    interval: i64,
    range: TimeRange,
}

impl Grid {
    fn time(self, step: u32) -> Timestamp {
        self.origin + Millis::new(self.interval.saturating_mul(step.into()))
    }

    /// Returns the number of steps after which `duration` has passed.
    fn n_steps(self, duration: Millis) -> u32 {
        (duration.as_millis().max(0) as u64)
            .div_ceil(self.interval as u64)
            .min(1 << 30) as u32
    }

    fn bin(self, at: Timestamp) -> usize {
        let share = (at - self.range.start()).as_millis() as f64
            / (self.range.end() - self.range.start()).as_millis() as f64;
        ((share * N_BINS as f64) as usize).min(N_BINS - 1)
    }
}

/// Evaluates the alerting rule `member`, with the recording rules among `others`.
///
/// # Errors
/// Why the rule cannot be evaluated.
pub fn run(
    history: &dyn History,
    member: Member<'_>,
    others: &[Member<'_>],
    environment: &Environment<'_>,
    request: &Request,
) -> Result<Backtest, ReplayError> {
    let mut needs = Needs::default();
    loop {
        if let Some(backtest) = attempt(history, member, others, environment, request, &mut needs)?
        {
            return Ok(backtest);
        }
    }
}

/// What a backtest finds out only while it runs. It then starts over.
#[derive(Default)]
struct Needs {
    /// By how much it must begin earlier than usual.
    search: Millis,
    /// The recorded metrics that the queries of templates select.
    of_templates: Reaches,
    have_grown: bool,
}

impl Needs {
    /// Adds the rules among `others` that a template selects by `query`.
    fn add_query(
        &mut self,
        query: &str,
        range: TimeRange,
        others: &[Member<'_>],
        history: &dyn History,
    ) {
        let expr = promql::parse_with(query, promql::Options::ALL).ok();
        let reaches = expr
            .and_then(|expr| Reaches::of(&expr, range, Millis::ZERO, &history.options()).ok())
            .unwrap_or_default();
        for Member { rule, .. } in others {
            if let Some(reach) = reaches.of_input(rule)
                && Some(reach) > self.of_templates.of_input(rule)
            {
                // With room to spare, since the text of the query may vary.
                self.of_templates.0.push((
                    vec![Matcher::equal(METRIC_NAME, &rule.name)],
                    reach.max(reach + reach),
                ));
                self.have_grown = true;
            }
        }
    }
}

/// Returns `None` if `needs` have grown, so that the backtest must start over.
fn attempt(
    history: &dyn History,
    member: Member<'_>,
    others: &[Member<'_>],
    environment: &Environment<'_>,
    request: &Request,
    needs: &mut Needs,
) -> Result<Option<Backtest>, ReplayError> {
    let (Member { group, rule, .. }, range) = (member, request.range);
    let alerting = rule
        .alerting
        .as_ref()
        .ok_or_else(|| ReplayError::Stopped(format!("{} is no alerting rule", rule.name)))?;
    let threshold = Threshold::of(&rule.expr).filter(|_| !request.thresholds.is_empty());
    let limits = threshold.as_ref().map_or_else(
        || vec![None],
        |own| {
            own.with(&request.thresholds)
                .into_iter()
                .map(Some)
                .collect()
        },
    );
    let mut holds = [&request.holds[..], &[alerting.hold]].concat();
    holds.sort();
    holds.dedup();

    // An alert that fires at the start was pending before it.
    let longest_hold = holds[holds.len() - 1];
    // Both durations are rounded up to whole intervals.
    let lead = longest_hold
        + alerting.keep_firing_for
        + Millis::new(group.interval.as_millis().saturating_mul(3))
        + needs.search;
    let evaluated = range.union(TimeRange::at(range.start() - lead));
    if (evaluated.end() - evaluated.start()).as_millis() / group.interval.as_millis() > MAX_STEPS {
        return Err(ReplayError::Stopped(format!(
            "it has more than {MAX_STEPS} evaluations; choose a shorter time"
        )));
    }
    let grid = Grid {
        origin: group
            .key
            .slot_at_or_after(evaluated.start(), group.interval),
        interval: group.interval.as_millis(),
        range,
    };
    let (mut variants, mut own) = (Vec::new(), 0);
    for (&limit, &hold) in limits
        .iter()
        .flat_map(|limit| holds.iter().map(move |hold| (limit, hold)))
    {
        let is_own = limit == threshold.as_ref().map(|own| own.value) && hold == alerting.hold;
        if is_own {
            own = variants.len();
        }
        variants.push(Variant {
            threshold: limit,
            hold,
            tally: Tally::new(if is_own {
                request.n_listed
            } else {
                N_LISTED_OF_VARIANT
            }),
        });
    }

    let replay = Replay::new(
        history,
        member,
        threshold.as_ref().map_or(&rule.expr, |own| &own.query),
        others,
        evaluated,
        &needs.of_templates,
    )?;
    let gaps = gaps::find(history, replay.queries(), others, range, group.interval)?;
    let scale = threshold
        .as_ref()
        .map(|own| own.scale(limits.iter().flatten().copied()));
    let mut reader = Reader::new(
        member,
        alerting,
        environment,
        grid,
        scale,
        own / holds.len(),
    );
    let (mut courses, mut notes) = (
        Courses::new(grid, &holds, alerting.keep_firing_for, &mut variants),
        Vec::new(),
    );
    let mut cleared = Vec::new();
    let mut warm_up = WarmUp::new(
        grid.n_steps(range.start() - grid.origin),
        grid.n_steps(alerting.keep_firing_for),
        grid.n_steps(longest_hold),
    );
    replay.run(&mut notes, |page, overlay| {
        let (steps, found) = reader.read(&page, history, overlay)?;
        if steps.len() > 1 && (1..courses.n_alerts_with(&found)).contains(&group.limit) {
            return Err(ReplayError::Failed(
                "the limit is checked step by step".to_owned(),
            ));
        }
        warm_up.add(&found);
        if needs.search < MAX_SEARCH && warm_up.is_too_short(steps.end) {
            needs.search = Millis::new(lead.as_millis().saturating_mul(8)).min(MAX_SEARCH);
            needs.have_grown = true;
        }
        for query in std::mem::take(reader.asked.get_mut()) {
            needs.add_query(&query, range, others, history);
        }
        if needs.have_grown {
            return Ok(ControlFlow::Break(()));
        }
        courses.advance(steps.clone(), found, history)?;
        if group.limit > 0 && courses.n_active(own) > group.limit {
            courses.end_all(Some(steps.start));
            crate::replay::note(
                &mut cleared,
                TimeRange::at(grid.time(steps.start)),
                group.interval,
                "the alerts exceed the limit of the group",
            );
        }
        Ok(ControlFlow::Continue(()))
    })?;
    if std::mem::take(&mut needs.have_grown) {
        return Ok(None);
    }
    courses.end_all(None);
    if warm_up.is_too_short(u32::MAX) {
        let reason =
            "keep_firing_for may hold an alert that began more than a week earlier".to_owned();
        notes.push(Note {
            range: TimeRange::at(range.start()),
            reason,
        });
    }
    Ok(Some(Backtest {
        variants,
        own,
        peaks: reader.into_peaks(),
        notes: [notes, cleared, gaps].concat(),
    }))
}
