//! Asks the other ingesters what they have.
use std::{collections::BTreeMap, time::Duration};

use cluster::{Cluster, IngesterRpc};
use coverage::{Coverage, Peer};
use futures::future::join_all;
use model::{NodeId, Timestamp};
use proto::{MAX_MESSAGE_BYTES, v1};
use tokio::time::timeout;
use tonic::Status;

use crate::shared::Shared;

/// How long another ingester may take to report its coverage.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The other ingesters, as far as they answer.
pub(crate) struct Peers {
    pub(crate) peers: Vec<Peer>,
    pub(crate) addresses: BTreeMap<NodeId, String>,
    /// The number of other ingesters, including those that did not answer.
    pub(crate) n_asked: usize,
    /// Whether an ingester with a valid lease did not answer.
    pub(crate) is_incomplete: bool,
    /// The lowest watermark of those with a valid lease. They may soon have more to export for later times.
    pub(crate) watermark: Timestamp,
}

impl Peers {
    /// Asks all other ingesters of `cluster` for their coverage.
    pub(crate) async fn ask(shared: &Shared, cluster: &Cluster) -> Self {
        let me = shared.node();
        let others = cluster.members_of(v1::Role::Ingester);
        let others: Vec<_> = others.filter(|member| member.node != me.0).collect();
        let answers = others.iter().map(|member| ask(shared, member));
        let answers = join_all(answers).await;
        let has_lease = |member: &v1::Member| {
            let away = cluster.away(NodeId(member.node));
            away.is_none_or(|away| away.end() < Timestamp::MAX)
        };
        let leased = (others.iter().zip(&answers)).filter(|(member, _)| has_lease(member));
        let is_incomplete = leased.clone().any(|(_, answer)| answer.is_none());
        let watermarks =
            leased.filter_map(|(_, answer)| Some(answer.as_ref()?.0.coverage.watermark));
        let watermark = watermarks.min().unwrap_or(Timestamp::MAX);
        let answers = answers.into_iter().flatten();
        let (peers, addresses) = answers
            .map(|(peer, address)| (peer.clone(), (peer.node, address)))
            .unzip();
        Self {
            peers,
            addresses,
            n_asked: others.len(),
            is_incomplete,
            watermark,
        }
    }
}

/// Returns what `member` has, and its address. `None` if it does not answer in time.
async fn ask(shared: &Shared, member: &v1::Member) -> Option<(Peer, String)> {
    let mut rpc = rpc(shared, &member.grpc).ok()?;
    let request = cluster::request_for(NodeId(member.node), 0, v1::CoverageRequest::default());
    let answer = timeout(TIMEOUT, rpc.coverage(request));
    let answer = answer.await.ok()?.ok()?.into_inner();
    let peer = Peer {
        node: NodeId(member.node),
        coverage: Coverage::try_from(answer.coverage?).ok()?,
        zone: member.zone.clone(),
        is_staying: member.state() != v1::MemberState::Leaving,
    };
    Some((peer, member.grpc.clone()))
}

/// Returns a client of the ingester at `address`.
pub(crate) fn rpc(shared: &Shared, address: &str) -> Result<IngesterRpc, Status> {
    let rpc = IngesterRpc::new(shared.components.channels.to(address)?);
    Ok(rpc.max_decoding_message_size(MAX_MESSAGE_BYTES))
}
