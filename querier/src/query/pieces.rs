//! Evaluates a range query that reaches into the archive in pieces of its steps, so that most of them read either the archive or the disks.
use std::{collections::BTreeSet, sync::Arc};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::{Millis, Steps, TimeRange, Timestamp};
use promql::{EvalError, Plan, QueryValue, ast::Expr};

use super::{Answer, QueryError, execution::Execution};
use crate::{
    cache::join,
    read::{DataState, PIECE, Tiers, range_of},
};

/// The number of pieces that are read at once.
const CONCURRENCY: usize = 8;

impl Execution<'_> {
    /// Returns the result of the `plan` of `expr`.
    pub(super) async fn run_in_pieces(
        &self,
        plan: Plan,
        expr: Arc<Expr>,
    ) -> Result<Answer, QueryError> {
        let tiers = (plan.has_independent_steps && plan.steps.count() > 1)
            .then(|| self.engine.reader.last_tiers())
            .flatten();
        let pieces = tiers.map_or_else(Vec::new, |tiers| divide(&plan, &tiers));
        if pieces.len() < 2 {
            drop(expr);
            return self.run(plan).await;
        }
        let (steps, options, max_samples) = (plan.steps, &plan.options, plan.options.max_samples);
        let runs = Vec::from_iter(pieces.into_iter().map(|steps| {
            let expr = Arc::clone(&expr);
            async move { self.run(self.plan_for(steps, options, expr).await?).await }
        }));
        let mut answers = stream::iter(runs).buffered(CONCURRENCY);
        let mut all = answers.try_next().await?.expect("there are pieces");
        while let Some(next) = answers.try_next().await? {
            all.append(next, max_samples)?;
        }
        all.costs.steps = steps;
        Ok(all)
    }
}

/// Divides the steps of a range query whose selections reach into the archive. Returns nothing for any other query.
fn divide(plan: &Plan, tiers: &Tiers) -> Vec<Steps> {
    let (Steps::Range { step, .. }, Some(selected)) = (plan.steps, range_of(&plan.selections))
    else {
        return Vec::new();
    };
    // The input of the step at `t` lies between `t - before` and `t + after`.
    let before = plan.steps.start() - selected.start() + plan.subquery_steps;
    let after = selected.end() - plan.steps.last() + model::MAX_END_DELAY;
    let on_disks = tiers.on_disks_since() + before;
    if !tiers.needs_archive(selected) {
        return Vec::new();
    }
    let borders = tiers
        .pending()
        .flat_map(|time| [time.start() - after, time.end() + before + Millis::new(1)]);
    let borders = BTreeSet::from_iter(borders.filter(|at| *at < on_disks).chain([on_disks]));
    // Each piece reads its whole window, which must not outweigh its steps.
    let length = PIECE.max(before + after);
    let key = |at: &Timestamp| {
        (
            borders.range(..=*at).count(),
            (*at < on_disks).then(|| at.floor(length)),
        )
    };
    let times = Vec::from_iter(plan.steps.iter());
    let pieces = times.chunk_by(|a, b| key(a) == key(b));
    let piece = |times: &[Timestamp]| Steps::Range {
        range: TimeRange::between(times[0], times[times.len() - 1]),
        step,
    };
    pieces.map(piece).collect()
}

impl Answer {
    /// Extends the warning about an unreadable archive to the `next` steps. A graph of a year would otherwise have one for each piece.
    fn share_archive_warning(&mut self, next: &mut Self) {
        let (Some(unread), Some(later)) = (&mut self.unread_archive, &next.unread_archive) else {
            self.unread_archive = next.unread_archive.take();
            return;
        };
        let before = unread.to_string();
        unread.missing.extend_to(later.missing);
        for warning in &mut self.warnings {
            *warning = warning.replace(&before, &unread.to_string());
        }
        next.warnings
            .retain(|warning| *warning != later.to_string());
    }

    /// Adds the answer for the `next` steps.
    fn append(&mut self, mut next: Self, max_samples: usize) -> Result<(), EvalError> {
        self.share_archive_warning(&mut next);
        if let (QueryValue::Matrix(series), QueryValue::Matrix(later)) =
            (&mut self.value, next.value)
        {
            let n_new: usize = later.iter().map(model::Series::n_samples).sum();
            let reserved = self.memory.reserve(n_new * size_of::<model::Sample>());
            reserved.map_err(|_| EvalError::TooMuchMemory)?;
            *series = join(std::mem::take(series).into_iter().chain(later));
            let n_samples = series.iter().map(model::Series::n_samples).sum();
            if n_samples > max_samples {
                return Err(EvalError::TooManySamples);
            }
            self.costs.samples.peak = self.costs.samples.peak.max(n_samples);
        }
        for (texts, more) in [
            (&mut self.warnings, next.warnings),
            (&mut self.infos, next.infos),
        ] {
            let new = Vec::from_iter(more.into_iter().filter(|text| !texts.contains(text)));
            texts.extend(new);
        }
        let (costs, more) = (&mut self.costs, next.costs);
        costs.fetching = costs.fetching.max(more.fetching);
        costs.evaluating += more.evaluating;
        costs.samples.total += more.samples.total;
        costs.samples.peak = costs.samples.peak.max(more.samples.peak);
        costs.samples.by_step.extend(more.samples.by_step);
        if let Some((explanation, more)) = self.explanation.as_mut().zip(next.explanation) {
            explanation.add(more);
        }
        // No series is known to be complete in all pieces.
        self.complete_series = self
            .complete_series
            .take()
            .or(next.complete_series)
            .map(|_| Vec::new());
        self.is_complete &= next.is_complete;
        self.awaits_data |= next.awaits_data;
        self.sources = self
            .sources
            .take()
            .zip(next.sources)
            .and_then(|(a, b)| earlier(a, &b));
        Ok(())
    }
}

/// Returns the state that both reads include, if the same ingesters have reported them.
fn earlier(mut a: DataState, b: &DataState) -> Option<DataState> {
    if a.last_deletion != b.last_deletion || !a.changes.keys().eq(b.changes.keys()) {
        return None;
    }
    for (own, other) in a.changes.values_mut().zip(b.changes.values()) {
        if own.version.opened != other.version.opened {
            return None;
        }
        own.version.n_writes = own.version.n_writes.min(other.version.n_writes);
    }
    Some(a)
}
