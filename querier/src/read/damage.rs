//! Warns of damaged data that no replica has intact.
use cluster::Cluster;
use coverage::ShardSet;
use model::{Damage, NodeId, TimeRange};

use super::{Answers, completeness::Needed};

/// The maximum number of damaged items that a warning names.
const MAX_NAMED: usize = 3;

/// Returns the warning for the damage that the ingesters of `answers` found in `range`; `None` if replicas have all of the data.
pub(crate) fn warning(
    cluster: &Cluster,
    range: TimeRange,
    answers: &Answers<Vec<Damage>>,
) -> Option<String> {
    let damage = &answers.answers;
    let mut missing = Vec::new();
    for (node, damaged) in damage {
        let member = cluster.members.iter().find(|m| m.node == node.0);
        let name = member.map_or_else(|| node.0.to_string(), |member| member.id.clone());
        let lost = damaged
            .iter()
            .filter(|lost| !has_other(cluster, range, answers, lost));
        missing.extend(lost.map(|lost| format!("{name}: {}", lost.text)));
    }
    let n = missing.len();
    missing.truncate(MAX_NAMED);
    let shown = missing.join("; ");
    match n {
        0 => None,
        n if n > MAX_NAMED => Some(format!(
            "damaged data is missing: {shown}; and {} more",
            n - MAX_NAMED
        )),
        _ => Some(format!("damaged data is missing: {shown}")),
    }
}

/// Returns true if other ingesters that answered have the `lost` data intact.
fn has_other(
    cluster: &Cluster,
    range: TimeRange,
    answers: &Answers<Vec<Damage>>,
    lost: &Damage,
) -> bool {
    let is_same = |other: &Damage| match (lost.group, other.group) {
        (Some(lost), Some(other)) => lost == other,
        // If the group is unknown, any damage may concern the same data.
        _ => true,
    };
    let is_intact = |node: NodeId| {
        let answer = answers.answers.iter().find(|(n, _)| *n == node);
        answer.is_some_and(|(_, damaged)| !damaged.iter().any(is_same))
    };
    let answered = answers.coverages.iter().map(|(node, c)| (*node, &**c));
    let intact: Vec<_> = answered.filter(|(node, _)| is_intact(*node)).collect();
    let shards = lost
        .group
        .map_or(ShardSet::ALL, |group| group.shard().into());
    let needed = Needed {
        cluster,
        range,
        now: range.end(),
    };
    needed.is_complete_for(&shards, &intact)
}

#[cfg(test)]
mod tests {
    use model::{GroupKey, Shard};

    use super::*;
    use crate::testing::{answers_of, cluster_of, range};

    fn lost(group: Option<GroupKey>) -> Damage {
        Damage {
            group,
            text: "read a block".to_owned(),
        }
    }

    #[test]
    fn data_that_a_replica_has_intact_is_not_missing() {
        let cluster = cluster_of(&[1, 2, 3]);
        let group = GroupKey((7 << 48) | 1);
        // Ingester 3 stores other shards.
        let shards = |node: u32| match node {
            3 => ShardSet::ALL.difference(&Shard(7).into()),
            _ => Shard(7).into(),
        };
        let warned = |damage: Vec<Vec<Damage>>| {
            let damage = (1..).zip(damage).map(|(node, d)| (node, shards(node), d));
            warning(&cluster, range(0, 9), &answers_of(damage))
        };
        let text = |nodes: &[u32]| {
            let named = nodes.iter().map(|node| format!("{node}: read a block"));
            let named: Vec<String> = named.collect();
            Some(format!("damaged data is missing: {}", named.join("; ")))
        };
        assert_eq!(warned(vec![vec![lost(Some(group))], vec![], vec![]]), None);
        let other = lost(Some(GroupKey(group.0 + 1)));
        assert_eq!(
            warned(vec![vec![lost(Some(group))], vec![other], vec![]]),
            None
        );
        assert_eq!(
            warned(vec![
                vec![lost(Some(group))],
                vec![lost(Some(group))],
                vec![]
            ]),
            text(&[1, 2])
        );
        assert_eq!(
            warned(vec![vec![lost(Some(group))], vec![], vec![lost(None)]]),
            text(&[3])
        );
        assert_eq!(warned(vec![vec![lost(Some(group))]]), text(&[1]));
    }
}
