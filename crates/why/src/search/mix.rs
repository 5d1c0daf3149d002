//! Finds a shift of traffic: a ratio changes although no leaf does, because leaves with another ratio gain or lose weight.
use super::{Finding, MIN_EXPLAINED, Pair, effect::TINY};
use crate::{
    change::{SIGNIFICANT_AMONG_MANY, noise},
    dimension::Dimension,
    table::{Amount, Leaf, Table},
};

/// Returns the value of a label whose change of weight explains most of `total_change`.
/// The baseline of `leaves` then has the new mix, so that only the rest of the change is left in them.
pub(super) fn take(
    table: &Table,
    dimensions: &[Dimension],
    leaves: &mut [Leaf],
    total_change: f64,
) -> Option<Finding> {
    let old_ratio: f64 = leaves.iter().map(|leaf| leaf.before.value).sum();
    let mut shifts = Vec::new();
    for (index, dimension) in dimensions.iter().enumerate() {
        let mut sums = vec![(Amount::default(), 0.0); dimension.values.len()];
        for (leaf, one) in leaves.iter().enumerate() {
            let (before, weight) = &mut sums[dimension.of(leaf)];
            *before = *before + one.before;
            *weight += one.after.weight;
        }
        for (value, (before, weight)) in sums.into_iter().enumerate().skip(1) {
            let difference =
                before.value / before.weight - (old_ratio - before.value) / (1.0 - before.weight);
            let share = (weight - before.weight) * difference / total_change;
            if (TINY..1.0 - TINY).contains(&before.weight)
                && !dimension.is_new[value]
                && (share - 1.0).abs() <= 1.0 - MIN_EXPLAINED
            {
                shifts.push((
                    Pair {
                        dimension: index,
                        value,
                    },
                    share,
                    before.weight,
                    weight,
                    difference,
                ));
            }
        }
    }
    // The two values of a label describe one shift from both sides. The one with the higher ratio names it.
    let misfit = |share: f64| ((share - 1.0).abs() * 10.0) as u32;
    let (pair, share, before, after, _) =
        shifts
            .into_iter()
            .min_by_key(|&(pair, share, .., difference)| {
                (misfit(share), pair.dimension, difference < 0.0)
            })?;
    let has_value = |leaf: usize| dimensions[pair.dimension].of(leaf) == pair.value;
    let members = Vec::from_iter((0..leaves.len()).filter(|leaf| has_value(*leaf)));
    if (after - before).abs()
        < SIGNIFICANT_AMONG_MANY * noise(&table.weights(&members)[..table.n_before])
    {
        return None;
    }
    for (leaf, one) in leaves.iter_mut().enumerate() {
        one.before = one.before
            * if has_value(leaf) {
                after / before
            } else {
                (1.0 - after) / (1.0 - before)
            };
    }
    Some(Finding {
        pairs: vec![pair],
        leaves: members,
        share,
        is_mix: true,
    })
}
