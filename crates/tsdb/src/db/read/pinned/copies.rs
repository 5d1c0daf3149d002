//! Leaves the groups out of a query of which this database has only copies, so that they are read where they were written.
//!
//! A writer stores a row before it ships it. Unless it has [lost rows](crate::Isolation::kept_since), the copies add nothing to its answer.
use std::collections::BTreeSet;

use foldhash::HashSet;
use model::{GroupKey, NodeId, Timestamp};

use super::{PinnedGroup, PinnedSelection};
use crate::db::EXPLICIT_AFTER;

/// The groups that the selections of one query leave to their writers.
#[derive(Debug)]
pub struct Copies<'w> {
    writers: &'w [NodeId],
    first_slot: Timestamp,
    /// A group that one selection has left out stays out, whatever is stored meanwhile. All selections then see its writer's rows.
    groups: HashSet<GroupKey>,
    needed: BTreeSet<NodeId>,
}

impl<'w> Copies<'w> {
    /// Begins a query that has no selection before `start`, and that `writers` are expected to answer, too.
    pub fn new(writers: &'w [NodeId], start: Timestamp) -> Self {
        Self {
            writers,
            first_slot: start - EXPLICIT_AFTER,
            groups: HashSet::default(),
            needed: BTreeSet::new(),
        }
    }

    /// Removes the copies from a selection of the query.
    pub fn leave_out(&mut self, selection: &mut PinnedSelection) {
        if self.writers.is_empty() {
            return;
        }
        let writer_of = |group: &PinnedGroup| {
            let head = group.head.as_ref()?.lock();
            let recent = selection.view.recent_rows(&head, self.first_slot)?;
            (recent.writer_since(self.first_slot)).filter(|writer| self.writers.contains(writer))
        };

        selection.groups.retain(|key, group| {
            if self.groups.contains(key) {
                return false;
            }
            let Some(writer) = writer_of(group) else {
                return true;
            };
            self.groups.insert(*key);
            self.needed.insert(writer);
            false
        });
    }

    /// Returns the writers without whose answers those of this database are incomplete.
    pub fn needed_writers(self) -> Vec<NodeId> {
        Vec::from_iter(self.needed)
    }
}
