//! Receives and sends bodies within the limits of size and memory.
use std::{convert::Infallible, sync::Arc};

use axum::body::{Body, Bytes, HttpBody as _};
use http_body_util::BodyExt as _;
use runtime::{MemoryExceeded, RequestMemory};

/// Why a body was not received.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BodyError {
    #[error("the body is larger than {0} bytes")]
    TooLarge(usize),
    #[error(
        "the request needs more memory than --query.max-memory and --memory.limit allow; send a smaller one"
    )]
    TooMuchMemory,
    #[error(
        "the request needs more memory than --query.max-total-memory and --memory.limit leave; it can be repeated"
    )]
    Busy,
    #[error(transparent)]
    Read(#[from] axum::Error),
}

impl From<MemoryExceeded> for BodyError {
    fn from(exceeded: MemoryExceeded) -> Self {
        match exceeded {
            MemoryExceeded::Alone => Self::TooMuchMemory,
            MemoryExceeded::Together => Self::Busy,
        }
    }
}

/// Returns the whole body, unless it has more than `limit` bytes.
pub(crate) async fn receive(
    mut body: Body,
    limit: usize,
    memory: &RequestMemory,
) -> Result<Vec<u8>, BodyError> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let data = frame?.into_data().unwrap_or_default();
        let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        if announced.saturating_add(bytes.len() + data.len()) > limit {
            return Err(BodyError::TooLarge(limit));
        }
        // A buffer exists twice while it grows.
        memory.reserve(2 * data.len())?;
        bytes.extend_from_slice(&data);
    }
    Ok(bytes)
}

/// Returns a body of `parts`, which count in `memory` until the client has read them.
pub(crate) fn send(parts: Vec<Vec<u8>>, memory: Arc<RequestMemory>) -> Body {
    const PIECE_BYTES: usize = 64 << 10;
    let mut parts = parts.into_iter().peekable();
    // Small parts are joined, since each piece wakes the client.
    let joined = std::iter::from_fn(move || {
        let mut piece = parts.next()?;
        while let Some(next) = parts.next_if(|next| piece.len() + next.len() <= PIECE_BYTES) {
            piece.reserve_exact(PIECE_BYTES - piece.len());
            piece.extend(next);
        }
        Some(Bytes::from(piece))
    });
    let pieces = joined.flat_map(|mut part| {
        std::iter::from_fn(move || {
            (!part.is_empty()).then(|| part.split_to(part.len().min(PIECE_BYTES)))
        })
    });
    Body::from_stream(futures::stream::iter(pieces.map(move |piece| {
        let _ = &memory;
        Ok::<_, Infallible>(piece)
    })))
}
