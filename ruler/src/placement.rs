//! Assigns rule groups to rulers by rendezvous hashing. If a ruler leaves, only its own groups move.
//!
//! Rulers may reach different ones of the others. All order them in the same way, so the first of all evaluates a group whatever it sees: a
//! group may have two evaluators, but never none.
//!
//! Source: Thaler and Ravishankar, "Using name-based mappings to increase hit rates" (1998).
use model::{GroupKey, Timestamp};
use proto::v1::Presence;
use xxhash_rust::xxh3::xxh3_64;

/// Returns true if the ruler `own` evaluates `group` while it reaches `others`.
pub(crate) fn owns(group: GroupKey, own: &Presence, others: &[Presence]) -> bool {
    own.is_ready
        && others
            .iter()
            .all(|other| rank(group, other) <= rank(group, own))
}

/// Returns the time after which no ruler has evaluated other rules than those of `version`, if that is known. This ruler
/// replaced its rules at `edited_at`.
pub(crate) fn in_force_since(
    version: u64,
    edited_at: Option<Timestamp>,
    others: &[Presence],
) -> Option<Timestamp> {
    let edits = others
        .iter()
        .filter_map(|other| other.edited_at_millis)
        .map(Timestamp::from_millis);
    edits
        .chain(edited_at)
        .max()
        .filter(|_| others.iter().all(|other| other.config_version == version))
}

fn rank(group: GroupKey, ruler: &Presence) -> impl Ord + use<> {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&group.0.to_le_bytes());
    bytes[8..].copy_from_slice(&ruler.node.to_le_bytes());
    // Rulers with a lease get each configuration at almost the same time. Ingesters may refuse the samples of the others.
    let currency = if ruler.has_lease {
        u64::MAX
    } else {
        ruler.config_version
    };
    (
        ruler.is_ready,
        ruler.can_query,
        currency,
        xxh3_64(&bytes),
        ruler.node,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ruler(node: u32) -> Presence {
        Presence {
            node,
            is_ready: true,
            can_query: true,
            has_lease: true,
            config_version: 1,
            edited_at_millis: None,
        }
    }

    /// Returns the number of the only owner of each of many groups.
    fn owners(rulers: &[Presence]) -> Vec<u32> {
        let owner = |group| {
            let owners = rulers
                .iter()
                .filter(|own| owns(GroupKey(group), own, rulers));
            let owners: Vec<_> = owners.collect();
            assert_eq!(owners.len(), 1);
            owners[0].node
        };
        (0..1000).map(owner).collect()
    }

    #[test]
    fn groups_spread_over_rulers_and_only_those_of_one_that_leaves_move() {
        let (before, after) = (
            owners(&[1, 2, 3, 4].map(ruler)),
            owners(&[1, 2, 4].map(ruler)),
        );
        assert!(
            before
                .iter()
                .zip(after)
                .all(|(before, after)| *before == after || *before == 3)
        );
        for node in 1..=4 {
            assert!((200..300).contains(&before.iter().filter(|owner| **owner == node).count()));
        }
    }

    #[test]
    fn a_ruler_that_lacks_something_gets_groups_only_if_all_do() {
        let lacks: [fn(&mut Presence); 2] = [|r| r.can_query = false, |r| r.has_lease = false];
        for lack in lacks {
            let mut rulers = [1, 2].map(ruler);
            let shared = owners(&rulers);
            lack(&mut rulers[0]);
            assert_eq!(owners(&rulers), [2; 1000]);
            lack(&mut rulers[1]);
            assert_eq!(owners(&rulers), shared);
        }
    }

    #[test]
    fn without_a_leader_the_ruler_with_the_latest_configuration_gets_all_groups() {
        let with = |node, config_version| Presence {
            has_lease: false,
            config_version,
            ..ruler(node)
        };
        assert_eq!(owners(&[with(1, 2), with(2, 1)]), [1; 1000]);
    }

    #[test]
    fn rules_are_in_force_since_the_last_ruler_has_replaced_the_old_ones() {
        let at = |millis| Some(Timestamp::from_millis(millis));
        let other = [Presence {
            edited_at_millis: Some(7),
            ..ruler(2)
        }];
        assert_eq!(in_force_since(1, None, &other), at(7));
        assert_eq!(in_force_since(1, at(9), &other), at(9));
        assert_eq!(in_force_since(2, at(9), &other), None);
        assert_eq!(in_force_since(1, None, &[ruler(2)]), None);
    }
}
