//! Calls all rulers.
use futures::future::join_all;
use proto::v1::{self, ruler_client::RulerClient};
use runtime::TracedChannel;
use tonic::{Response, Status};

use super::{Api, ApiError};

/// The client of a ruler.
pub(super) type RulerRpc = RulerClient<TracedChannel>;

/// Returns the response of each ruler to `call`, or an error that names the ruler.
pub(super) async fn ask_rulers<T, F>(
    api: &Api,
    call: impl Fn(RulerRpc) -> F + Copy,
) -> Result<Vec<Result<T, String>>, ApiError>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let cluster = api.engine.cluster()?;
    let ask = |ruler: &v1::Member| {
        let channel = api.engine.components.channels.to(&ruler.grpc);
        let name = format!("{} ({})", ruler.id, ruler.grpc);
        async move {
            let asked = async {
                let client = RulerClient::new(channel?);
                call(client.max_decoding_message_size(proto::MAX_MESSAGE_BYTES)).await
            };
            match tokio::time::timeout(api.engine.timeout(), asked).await {
                Ok(Ok(answer)) => Ok(answer.into_inner()),
                Ok(Err(status)) => Err(format!("{name}: {}", status.message())),
                Err(_) => Err(format!("{name}: no answer in time")),
            }
        }
    };
    Ok(join_all(cluster.members_of(v1::Role::Ruler).map(ask)).await)
}
