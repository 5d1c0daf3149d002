//! Computes a shard map from the members and the previous map.
//!
//! In this order: owners keep what they may keep; new members take over their share from members that own more than
//! theirs, beginning with the pairs whose ring prefers them; vacant pairs go to the first candidate on their ring
//! that has capacity. A pair is a shard at a rank.
use model::{N_SHARDS, NodeId, Shard};

use crate::{Health, ShardMap, Topology, ring::Ring, share::shares};

/// Returns the map for `topology` that differs least from `previous`.
///
/// The function is idempotent. Each shard has [`Topology::n_replicas`] distinct owners, in different zones if there are
/// enough of them.
pub fn place(topology: &Topology, previous: &ShardMap) -> ShardMap {
    if topology.has_few_neighbours() {
        return crate::pairs::place(topology, previous);
    }
    let mut placement = Placement::from_previous(topology, previous);
    placement.add_new_members();
    placement.vacate_crowded_zones();
    placement.fill_vacancies();
    placement.into_map()
}

/// A map under construction.
pub(crate) struct Placement<'p> {
    topology: &'p Topology,
    pub(crate) ring: Ring,
    /// The target number of shards of each member at each rank.
    pub(crate) shares: Vec<usize>,
    pub(crate) n_replicas: usize,
    /// The maximum number of replicas of a shard in one zone.
    max_per_zone: usize,
    /// The number of the zone of each member.
    zones: Vec<usize>,
    owners: Vec<Option<u16>>,
    /// The number of shards that each member owns, by rank, then member.
    counts: Vec<Vec<usize>>,
}

