//! The **families** that this ingester knows of: targets and pushed groups that are linked by the series which they share.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use coverage::ShardSet;
use foldhash::HashSet;
use model::GroupKey;

/// A member is forgotten when this many sweeps have passed without a sign of it.
const MAX_AGE: u8 = 3;

#[derive(Default)]
pub(super) struct Families {
    members: BTreeMap<GroupKey, Member>,
    /// By the version at which each was founded.
    all: BTreeMap<u64, Family>,
    /// Grows whenever groups join a family.
    version: u64,
    /// The groups that the current round has reserved, so that no other ingester sends their rows meanwhile.
    claimed: BTreeSet<GroupKey>,
}

struct Member {
    family: u64,
    /// The sweeps since it was last announced or found live.
    age: u8,
    /// The hashes of its series that other groups have, too.
    shared: Arc<HashSet<u64>>,
}

#[derive(Default)]
struct Family {
    members: BTreeSet<GroupKey>,
    /// The members that the last survey has found running or with unsent rows.
    live: Vec<GroupKey>,
    /// Whether that was at most one, which its holder then sends alone.
    is_quiet: bool,
    /// The version at which groups have last joined.
    joined: u64,
}

impl Families {
    pub(super) const fn version(&self) -> u64 {
        self.version
    }

    fn of(&self, group: GroupKey) -> Option<&Family> {
        self.all.get(&self.members.get(&group)?.family)
    }

    pub(super) fn has(&self, group: GroupKey) -> bool {
        self.members.contains_key(&group)
    }

    /// Returns true if the rows of `group` leave with those of its family.
    pub(super) fn is_active(&self, group: GroupKey) -> bool {
        self.of(group).is_some_and(|family| !family.is_quiet)
    }

    /// Returns one member of each active family that has one in `shards`.
    pub(super) fn active(&self, shards: &ShardSet) -> Vec<GroupKey> {
        let in_shards = |family: &Family| {
            let mut members = family.members.iter().copied();
            members.find(|group| shards.contains(group.shard()))
        };
        let active = self.all.values().filter(|family| !family.is_quiet);
        active.filter_map(in_shards).collect()
    }

    /// Returns the members of the families of `groups`.
    pub(super) fn members(&self, groups: &[GroupKey]) -> BTreeSet<GroupKey> {
        let families = self.families_of(groups).into_iter();
        families
            .flat_map(|id| self.all[&id].members.iter().copied())
            .collect()
    }

    fn families_of(&self, groups: &[GroupKey]) -> BTreeSet<u64> {
        let members = groups.iter().filter_map(|group| self.members.get(group));
        members.map(|member| member.family).collect()
    }

    /// Returns the members that the last survey of the family of `group` has found live.
    pub(super) fn live(&self, group: GroupKey) -> Vec<GroupKey> {
        (self.of(group).map(|family| family.live.clone())).unwrap_or_default()
    }

    /// Returns the shards of all members.
    pub(super) fn shards(&self) -> ShardSet {
        self.members.keys().map(|group| group.shard()).collect()
    }

    /// Returns the hashes of the series that `group` shares, if it is a member.
    pub(super) fn shared(&self, group: GroupKey) -> Option<&Arc<HashSet<u64>>> {
        Some(&self.members.get(&group)?.shared)
    }

    /// Returns true if `a` and `b` are known to be relatives, and `a` to share `series`.
    pub(super) fn share(&self, a: GroupKey, b: GroupKey, series: u64) -> bool {
        let both = self.members.get(&a).zip(self.members.get(&b));
        both.is_some_and(|(a, b)| a.family == b.family && a.shared.contains(&series))
    }

    /// Records that `a` and `b` both have `series`.
    pub(super) fn relate(&mut self, a: GroupKey, b: GroupKey, series: &[u64]) {
        self.join(&[a, b]);
        for group in [a, b] {
            if let Some(member) = self.members.get_mut(&group) {
                Arc::make_mut(&mut member.shared).extend(series);
            }
        }
    }

    /// Makes one active family of `groups` and their relatives.
    pub(super) fn join(&mut self, groups: &[GroupKey]) {
        self.unite(groups);
        self.renew(groups);
    }

