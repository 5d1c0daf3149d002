//! Successful responses in Prometheus' format.
use std::{convert::Infallible, iter, sync::Arc};

use axum::{
    body::{Body, Bytes},
    http::header,
    response::{IntoResponse, Response},
};
use futures::{StreamExt as _, stream};
use runtime::RequestMemory;

use crate::{
    api::ApiError,
    json::{Fields, Json},
};

/// The result of a handler.
pub(crate) type Answered = Result<Reply, ApiError>;

/// The maximum number of warnings, and of infos, in a response.
const MAX_ANNOTATIONS: usize = 10;

/// The size at which a part of a long response is sent.
const CHUNK_BYTES: usize = 64 << 10;

/// Appends the next items of a list; returns false once there are no more.
pub(crate) type WriteItems = Box<dyn FnMut(&mut Json) -> bool + Send>;

/// A successful response.
#[derive(Default)]
pub(crate) struct Reply {
    /// The response up to the end of `data`, or up to `list`.
    body: Json,
    /// A list that is written while the client reads it, and the rest of `data`.
    list: Option<(WriteItems, Json)>,
    /// Problems with the result, such as missing data.
    warnings: Vec<String>,
    /// Hints that the query may not do what its author expects.
    infos: Vec<String>,
}

impl Reply {
    /// Returns a response whose `data` is written by `data`.
    pub(crate) fn of(data: impl FnOnce(&mut Json)) -> Self {
        let mut body = Json::default();
        body.raw("{\"status\":\"success\",\"data\":");
        data(&mut body);
        Self {
            body,
            ..Self::default()
        }
    }

    /// Creates a reply whose data is an object; `fill` writes its fields.
    pub(crate) fn object(fill: impl FnOnce(&mut Fields<'_>)) -> Self {
        Self::of(|json| json.object(fill))
    }

    /// Answers with a type of [`crate::answers`].
    pub(crate) fn typed(answer: &impl serde::Serialize) -> Self {
        Self::of(|json| json.raw(&crate::answers::to_json(answer)))
    }

    /// Continues `data` with a list that is written while the client reads it, so that a long one takes little memory, and
    /// then with `rest`.
    pub(crate) fn with_list(mut self, items: WriteItems, rest: impl FnOnce(&mut Json)) -> Self {
        let mut end = Json::default();
        rest(&mut end);
        self.list = Some((items, end));
        self
    }

    /// Returns a response whose `data` are `items` between two `brackets`. They count in `memory` until the client has read them.
    pub(crate) fn streamed<T>(
        brackets: [&str; 2],
        items: impl Iterator<Item = T> + Send + 'static,
        memory: Arc<RequestMemory>,
        write: impl Fn(&mut Json, T) + Send + 'static,
    ) -> Self {
        let mut items = items.enumerate();
        let write_next = move |json: &mut Json| {
            let _counted = &memory;
            let Some((i, item)) = items.next() else {
                return false;
            };
            if i > 0 {
                json.raw(",");
            }
            write(json, item);
            true
        };
        let [open, close] = brackets;
        Self::of(|json| json.raw(open)).with_list(Box::new(write_next), |json| json.raw(close))
    }

    /// Adds warnings.
    pub(crate) fn with_warnings(mut self, warnings: impl IntoIterator<Item = String>) -> Self {
        self.warnings.extend(warnings);
        self
    }

    /// Adds infos.
    pub(crate) fn with_infos(mut self, infos: impl IntoIterator<Item = String>) -> Self {
        self.infos.extend(infos);
        self
    }
}

impl IntoResponse for Reply {
    fn into_response(self) -> Response {
        let Self {
            mut body,
            list,
            warnings,
            infos,
        } = self;
        let (mut list, mut end) = match list {
            Some((items, end)) => (Some(items), end),
            None => (None, Json::default()),
        };
        for (name, mut notes, what) in [("warnings", warnings, "warning"), ("infos", infos, "info")]
        {
            if notes.is_empty() {
                continue;
            }
            let n_omitted = notes.len().saturating_sub(MAX_ANNOTATIONS);
            notes.truncate(MAX_ANNOTATIONS);
            if n_omitted > 0 {
                notes.push(format!("{n_omitted} more {what} annotations omitted"));
            }
            end.raw(",");
            end.string(name);
            end.raw(":");
            end.strings(notes);
        }
        end.raw("}");
        let mut next_chunk = move || {
            let mut chunk = std::mem::take(&mut body);
            while let Some(write) = &mut list
                && chunk.len() < CHUNK_BYTES
            {
                if !write(&mut chunk) {
                    list = None;
                }
            }
            let is_last = list.is_none();
            if is_last {
                chunk.raw(&std::mem::take(&mut end).finish());
            }
            (Bytes::from(chunk.finish()), is_last)
        };
        let content_type = [(header::CONTENT_TYPE, "application/json")];
        let (first, is_all) = next_chunk();
        if is_all {
            return (content_type, first).into_response();
        }
        let rest = iter::from_fn(move || Some(next_chunk().0).filter(|chunk| !chunk.is_empty()));
        let chunks = stream::iter(iter::once(first).chain(rest)).then(|chunk| async {
            // The response to a client that reads quickly would occupy the reactor.
            tokio::task::yield_now().await;
            Ok::<_, Infallible>(chunk)
        });
        (content_type, Body::from_stream(chunks)).into_response()
    }
}
