//! Decides whether the data that ingesters did not send matters to a query.
use std::collections::BTreeSet;

use cluster::Cluster;
use coverage::{ShardSet, ShardTimes};
use model::{Labels, TimeRange};
use promql::{Plan, source::Selection};

use super::{
    Completeness,
    evaluate::Data,
    execution::{Execution, range_of},
};
use crate::{
    completeness::{Missing, Needed},
    fanout::Answers,
};

/// What the fetched data lacks.
pub(super) struct Incomplete {
    /// The warning.
    pub(super) text: String,
    /// Whether only lost disks had the data.
    pub(super) is_lost: bool,
    /// The shards whose series may lack samples.
    shards: ShardSet,
}

impl Incomplete {
    /// Returns the series of `data` of which no sample is missing.
    pub(super) fn complete_series(&self, data: &Data) -> Vec<Labels> {
        let series = data.slices.iter().flat_map(merge::Slices::series);
        let (mut complete, mut doubtful) = (BTreeSet::new(), BTreeSet::new());
        for (group, labels) in series {
            if self.shards.contains(group.shard()) {
                doubtful.insert(labels);
            } else {
                complete.insert(labels);
            }
        }
        complete
            .difference(&doubtful)
            .map(|l| (*l).clone())
            .collect()
    }
}

impl Execution<'_> {
    /// Returns what `answers` lack for `plan`, if anything. `damage` is the warning for damaged data.
    pub(super) fn incomplete<T>(
        &self,
        cluster: &Cluster,
        plan: &Plan,
        answers: &Answers<T>,
        damage: Option<String>,
    ) -> Option<Incomplete> {
        let own = match answers.missing {
            Some(missing) if answers.is_outdated => Some((missing, ShardSet::ALL)),
            Some(_) => self.missing(cluster, &plan.selections, range_of(plan)?, answers),
            None => None,
        };
        let own = own.map(|(missing, shards)| Incomplete {
            text: answers.warning_for(missing),
            is_lost: missing.is_lost,
            shards,
        });
        let Some(other) = damage.or_else(|| self.missing_inputs(cluster, plan, answers)) else {
            return own;
        };
        Some(Incomplete {
            text: own.map_or(other.clone(), |own| format!("{}; {other}", own.text)),
            is_lost: false,
            shards: ShardSet::ALL,
        })
    }

    /// Returns the warning if a rule selects the results of recording rules that lack data. Their series are stored completely, but end.
    fn missing_inputs<T>(
        &self,
        cluster: &Cluster,
        plan: &Plan,
        answers: &Answers<T>,
    ) -> Option<String> {
        let n_ingesters = cluster.members_of(proto::v1::Role::Ingester).count();
        if self.query.completeness == Completeness::Warn || answers.coverages.len() == n_ingesters {
            return None;
        }
        let configuration = self.engine.configuration();
        let selected = plan.selections.iter().map(|s| &s.matchers[..]).collect();
        let inputs = configuration.recordings.inputs(selected).into_iter();
        let mut plans =
            inputs.filter_map(|input| promql::plan(&input.expr, plan.steps, &plan.options).ok());
        plans.find_map(|input| {
            let (missing, _) =
                self.missing(cluster, &input.selections, range_of(&input)?, answers)?;
            let text = || format!("a selected recording rule lacks data: {missing} are missing");
            (!missing.is_lost).then(text)
        })
    }

    /// Returns what is missing of `selections`, and in which shards.
    ///
    /// For a rule, an ingester that is gone counts as having answered a selection that its last catalog excludes. Other queries warn,
    /// since the catalog lacks the names of the last second.
    fn missing<T>(
        &self,
        cluster: &Cluster,
        selections: &[Selection],
        range: TimeRange,
        answers: &Answers<T>,
    ) -> Option<(Missing, ShardSet)> {
        let now = self.engine.components.clock.now();
        let gone = match self.query.completeness {
            Completeness::Warn => Vec::new(),
            _ => self.engine.ingesters.last_catalogs(cluster),
        };
        let (mut silent, mut lost) = (ShardTimes::new(), ShardTimes::new());
        for Selection { matchers, range } in selections {
            let mut coverages = answers.all_coverages();
            let excluded = gone
                .iter()
                .filter(|(_, last)| last.names.excludes(matchers));
            coverages.extend(excluded.map(|(node, last)| (*node, &*last.coverage)));
            let needed = Needed {
                cluster,
                range: *range,
                now,
            };
            let pairs = needed.missing_pairs(&coverages);
            (silent, lost) = (silent.union(&pairs.silent), lost.union(&pairs.lost));
        }
        let shards = silent.shards();
        Some((
            Missing::of(&coverage::Missing { silent, lost }, range)?,
            shards,
        ))
    }
}
