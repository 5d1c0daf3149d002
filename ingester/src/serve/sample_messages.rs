//! Converts batches of samples, summaries and aggregates to gRPC messages of limited size.
use cluster::{ReadBatch, partial};
use model::{GroupSlice, Timestamp};
use prost::Message;
use proto::v1;

use super::chunks::{CHUNK_BYTES, chunks};
use crate::batches::{BATCH_BYTES, batches};

/// Returns the messages of `batch` in an answer to `Summarize`.
pub(super) fn summarize(batch: ReadBatch) -> Vec<v1::SummarizeResponse> {
    let empty = || v1::SummarizeResponse {
        selection: batch.selection as u32,
        ..Default::default()
    };
    let summaries = (batch.summaries.into_iter()).map(v1::GroupSummary::from);
    let summaries = batches(summaries, BATCH_BYTES, Message::encoded_len).map(|summaries| {
        v1::SummarizeResponse {
            summaries,
            ..empty()
        }
    });
    let slices = packed(batch.slices).map(|slices| v1::SummarizeResponse { slices, ..empty() });
    let damage = batch
        .damage
        .into_iter()
        .map(|damage| v1::SummarizeResponse {
            damage: vec![damage.into()],
            ..empty()
        });
    let changes = batch.changes.map(|changes| v1::SummarizeResponse {
        changes: Some(changes.into()),
        kept_since_millis: batch.kept_since.map(Timestamp::as_millis),
        needed_writers: batch.needed_writers.iter().map(|node| node.0).collect(),
        ..empty()
    });
    let archived = batch.archived.map(|report| v1::SummarizeResponse {
        archived: Some(report.into()),
        ..empty()
    });
    let picks = batch.picks.map(|picks| v1::SummarizeResponse {
        picks: Some(picks.into()),
        ..empty()
    });
    changes
        .into_iter()
        .chain(archived)
        .chain(picks)
        .chain(summaries)
        .chain(slices)
        .chain(damage)
        .collect()
}

/// The same for a `batch` of picked groups.
pub(super) fn picked(batch: ReadBatch) -> Vec<v1::SummarizeResponse> {
    let selection = batch.selection as u32;
    let message = |part| v1::SummarizeResponse {
        selection,
        picked: Some(part),
        ..Default::default()
    };
    read(batch).into_iter().map(message).collect()
}

/// Returns the messages of `batch` in an answer to `Read`.
pub(super) fn read(batch: ReadBatch) -> Vec<v1::ReadResponse> {
    let empty = v1::ReadResponse::default;
    let slices = packed(batch.slices).map(|slices| v1::ReadResponse { slices, ..empty() });
    let states = (batch.partial.into_iter()).flat_map(|(cut, state)| partial::messages(cut, state));
    let states = states.map(|state| v1::ReadResponse {
        partial: Some(state),
        ..empty()
    });
    let mut messages: Vec<_> = slices.chain(states).collect();
    let last = v1::ReadResponse {
        n_series: batch.n_series,
        n_samples: batch.n_samples,
        n_omitted: batch.n_omitted,
        ..messages.pop().unwrap_or_default()
    };
    messages.push(last);
    messages
}

/// Returns the message of each of the [`chunks`] of `slices`, in lists of limited size.
fn packed(slices: Vec<GroupSlice>) -> impl Iterator<Item = Vec<v1::PackedSlice>> {
    let chunks = slices
        .into_iter()
        .flat_map(|slice| chunks(slice, CHUNK_BYTES));
    let messages = chunks.map(|(chunk, is_continued)| v1::PackedSlice::new(&chunk, is_continued));
    batches(messages, BATCH_BYTES, Message::encoded_len)
}
