//! Gets the data of a plan and evaluates it, with the first strategy that gives the exact result.
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use cluster::Cluster;
use model::{MAX_END_DELAY, Millis, NodeId, TimeRange, Timestamp};
use promql::{EvalError, Evaluation, Plan, source::Selection};
use runtime::{Canceled, RequestMemory};
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, timeout_at},
};
use tracing::{Instrument as _, field};

use super::{
    Answer, Completeness, Costs, EVALUATION, Engine, Query, QueryError,
    evaluate::{Data, evaluate, is_small},
    incomplete::Incomplete,
};
use crate::{
    Strategy,
    completeness::Needed,
    damage,
    distribute::{Distribution, Interruption},
    explain::Explanation,
    fanout::{Answers, Scope, Stop},
    fetch::Fetch,
};

/// A query that has left the queue.
pub(super) struct Execution<'a> {
    pub(super) engine: &'a Engine,
    pub(super) query: &'a Query,
    /// Released when all work has ended, even if the caller is gone.
    pub(super) permit: Arc<OwnedSemaphorePermit>,
    pub(super) queued: Duration,
    pub(super) deadline: Instant,
}

/// The data of a query, and where it came from.
#[derive(Default)]
struct Fetched {
    data: Data,
    incomplete: Option<Incomplete>,
    sources: Vec<NodeId>,
    explanation: Explanation,
}

/// Why an attempt has no result.
enum Setback {
    Error(QueryError),
    Interruption(Interruption),
}

impl<E: Into<QueryError>> From<E> for Setback {
    fn from(error: E) -> Self {
        Self::Error(error.into())
    }
}

