//! Runs the queries of rules on queriers.
use cluster::Cluster;
use model::{Timestamp, Value};
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{self, querier_client::QuerierClient},
};
use runtime::Channels;
use tonic::Code;

use crate::result::RuleResult;

/// Runs an instant query on the first querier that responds. Partial results are errors, unless `accepts_partial_data`.
///
/// # Errors
/// The error of the query, or the reason why no querier responded.
pub(crate) async fn instant(
    expr: &str,
    at: Timestamp,
    accepts_partial_data: bool,
    cluster: &Cluster,
    channels: &Channels,
) -> Result<RuleResult, String> {
    let mut queriers: Vec<&v1::Member> = cluster.members_of(v1::Role::Querier).collect();
    queriers.sort_by_key(|m| m.state() != v1::MemberState::Active);
    // Later errors are often those of queriers that have been removed.
    let mut first_error = None;
    for querier in queriers {
        let request = v1::InstantRequest {
            query: expr.to_owned(),
            time_millis: at.as_millis(),
            complete: !accepts_partial_data,
        };
        let channel = channels
            .to(&querier.grpc)
            .map_err(|e| e.message().to_owned())?;
        let mut client = QuerierClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        match client.instant(request).await {
            Ok(response) => return samples(response.into_inner()),
            // The query itself is invalid, so other queriers would fail as well.
            Err(status) if matches!(status.code(), Code::InvalidArgument | Code::Aborted) => {
                return Err(status.message().to_owned());
            }
            Err(status) => {
                first_error.get_or_insert_with(|| format!("{}: {}", querier.id, status.message()));
            }
        }
    }
    Err(first_error.unwrap_or_else(|| "no querier available".to_owned()))
}

fn samples(response: v1::InstantResponse) -> Result<RuleResult, String> {
    let sample = |sample: v1::InstantSample| {
        let labels = sample.labels.as_ref().map(Into::into).unwrap_or_default();
        let at = Timestamp::from_millis(sample.time_millis);
        let value = match &sample.histogram {
            None => Value::Float(sample.value),
            Some(sent) => {
                let histogram = proto::histogram(sent, sample.value);
                Value::Histogram(histogram.map_err(|e| e.to_string())?.into())
            }
        };
        Ok((labels, at, value))
    };
    response.samples.into_iter().map(sample).collect()
}
