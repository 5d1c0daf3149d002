//! The states of all rules, which evaluations and other rulers update.
use std::{collections::BTreeMap, sync::Arc};

use model::{GroupKey, Timestamp};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use proto::v1;
use rules::{Group, Removal, RuleSet, RuleState};
use tokio::sync::watch;

use crate::{configuration::LoadedConfig, wire};

/// The states of the rules of the current configuration.
#[derive(Default)]
pub(crate) struct States {
    rules: Mutex<IndexedRules>,
    /// The version of that configuration, or 0. Receivers are also notified when there are states to pass on.
    version: watch::Sender<u64>,
}

#[derive(Default)]
struct IndexedRules {
    set: RuleSet,
    /// The group of each rule, and its index there, by [`rules::Rule::id`].
    positions: BTreeMap<u64, (GroupKey, usize)>,
}

/// The [versions](rules::Progress::version) of the states that a follower was sent, by [`rules::Rule::id`].
pub(crate) type SentVersions = BTreeMap<u64, (Option<Timestamp>, Option<Timestamp>)>;

impl States {
    /// Returns all groups and states. Evaluations wait while the guard exists.
    pub(crate) fn rules(&self) -> MappedMutexGuard<'_, RuleSet> {
        MutexGuard::map(self.rules.lock(), |rules| &mut rules.set)
    }

    /// Returns the version of the configuration, or 0. It is marked as changed when there are states to pass on, too.
    pub(crate) fn version(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// Continues with the rules of `config`. Returns what ends those that are gone.
    pub(crate) fn configure(&self, config: &LoadedConfig, now: Timestamp) -> Vec<Removal> {
        let mut rules = self.rules.lock();
        let removals = rules.set.update(config.groups.clone(), now);
        let positions = rules.set.groups.iter().flat_map(|(key, state)| {
            let rules = state.group.rules.iter().enumerate();
            rules.map(|(index, rule)| (rule.id, (*key, index)))
        });
        rules.positions = positions.collect();
        self.version.send_replace(config.version);
        removals
    }

    /// Calls `work` with the states of `group`, unless the group has been edited.
    pub(crate) fn with<T>(
        &self,
        group: &Arc<Group>,
        work: impl FnOnce(&mut [RuleState]) -> T,
    ) -> Option<T> {
        let mut rules = self.rules();
        let current = rules.groups.get_mut(&group.key)?;
        Arc::ptr_eq(&current.group, group).then(|| work(&mut current.rules))
    }

    /// Makes followers send the states that have changed.
    pub(crate) fn publish(&self) {
        self.version.send_modify(|_| {});
    }

    /// Returns the states that are not in `sent`, and records them there.
    pub(crate) fn changes(&self, sent: &mut SentVersions) -> Vec<v1::RuleState> {
        let rules = self.rules.lock();
        sent.retain(|id, _| rules.positions.contains_key(id));
        let groups = rules.set.groups.values();
        let all = groups.flat_map(|group| group.group.rules.iter().zip(&group.rules));
        let changed = all.filter(|(rule, state)| {
            let version = state.progress.version();
            sent.insert(rule.id, version) != Some(version)
        });
        changed
            .map(|(rule, state)| wire::message(rule.id, &state.handover()))
            .collect()
    }

    /// Takes the states of another ruler that are later than those here.
    pub(crate) fn adopt(&self, messages: Vec<v1::RuleState>, now: Timestamp) {
        let rules = &mut *self.rules.lock();
        for message in messages {
            if let Some((key, index)) = rules.positions.get(&message.id)
                && let Some(current) = rules.set.groups.get_mut(key)
            {
                let group = &current.group;
                current.rules[*index].adopt(group, &group.rules[*index], wire::state(message), now);
            }
        }
    }
}
