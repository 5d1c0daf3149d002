//! Lets new leaves continue those that they replace. Otherwise each new pod would be a rise from nothing, and each old one a fall.
use std::collections::BTreeMap;

use foldhash::{HashMap, HashSet};

use crate::{
    dimension::Dimension,
    table::{Amount, Leaf},
};

/// Moves the amounts of vanished leaves to the new leaves that differ from them only in the labels of their pods.
pub(crate) fn hand_over(leaves: &mut [Leaf], dimensions: &[Dimension]) {
    let with = |is_wanted: fn(&Leaf) -> bool| {
        Vec::from_iter((0..leaves.len()).filter(|leaf| is_wanted(&leaves[*leaf])))
    };
    let sides = [
        with(|leaf| leaf.is_gone && (leaf.before.weight != 0.0 || leaf.after.weight != 0.0)),
        with(|leaf| leaf.is_new && !leaf.is_gone),
    ];
    // The label that names the pods has the most values among those that the new leaves have brought.
    let new_values = |dimension: &Dimension| {
        HashSet::from_iter(
            sides[1]
                .iter()
                .map(|leaf| dimension.of(*leaf))
                .filter(|value| dimension.is_new[*value]),
        )
        .len()
    };
    let is_target = |dimension: &Dimension| ["pod", "instance"].contains(&dimension.name.as_str());
    let renewed = dimensions
        .iter()
        .filter(|dimension| new_values(dimension) > 0);
    let Some(identity) =
        renewed.max_by_key(|dimension| (is_target(dimension), new_values(dimension)))
    else {
        return;
    };
    let follows_identity = |dimension: &Dimension| {
        let mut seen = HashMap::default();
        (0..leaves.len()).all(|leaf| {
            *seen.entry(identity.of(leaf)).or_insert(dimension.of(leaf)) == dimension.of(leaf)
        })
    };
    let is_workload = |dimension: &Dimension| {
        ["job", "namespace", "container"].contains(&dimension.name.as_str())
    };
    let lasting = Vec::from_iter(
        dimensions
            .iter()
            .filter(|dimension| is_workload(dimension) || !follows_identity(dimension)),
    );
    let surviving = HashSet::from_iter(
        with(|leaf| !leaf.is_gone)
            .into_iter()
            .map(|leaf| identity.of(leaf)),
    );
    let mut successions: BTreeMap<Vec<usize>, [Vec<usize>; 2]> = BTreeMap::new();
    for (side, leaf) in (0..2).flat_map(|side| sides[side].iter().map(move |leaf| (side, *leaf))) {
        let pod = identity.of(leaf);
        if [!surviving.contains(&pod), identity.is_new[pod]][side] {
            successions
                .entry(lasting.iter().map(|dimension| dimension.of(leaf)).collect())
                .or_default()[side]
                .push(leaf);
        }
    }
    for [old, new] in successions.into_values() {
        // Each new leaf replaces one average old leaf. If their numbers differ, the workload was scaled.
        let portion = 1.0 / old.len().max(new.len()) as f64;
        let before = old.iter().map(|leaf| leaves[*leaf].before).sum::<Amount>() * portion;
        let after = old.iter().map(|leaf| leaves[*leaf].after).sum::<Amount>() * portion;
        let kept = 1.0 - portion * new.len() as f64;
        for leaf in old {
            leaves[leaf].before = leaves[leaf].before * kept;
            leaves[leaf].after = leaves[leaf].after * kept;
        }
        for leaf in new {
            leaves[leaf].before = leaves[leaf].before + before;
            leaves[leaf].after = leaves[leaf].after + after;
        }
    }
}
