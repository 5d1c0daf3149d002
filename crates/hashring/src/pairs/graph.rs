//! Chooses the pairs of members that share shards, and the number of shards of each pair.
use std::{cmp::Reverse, collections::BTreeSet};

use model::{N_SHARDS, Shard};

use super::{N_NEIGHBOURS, Pair};
use crate::{Member, Topology, ring::Ring, share::shares};

/// After this many rounds of fitting, members are within about a percent of their shares.
const N_FITTING_ROUNDS: usize = 40;

/// The neighbours of each member.
pub(super) struct Graph<'t> {
    members: &'t [Member],
    has_zones: bool,
    shares: Vec<usize>,
    neighbours: Vec<BTreeSet<usize>>,
}

impl<'t> Graph<'t> {
    /// Returns a graph without pairs.
    pub(super) fn new(topology: &'t Topology) -> Self {
        let members = topology.members();
        Self {
            members,
            has_zones: members.iter().any(|member| member.zone != members[0].zone),
            shares: shares(topology),
            neighbours: vec![BTreeSet::new(); members.len()],
        }
    }

    /// Returns true if two members may own the same shard.
    pub(super) fn allows(&self, [a, b]: Pair) -> bool {
        a != b && (!self.has_zones || self.members[a].zone != self.members[b].zone)
    }

    /// Adds those of `pairs` for which both members have room, beginning with those that have most shards.
    pub(super) fn keep_largest(&mut self, mut pairs: Vec<(Pair, usize)>) {
        pairs.sort_by_key(|(_, n_shards)| Reverse(*n_shards));
        for ([a, b], _) in pairs {
            if self.room(a) > 0 && self.room(b) > 0 {
                self.link(a, b);
            }
        }
    }

    /// Gives all members their neighbours. Those without any join one after the other, or else they would only pair with each other.
    pub(super) fn complete(&mut self) {
        let ring = Ring::new(self.members);
        let mut has_joined = Vec::from_iter(self.neighbours.iter().map(|own| !own.is_empty()));
        let all = 0..self.members.len();
        let new = Vec::from_iter(all.clone().filter(|member| !has_joined[*member]));
        for member in new.into_iter().chain(all) {
            has_joined[member] = true;
            if self.room(member) == 0 {
                continue;
            }
            let preferred = ring.candidates(Shard(self.members[member].node.0 as u16), 0);
            let preferred = Vec::from_iter(preferred.filter(|other| has_joined[*other]));
            while self.room(member) > 0 && self.add_neighbour(member, &preferred) {}
        }
    }

    /// Gives `member` one of `preferred` that has room, or else takes one from a member that has clearly more. Returns false if there is none.
    fn add_neighbour(&mut self, member: usize, preferred: &[usize]) -> bool {
        let fits = |other: &usize| {
            self.allows([member, *other]) && !self.neighbours[member].contains(other)
        };
        let mut candidates = preferred.iter().copied().filter(fits);
        let emptiest = candidates
            .clone()
            .min_by_key(|other| Reverse(self.room(*other)));
        if let Some(other) = emptiest.filter(|other| self.room(*other) > 0) {
            self.link(member, other);
            return true;
        }

        let can_spare = |donor: &usize| self.room(*donor) + 2 <= self.room(member);
        let taken = candidates.find_map(|other| {
            let donors = preferred
                .iter()
                .copied()
                .filter(|donor| self.neighbours[other].contains(donor));
            Some((other, donors.rev().find(can_spare)?))
        });
        let Some((other, donor)) = taken else {
            return false;
        };
        self.neighbours[donor].remove(&other);
        self.neighbours[other].remove(&donor);
        self.link(member, other);
        true
    }

    /// Returns how many more neighbours `member` should have. Their number follows its share, so that all pairs have about the same size.
    fn room(&self, member: usize) -> usize {
        let wanted =
            (N_NEIGHBOURS * self.shares[member] * self.members.len() + N_SHARDS / 2) / N_SHARDS;
        wanted.max(2).saturating_sub(self.neighbours[member].len())
    }

    fn link(&mut self, a: usize, b: usize) {
        self.neighbours[a].insert(b);
        self.neighbours[b].insert(a);
    }

    /// Returns the number of shards of each pair with which all members get their shares, by iterative proportional fitting.
    pub(super) fn sizes(&self) -> Vec<(Pair, usize)> {
        // The weight of a pair is the product of the factors of its members.
        let mut factors = vec![1.0; self.members.len()];
        for _ in 0..N_FITTING_ROUNDS {
            for (member, own) in self.neighbours.iter().enumerate() {
                let of_neighbours: f64 = own.iter().map(|other| factors[*other]).sum();
                factors[member] = self.shares[member] as f64 / of_neighbours;
            }
        }

        let pairs = self
            .neighbours
            .iter()
            .enumerate()
            .flat_map(|(a, own)| own.range(a..).map(move |b| [a, *b]));
        let weight = |[a, b]: Pair| factors[a] * factors[b];
        let total: f64 = pairs.clone().map(weight).sum();
        let (mut so_far, mut end) = (0.0, 0);
        let sized = pairs.map(|pair| {
            so_far += weight(pair);
            let start = std::mem::replace(
                &mut end,
                (so_far / total * N_SHARDS as f64).round() as usize,
            );
            (pair, end - start)
        });
        sized.collect()
    }
}
