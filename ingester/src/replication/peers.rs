//! Asks the other ingesters what they have.
use std::time::Duration;

use cluster::{Cluster, IngesterRpc, MemberChannels as _};
use coverage::{Coverage, Peer, Peers};
use futures::future::join_all;
use model::{NodeId, Timestamp};
use proto::{MAX_MESSAGE_BYTES, v1};
use tokio::time::timeout;
use tonic::Status;

use crate::node::Node;

/// How long another ingester may take to report its coverage.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks all other ingesters of `cluster` for their coverage.
pub(super) async fn ask(node: &Node, cluster: &Cluster) -> Peers {
    let me = node.id();
    let others = cluster.members_of(v1::Role::Ingester);
    let others: Vec<_> = others.filter(|member| member.node != me.0).collect();
    let answers = join_all(others.iter().map(|member| ask_one(node, member))).await;
    let has_lease = |member: &v1::Member| {
        let away = cluster.away(NodeId(member.node));
        away.is_none_or(|away| away.end() < Timestamp::MAX)
    };
    let leased = (others.iter().zip(&answers)).filter(|(member, _)| has_lease(member));
    let is_incomplete = leased.clone().any(|(_, answer)| answer.is_none());
    let watermarks = leased.filter_map(|(_, answer)| Some(answer.as_ref()?.coverage.watermark));
    Peers {
        watermark: watermarks.min().unwrap_or(Timestamp::MAX),
        answered: answers.into_iter().flatten().collect(),
        n_asked: others.len(),
        is_incomplete,
    }
}

/// Returns what `member` has, or `None` if it does not answer in time.
async fn ask_one(node: &Node, member: &v1::Member) -> Option<Peer> {
    let mut rpc = rpc(node, member).ok()?;
    let request = cluster::request_for(NodeId(member.node), 0, v1::CoverageRequest::default());
    let answer = timeout(TIMEOUT, rpc.coverage(request));
    let answer = answer.await.ok()?.ok()?.into_inner();
    Some(Peer {
        node: NodeId(member.node),
        coverage: Coverage::try_from(answer.coverage?).ok()?,
        zone: member.zone.clone(),
        is_staying: member.state() != v1::MemberState::Leaving,
    })
}

/// Returns a client of the ingester `member`.
pub(super) fn rpc(node: &Node, member: &v1::Member) -> Result<IngesterRpc, Status> {
    let rpc = IngesterRpc::new(node.components.channels.to_member(member)?);
    Ok(rpc.max_decoding_message_size(MAX_MESSAGE_BYTES))
}
