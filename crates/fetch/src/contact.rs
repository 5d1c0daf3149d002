//! Tells whether a request has reached its server, also while it runs.
use std::sync::Arc;

use hyper_util::client::legacy::connect::{CaptureConnection, capture_connection};
use parking_lot::Mutex;

/// Follows one request. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Contact(Arc<Mutex<Option<CaptureConnection>>>);

impl Contact {
    /// Returns true if the request has got a connection, so that the server may be working on it.
    pub fn is_made(&self) -> bool {
        self.0
            .lock()
            .as_ref()
            .is_some_and(|capture| capture.connection_metadata().is_some())
    }

    pub(crate) fn follow<B>(&self, request: &mut http::Request<B>) {
        *self.0.lock() = Some(capture_connection(request));
    }
}
