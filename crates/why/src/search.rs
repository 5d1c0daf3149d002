//! Searches for the fewest sets of labels that have most of the change.
mod effect;
mod mix;

use self::effect::{Effect, TINY};
use crate::{
    change::{SIGNIFICANT_AMONG_MANY, noise},
    dimension::Dimension,
    table::{Amount, Leaf, Table},
};

/// The most labels of one cause.
const MAX_PAIRS: usize = 3;
/// The number of sets of each size to which the search adds another label.
const BEAM: usize = 16;
/// Each label of a set costs a tenth of its surprise, and at most this much. So a label that rules out a tenth of the size pays for itself.
const LABEL_COST: f64 = 0.1;
/// The smallest share of the change that is named.
const MIN_SHARE: f64 = 0.2;
/// The same without the leaves that an earlier cause has taken.
const MIN_OWN_SHARE: f64 = MIN_SHARE / 2.0;
/// The share of the change that all causes must have together.
const MIN_EXPLAINED: f64 = 0.5;
const MAX_CAUSES: usize = 5;

/// A label and a value, as indexes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pair {
    pub(crate) dimension: usize,
    pub(crate) value: usize,
}

/// A cause, as indexes.
pub(crate) struct Finding {
    pub(crate) pairs: Vec<Pair>,
    /// All leaves with these labels.
    pub(crate) leaves: Vec<usize>,
    /// A leaf of two causes counts for the one that was found first.
    pub(crate) share: f64,
    pub(crate) is_mix: bool,
}

struct Search<'a> {
    table: &'a Table,
    dimensions: &'a [Dimension],
    effects: Vec<Effect>,
    /// The indexes of all leaves.
    all: Vec<usize>,
    before: f64,
    total_change: f64,
}

/// Returns the causes, and [`crate::LabelRank::share`] of each dimension. Of `dimensions` that say the same, the first one wins.
pub(crate) fn run(
    table: &Table,
    dimensions: &[Dimension],
    leaves: &mut [Leaf],
) -> (Vec<Finding>, Vec<f64>) {
    let before: f64 = leaves.iter().map(|leaf| leaf.before.value).sum();
    let total_change = leaves.iter().map(|leaf| leaf.after.value).sum::<f64>() - before;
    if !total_change.is_normal() {
        return (Vec::new(), vec![0.0; dimensions.len()]);
    }
    let mut found = Vec::from_iter(
        table
            .is_ratio
            .then(|| mix::take(table, dimensions, leaves, total_change))
            .flatten(),
    );
    let search = Search {
        table,
        dimensions,
        effects: Effect::of(leaves, table.is_ratio, total_change),
        all: (0..leaves.len()).collect(),
        before,
        total_change,
    };
    found.extend(search.causes());
    if found.iter().map(|finding| finding.share).sum::<f64>() < MIN_EXPLAINED {
        found = Vec::from_iter(search.replacement());
    }
    found.sort_by(|a, b| b.share.total_cmp(&a.share));
    let mut ranks = search.ranks();
    for finding in &found {
        if let [pair] = finding.pairs[..] {
            ranks[pair.dimension] = ranks[pair.dimension].max(finding.share.min(1.0));
        }
    }
    (found, ranks)
}

