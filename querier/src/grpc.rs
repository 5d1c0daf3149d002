//! The gRPC service `Querier`, which rulers call.
use std::sync::Arc;

use foldhash::HashMap;
use model::{Labels, Matcher, Millis, Steps, Timestamp, Value, sort_by_labels};
use promql::{EvalError, QueryValue, VectorSample};
use prost::Message as _;
use proto::{
    CAUSES_KEY, MAX_MESSAGE_BYTES,
    v1::{self, querier_server::Querier},
};
use rules::{Causes, Demand};
use tonic::{Request, Response, Status};

use crate::{
    access::Guard,
    query::{Answer, Completeness, Engine, Query, QueryError},
    ready,
};

/// Answers with the query engine.
pub(crate) struct Service {
    pub(crate) engine: Engine,
    pub(crate) guard: Arc<Guard>,
}

#[tonic::async_trait]
impl Querier for Service {
    async fn instant(
        &self,
        request: Request<v1::InstantRequest>,
    ) -> Result<Response<v1::InstantResponse>, Status> {
        let request = request.into_inner();
        // Only the configuration names the servers of `remote_read` and the inputs of the rule.
        if request.complete && self.engine.cluster().is_ok() {
            ready::of_querier(self.engine.view.clone()).await;
        }

        let mut engine = self.engine.clone();
        if let Some(own) = &request.confined_to {
            engine.reader.visible = self.guard.confine(Vec::<Matcher>::try_from(own)?);
        }
        let query = Query {
            lookback_delta: Some(Millis::new(request.lookback_millis)),
            // Only a recording rule names known series, and it needs no order.
            is_ordered: request.known.is_empty(),
            completeness: if request.complete {
                Completeness::Checked(Demand {
                    tolerated: Causes::from_bits(request.tolerated_causes),
                    lists_complete_series: request.describe_incomplete,
                    first_scrapes: request.first_scrapes_millis.map(Millis::new),
                })
            } else {
                Completeness::Warn
            },
            ..Query::new(
                request.query,
                Steps::Instant(Timestamp::from_millis(request.time_millis)),
            )
        };
        let mut answer = engine.answer(&query).await.map_err(status)?;
        answer.incomplete.take_if(|_| !request.complete);
        let response = response(answer, &request.known)?;
        // The limit of gRPC also holds for a ruler in this process.
        if response.encoded_len() > MAX_MESSAGE_BYTES {
            return Err(Status::out_of_range("the answer is too large"));
        }
        Ok(Response::new(response))
    }
}

/// Returns the gRPC status for a failed query.
fn status(error: QueryError) -> Status {
    let text = error.to_string();
    match error {
        QueryError::Parse(_) => Status::invalid_argument(text),
        QueryError::Eval(EvalError::Canceled) => Status::cancelled(text),
        QueryError::Eval(EvalError::TooManySamples | EvalError::TooMuchMemory) => {
            Status::resource_exhausted(text)
        }
        // The same query may succeed on other data.
        QueryError::Eval(_) | QueryError::Panicked(_) => Status::failed_precondition(text),
        QueryError::Timeout(_) => Status::deadline_exceeded(text),
        QueryError::MissingData(missing) => {
            let mut status = Status::unavailable(text);
            (status.metadata_mut()).insert(CAUSES_KEY, missing.causes.bits().into());
            status
        }
        QueryError::Unavailable(_) | QueryError::QueueFull => Status::unavailable(text),
    }
}

fn response(answer: Answer, known: &[u64]) -> Result<v1::InstantResponse, Status> {
    let sample = |labels: &Labels, sample: model::Sample| v1::InstantSample {
        labels: Some(labels.into()),
        time_millis: sample.at.as_millis(),
        value: sample.value,
        histogram: None,
    };
    let missing = answer.missing();
    let (mut known_indexes, mut known_values) = (Vec::new(), Vec::new());
    let (samples, scalar) = match answer.value {
        QueryValue::Scalar(value) => (vec![sample(&Labels::empty(), value)], true),
        QueryValue::Vector(mut samples) => {
            if !known.is_empty() {
                (known_indexes, known_values) = take_known(&mut samples, known);
                sort_by_labels(&mut samples, |series| &series.labels);
            }
            let message = |s: &VectorSample| {
                let (value, histogram) = match &s.value {
                    Value::Float(value) => (*value, None),
                    Value::Histogram(histogram) => (histogram.sum, Some((&**histogram).into())),
                };
                v1::InstantSample {
                    histogram,
                    ..sample(&s.labels, model::Sample { at: s.at, value })
                }
            };
            (samples.iter().map(message).collect(), false)
        }
        QueryValue::String { .. } | QueryValue::Matrix(_) => {
            return Err(Status::failed_precondition(
                "rule result is not a vector or scalar",
            ));
        }
    };
    Ok(v1::InstantResponse {
        samples,
        warnings: answer.warnings,
        missing,
        scalar,
        known_indexes,
        known_values,
        incomplete: answer.incomplete.map(|incomplete| v1::Incomplete {
            complete_series: incomplete.complete_series.iter().map(Into::into).collect(),
            causes: incomplete.missing.causes.bits(),
            text: incomplete.missing.text,
        }),
    })
}

/// Removes the floats of the `known` series from `samples`. Returns the indexes of their fingerprints, ascending, and their values.
fn take_known(samples: &mut Vec<VectorSample>, known: &[u64]) -> (Vec<u32>, Vec<f64>) {
    let (known, _) = known.as_chunks::<2>();
    let indexes: HashMap<[u64; 2], usize> = known.iter().copied().zip(0..).collect();
    let mut values = vec![None; known.len()];
    samples.retain(
        |sample| match (indexes.get(&sample.labels.fingerprint().0), &sample.value) {
            (Some(index), Value::Float(value)) => values[*index].replace(*value).is_some(),
            _ => true,
        },
    );
    (0_u32..)
        .zip(values)
        .filter_map(|(index, value)| Some((index, value?)))
        .unzip()
}
