//! Decides whether the data that ingesters did not send matters to some selections.
use std::{collections::BTreeSet, sync::Arc};

use cluster::Cluster;
use coverage::{ShardSet, ShardTimes};
use model::{Labels, Millis, NodeId, Timestamp};
use promql::source::Selection;
use proto::v1;

use super::{
    Answers, Data, UnreadArchive,
    archive::FromArchive,
    completeness::{Missing, Needed},
    fanout::LastCatalog,
    range_of,
};

/// What the ingesters that answered a read have.
pub(crate) struct Gaps {
    pub(super) cluster: Arc<Cluster>,
    pub(super) answers: Answers<()>,
    /// The warning for corrupt data that no replica has intact.
    pub(super) damage: Option<String>,
    /// `None` if the archive was not needed.
    pub(super) archive: Option<FromArchive>,
    /// The ingesters that are gone. Each counts as having answered a selection that its last catalog excludes.
    pub(super) catalogs: Vec<(NodeId, LastCatalog)>,
    pub(super) now: Timestamp,
}

/// What the data of a read lacks.
pub(crate) struct Incomplete {
    /// The warning.
    pub(crate) text: String,
    /// Whether only lost disks had the data.
    pub(crate) is_lost: bool,
    /// The shards whose series may lack samples.
    shards: ShardSet,
}

impl Incomplete {
    /// Returns the series of `data` of which no sample is missing.
    pub(crate) fn complete_series(&self, data: &Data) -> Vec<Labels> {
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

impl Gaps {
    /// Returns what is missing of `selections` because the archive cannot be read.
    pub(crate) fn unread_archive(&self, selections: &[Selection]) -> Option<UnreadArchive> {
        self.archive.as_ref()?.unread(range_of(selections)?)
    }

    /// Returns what is missing of `selections`, if anything.
    ///
    /// `inputs` returns the selections of the recording rules whose results they select. Those results are stored completely, but end
    /// while the rules lack data.
    pub(crate) fn of(
        &self,
        selections: &[Selection],
        inputs: impl FnOnce() -> Vec<Vec<Selection>>,
    ) -> Option<Incomplete> {
        let of_disks = self.of_disks(selections, inputs);
        let archive = self.archive.as_ref().zip(range_of(selections));
        let Some((text, archive)) =
            archive.and_then(|(one, range)| Some((one.warning(range)?, one)))
        else {
            return of_disks;
        };
        let is_lost = !archive.is_awaited;
        Some(match of_disks {
            Some(other) => Incomplete {
                text: format!("{}; {text}", other.text),
                is_lost: is_lost && other.is_lost,
                shards: if is_lost { other.shards } else { ShardSet::ALL },
            },
            None => Incomplete {
                text,
                is_lost,
                shards: ShardSet::ALL,
            },
        })
    }

    fn of_disks(
        &self,
        selections: &[Selection],
        inputs: impl FnOnce() -> Vec<Vec<Selection>>,
    ) -> Option<Incomplete> {
        let own = match self.answers.missing {
            Some(missing) if self.answers.is_outdated => Some((missing, ShardSet::ALL)),
            Some(_) => self.missing(selections),
            None => None,
        };
        let own = own.map(|(missing, shards)| Incomplete {
            text: self.answers.warning_for(missing),
            is_lost: missing.is_lost,
            shards,
        });
        let n_ingesters = self.cluster.members_of(v1::Role::Ingester).count();
        let of_inputs = || {
            let inputs = (self.answers.coverages.len() < n_ingesters).then(inputs)?;
            let mut all = inputs.iter().filter_map(|input| self.missing(input));
            let (missing, _) = all.find(|(missing, _)| !missing.is_lost)?;
            Some(format!(
                "a selected recording rule lacks data: {missing} are missing"
            ))
        };
        let Some(other) = self.damage.clone().or_else(of_inputs) else {
            return own;
        };
        Some(Incomplete {
            text: own.map_or(other.clone(), |own| format!("{}; {other}", own.text)),
            is_lost: false,
            shards: ShardSet::ALL,
        })
    }

    /// Returns what is missing of `selections`, and in which shards.
    fn missing(&self, selections: &[Selection]) -> Option<(Missing, ShardSet)> {
        let (mut silent, mut lost) = (ShardTimes::new(), ShardTimes::new());
        for Selection {
            matchers, range, ..
        } in selections
        {
            let mut coverages = self.answers.all_coverages();
            let excluded = (self.catalogs.iter()).filter(|(_, last)| last.names.excludes(matchers));
            coverages.extend(excluded.map(|(node, last)| (*node, &*last.coverage)));
            let needed = Needed {
                cluster: &self.cluster,
                range: *range,
                now: self.now,
            };
            let mut pairs = needed.missing_pairs(&coverages);
            if let Some(FromArchive {
                report,
                failure: None,
                ..
            }) = &self.archive
            {
                let time = range.start()..range.end() + Millis::new(1);
                pairs.lost = pairs
                    .lost
                    .within(time)
                    .difference(&report.complete.union(&report.lacking));
            }
            (silent, lost) = (silent.union(&pairs.silent), lost.union(&pairs.lost));
        }
        let shards = silent.shards();
        let missing = Missing::of(&coverage::Missing { silent, lost }, range_of(selections)?)?;
        Some((missing, shards))
    }
}
