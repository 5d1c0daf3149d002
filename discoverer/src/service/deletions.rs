//! Commits deletions of samples.
use model::{Deletion, Millis, Timestamp};
use proto::v1;
use tonic::{Code, Status};
use tracing::info;

use super::Service;
use crate::state::Command;

/// How much longer than their retention ingesters may keep samples: they drop whole days, and samples may be newer than the clock.
const EXTRA_RETENTION: Millis = Millis::from_seconds(2 * 86_400);

impl Service {
    /// Commits a deletion and returns its number.
    pub(super) async fn commit_deletion(&self, request: v1::DeleteRequest) -> Result<u64, Status> {
        if self.group.current().epoch() == 0 {
            return Err(Status::unavailable(
                "no ingester has joined the cluster yet",
            ));
        }
        let v1::DeleteRequest { selectors, range } = request;
        // A deletion covers all samples that any member had stored before.
        let committed = self.clock.now() + model::protocol::CLOCK_MARGIN;
        let deletion = Deletion::try_from(&v1::Deletion {
            number: 0,
            selectors,
            range,
            committed_millis: committed.as_millis(),
        })?;
        let n_selectors = deletion.selectors.len();
        let expired = self.expired();
        let command = Command::Delete { deletion, expired };
        self.execute(command, Code::ResourceExhausted).await?;
        let number = self.group.current().last_deletion;
        info!(number, n_selectors, "deletion committed");
        Ok(number)
    }

    /// Commits a `deletion` that a restore has undone, unless the state has it. Returns the number of the last deletion.
    pub(super) async fn commit_again(&self, deletion: Deletion) -> Result<u64, Status> {
        let covers =
            |one: &Deletion| one.committed >= deletion.committed && one.replaces(&deletion);
        if !self.group.current().deletions.iter().any(covers) {
            let command = Command::Delete {
                deletion,
                expired: Timestamp::MIN,
            };
            self.execute(command, Code::ResourceExhausted).await?;
        }
        Ok(self.group.current().last_deletion)
    }

    /// Returns the time up to which retention has removed all samples on all ingesters.
    fn expired(&self) -> Timestamp {
        let state = self.group.current();
        let nodes = state.ingesters().map(|(node, _)| node);
        let retention = self.leases.with(|leases, _| leases.retention(nodes));
        retention.map_or(Timestamp::MIN, |retention| {
            self.clock.now() - retention - EXTRA_RETENTION
        })
    }
}
