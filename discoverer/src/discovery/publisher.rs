//! The sending side of a provider.
use std::{
    fmt::Display,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use config::TargetGroup;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{Failure, Groups, Metrics};

/// Publishes the target groups of a provider.
#[derive(Clone)]
pub(crate) struct Publisher {
    sender: watch::Sender<Groups>,
    /// Whether the provider cannot work until a user fixes its configuration.
    pub(super) unavailable: Arc<AtomicBool>,
    /// Names what uses the provider, such as `job "node"`.
    pub(super) user: Arc<Mutex<String>>,
    changed: Arc<Notify>,
    metrics: Arc<Metrics>,
}

impl Publisher {
    /// Returns a publisher and the receiver of its groups. Each change notifies `changed`.
    pub(crate) fn new(
        changed: Arc<Notify>,
        metrics: Arc<Metrics>,
    ) -> (Self, watch::Receiver<Groups>) {
        let (sender, groups) = watch::channel(None);
        let unavailable = Arc::default();
        let publisher = Self {
            sender,
            unavailable,
            user: Arc::default(),
            changed,
            metrics,
        };
        (publisher, groups)
    }

    /// Returns the metrics of discovery.
    pub(crate) fn metrics(&self) -> &Arc<Metrics> {
        &self.metrics
    }

    /// Lists a failure of the provider, which is one of `mechanism`.
    pub(super) fn failure(&self, mechanism: &str, error: impl Display) -> Failure {
        let error = format!("{}: {error}", self.user.lock());
        self.metrics.failures.add(mechanism, error)
    }

    /// Reports that the provider cannot work until a user fixes its configuration. Groups that are published later
    /// override this.
    pub(crate) fn report_unavailable(&self) {
        if !self.unavailable.swap(true, Ordering::Relaxed) {
            self.changed.notify_one();
        }
    }

    /// Publishes the complete set of groups if it has changed.
    pub(crate) fn publish(&self, groups: Vec<TargetGroup>) {
        let changed = self.sender.send_if_modified(|current| {
            let changed = current.as_deref() != Some(&groups);
            if changed {
                *current = Some(Arc::new(groups));
            }
            changed
        });
        if changed {
            self.metrics.received();
            self.changed.notify_one();
        }
    }
}
