//! Calls all rulers, or all queriers.
use std::time::Duration;

use cluster::MemberChannels as _;
use futures::future::join_all;
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{self, activity_client::ActivityClient, ruler_client::RulerClient},
};
use runtime::TracedChannel;
use tonic::{Response, Status};

use crate::api::{Api, ApiError};

/// How long a querier may take to report its activity, which it has in memory.
const QUERIER_TIMEOUT: Duration = Duration::from_secs(5);

/// The client of a ruler.
pub(crate) type RulerRpc = RulerClient<TracedChannel>;
/// The client of a querier.
pub(crate) type QuerierRpc = ActivityClient<TracedChannel>;

/// Returns the response of each ruler to `call`, or an error that names the ruler.
pub(crate) async fn ask_rulers<T, F>(
    api: &Api,
    call: impl Fn(RulerRpc) -> F + Copy,
) -> Result<Vec<Result<T, String>>, ApiError>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let cluster = api.engine.cluster()?;
    let call =
        move |channel| call(RulerClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES));
    let ask = |ruler| ask(api, ruler, api.engine.timeout(), call);
    Ok(join_all(cluster.members_of(v1::Role::Ruler).map(ask)).await)
}

/// Returns the responses of the running queriers to `call` with their names, and a warning for each of the others.
pub(crate) async fn ask_queriers<T, F>(
    api: &Api,
    call: impl Fn(QuerierRpc) -> F + Copy,
) -> Result<(Vec<(String, T)>, Vec<String>), ApiError>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let cluster = api.engine.cluster()?;
    let call = move |channel| {
        call(ActivityClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES))
    };
    // A pod of the last rollout stays a member for a while, without a lease.
    let is_running = |member: &&v1::Member| member.state() == v1::MemberState::Active;
    let queriers = Vec::from_iter(cluster.members_of(v1::Role::Querier).filter(is_running));
    let results = join_all(
        queriers
            .iter()
            .map(|one| ask(api, one, QUERIER_TIMEOUT, call)),
    )
    .await;
    let (mut answers, mut warnings) = (Vec::new(), Vec::new());
    for (querier, result) in queriers.into_iter().zip(results) {
        match result {
            Ok(answer) => answers.push((querier.id.clone(), answer)),
            Err(why) => warnings.push(format!("missing the queries of a querier: {why}")),
        }
    }
    Ok((answers, warnings))
}

async fn ask<T, F>(
    api: &Api,
    member: &v1::Member,
    limit: Duration,
    call: impl Fn(TracedChannel) -> F,
) -> Result<T, String>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let name = format!("{} ({})", member.id, member.grpc);
    let asked = async { call(api.engine.components.channels.to_member(member)?).await };
    match tokio::time::timeout(limit, asked).await {
        Ok(Ok(answer)) => Ok(answer.into_inner()),
        Ok(Err(status)) => Err(format!("{name}: {}", status.message())),
        Err(_) => Err(format!("{name}: no answer in time")),
    }
}