impl<'p> Placement<'p> {
    /// Begins with the owners of `previous` that are still members.
    pub(crate) fn from_previous(topology: &'p Topology, previous: &ShardMap) -> Self {
        let n_replicas = topology.n_replicas();
        let members = topology.members();
        let mut names: Vec<&str> = members.iter().map(|m| m.zone.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        let mut this = Self {
            topology,
            ring: Ring::new(members),
            shares: shares(topology),
            n_replicas,
            max_per_zone: n_replicas.div_ceil(names.len().max(1)),
            zones: members
                .iter()
                .map(|m| names.partition_point(|name| **name < *m.zone))
                .collect(),
            owners: vec![None; N_SHARDS * n_replicas],
            counts: vec![vec![0; members.len()]; n_replicas],
        };
        for shard in Shard::all() {
            let mut kept: Vec<Option<usize>> = previous
                .owners(shard)
                .map(|node| this.index_of(node))
                .collect();
            if kept.len() > n_replicas {
                kept.retain(Option::is_some);
            }
            for (rank, owner) in kept.into_iter().take(n_replicas).enumerate() {
                if let Some(member) = owner {
                    this.set(shard, rank, member);
                }
            }
        }
        this
    }

    /// Moves pairs to active members that own nothing, until they have their share, from members that own more than
    /// theirs.
    fn add_new_members(&mut self) {
        let is_new: Vec<bool> = (0..self.shares.len())
            .map(|member| self.is_active(member) && self.counts.iter().all(|c| c[member] == 0))
            .collect();
        for rank in 0..self.n_replicas {
            let mut wanted: usize = (self.shares.iter().zip(&is_new))
                .filter_map(|(share, is_new)| is_new.then_some(share))
                .sum();
            // First the pairs that prefer a new member to their owner. If these do not suffice, any pair.
            for only_preferred in [true, false] {
                for shard in Shard::all() {
                    if wanted == 0 {
                        break;
                    }
                    let Some(owner) = self.owner(shard, rank) else {
                        continue;
                    };
                    if self.counts[rank][owner] <= self.shares[owner] {
                        continue;
                    }
                    let receiver = self
                        .ring
                        .candidates(shard, rank)
                        .take_while(|&c| !only_preferred || c != owner)
                        .find(|&c| {
                            is_new[c]
                                && self.has_capacity(rank, c)
                                && self.fits(shard, rank, c)
                                && !(self.fits(shard, rank, owner) && self.can_relieve(shard, c))
                        });
                    if let Some(receiver) = receiver {
                        self.set(shard, rank, receiver);
                        wanted -= 1;
                    }
                }
            }
        }
    }

    /// Returns true if `member` can replace an owner whose zone has too many replicas of `shard`.
    fn can_relieve(&self, shard: Shard, member: usize) -> bool {
        (0..self.n_replicas).any(|rank| {
            let is_crowded = |owner| !self.fits(shard, rank, owner);
            self.owner(shard, rank).is_some_and(is_crowded) && self.fits(shard, rank, member)
        })
    }

    /// Takes pairs from owners whose zone has too many replicas of the shard, if a member of another zone can have them. That
    /// happens when a member changes its zone.
    fn vacate_crowded_zones(&mut self) {
        for shard in Shard::all() {
            for rank in (0..self.n_replicas).rev() {
                let fits = |member| self.fits(shard, rank, member);
                if let Some(owner) = self.owner(shard, rank)
                    && !fits(owner)
                    && (0..self.shares.len()).any(|other| self.is_active(other) && fits(other))
                {
                    self.counts[rank][owner] -= 1;
                    self.owners[shard.index() * self.n_replicas + rank] = None;
                }
            }
        }
    }

    /// Assigns an owner to every vacant pair.
    fn fill_vacancies(&mut self) {
        for rank in 0..self.n_replicas {
            let mut filled: Vec<Shard> = Vec::new();
            let (mut can_exchange, mut last_exchanged) = (true, 0);
            for shard in Shard::all() {
                if self.owner(shard, rank).is_some() {
                    continue;
                }
                if let Some(member) = self.first_with_capacity(shard, rank) {
                    self.set(shard, rank, member);
                } else if !(can_exchange
                    && self.exchange(shard, rank, &filled, &mut last_exchanged))
                {
                    can_exchange = false;
                    if let Some(member) = self.least_filled(shard, rank) {
                        self.set(shard, rank, member);
                    }
                }
                filled.push(shard);
            }
        }
    }

    /// Returns the first candidate that may own the pair and has capacity.
    fn first_with_capacity(&self, shard: Shard, rank: usize) -> Option<usize> {
        self.ring
            .candidates(shard, rank)
            .find(|&c| self.is_active(c) && self.has_capacity(rank, c) && self.fits(shard, rank, c))
    }

    /// Fills a vacancy that no member with capacity can take: another member takes it, and hands one of the pairs
    /// that were just `filled` to a member with capacity. Returns false if no exchange is possible.
    ///
    /// The search begins at index `last`, since the pairs before it rarely allow another exchange.
    fn exchange(&mut self, shard: Shard, rank: usize, filled: &[Shard], last: &mut usize) -> bool {
        let with_capacity: Vec<usize> = (0..self.shares.len())
            .filter(|&m| self.is_active(m) && self.has_capacity(rank, m))
            .collect();
        for idx in (*last..filled.len()).chain(0..*last) {
            let other = filled[idx];
            let Some(donor) = self.owner(other, rank) else {
                continue;
            };
            if !self.fits(shard, rank, donor) {
                continue;
            }
            if let Some(&receiver) = with_capacity.iter().find(|&&m| self.fits(other, rank, m)) {
                self.set(other, rank, receiver);
                self.set(shard, rank, donor);
                *last = idx;
                return true;
            }
        }
        false
    }

    /// Returns the best of the remaining members: preferably active, then in another zone than the other owners, then
    /// with the lowest ratio of owned shards to its share.
    fn least_filled(&self, shard: Shard, rank: usize) -> Option<usize> {
        self.ring
            .candidates(shard, rank)
            .filter(|&c| !self.owns(shard, rank, c))
            .min_by_key(|&c| {
                let filled = self.counts[rank][c] * 64 / self.shares[c].max(1);
                (!self.is_active(c), !self.fits(shard, rank, c), filled)
            })
    }

    pub(crate) fn into_map(self) -> ShardMap {
        ShardMap {
            members: self.topology.members().iter().map(|m| m.node).collect(),
            n_replicas: self.n_replicas,
            has_few_neighbours: self.topology.has_few_neighbours(),
            owners: self
                .owners
                .iter()
                .map(|owner| owner.expect("a shard has no more ranks than there are members"))
                .collect(),
        }
    }

    pub(crate) fn index_of(&self, node: NodeId) -> Option<usize> {
        self.topology
            .members()
            .binary_search_by_key(&node, |m| m.node)
            .ok()
    }

    pub(crate) fn is_active(&self, member: usize) -> bool {
        self.topology.members()[member].health == Health::Active
    }

    fn has_capacity(&self, rank: usize, member: usize) -> bool {
        self.counts[rank][member] < self.shares[member]
    }

    pub(crate) fn owner(&self, shard: Shard, rank: usize) -> Option<usize> {
        self.owners[shard.index() * self.n_replicas + rank].map(usize::from)
    }

    pub(crate) fn set(&mut self, shard: Shard, rank: usize, member: usize) {
        if let Some(owner) = self.owner(shard, rank) {
            self.counts[rank][owner] -= 1;
        }
        self.counts[rank][member] += 1;
        self.owners[shard.index() * self.n_replicas + rank] = Some(member as u16);
    }

    /// Returns true if `member` owns `shard` at another rank than `rank`.
    fn owns(&self, shard: Shard, rank: usize, member: usize) -> bool {
        (0..self.n_replicas).any(|r| r != rank && self.owner(shard, r) == Some(member))
    }

    /// Returns true if `member` may own the pair, given the other owners of the shard.
    pub(crate) fn fits(&self, shard: Shard, rank: usize, member: usize) -> bool {
        let mut in_zone = 0;
        for other in (0..self.n_replicas).filter(|&r| r != rank) {
            match self.owner(shard, other) {
                Some(owner) if owner == member => return false,
                Some(owner) => in_zone += usize::from(self.zones[owner] == self.zones[member]),
                None => {}
            }
        }
        in_zone < self.max_per_zone
    }
}
