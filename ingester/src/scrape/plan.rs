//! The plan of a scrape loop.
use std::sync::Arc;

use fetch::{Client, Request};

use model::{Millis, Timestamp};

use super::{job::Job, rules::ScrapeRules, slot::limit};
use crate::targets::TargetState;

/// How a target is scraped. Built when its assignment or the configuration changes.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) state: Arc<TargetState>,
    pub(super) job: Arc<Job>,
    pub(super) client: Arc<Client>,
    request: Arc<Request>,
    pub(super) rules: Arc<ScrapeRules>,
    /// When the target was removed, if a slot was due then. The loop finishes that slot, and then ends the series.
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

    /// Returns the request of a scrape that starts `delay` after its slot.
    pub(super) fn request(&self, delay: Millis) -> Arc<Request> {
        let left = (limit(self.state.target.settings.interval) - delay).to_std();
        if self.request.timeout <= left {
            return Arc::clone(&self.request);
        }
        Arc::new(Request {
            timeout: left,
            ..Request::clone(&self.request)
        })
    }
}