    fn unite(&mut self, groups: &[GroupKey]) -> &mut Family {
        self.version += 1;
        let known = self.families_of(groups);
        let largest = known.iter().max_by_key(|id| self.all[id].members.len());
        let id = largest.copied().unwrap_or(self.version);
        let others = known.into_iter().filter(|other| *other != id);
        let others = others.filter_map(|other| self.all.remove(&other));
        let mut new = Vec::from_iter(others.flat_map(|family| family.members));
        new.extend(groups);
        for group in &new {
            let member = self.members.entry(*group).or_insert_with(|| Member {
                family: id,
                age: 0,
                shared: Arc::default(),
            });
            member.family = id;
        }
        let family = self.all.entry(id).or_default();
        family.members.extend(new);
        (family.is_quiet, family.joined) = (false, self.version);
        family
    }

    fn renew(&mut self, groups: &[GroupKey]) {
        for group in groups {
            (self.members.entry(*group)).and_modify(|member| member.age = 0);
        }
    }

    /// Records the `live` members of the family of `group`, by a survey that began at `version`. Without one, there may be more.
    pub(super) fn set_live(&mut self, group: GroupKey, live: Vec<GroupKey>, version: Option<u64>) {
        let is_current = self
            .of(group)
            .is_some_and(|own| Some(own.joined) <= version);
        let family = self.unite(&[&live[..], &[group]].concat());
        family.is_quiet = is_current && live.len() < 2;
        family.live.clone_from(&live);
        self.renew(&live);
    }

    /// Claims `group` unless it is in an active family. Returns true if it has.
    pub(super) fn claim_alone(&mut self, group: GroupKey) -> bool {
        let is_alone = !self.is_active(group);
        self.claimed.extend(Some(group).filter(|_| is_alone));
        is_alone
    }

    /// Claims `groups` unless any is claimed already. Returns true if it has.
    pub(super) fn claim(&mut self, groups: &[GroupKey]) -> bool {
        let is_free = !self.has_claimed(groups);
        self.claimed.extend(groups.iter().filter(|_| is_free));
        is_free
    }

    pub(super) fn has_claimed(&self, groups: &[GroupKey]) -> bool {
        groups.iter().any(|group| self.claimed.contains(group))
    }

    pub(super) fn claimed_shards(&self) -> ShardSet {
        self.claimed.iter().map(|group| group.shard()).collect()
    }

    pub(super) fn release(&mut self, groups: &[GroupKey]) {
        for group in groups {
            self.claimed.remove(group);
        }
    }

    pub(super) fn release_all(&mut self) {
        self.claimed.clear();
    }

    /// Lets all members age, and forgets the old ones.
    pub(super) fn sweep(&mut self) {
        self.members.retain(|_, member| {
            member.age += 1;
            member.age < MAX_AGE
        });
        self.all.retain(|_, family| {
            (family.members).retain(|group| self.members.contains_key(group));
            !family.members.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUPS: [GroupKey; 4] = [GroupKey(1), GroupKey(2), GroupKey(3), GroupKey(4)];

    #[test]
    fn a_shared_series_unites_two_families_and_only_live_members_outlast_the_sweeps() {
        let ([a, b, c, d], mut families) = (GROUPS, Families::default());
        families.relate(a, b, &[10]);
        families.relate(c, d, &[20]);
        assert_eq!(families.active(&ShardSet::ALL), [a, c]);
        families.relate(b, c, &[30]);
        assert_eq!(families.members(&[a]), GROUPS.into());
        assert!(families.share(a, d, 10) && !families.share(d, a, 10));
        for _ in 0..MAX_AGE {
            families.set_live(a, vec![b, d], Some(families.version()));
            families.sweep();
        }
        assert_eq!(families.members(&[b]), [b, d].into());
    }

    #[test]
    fn the_last_member_is_sent_alone_unless_a_target_has_joined_during_the_survey() {
        let ([a, b, c, _], mut families) = (GROUPS, Families::default());
        families.relate(a, b, &[10]);
        let version = families.version();
        families.relate(b, c, &[10]);
        families.set_live(a, vec![b], Some(version));
        assert!(!families.claim_alone(b));
        families.set_live(a, vec![b], Some(families.version()));
        assert!(families.claim_alone(b) && !families.claim(&[a, b]));
        assert!(!families.has_claimed(&[a]));
    }
}
