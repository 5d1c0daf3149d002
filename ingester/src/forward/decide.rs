//! The decisions of sending, as functions of state and answers.
//!
//! ```text
//! reports of the ingesters -> turn, bundles -> plan: windows -> cursor: reads -> scraped, pushed: excerpts -> marks, position
//! ```
mod bundles;
mod cursor;
mod excerpt;
mod marks;
mod plan;
mod position;
mod pushed;
mod record;
mod scraped;
mod turn;
mod unread;

use std::ops::Range;

use model::{Millis, TimeRange, Timestamp};

pub(super) use self::{
    bundles::*, cursor::*, excerpt::*, marks::*, plan::*, position::*, record::*, turn::*,
    unread::*,
};

/// Returns the times of `range`, unless it is empty.
pub(super) fn closed(range: Range<Timestamp>) -> Option<TimeRange> {
    TimeRange::new(range.start, range.end - Millis::new(1)).ok()
}

pub(super) fn half_open(range: TimeRange) -> Range<Timestamp> {
    range.start()..range.end() + Millis::new(1)
}
