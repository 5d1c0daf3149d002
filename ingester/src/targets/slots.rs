//! How far the slots of one target have been scraped or received.
use model::Timestamp;

/// The state that the scrape loop of a target shares with the shipping of rows.
#[derive(Debug, Default)]
pub(crate) struct Slots {
    /// The slot that is due next or right now. All earlier ones have passed. `None` while the target has no scrape loop.
    pub(crate) next: Option<Timestamp>,
    /// Whether the loop waits for another ingester's row for that slot.
    pub(crate) is_waiting: bool,
    /// The last slot for which a row was stored.
    stored: Option<Timestamp>,
    /// The last slot for which an ingester that comes before this one sent a successful row.
    delivered: Option<Timestamp>,
    /// The last slot in which waiting for such a row was in vain.
    failed: Option<Timestamp>,
}

impl Slots {
    /// Returns true if a slot up to `time` has not passed.
    pub(crate) fn is_due(&self, time: Timestamp) -> bool {
        self.next.is_some_and(|next| next <= time)
    }

    /// Returns true if `slot` is the last one with a row.
    pub(crate) fn has_row(&self, slot: Timestamp) -> bool {
        self.stored == Some(slot)
    }

    /// Returns true if a shipped row for `slot` is wanted.
    /// A slot that has passed gets no first row, since importers rely on the watermark.
    pub(crate) fn accepts(&self, slot: Timestamp) -> bool {
        self.next == Some(slot) || self.has_row(slot)
    }

    /// Returns true if the loop should wait for the row of another ingester. After a failure it scrapes at once, until rows arrive
    /// again: otherwise a scraper that cannot reach the target would use up every slot.
    pub(crate) fn expects_row(&self) -> bool {
        self.failed <= self.delivered
    }

    /// Records that a row was stored. Returns true if it is the first one of its slot.
    pub(crate) fn record_row(&mut self, slot: Timestamp) -> bool {
        self.stored.replace(slot) != Some(slot)
    }

    pub(crate) fn record_delivery(&mut self, slot: Timestamp) {
        self.delivered = Some(slot);
    }

    pub(crate) fn record_failure(&mut self, slot: Timestamp) {
        self.failed = Some(slot);
    }
}