impl Search<'_> {
    fn has(&self, leaf: usize, pairs: &[Pair]) -> bool {
        pairs
            .iter()
            .all(|pair| self.dimensions[pair.dimension].of(leaf) == pair.value)
    }

    fn select(&self, leaves: &[usize], pairs: &[Pair]) -> Vec<usize> {
        leaves
            .iter()
            .copied()
            .filter(|leaf| self.has(*leaf, pairs))
            .collect()
    }

    fn effect(&self, leaves: &[usize], pairs: &[Pair]) -> Effect {
        leaves
            .iter()
            .filter(|leaf| self.has(**leaf, pairs))
            .map(|leaf| self.effects[*leaf])
            .sum()
    }

    fn by_value(&self, leaves: &[usize], dimension: &Dimension) -> Vec<Effect> {
        let mut sums = vec![Effect::default(); dimension.values.len()];
        for &leaf in leaves {
            let sum = &mut sums[dimension.of(leaf)];
            *sum = *sum + self.effects[leaf];
        }
        sums
    }

    /// Returns each label and value of `leaves` that has enough of the change to be named.
    fn candidates(&self, leaves: &[usize]) -> impl Iterator<Item = (Pair, Effect)> {
        self.dimensions
            .iter()
            .enumerate()
            .flat_map(move |(dimension, one)| {
                // That an info metric is lacking says nothing about a target.
                let values = self
                    .by_value(leaves, one)
                    .into_iter()
                    .enumerate()
                    .skip(usize::from(one.info.is_some()));
                values
                    .filter(|(_, effect)| effect.change >= MIN_OWN_SHARE)
                    .map(move |(value, effect)| (Pair { dimension, value }, effect))
            })
    }

    /// Picks label sets greedily, each among the leaves that no earlier set matches. Then discards the sets that do not stand out from the remaining leaves.
    fn causes(&self) -> Vec<Finding> {
        let mut left = self.all.clone();
        let mut taken: Vec<(Finding, Effect)> = Vec::new();
        while taken.len() < MAX_CAUSES
            && self.effect(&left, &[]).change >= MIN_OWN_SHARE
            && let Some(best) = self.best(&left)
        {
            let pairs = self.widened(&left, best);
            if self.effect(&self.all, &pairs).change < MIN_SHARE {
                break;
            }
            // A wider set replaces the narrower ones that it contains.
            let contained = taken.extract_if(.., |(earlier, _)| {
                earlier.leaves.iter().all(|leaf| self.has(*leaf, &pairs))
            });
            let effect = self.effect(&left, &pairs) + contained.map(|(_, effect)| effect).sum();
            left.retain(|leaf| !self.has(*leaf, &pairs));
            taken.push((
                Finding {
                    leaves: self.select(&self.all, &pairs),
                    pairs,
                    share: effect.change,
                    is_mix: false,
                },
                effect,
            ));
        }
        let mut rest = self.effect(&left, &[]);
        while let Some(index) = taken.iter().rposition(|(finding, effect)| {
            !effect.stands_out_from(rest) || !self.exceeds_noise(finding, *effect, rest)
        }) {
            rest = rest + taken.remove(index).1;
        }
        taken.into_iter().map(|(finding, _)| finding).collect()
    }

    /// Returns the most surprising set among `leaves`, by a beam search.
    fn best(&self, leaves: &[usize]) -> Option<Vec<Pair>> {
        let mut whole = self.effect(leaves, &[]);
        // If some leaves have moved the other way, a small part of the cause would seem to have all of the change.
        whole.change = self
            .candidates(leaves)
            .map(|(_, effect)| effect.change)
            .fold(whole.change, f64::max);
        let mut best: (f64, Vec<Pair>) = (TINY, Vec::new());
        let mut beam = vec![best.clone()];
        for n_pairs in 1..=MAX_PAIRS {
            let mut next = Vec::new();
            for (_, parent) in &beam {
                let name = |pair: &Pair| &self.dimensions[pair.dimension].name;
                for (pair, effect) in self.candidates(&self.select(leaves, parent)) {
                    if parent.iter().all(|other| name(other) != name(&pair)) {
                        let mut pairs = [&parent[..], &[pair]].concat();
                        pairs.sort();
                        // Of sets with the same leaves, one without an absent label reads better.
                        let n_absent = pairs.iter().filter(|pair| pair.value == 0).count();
                        let length = n_pairs as f64 + n_absent as f64 / 2.0;
                        let surprise = effect.surprise(whole);
                        next.push((surprise - LABEL_COST * surprise.min(1.0) * length, pairs));
                    }
                }
            }
            next.sort_by(|a, b| b.0.total_cmp(&a.0).then_with(|| a.1.cmp(&b.1)));
            // Sets with the same leaves have the same score.
            next.dedup_by_key(|(score, _)| *score);
            next.truncate(BEAM);
            if let Some(first) = next.first().filter(|first| first.0 > best.0) {
                best = first.clone();
            }
            beam = next;
        }
        Some(best.1).filter(|pairs| !pairs.is_empty())
    }

    /// Drops each label whose other values have changed alike. If all routes of a version fail, its busiest route is not the cause.
    fn widened(&self, leaves: &[usize], mut pairs: Vec<Pair>) -> Vec<Pair> {
        while pairs.len() > 1 {
            let own = self.effect(leaves, &pairs);
            let without = |index: usize| {
                let wider = [&pairs[..index], &pairs[index + 1..]].concat();
                (self.effect(leaves, &wider) - own, wider)
            };
            match (0..pairs.len())
                .map(without)
                .max_by(|a, b| own.likeness(a.0).total_cmp(&own.likeness(b.0)))
            {
                Some((siblings, wider)) if !own.stands_out_from(siblings) => pairs = wider,
                _ => break,
            }
        }
        pairs
    }

    /// Returns true if the lead of `finding` over the `rest` is far beyond the leads that its leaves had in the baseline.
    fn exceeds_noise(&self, finding: &Finding, own: Effect, rest: Effect) -> bool {
        let lead = |(part, total): (&Amount, &Amount)| {
            let excess = |sum: &Amount| match (total.weight == 0.0, self.table.is_ratio) {
                (true, _) => f64::NAN,
                (false, true) => (sum.value - self.before * sum.weight) / total.weight,
                (false, false) => sum.value,
            };
            excess(part) - own.usual * excess(total)
        };
        let usual = Vec::from_iter(
            self.table
                .sums(&finding.leaves)
                .iter()
                .zip(&self.table.totals)
                .take(self.table.n_before)
                .map(lead),
        );
        let share = own.change * (1.0 - own.likeness(rest).max(0.0)) * (1.0 - own.usual).max(TINY);
        share * self.total_change.abs() >= SIGNIFICANT_AMONG_MANY * noise(&usual)
    }

    /// Returns the new value that nearly all leaves have after a complete rollout, when nothing is left to compare them with.
    fn replacement(&self) -> Option<Finding> {
        let is_everywhere = |(pair, effect): &(Pair, Effect)| {
            self.dimensions[pair.dimension].is_new[pair.value]
                && effect.size.min(effect.change) > 0.95
        };
        let (pair, effect) = self.candidates(&self.all).find(is_everywhere)?;
        let totals = self.table.curve(&self.table.totals[..self.table.n_before]);
        (self.total_change.abs() >= SIGNIFICANT_AMONG_MANY * noise(&totals)).then(|| Finding {
            pairs: vec![pair],
            leaves: self.select(&self.all, &[pair]),
            share: effect.change,
            is_mix: false,
        })
    }

    /// Returns for each label the share of the change that would be gone if its worst values had changed like the others.
    /// A label gets less if these values include more unchanged leaves than those of the sharpest label.
    fn ranks(&self) -> Vec<f64> {
        let whole = self.effect(&self.all, &[]);
        let judge = |dimension: &Dimension| {
            let values = self.by_value(&self.all, dimension).into_iter();
            let worst: Effect = values
                .filter(|effect| effect.change > whole.change * effect.size)
                .sum();
            let share = worst.change * (1.0 - worst.likeness(whole - worst).max(0.0));
            if share > TINY {
                (share.min(1.0), worst.surprise(whole))
            } else {
                (0.0, 0.0)
            }
        };
        let all = Vec::from_iter(self.dimensions.iter().map(judge));
        let sharpest = all
            .iter()
            .map(|(_, surprise)| *surprise)
            .fold(TINY, f64::max);
        all.into_iter()
            .map(|(share, surprise)| share * surprise / sharpest)
            .collect()
    }
}
