//! Finds the **bundles**: the groups that may write the same series, so that one ingester must send them together.
use std::collections::{BTreeMap, BTreeSet};

use merge::Sharing;
use model::{GroupKey, InstanceHash, Labels};
use proto::v1;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The members of a bundle. A target goes by the key of its overflow, so that the two are one member.
pub(crate) type Bundle = BTreeSet<GroupKey>;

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
