//! Computes the number of shards that each member should own at each rank.
use std::collections::BTreeMap;

use model::N_SHARDS;

use crate::{Member, Topology};

/// Returns the target number of shards at each rank for each member of `topology`. The sum is [`N_SHARDS`].
///
/// Shares are proportional to weight, with two limits: a member owns a shard at one rank only, and the replicas of a
/// shard are spread evenly over the zones.
pub(crate) fn shares(topology: &Topology) -> Vec<usize> {
    let n_replicas = topology.n_replicas();
    if n_replicas == 0 {
        return Vec::new();
    }
    let mut zones: BTreeMap<&str, Vec<(usize, &Member)>> = BTreeMap::new();
    for (idx, member) in topology.members().iter().enumerate() {
        zones.entry(&member.zone).or_default().push((idx, member));
    }
    let limit = |replicas_per_shard: usize| (N_SHARDS * replicas_per_shard).div_ceil(n_replicas);
    let zone_shares = divide(
        N_SHARDS,
        &zones
            .values()
            .map(|members| Portion {
                weight: members.iter().map(|(_, m)| u64::from(m.weight.get())).sum(),
                limit: limit(members.len().min(n_replicas.div_ceil(zones.len()))),
            })
            .collect::<Vec<_>>(),
    );
    let mut shares = vec![0; topology.members().len()];
    for (members, zone_share) in zones.values().zip(zone_shares) {
        let parts: Vec<Portion> = members
            .iter()
            .map(|(_, member)| Portion {
                weight: u64::from(member.weight.get()),
                limit: limit(1),
            })
            .collect();
        for ((idx, _), share) in members.iter().zip(divide(zone_share, &parts)) {
            shares[*idx] = share;
        }
    }
    shares
}

struct Portion {
    weight: u64,
    limit: usize,
}

/// Divides `total` by weight. The excess over the limit of a part goes to the others; if all parts are at their
/// limits, the remainder is divided evenly.
fn divide(total: usize, parts: &[Portion]) -> Vec<usize> {
    let mut shares = vec![0; parts.len()];
    let mut open: Vec<usize> = (0..parts.len()).collect();
    let mut remaining = total;
    while !open.is_empty() {
        let weight: u64 = open.iter().map(|&i| parts[i].weight).sum();
        let share = |i: usize| remaining as u128 * u128::from(parts[i].weight) / u128::from(weight);
        let (full, rest): (Vec<usize>, Vec<usize>) = open
            .iter()
            .partition(|&&i| share(i) >= parts[i].limit as u128);
        if full.is_empty() {
            for &i in &rest {
                shares[i] = share(i) as usize;
            }
            break;
        }
        for i in full {
            shares[i] = parts[i].limit;
            remaining = remaining.saturating_sub(parts[i].limit);
        }
        open = rest;
    }
    even_out(&mut shares, total);
    shares
}

/// Adjusts `shares` one by one until their sum is `total`, which may differ because of rounding or narrow limits.
fn even_out(shares: &mut [usize], total: usize) {
    let mut sum: usize = shares.iter().sum();
    while sum != total {
        for share in &mut *shares {
            if sum < total {
                (*share, sum) = (*share + 1, sum + 1);
            } else if sum > total && *share > 0 {
                (*share, sum) = (*share - 1, sum - 1);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU16;

    use model::{NodeId, ReplicationFactor};

    use super::*;
    use crate::Health;

    #[track_caller]
    fn check(copies: u8, members: &[(u16, &str)], expected: &[usize]) {
        let members = members
            .iter()
            .enumerate()
            .map(|(i, (weight, zone))| Member {
                node: NodeId(i as u32 + 1),
                weight: NonZeroU16::new(*weight).unwrap(),
                zone: (*zone).to_owned(),
                health: Health::Active,
            });
        let topology = Topology::new(ReplicationFactor::new(copies).unwrap(), members);
        assert_eq!(shares(&topology), expected);
    }

    #[test]
    fn equal_members_share_equally() {
        check(2, &[(1, ""); 4], &[16384; 4]);
        check(2, &[(1, ""); 3], &[21846, 21845, 21845]);
        check(2, &[], &[]);
    }

    #[test]
    fn a_member_owns_each_shard_once_whatever_its_weight() {
        check(1, &[(1, ""), (3, "")], &[16384, 49152]);
        check(2, &[(1, ""), (1, ""), (6, "")], &[16384, 16384, 32768]);
    }

    #[test]
    fn a_small_zone_has_a_replica_of_every_shard() {
        check(
            2,
            &[(1, "a"), (1, "b"), (1, "b"), (1, "b"), (1, "b")],
            &[32768, 8192, 8192, 8192, 8192],
        );
    }

    #[test]
    fn fewer_zones_than_replicas_share_by_weight() {
        check(3, &[(1, "a"), (1, "b"), (1, "b")], &[21846, 21845, 21845]);
    }
}
