//! Converts batches of samples, summaries and aggregates to gRPC messages of limited size.
use cluster::{ReadBatch, partial};
use model::GroupSlice;
use prost::Message;
use proto::v1;

use super::{
    batches::{BATCH_BYTES, batches},
    chunks::{CHUNK_BYTES, split},
};

/// Returns the messages that answer `Summarize`.
pub(super) fn summarize(batch: ReadBatch) -> Vec<v1::SummarizeResponse> {
    let empty = || v1::SummarizeResponse {
        selection: batch.selection as u32,
        ..Default::default()
    };
    let summaries = batch.summaries.into_iter().map(v1::GroupSummary::from);
    let summaries = batches(summaries, BATCH_BYTES, Message::encoded_len).map(|summaries| {
        v1::SummarizeResponse {
            summaries,
            ..empty()
        }
    });
    let slices = lists(batch.slices).map(|slices| v1::SummarizeResponse { slices, ..empty() });
    let damage = batch
        .damage
        .into_iter()
        .map(|damage| v1::SummarizeResponse {
            damage: vec![damage.into()],
            ..empty()
        });
    let changes = batch.changes.map(|changes| v1::SummarizeResponse {
        changes: Some(changes.into()),
        ..empty()
    });
    changes
        .into_iter()
        .chain(summaries)
        .chain(slices)
        .chain(damage)
        .collect()
}

/// Returns the messages that answer `Read`.
pub(super) fn read(batch: ReadBatch) -> Vec<v1::ReadResponse> {
    let empty = v1::ReadResponse::default;
    let slices = lists(batch.slices).map(|slices| v1::ReadResponse { slices, ..empty() });
    let states = (batch.partial.into_iter()).flat_map(|(cut, state)| partial::messages(cut, state));
    let states = states.map(|state| v1::ReadResponse {
        partial: Some(state),
        ..empty()
    });
    let mut messages: Vec<_> = slices.chain(states).collect();
    let last = v1::ReadResponse {
        empty_groups: batch.empty.into_iter().map(|key| key.0).collect(),
        n_series: batch.n_series,
        n_samples: batch.n_samples,
        n_omitted: batch.n_omitted,
        ..messages.pop().unwrap_or_default()
    };
    messages.push(last);
    messages
}

/// Returns the messages that answer `Select`, which only queriers of earlier releases call.
pub(super) fn select(batch: ReadBatch) -> Vec<v1::SelectResponse> {
    let message = |groups, damage| v1::SelectResponse { groups, damage };
    let groups = lists(batch.slices).map(|groups| message(groups, Vec::new()));
    let damage = batch
        .damage
        .into_iter()
        .map(|damage| message(Vec::new(), vec![damage.into()]));
    groups.chain(damage).collect()
}

fn lists<M: Message + for<'s> From<&'s GroupSlice>>(
    slices: Vec<GroupSlice>,
) -> impl Iterator<Item = Vec<M>> {
    let chunks = slices
        .into_iter()
        .flat_map(|slice| split(slice, CHUNK_BYTES));
    batches(
        chunks.map(|chunk| M::from(&chunk)),
        BATCH_BYTES,
        M::encoded_len,
    )
}
