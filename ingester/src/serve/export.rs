//! The response to `Export`: all rows of some shards, for an ingester that lacks them.
use std::sync::Arc;

use coverage::{Coverage, ShardSet};
use futures::stream::{self, BoxStream, StreamExt as _};
use model::{Millis, Timestamp};
use prost::Message as _;
use proto::{WireError, v1};
use runtime::Chain;
use tonic::Status;
use tracing::warn;
use tsdb::{ErrorKind, Export, TsdbError};

use super::{
    batches::BATCH_BYTES,
    chunks::{CHUNK_BYTES, split},
    time_range,
};
use crate::{error::status, serve::Serving};

/// A stream of groups, which ends with the coverage.
pub(super) type Messages = BoxStream<'static, Result<v1::ExportResponse, Status>>;

/// Returns the rows that `request` asks for.
pub(super) async fn export(
    serving: &Arc<Serving>,
    request: v1::ExportRequest,
) -> Result<Messages, Status> {
    let shards = ShardSet::decode(&request.shards).map_err(WireError::from)?;
    let range = time_range(request.range)?;
    // Taken before the rows are read, so that they include all that it claims.
    let (_, coverage) = serving.storage.coverage().current(serving.node.now());
    let coverage = coverage.part(&shards, range.start()..range.end() + Millis::new(1));
    let (db, offload) = (serving.storage.db.clone(), serving.node.offload());
    let open = move || {
        // The importer may become the only one that has these rows: they must not be lost here before they are sent.
        db.sync()?;
        db.export(shards.iter(), range)
    };
    let groups = offload.run(open).await.map_err(|error| status(&error))?;
    let messages = stream::unfold(Some(Rest { groups, coverage }), move |rest| async move {
        let rest = rest?;
        Some(offload.run(move || rest.next_message()).await)
    });
    Ok(messages.boxed())
}

/// What was not sent yet.
struct Rest {
    groups: Export,
    coverage: Coverage,
}

impl Rest {
    /// Reads the next message. The last one has the coverage.
    fn next_message(mut self) -> (Result<v1::ExportResponse, Status>, Option<Self>) {
        let (mut message, mut n_bytes) = (v1::ExportResponse::default(), 0);
        while n_bytes < BATCH_BYTES {
            match self.groups.next() {
                Some(Ok(group)) => {
                    for chunk in split(group, CHUNK_BYTES) {
                        let group = v1::GroupSlice::from(&chunk);
                        n_bytes += group.encoded_len();
                        message.groups.push(group);
                    }
                }
                Some(Err(error)) if error.kind() == ErrorKind::Corrupt => self.disclaim(&error),
                Some(Err(error)) => return (Err(status(&error)), None),
                None => {
                    message.coverage = Some((&self.coverage).into());
                    message.arrivals = self.groups.arrivals().iter().map(arrival).collect();
                    return (Ok(message), None);
                }
            }
        }
        (Ok(message), Some(self))
    }

    /// Removes the shard of damaged data from the coverage.
    fn disclaim(&mut self, error: &TsdbError) {
        warn!(error = %Chain(error), "damaged data left out of an export");
        let shards = error
            .group()
            .map_or(ShardSet::ALL, |group| group.shard().into());
        let all = Timestamp::MIN..Timestamp::MAX;
        self.coverage.rows.remove(&shards, all);
    }
}

fn arrival(arrival: &tsdb::Arrival) -> v1::Arrival {
    v1::Arrival {
        arrived: Some(arrival.arrived.into()),
        sampled: Some(arrival.sampled.into()),
    }
}
