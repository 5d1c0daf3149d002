//! What other ingesters have reported about their scrapes.
use std::{collections::BTreeMap, time::Duration};

use model::{GroupKey, NodeId, Timestamp};
use parking_lot::Mutex;
use proto::v1::ScrapeProgress;
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// A scraper is replaced when nothing has arrived from it for this long: four batches.
const SILENCE: Duration = Duration::from_secs(1);

/// The last report of each peer.
#[derive(Debug, Default)]
pub(crate) struct Inbox(Mutex<BTreeMap<NodeId, watch::Sender<Report>>>);

#[derive(Debug)]
struct Report {
    expires: Instant,
    progress: ScrapeProgress,
}

impl Inbox {
    /// Records that `peer` is alive, and its `progress`. The rows that it has sent up to then must be stored.
    pub(super) fn record(&self, peer: NodeId, progress: Option<ScrapeProgress>) {
        let expires = Instant::now() + SILENCE;
        let new = || {
            watch::Sender::new(Report {
                expires,
                progress: ScrapeProgress::default(),
            })
        };
        self.0
            .lock()
            .entry(peer)
            .or_insert_with(new)
            .send_modify(|report| {
                report.expires = expires;
                if let Some(progress) = progress {
                    report.progress = progress;
                }
            });
    }

    /// Removes the reports that have expired.
    pub(super) fn forget_silent_peers(&self) {
        let now = Instant::now();
        self.0
            .lock()
            .retain(|_, report| now < report.borrow().expires);
    }

    /// Returns true unless `peer` is silent.
    pub(crate) fn is_alive(&self, peer: NodeId) -> bool {
        let reports = self.0.lock();
        reports
            .get(&peer)
            .is_some_and(|report| Instant::now() < report.borrow().expires)
    }

    /// Returns true if `peer` has last reported that it waits for the answer of the target `key`.
    pub(crate) fn awaits_target(&self, peer: NodeId, key: GroupKey) -> bool {
        let reports = self.0.lock();
        reports.get(&peer).is_some_and(|report| {
            report
                .borrow()
                .progress
                .busy_targets
                .binary_search(&key.0)
                .is_ok()
        })
    }

    /// If `peer` may still send the row of the target `key` for `slot`, returns a future that waits for its next report or its silence.
    pub(crate) fn next_report(
        &self,
        peer: NodeId,
        key: GroupKey,
        slot: Timestamp,
    ) -> Option<impl Future<Output = ()> + use<>> {
        let mut reports = self.0.lock().get(&peer)?.subscribe();
        let (expires, is_busy) = {
            let Report { expires, progress } = &*reports.borrow_and_update();
            let is_behind = progress.watermark_millis < slot.as_millis();
            (
                *expires,
                is_behind || progress.scraping.binary_search(&key.0).is_ok(),
            )
        };
        let next = async move {
            let _ = timeout_at(expires, reports.changed()).await;
        };
        (is_busy && Instant::now() < expires).then_some(next)
    }
}
