//! Counts the firings of one variant of a rule.
use std::{cmp::Reverse, collections::BinaryHeap};

use model::{Labels, Millis, Timestamp};

use super::Grid;

/// The number of equal parts of the range in a timeline.
pub const N_BINS: usize = 720;
/// A firing that ends within this time is brief.
const BRIEF: Millis = Millis::from_seconds(300);

/// One alert from its start to its end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Firing {
    /// The first evaluation at which it fires, or the start of the range.
    pub start: Timestamp,
    /// Its labels.
    pub labels: Labels,
    /// The evaluation that resolves it, unless it fires at the end of the range.
    pub end: Option<Timestamp>,
}

/// The firings in the range of a backtest.
#[derive(Debug)]
pub struct Tally {
    /// Their number.
    pub n_firings: u64,
    /// The number of those that have ended within five minutes.
    pub n_brief: u64,
    /// The sum of their lengths.
    pub total: Millis,
    /// Whether an alert fires in each part of the range.
    pub timeline: [bool; N_BINS],
    last: BinaryHeap<Reverse<Firing>>,
    n_listed: usize,
}

impl Tally {
    pub(super) const fn new(n_listed: usize) -> Self {
        Self {
            n_firings: 0,
            n_brief: 0,
            total: Millis::ZERO,
            timeline: [false; N_BINS],
            last: BinaryHeap::new(),
            n_listed,
        }
    }

    /// Returns the last firings, sorted by their starts.
    pub fn firings(&self) -> Vec<&Firing> {
        let mut all = Vec::from_iter(self.last.iter().map(|Reverse(firing)| firing));
        all.sort();
        all
    }

    pub(super) fn add(&mut self, grid: Grid, labels: &Labels, since: u32, until: Option<u32>) {
        let (start, end) = (
            grid.time(since).max(grid.range.start()),
            until.map(|step| grid.time(step)),
        );
        if end.is_some_and(|end| end <= start) {
            return;
        }
        let last = end.unwrap_or(grid.range.end());
        self.n_firings += 1;
        self.n_brief +=
            u64::from(end.is_some() && start == grid.time(since) && last - start <= BRIEF);
        self.total = self.total + (last - start);
        self.timeline[grid.bin(start)..=grid.bin(last)].fill(true);
        let firing = || {
            Reverse(Firing {
                start,
                labels: labels.clone(),
                end,
            })
        };
        if self.last.len() < self.n_listed {
            self.last.push(firing());
        } else if let Some(mut oldest) =
            self.last.peek_mut().filter(|oldest| oldest.0.start < start)
        {
            *oldest = firing();
        }
    }
}
