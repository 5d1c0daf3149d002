//! The decisions of sending: state, answers and the time go in, and requests, marks and pauses come out.
//!
//! ```text
//! holder:  view -> turn, bundles -> plan -> holding -> round -> cursor -> scraped, pushed -> excerpt -> answered -> marks, position
//! source:  arrival -> state: unread, record -> source
//! ```
mod answered;
mod arrival;
mod bundles;
mod cursor;
mod excerpt;
mod holding;
mod marks;
mod plan;
mod position;
mod pushed;
mod record;
mod round;
mod scraped;
mod source;
mod state;
mod turn;
mod unread;
mod view;

use std::ops::Range;

use model::{Millis, TimeRange, Timestamp};

pub(crate) use self::{
    answered::*, arrival::*, bundles::*, cursor::*, excerpt::*, holding::*, marks::*, plan::*,
    position::*, record::*, round::*, source::*, state::*, unread::*, view::*,
};

/// Returns the times of `range`, unless it is empty.
pub(super) fn closed(range: Range<Timestamp>) -> Option<TimeRange> {
    TimeRange::new(range.start, range.end - Millis::new(1)).ok()
}

pub(super) fn half_open(range: TimeRange) -> Range<Timestamp> {
    range.start()..range.end() + Millis::new(1)
}

#[cfg(test)]
fn at(seconds: i64) -> Timestamp {
    Timestamp::from_millis(seconds * 1000)
}
