//! Fills the pairs with shards, so that each shard keeps a healthy owner where that is possible.
//!
//! Without such an owner, the handover of a shard would wait for every ingester that is down. So a shard moves only to a pair that has one
//! of its owners. If that pair is full, it passes other shards on in the same way, along the shortest chain that ends at a pair with room.
use std::collections::{BTreeMap, VecDeque};

use model::Shard;

use super::Pair;

/// The shards that had the same owners.
pub(super) struct Lot {
    /// Those that are still members, ascending.
    pub(super) owners: Vec<usize>,
    /// The healthy ones among them.
    pub(super) anchors: Vec<usize>,
    pub(super) shards: Vec<Shard>,
}

/// A pair while it is filled.
struct Bin {
    pair: Pair,
    room: usize,
    /// The number of shards from each lot.
    content: BTreeMap<usize, usize>,
}

/// One link of a chain: shards of a lot enter a bin.
#[derive(Clone, Copy)]
struct Step {
    lot: usize,
    /// The bin that they leave, if they are in one.
    from: Option<usize>,
    to: usize,
}

pub(super) struct Moves {
    bins: Vec<Bin>,
    lots: Vec<Lot>,
    /// The number of shards of each lot that are in no bin.
    n_homeless: Vec<usize>,
    bins_by_member: Vec<Vec<usize>>,
    /// Whether there are new members.
    is_growing: bool,
}

impl Moves {
    /// `sizes` must add up to the shards of all `lots`.
    pub(super) fn new(
        sizes: Vec<(Pair, usize)>,
        lots: Vec<Lot>,
        n_members: usize,
        is_growing: bool,
    ) -> Self {
        let mut bins_by_member = vec![Vec::new(); n_members];
        for (bin, (pair, _)) in sizes.iter().enumerate() {
            for member in pair {
                bins_by_member[*member].push(bin);
            }
        }
        let bin = |(pair, room)| Bin {
            pair,
            room,
            content: BTreeMap::new(),
        };
        Self {
            bins: sizes.into_iter().map(bin).collect(),
            n_homeless: lots.iter().map(|lot| lot.shards.len()).collect(),
            lots,
            bins_by_member,
            is_growing,
        }
    }

    /// Returns the new owners of each shard.
    pub(super) fn run(mut self) -> Vec<(Shard, Pair)> {
        for lot in 0..self.lots.len() {
            let owners = &self.lots[lot].owners;
            let home = self
                .bins_of(owners)
                .find(|bin| self.bins[*bin].pair.iter().all(|one| owners.contains(one)));
            if let Some(to) = home {
                self.shift(&[Step {
                    lot,
                    from: None,
                    to,
                }]);
            }
        }
        while let Some(chain) = self.shortest_chain() {
            self.shift(&chain);
        }
        self.place_the_rest();

        let mut placed = Vec::new();
        for bin in self.bins {
            for (lot, n_shards) in bin.content {
                let shards = &mut self.lots[lot].shards;
                placed.extend(
                    shards
                        .drain(shards.len() - n_shards..)
                        .map(|shard| (shard, bin.pair)),
                );
            }
        }
        placed
    }

    fn bins_of(&self, members: &[usize]) -> impl Iterator<Item = usize> {
        members
            .iter()
            .flat_map(|member| &self.bins_by_member[*member])
            .copied()
    }

    /// Returns the steps that bring homeless shards into a bin, the last one first.
    fn shortest_chain(&self) -> Option<Vec<Step>> {
        let mut entered_by: Vec<Option<Step>> = vec![None; self.bins.len()];
        let mut homeless = (0..self.lots.len())
            .filter(|lot| self.n_homeless[*lot] > 0)
            .map(|lot| (lot, None));
        let mut displaced = VecDeque::new();
        while let Some((lot, from)) = homeless.next().or_else(|| displaced.pop_front()) {
            for to in self.bins_of(&self.lots[lot].anchors) {
                if entered_by[to].is_some() {
                    continue;
                }
                entered_by[to] = Some(Step { lot, from, to });
                if self.bins[to].room > 0 {
                    let chain =
                        std::iter::successors(entered_by[to], |step| entered_by[step.from?]);
                    return Some(chain.collect());
                }
                displaced.extend(self.bins[to].content.keys().map(|lot| (*lot, Some(to))));
            }
        }
        None
    }

    /// Moves as many shards along `chain` as all of its steps allow.
    fn shift(&mut self, chain: &[Step]) {
        let available = |step: &Step| {
            step.from.map_or(self.n_homeless[step.lot], |from| {
                self.bins[from].content[&step.lot]
            })
        };
        let n_shards = chain
            .iter()
            .map(available)
            .fold(self.bins[chain[0].to].room, usize::min);
        if n_shards == 0 {
            return;
        }

        self.bins[chain[0].to].room -= n_shards;
        for step in chain {
            *self.bins[step.to].content.entry(step.lot).or_default() += n_shards;
            if let Some(from) = step.from {
                let content = &mut self.bins[from].content;
                content.entry(step.lot).and_modify(|n| *n -= n_shards);
                content.retain(|_, n| *n > 0);
            } else {
                self.n_homeless[step.lot] -= n_shards;
            }
        }
    }

    /// Places the shards for which no chain is left. They change both owners only to fill new members, or if they have no healthy one.
    fn place_the_rest(&mut self) {
        for lot in 0..self.lots.len() {
            if self.n_homeless[lot] == 0 {
                continue;
            }
            let mut bins = Vec::from_iter(self.bins_of(&self.lots[lot].anchors));
            if self.is_growing || bins.is_empty() {
                bins = Vec::from_iter(0..self.bins.len());
            } else {
                for bin in &bins {
                    self.bins[*bin].room = self.n_homeless[lot].div_ceil(bins.len());
                }
            }
            for to in bins {
                self.shift(&[Step {
                    lot,
                    from: None,
                    to,
                }]);
            }
        }
    }
}
