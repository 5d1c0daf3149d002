//! Finds the **bundles**: the groups that may write the same series, so that one ingester must send them together.
use std::collections::{BTreeMap, BTreeSet};

use merge::Sharing;
use model::{GroupKey, InstanceHash, Labels, MAX_END_DELAY, TimeRange, Timestamp};
use proto::v1;
use tsdb::DictionaryId;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{MAX_LEAD, MAX_STEP};

/// The members of a bundle. A target goes by the key of its overflow, so that the two are one member.
pub(crate) type Bundle = BTreeSet<GroupKey>;

/// The origins of the groups that this ingester stores.
#[derive(Default)]
pub(crate) struct OriginIndex {
    dictionaries: BTreeMap<(GroupKey, DictionaryId), Origins>,
    /// Whether it has the backlog of the previous process.
    pub(crate) is_loaded: bool,
}

/// The origins of the series of one dictionary.
pub(crate) struct Origins {
    pub(crate) all: BTreeSet<u64>,
    /// The number of its series that were looked at in memory.
    pub(crate) n_series: usize,
    /// When the dictionary was in use.
    time: TimeRange,
}

impl OriginIndex {
    pub(crate) fn touch(&mut self, key: (GroupKey, DictionaryId), time: TimeRange) -> &mut Origins {
        let new = Origins {
            all: BTreeSet::new(),
            n_series: 0,
            time,
        };
        let entry = self.dictionaries.entry(key).or_insert(new);
        entry.time = entry.time.union(time);
        entry
    }

    /// Returns the origins that the next rounds may meet, once they are loaded. Forgets those that ended before the first `unsent` time.
    pub(crate) fn current(&mut self, unsent: Timestamp) -> Option<Vec<v1::GroupOrigins>> {
        let all = self.is_loaded.then_some(&mut self.dictionaries)?;
        all.retain(|_, entry| entry.time.end() + MAX_END_DELAY >= unsent);
        let mut groups = Vec::new();
        for (&(GroupKey(group), _), entry) in all {
            if entry.time.start() <= unsent + MAX_LEAD + MAX_STEP {
                let origins = entry.all.iter().copied().collect();
                groups.push(v1::GroupOrigins { group, origins });
            }
        }
        Some(groups)
    }
}

/// Returns the **origin** of a series. Equal series have the same origin, and most targets have only one.
///
/// By `job` and `instance` alone, recording rules would join most of a cluster into one bundle, and so would the endpoints of a kubelet.
pub(crate) fn origin(series: &Labels) -> u64 {
    let seed = InstanceHash::of(series).0 ^ GroupKey::for_pushed(series).0;
    xxh3_64_with_seed(series.value("metrics_path").as_bytes(), seed)
}

/// Joins the groups that have an origin in common. Since a shard has one holder, bundles that meet in a shard become one.
pub(super) fn bundles<'a>(all: impl Iterator<Item = &'a v1::GroupOrigins>) -> Vec<Bundle> {
    let mut sharing = Sharing::default();
    for one in all {
        sharing.add(GroupKey(one.group).overflow(), one.origins.iter().copied());
    }
    let members = Vec::from_iter(sharing.members());
    for member in &members {
        sharing.add(*member, [u64::from(member.shard().0)].into_iter());
    }
    let mut bundles = BTreeMap::<_, Bundle>::new();
    for member in members {
        let first = sharing.bundle_of(member);
        bundles.entry(first).or_default().insert(member);
    }
    bundles.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_rule_nor_another_endpoint_has_the_origin_of_a_kubelet() {
        let of = |name, path| {
            origin(&Labels::from_pairs([
                ("__name__", name),
                ("job", "kubelet"),
                ("instance", "a"),
                ("metrics_path", path),
            ]))
        };
        assert_eq!(of("up", "/metrics"), of("pods", "/metrics"));
        assert_ne!(of("up", "/metrics"), of("up", "/metrics/cadvisor"));
        assert_ne!(of("up", "/metrics"), of("node:pods", "/metrics"));
    }

    #[test]
    fn a_shard_joins_bundles_but_neither_lone_groups_nor_a_target_and_its_overflow() {
        let key = |shard: u64, number: u64| GroupKey(shard << 48 | number);
        let all = [
            (key(1, 1), 1),
            (key(2, 1), 1),
            (key(2, 2), 2),
            (key(3, 1), 2),
            (key(3, 2), 3),
            (key(3, 2).overflow(), 3),
        ];
        let messages = all.map(|(group, origin)| v1::GroupOrigins {
            group: group.0,
            origins: vec![origin << 32],
        });
        let expected = Bundle::from_iter(all[..4].iter().map(|(group, _)| group.overflow()));
        assert_eq!(bundles(messages.iter()), [expected]);
    }
}
