//! The response to `Select`: batches of groups.
//!
//! A batch is read when the client is ready for it. A call therefore has one batch in memory, and a client that
//! disconnects ends the work.
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    vec,
};

use futures::{Stream, future::BoxFuture};
use model::{GroupSlice, Matcher, TimeRange};
use prost::Message as _;
use proto::v1;
use tonic::Status;
use tsdb::{Selection, TsdbError};

use super::{batches::BATCH_BYTES, chunks::split};
use crate::{error::status, serve::Serving, serve::reader::ReadErrors};

/// The approximate size of the chunks of a large group. The message of a chunk can be a few times larger.
pub(super) const CHUNK_BYTES: usize = 8 << 20;

/// Returns the groups with series that match, in batches.
pub(crate) async fn batches(
    serving: Arc<Serving>,
    selector: v1::Selector,
    range: TimeRange,
) -> Result<Batches, Status> {
    let db = serving.storage.db.clone();
    let select = move || {
        // Compiling regular expressions may take long.
        let matchers = Vec::<Matcher>::try_from(&selector)?;
        db.select(&matchers, range).map_err(|e| status(&e))
    };
    let selection = serving.node.offload().run(select).await?;
    serving.metrics.open_selects.inc();
    Ok(Batches {
        rest: Some(Box::new(Rest {
            selection,
            chunks: Vec::new().into_iter(),
        })),
        reading: None,
        errors: ReadErrors::default(),
        serving,
    })
}

/// The groups that were not sent yet.
struct Rest {
    selection: Selection,
    /// The remaining chunks of the last group.
    chunks: vec::IntoIter<GroupSlice>,
}

/// The result of reading one batch.
struct Batch {
    /// Empty if there are no more groups.
    groups: Vec<v1::GroupSlice>,
    errors: Vec<TsdbError>,
    rest: Option<Box<Rest>>,
}

/// A stream of batches. Damaged data is skipped and listed in the last message; any other error ends the stream.
pub(crate) struct Batches {
    serving: Arc<Serving>,
    /// `None` while a batch is being read, and after the last one.
    rest: Option<Box<Rest>>,
    reading: Option<BoxFuture<'static, Batch>>,
    errors: ReadErrors,
}

impl Batches {
    /// Returns the last message, if there is anything to report.
    fn last_message(&mut self) -> Option<Result<v1::SelectResponse, Status>> {
        match std::mem::take(&mut self.errors).into_damage() {
            Ok(damage) if damage.is_empty() => None,
            Ok(damage) => Some(Ok(v1::SelectResponse {
                groups: Vec::new(),
                damage: damage.into_iter().map(Into::into).collect(),
            })),
            Err(error) => Some(Err(status(&error))),
        }
    }
}

impl Stream for Batches {
    type Item = Result<v1::SelectResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        let mut reading: BoxFuture<'static, Batch> = match (this.reading.take(), this.rest.take()) {
            (Some(reading), _) => reading,
            (None, Some(rest)) => {
                let offload = this.serving.node.offload();
                Box::pin(offload.run(move || rest.read_batch()))
            }
            (None, None) => return Poll::Ready(this.last_message()),
        };
        let Poll::Ready(batch) = reading.as_mut().poll(cx) else {
            this.reading = Some(reading);
            return Poll::Pending;
        };
        this.rest = batch.rest;
        for error in batch.errors {
            this.errors.add(error);
        }
        if batch.groups.is_empty() {
            return Poll::Ready(this.last_message());
        }
        let message = v1::SelectResponse {
            groups: batch.groups,
            damage: Vec::new(),
        };
        let n_bytes = message.encoded_len() as u64;
        this.serving.metrics.sent_bytes.inc_by(n_bytes);
        Poll::Ready(Some(Ok(message)))
    }
}

impl Drop for Batches {
    fn drop(&mut self) {
        self.serving.metrics.open_selects.dec();
    }
}

impl Rest {
    fn read_batch(mut self: Box<Self>) -> Batch {
        let (mut groups, mut n_bytes, mut errors) = (Vec::new(), 0, Vec::new());
        let rest = loop {
            if let Some(chunk) = self.chunks.next() {
                let group = v1::GroupSlice::from(&chunk);
                n_bytes += group.encoded_len();
                groups.push(group);
                if n_bytes >= BATCH_BYTES {
                    break Some(self);
                }
                continue;
            }
            match self.selection.next() {
                Some(Ok(group)) => self.chunks = split(group, CHUNK_BYTES).into_iter(),
                Some(Err(error)) => errors.push(error),
                None => break None,
            }
        };
        Batch {
            groups,
            errors,
            rest,
        }
    }
}
