//! Cluster states for one watcher. Shard maps, the configuration, deletions and members are large, so each is sent
//! once.
use std::sync::Arc;

use model::NodeId;
use proto::v1;

use crate::state::State;

/// Tracks what a watcher has received.
#[derive(Debug, Default)]
pub struct Watcher {
    /// Whether its first message has the maps of earlier epochs, too, which the status page lists.
    wants_earlier_maps: bool,
    /// The state of the previous message. All watchers share it.
    previous: Option<Arc<State>>,
    epoch: u64,
    kept_epoch: Option<u64>,
    config_version: u64,
    /// The last of the ended members.
    ended: Option<NodeId>,
    last_deletion: u64,
}

impl Watcher {
    /// Returns a watcher that has received nothing.
    pub fn new(wants_earlier_maps: bool) -> Self {
        Self {
            wants_earlier_maps,
            ..Self::default()
        }
    }

    /// Returns the message that brings the watcher up to date with `state`.
    pub fn message(
        &mut self,
        state: &Arc<State>,
        leader: String,
        loads: Vec<v1::MemberLoad>,
    ) -> v1::ClusterState {
        let maps = state.maps.iter().filter(|m| m.epoch > self.epoch);
        let maps = maps.filter(|m| self.wants_earlier_maps || m.epoch == state.epoch());
        let kept = state.kept.as_ref().map(|kept| {
            if self.epoch == kept.epoch || self.kept_epoch == Some(kept.epoch) {
                v1::EpochMap {
                    epoch: kept.epoch,
                    ..Default::default()
                }
            } else {
                kept.message()
            }
        });
        let known = self.previous.as_ref().map(|previous| &previous.members);
        let members = state.members.iter();
        let changed =
            members.filter(|(node, member)| known.and_then(|k| k.get(node)) != Some(member));
        let known_nodes = known.into_iter().flat_map(|known| known.keys());
        let removed = known_nodes.filter(|node| !state.members.contains_key(node));
        let config = state.config.as_ref();
        let config = config.filter(|config| config.version > self.config_version);
        let last_ended = state.ended.back().map(|member| member.node);
        let ended = if last_ended == self.ended {
            Vec::new()
        } else {
            state.ended_messages()
        };
        let deletions = state.deletions.iter();
        let new_deletions = deletions.filter(|d| d.number > self.last_deletion);
        let message = v1::ClusterState {
            has_reload_failed: false,
            awaits_teams: false,
            version: state.version,
            epoch: state.epoch(),
            replication_factor: state.replication.map_or(0, |r| r.get() as u32),
            members: changed.map(|(node, m)| m.message(*node)).collect(),
            member_changes: known.is_some(),
            removed_members: removed.map(|node| node.0).collect(),
            maps: maps.map(|m| m.message()).collect(),
            kept,
            config: config.map(|config| config.message()),
            leader,
            loads,
            ended,
            last_deletion: state.last_deletion,
            deletions: new_deletions.map(Into::into).collect(),
            first_deletion: state.deletions.first().map_or(0, |first| first.number),
        };
        self.last_deletion = state.last_deletion;
        self.previous = Some(Arc::clone(state));
        self.ended = last_ended;
        self.epoch = state.epoch();
        self.kept_epoch = state.kept.as_ref().map(|kept| kept.epoch);
        self.config_version = config.map_or(self.config_version, |config| config.version);
        message
    }
}

#[cfg(test)]
mod tests {
    use model::Timestamp;

    use super::*;
    use crate::state::{Command, ConfigBundle, EndedMember};

    #[test]
    fn shard_maps_and_configuration_are_sent_once() {
        let mut state = State::default();
        let map = |nodes: &[u32]| {
            let members = nodes.iter().map(|node| hashring::Member {
                node: NodeId(*node),
                weight: std::num::NonZeroU16::MIN,
                zone: String::new(),
                health: hashring::Health::Active,
            });
            let factor = model::ReplicationFactor::new(1).unwrap();
            let topology = hashring::Topology::new(factor, members);
            Arc::new(hashring::place(&topology, &hashring::ShardMap::empty()))
        };
        let set_map = |based_on, nodes: &[u32]| Command::SetMap {
            based_on,
            at: Timestamp::from_millis(0),
            map: map(nodes),
            keeps_previous: true,
        };
        state.apply(set_map(0, &[1]));
        state.apply(Command::SetConfig(ConfigBundle::default()));
        let mut watcher = Watcher::default();
        let first = watcher.message(&Arc::new(state.clone()), "d".to_owned(), Vec::new());
        assert_eq!((first.epoch, first.maps.len()), (1, 1));
        assert!(first.config.is_some());
        state.apply(set_map(1, &[1, 2]));
        let second = watcher.message(&Arc::new(state.clone()), "d".to_owned(), Vec::new());
        assert_eq!(second.maps.iter().map(|m| m.epoch).collect::<Vec<_>>(), [2]);
        assert!(second.config.is_none());
        let third = watcher.message(&Arc::new(state.clone()), String::new(), Vec::new());
        assert_eq!((third.version, third.maps.len()), (second.version, 0));

        for (wants_earlier_maps, epochs) in [(false, &[2][..]), (true, &[1, 2])] {
            let mut watcher = Watcher::new(wants_earlier_maps);
            let message = watcher.message(&Arc::new(state.clone()), String::new(), Vec::new());
            assert_eq!(Vec::from_iter(message.maps.iter().map(|m| m.epoch)), epochs);
        }

        let to_another = Watcher::default().message(&Arc::new(state), String::new(), Vec::new());
        let kept = [second, third, to_another].map(|message| message.kept.unwrap());
        let kept = kept.map(|kept| (kept.epoch, kept.map.is_empty()));
        assert_eq!(kept, [(1, true), (1, true), (1, false)]);
    }

    #[test]
    fn ended_members_are_sent_when_there_is_a_new_one() {
        let (mut state, mut watcher) = (State::default(), Watcher::default());
        let mut n_sent = |n_ended| {
            state.ended.resize(
                n_ended,
                EndedMember {
                    node: NodeId(n_ended as u32),
                    id: String::new(),
                    joined: Timestamp::from_millis(0),
                    ended: Timestamp::from_millis(0),
                    is_lost: true,
                },
            );
            let message = watcher.message(&Arc::new(state.clone()), String::new(), Vec::new());
            message.ended.len()
        };
        assert_eq!([0, 1, 1, 3, 3].map(&mut n_sent), [0, 1, 0, 3, 0]);
    }

    #[test]
    fn each_deletion_is_sent_once() {
        let (mut state, mut watcher) = (State::default(), Watcher::default());
        let mut sent = |name: &str| {
            let deletion = model::Deletion {
                number: 0,
                selectors: vec![vec![model::Matcher::equal("a", name)]],
                range: model::TimeRange::ALL,
                committed: Timestamp::from_millis(0),
            };
            let expired = Timestamp::MIN;
            state.apply(Command::Delete { deletion, expired });
            let message = watcher.message(&Arc::new(state.clone()), String::new(), Vec::new());
            let numbers = message.deletions.iter().map(|d| d.number).collect();
            (message.first_deletion, message.last_deletion, numbers)
        };
        assert_eq!(sent("b"), (1, 1, vec![1]));
        assert_eq!(sent("c"), (1, 2, vec![2]));
        assert_eq!(sent("b"), (2, 3, vec![3]));
    }
}
