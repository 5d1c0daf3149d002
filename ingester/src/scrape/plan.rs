//! The plan of a scrape loop.
use std::sync::Arc;

use fetch::{Client, Request};

use model::{Millis, Timestamp};

use super::{
    job::{Job, with_timeout},
    rules::ScrapeRules,
};
use crate::targets::TargetState;

/// How a target is scraped. Built when its assignment or the configuration changes.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) state: Arc<TargetState>,
    pub(super) job: Arc<Job>,
    pub(super) client: Arc<Client>,
    request: Arc<Request>,
    pub(super) rules: Arc<ScrapeRules>,
    /// If the target was removed or has moved, the time up to which the loop finishes its slots.
    pub(super) removed_at: Option<Timestamp>,
}

impl Plan {
    pub(super) fn new(state: Arc<TargetState>, job: Arc<Job>) -> Self {
        Self {
            client: job.client(&state.target),
            request: Arc::new(job.request(&state.target)),
            rules: Arc::new(job.rules(&state.target)),
            state,
            job,
            removed_at: None,
        }
    }

    /// Returns the request of a scrape that must end within `time_left`.
    pub(super) fn request(&self, time_left: Millis) -> Arc<Request> {
        if self.state.target.settings.timeout <= time_left {
            return Arc::clone(&self.request);
        }
        let timeout = time_left.max(Millis::ZERO);
        Arc::new(with_timeout(Request::clone(&self.request), timeout))
    }
}
