//! The stream of assignments from the leader, which sends large deltas in chunks.
use cluster::Discoverers;
use futures::{Stream, TryStreamExt as _};
use model::{NodeId, Timestamp};
use proto::v1::{AssignmentDelta, AssignmentsRequest};
use tonic::{Status, Streaming};

use super::Assignment;
use crate::storage::target_change::TargetChange;

/// Opens the stream of `node`, and reports its `current` targets, which a new leader may not have discovered. It has heard of all
/// targets up to `complete_until`.
pub(super) async fn open(
    discoverers: &Discoverers,
    node: NodeId,
    current: &Assignment,
    complete_until: Timestamp,
) -> Result<Streaming<AssignmentDelta>, Status> {
    let mut request = AssignmentsRequest {
        node: node.0,
        complete_until_millis: Some(complete_until.as_millis()),
        ..Default::default()
    };
    for (key, change) in &current.targets {
        if let TargetChange::Upsert { target, .. } = change {
            let job = request.targets.entry(target.job.clone()).or_default();
            job.keys.push(key.0);
            job.sections.push(target.section);
        }
    }
    let opened = discoverers.on_leader(|mut client| {
        let request = request.clone();
        async move { client.assignments(request).await }
    });
    Ok(opened.await?.into_inner())
}

/// Returns the next delta, or `None` if the stream ends before its last chunk.
pub(super) async fn next_delta(
    chunks: &mut (impl Stream<Item = Result<AssignmentDelta, Status>> + Unpin),
) -> Result<Option<AssignmentDelta>, Status> {
    let (mut upserts, mut removes) = (Vec::new(), Vec::new());
    while let Some(mut chunk) = chunks.try_next().await? {
        upserts.append(&mut chunk.upserts);
        removes.append(&mut chunk.removes);
        if !chunk.has_more {
            return Ok(Some(AssignmentDelta {
                upserts,
                removes,
                ..chunk
            }));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn chunks_are_joined_and_an_incomplete_delta_is_discarded() {
        let chunk = |n, has_more: bool| AssignmentDelta {
            upserts: vec![Default::default(); n],
            removes: vec![Default::default(); n],
            full: !has_more,
            has_more,
            ..Default::default()
        };
        let chunks = [chunk(1, true), chunk(2, false), chunk(4, true)];
        let mut chunks = futures::stream::iter(chunks.map(Ok));
        assert_eq!(
            next_delta(&mut chunks).await.unwrap(),
            Some(chunk(3, false))
        );
        assert_eq!(next_delta(&mut chunks).await.unwrap(), None);
    }
}