impl Execution<'_> {
    /// Returns the result of `plan`.
    pub(super) async fn run(&self, mut plan: Plan) -> Result<Answer, QueryError> {
        look_ahead(&mut plan, self.engine.components.clock.now());
        let (plan, begun) = (Arc::new(plan), Instant::now());
        let mut strategy = self.query.strategy.max(self.engine.settings.strategy);
        let (mut fallbacks, mut with_running_digests) = (Vec::new(), true);
        loop {
            let span = tracing::info_span!(
                "attempt",
                strategy = strategy.as_str(),
                groups = field::Empty,
                fallback = field::Empty
            );
            match self
                .attempt(&plan, strategy, with_running_digests, begun)
                .instrument(span.clone())
                .await
            {
                Ok(mut answer) => {
                    if let Some(explanation) = &mut answer.explanation {
                        explanation.fallbacks = fallbacks;
                    }
                    return Ok(answer);
                }
                Err(Setback::Error(error)) => return Err(error),
                Err(Setback::Interruption(Interruption::Stop(Stop::Outdated))) => {}
                Err(Setback::Interruption(Interruption::Stop(stop))) => return Err(stop.into()),
                Err(Setback::Interruption(Interruption::DigestsDiffer)) => {
                    span.record("fallback", "running digests differ");
                    with_running_digests = false;
                }
                Err(Setback::Interruption(Interruption::Fallback(next, why))) => {
                    self.engine.metrics.fallbacks.inc();
                    span.record("fallback", &why);
                    fallbacks.push(why);
                    strategy = next;
                }
            }
        }
    }

    /// Returns the hedge delay for data in `range`. Rules have none: they need the newest rows, which only their scraper may have.
    pub(super) fn hedge(&self, range: TimeRange) -> Option<Duration> {
        self.engine
            .hedge(range)
            .filter(|_| self.query.completeness == Completeness::Warn)
    }

    /// Returns the scope of a call for `range`. Rules run one after the other, so that each would wait for an unreachable ingester again.
    pub(super) fn scope(&self, range: TimeRange) -> Scope {
        Scope {
            range,
            waits_for_unreachable: self.query.completeness == Completeness::Warn,
        }
    }

    async fn attempt(
        &self,
        plan: &Arc<Plan>,
        strategy: Strategy,
        with_running_digests: bool,
        begun: Instant,
    ) -> Result<Answer, Setback> {
        let (query, memory) = (self.query, self.engine.new_request());
        let Fetched {
            data,
            incomplete,
            sources,
            mut explanation,
        } = self
            .fetch(plan, strategy, with_running_digests, &memory)
            .await?;
        let fetching = begun.elapsed();
        // No later query will find what only lost disks had, so rules do not wait for it.
        let complete_series = match (
            incomplete.as_ref().filter(|i| !i.is_lost),
            query.completeness,
        ) {
            (None, _) | (_, Completeness::Warn) => None,
            (Some(incomplete), Completeness::Required) => {
                return Err(QueryError::Unavailable(incomplete.text.clone()).into());
            }
            (Some(incomplete), Completeness::Described) => Some(incomplete.complete_series(&data)),
        };
        let Evaluation {
            value,
            annotations,
            samples,
            costs,
        } = self.evaluate(plan, data, &memory).await?;
        explanation.parts = plan.parts.iter().cloned().zip(costs).collect();
        let is_complete = incomplete.is_none();
        let mut warnings = annotations.warnings(&query.text);
        warnings.extend(incomplete.map(|incomplete| incomplete.text));
        Ok(Answer {
            value,
            warnings,
            infos: annotations.infos(&query.text),
            costs: Costs {
                queued: self.queued,
                fetching,
                evaluating: begun.elapsed() - fetching,
                samples,
                steps: plan.steps,
            },
            memory,
            explanation: query.is_explained.then_some(explanation),
            complete_series,
            is_complete,
            sources,
        })
    }

    async fn fetch(
        &self,
        plan: &Plan,
        strategy: Strategy,
        with_running_digests: bool,
        memory: &Arc<RequestMemory>,
    ) -> Result<Fetched, Setback> {
        let Some(range) = range_of(plan) else {
            return Ok(Fetched::default());
        };
        let (engine, cluster) = (self.engine, &*self.engine.cluster()?);
        let fetch = Fetch::new(
            &plan.selections,
            self.deadline,
            engine.settings.max_samples,
            Arc::clone(memory),
            engine.threads,
        );
        let fetch = &Arc::new(fetch);
        let fetched = if strategy == Strategy::AllReplicas || engine.ingesters.are_local(cluster) {
            let ask = |node, ingester| Arc::clone(fetch).add_from(node, ingester);
            let answers = engine
                .ingesters
                .ask(cluster, self.scope(range), self.deadline, || None, ask)
                .await;
            answers.map_err(Interruption::Stop).map(|answers| {
                let damage = damage::warning(cluster, range, &answers);
                let incomplete = self.incomplete(cluster, plan, &answers, damage);
                Fetched::of(cluster, Strategy::AllReplicas, fetch, &answers, incomplete)
            })
        } else {
            let distribution = Distribution {
                ingesters: &engine.ingesters,
                needed: Needed {
                    cluster,
                    range,
                    now: engine.components.clock.now(),
                },
                fetch,
                text: &self.query.text,
                plan,
                strategy,
                with_running_digests,
                scope: self.scope(range),
                hedge: self.hedge(range),
                max_memory: engine.max_memory,
            };
            distribution.run().await.map(|distributed| {
                tracing::Span::current().record("groups", field::debug(&distributed.groups));
                let answers = &distributed.answers;
                let incomplete = self.incomplete(cluster, plan, answers, None);
                let mut fetched = Fetched::of(cluster, strategy, fetch, answers, incomplete);
                let cuts = distributed
                    .partials
                    .keys()
                    .filter_map(|cut| plan.cuts.get(*cut));
                fetched.explanation.cuts = cuts.map(promql::Cut::span).collect();
                fetched.explanation.groups = distributed.groups;
                fetched.data.partials = distributed.partials;
                fetched
            })
        };
        engine
            .metrics
            .fetched_samples
            .inc_by(fetch.n_fetched.load(Ordering::Relaxed));
        fetched.map_err(Setback::Interruption)
    }

    async fn evaluate(
        &self,
        plan: &Arc<Plan>,
        data: Data,
        memory: &Arc<RequestMemory>,
    ) -> Result<Evaluation, Setback> {
        let canceled = Canceled::default();
        let _guard = canceled.on_drop();
        let offload =
            self.engine
                .components
                .offload
                .unless(is_small(&self.query.text, plan, &data));
        let (plan, memory, permit) = (
            Arc::clone(plan),
            Arc::clone(memory),
            Arc::clone(&self.permit),
        );
        let work = offload.run(move || {
            let _permit = permit;
            evaluate(&plan, data, &canceled, &memory)
        });
        let evaluation = timeout_at(self.deadline, work).await;
        match evaluation.map_err(|_| QueryError::Timeout(EVALUATION))? {
            Err(error @ EvalError::Indivisible(_)) => Err(Setback::Interruption(
                Interruption::Fallback(Strategy::OneCopy, error.to_string()),
            )),
            evaluation => Ok(evaluation?),
        }
    }
}

/// Extends the selections that end in the past. Only later samples show whether another target continues the series of a removed one.
fn look_ahead(plan: &mut Plan, now: Timestamp) {
    // The end of a target is written more than a second after the first row of its successor.
    let settled = now - Millis::from_seconds(1);
    for Selection { range, .. } in &mut plan.selections {
        let end = (range.end() + MAX_END_DELAY).min(settled).max(range.end());
        *range = range.union(TimeRange::at(end));
    }
}

/// Returns the time range of the samples that `plan` needs, if it needs any.
pub(super) fn range_of(plan: &Plan) -> Option<TimeRange> {
    plan.selections
        .iter()
        .map(|s| s.range)
        .reduce(TimeRange::union)
}

impl Fetched {
    /// Takes the samples of `fetch`.
    fn of<T>(
        cluster: &Cluster,
        strategy: Strategy,
        fetch: &Fetch,
        answers: &Answers<T>,
        incomplete: Option<Incomplete>,
    ) -> Self {
        let work = std::mem::take(&mut *fetch.work.lock());
        let nodes = answers.answers.iter().map(|(node, _)| *node);
        let sources = nodes.filter(|node| work.get(node).is_none_or(|work| work.error.is_none()));
        let sources = sources.collect();
        let mut explanation = Explanation::of_answers(cluster, answers, work);
        explanation.strategy = strategy;
        explanation.gaps.retain(|_| incomplete.is_some());
        Self {
            data: Data {
                slices: fetch.take(),
                ..Data::default()
            },
            incomplete,
            sources,
            explanation,
        }
    }
}
