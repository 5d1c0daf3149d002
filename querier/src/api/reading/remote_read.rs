//! `POST /api/v1/read`: the server of remote read.
//!
//! Source: Prometheus, `storage/remote/read_handler.go`.
use std::sync::Arc;

use axum::{
    body::Body,
    extract::State,
    http::header,
    response::{IntoResponse as _, Response},
};
use model::{Matcher, Series};
use remote::query::{self, Query, ReadRequest};
use runtime::RequestMemory;

use crate::api::{
    Api, ApiError,
    common::{body, error::PlainError},
};

const MAX_REQUEST_BYTES: usize = 1 << 20;
/// The most bytes of a response with samples, which is compressed as one block.
const MAX_RESPONSE_BYTES: usize = 2 << 30;

pub(crate) async fn read(
    State(api): State<Arc<Api>>,
    request: Body,
) -> Result<Response, PlainError> {
    let (memory, offload) = (api.engine.new_request(), api.engine.components.offload);
    let (request, counted) = (
        body::receive(request, MAX_REQUEST_BYTES, &memory).await?,
        Arc::clone(&memory),
    );
    let place = api
        .remote_reads
        .enter(&api.engine.asker, api.engine.timeout())
        .await?;
    let decode = move || {
        let reserve = &mut |n_bytes| counted.reserve(n_bytes).is_ok();
        ReadRequest::decode(
            &remote::decompress(&request, MAX_REQUEST_BYTES, reserve)?,
            reserve,
        )
        .map(|request| (request, place))
    };
    let (
        ReadRequest {
            queries,
            wants_chunks,
        },
        _place,
    ) = offload
        .run(decode)
        .await
        .map_err(|error| ApiError::bad_data(error.to_string()))?;
    let mut results = Vec::new();
    for (index, query) in queries.into_iter().enumerate() {
        results.push(result(&api, query, wants_chunks.then_some(index), &memory).await?);
    }
    if wants_chunks {
        return Ok((
            [(header::CONTENT_TYPE, query::STREAMED)],
            body::send(results.into_iter().flatten().collect(), memory),
        )
            .into_response());
    }
    let n_bytes: usize = results.iter().flatten().map(Vec::len).sum();
    if n_bytes > MAX_RESPONSE_BYTES || memory.reserve(2 * n_bytes).is_err() {
        return Err(ApiError::bad_data(
            "the response needs too much memory; ask for less, or for chunks",
        )
        .into());
    }
    let encode = || {
        let mut response = Vec::new();
        results
            .into_iter()
            .for_each(|parts| query::put_result(&mut response, parts));
        remote::compress(&response)
    };
    let headers = [
        (header::CONTENT_TYPE, "application/x-protobuf"),
        (header::CONTENT_ENCODING, "snappy"),
    ];
    Ok((headers, body::send(vec![offload.run(encode).await], memory)).into_response())
}

/// Returns the encoded series of a query, sorted by their labels: as samples, or as frames for the query with the index `chunks_of`.
async fn result(
    api: &Api,
    mut query: Query,
    chunks_of: Option<usize>,
    memory: &Arc<RequestMemory>,
) -> Result<Vec<Vec<u8>>, ApiError> {
    let (external, limits) = (
        api.engine.configuration().external_labels.clone(),
        api.settings.limits,
    );
    // The series that get an external label are those that lack it.
    for matcher in &mut query.matchers {
        if *matcher == Matcher::equal(matcher.name(), external.value(matcher.name())) {
            *matcher = Matcher::equal(matcher.name(), "");
        }
    }
    let encode = move |series: &Series| {
        let labels = series.labels.with_defaults(&external);
        let encoded = match chunks_of {
            Some(index) => query::frames(&labels, series, index, limits.read_frame_bytes),
            None => query::samples(&labels, series),
        };
        let n_bytes = encoded.capacity() + 2 * labels.n_bytes();
        (
            (
                labels,
                series.samples.len() + series.histograms.len(),
                encoded,
            ),
            n_bytes,
        )
    };
    let mut all = api
        .engine
        .select(query.matchers, query.range, memory, encode)
        .await?;
    if chunks_of.is_none()
        && (1..all.iter().map(|series| series.1).sum()).contains(&limits.read_samples)
    {
        return Err(ApiError::bad_data(format!(
            "exceeded sample limit ({})",
            limits.read_samples
        )));
    }
    let sort = move || {
        all.sort_unstable();
        all.into_iter().map(|series| series.2).collect()
    };
    Ok(api.engine.components.offload.run(sort).await)
}
