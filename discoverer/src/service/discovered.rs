//! Lists all discovered targets.
use std::{iter, sync::Arc};

use config::ResolvedTargets;
use proto::v1::{DiscoveredTargetsResponse, DroppedTarget};

use crate::chunk::take_chunk;

/// Returns the targets of a job in chunks, each of which is built when it is sent.
pub(super) fn chunks(
    (job, resolved): (String, Arc<ResolvedTargets>),
) -> impl Iterator<Item = DiscoveredTargetsResponse> {
    let mut n_dropped = (resolved.n_dropped > 0).then(|| (job.clone(), resolved.n_dropped as u64));
    let (mut active, mut dropped) = (0..resolved.active.len(), 0..resolved.dropped.len());
    iter::from_fn(move || {
        let dropped_target = |i: usize| DroppedTarget {
            discovered: Some((&resolved.dropped[i].discovered()).into()),
            job: job.clone(),
        };
        let chunk = DiscoveredTargetsResponse {
            active: take_chunk(&mut active.by_ref().map(|i| (&*resolved.active[i]).into())),
            dropped: take_chunk(&mut dropped.by_ref().map(dropped_target)),
            n_dropped: n_dropped.take().into_iter().collect(),
        };
        (chunk != DiscoveredTargetsResponse::default()).then_some(chunk)
    })
}
