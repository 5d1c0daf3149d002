//! Plans selectors and subqueries: the samples that each step needs, and the time range that all steps need.
use model::{Matcher, Statistic};

use super::{
    context::{Context, HistogramDetail},
    planner::Planner,
    selections::has_one_name,
    tree::{InstantSelector, MatrixOp, ReferenceTime, SampleSource},
};
use crate::{
    ast::{At, Edges, MatrixSelector, Span, Subquery, TimeModifiers, VectorSelector},
    error::EvalError,
};

impl Planner<'_> {
    /// Plans an instant selector.
    pub(super) fn select(
        &mut self,
        selector: &VectorSelector,
        span: &Span,
        context: Context,
    ) -> Result<InstantSelector, EvalError> {
        let reference = self.reference(&selector.time)?;
        let smoothed = selector.edges == Edges::Smoothed;
        let statistic = (!smoothed).then_some(Statistic::Last);
        Ok(self.instant_select(
            &selector.matchers,
            reference,
            smoothed,
            statistic,
            span,
            context,
        ))
    }

    /// Plans the selection of the latest samples at `reference`, or of interpolated values if `smoothed`. Without a `statistic`, series
    /// are not thinned.
    pub(super) fn instant_select(
        &mut self,
        matchers: &[Matcher],
        reference: ReferenceTime,
        smoothed: bool,
        statistic: Option<Statistic>,
        span: &Span,
        context: Context,
    ) -> InstantSelector {
        let lookback = self.options.lookback_delta;
        let before = lookback.as_millis();
        // Interpolation needs the samples on both sides.
        let after = if smoothed { before } else { 0 };
        let times = context.bounds.shifted(reference).extended(after);
        let width = before.saturating_add(after);
        let windows = statistic.and_then(|needed| context.windows(reference, lookback, needed));
        InstantSelector {
            selection: self.selections.add(matchers, times, width, windows),
            reference,
            lookback,
            smoothed,
            stats: context.histograms == HistogramDetail::Stats,
            span: span.clone(),
            one_name: has_one_name(matchers),
        }
    }

    /// Plans a range selector. `statistic` is what its function needs of each window, unless that is every sample.
    pub(super) fn range_select(
        &mut self,
        matrix: &MatrixSelector,
        statistic: Option<Statistic>,
        span: &Span,
        context: Context,
    ) -> Result<MatrixOp, EvalError> {
        let reference = self.reference(&matrix.selector.time)?;
        let range = self.positive(&matrix.range)?;
        let lookback = self.options.lookback_delta.as_millis();
        let edges = matrix.selector.edges;
        let (before, after) = match edges {
            Edges::Plain => (0, 0),
            Edges::Anchored => (lookback, 0),
            Edges::Smoothed => (lookback, lookback),
        };
        let times = context.bounds.shifted(reference).extended(after);
        let width = range
            .as_millis()
            .saturating_add(before)
            .saturating_add(after);
        let statistic = statistic.filter(|_| edges == Edges::Plain);
        let windows = statistic.and_then(|needed| context.windows(reference, range, needed));
        let matchers = &matrix.selector.matchers;
        Ok(MatrixOp {
            samples: SampleSource::Select {
                stats: context.histograms == HistogramDetail::Stats,
                selection: self.selections.add(matchers, times, width, windows),
                one_name: has_one_name(matchers),
            },
            range,
            reference,
            edges,
            before,
            after,
            span: span.clone(),
        })
    }

    /// Plans a subquery.
    pub(super) fn subquery(
        &mut self,
        subquery: &Subquery,
        context: Context,
    ) -> Result<MatrixOp, EvalError> {
        self.has_subquery = true;
        let reference = self.reference(&subquery.time)?;
        let step = match &subquery.step {
            Some(step) => self.positive(step)?,
            None => self.options.subquery_step,
        };
        self.subquery_steps = self.subquery_steps + step;
        let step = step.as_millis().max(1);
        let range = self.positive(&subquery.range)?;
        let times = context.bounds.shifted(reference);
        let inner = Context {
            bounds: times.subquery(range.as_millis(), step),
            grid: context
                .grid
                .and_then(|grid| grid.subquery(reference, range, step)),
            step_invariant: false,
            // Functions over windows detect counter resets by the buckets.
            histograms: HistogramDetail::Buckets,
        };
        Ok(MatrixOp {
            samples: SampleSource::Subquery {
                expr: Box::new(self.vector(&subquery.expr, inner)?),
                step,
            },
            range,
            reference,
            edges: Edges::Plain,
            before: 0,
            after: 0,
            // Prometheus evaluates subqueries separately and loses their position.
            span: 0..0,
        })
    }

    pub(super) fn reference(&self, time: &TimeModifiers) -> Result<ReferenceTime, EvalError> {
        if time.at.is_some() {
            self.uses_range.set(true);
        }
        Ok(ReferenceTime {
            at: time.at.map(|at| match at {
                At::Instant(at) => at.as_millis(),
                At::Start => self.steps().start().as_millis(),
                At::End => self.end(),
            }),
            offset: self.offset(&time.offset)?.as_millis(),
        })
    }
}
