//! `resets` and `changes`.
use model::Sample;

use super::window::{Window, WindowFunction};
use crate::error::EvalError;

/// An event between two consecutive samples.
#[derive(Clone, Copy, Debug)]
enum Event {
    /// The value decreases.
    Reset,
    /// The value changes; NaN is equal to NaN.
    Change,
}

/// Counts events in windows by means of their running total over the series.
pub(super) struct EventCounts {
    event: Event,
    /// The number of events up to each sample; empty if the series has none.
    totals: Vec<u32>,
}

impl EventCounts {
    /// Counts how often a counter was reset.
    pub(super) fn resets() -> Self {
        Self::new(Event::Reset)
    }

    /// Counts how often the value changes.
    pub(super) fn changes() -> Self {
        Self::new(Event::Change)
    }

    fn new(event: Event) -> Self {
        Self {
            event,
            totals: Vec::new(),
        }
    }

    /// Returns true if the series has no event.
    pub(super) fn is_empty(&self) -> bool {
        self.totals.is_empty()
    }

    /// Returns the number of events between the samples of a window.
    pub(super) fn in_window(&self, window: &Window<'_>) -> u32 {
        if self.totals.is_empty() {
            0
        } else {
            self.totals[window.end_index() - 1] - self.totals[window.first_index]
        }
    }

    fn compute_totals(&mut self, samples: &[Sample], is_event: impl Fn(f64, f64) -> bool) {
        let events = (samples.iter().zip(samples.iter().skip(1)))
            .map(|(previous, sample)| is_event(previous.value, sample.value));
        // Most counters have no resets. `fold` does not stop early, which allows vectorization.
        if !events.clone().fold(false, |any, event| any | event) {
            return;
        }
        let mut total = 0;
        self.totals.push(total);
        self.totals.extend(events.map(|event| {
            total += u32::from(event);
            total
        }));
    }
}

impl WindowFunction for EventCounts {
    fn start_series(&mut self, floats: &[Sample], _same_windows: bool) {
        self.totals.clear();
        match self.event {
            Event::Reset => self.compute_totals(floats, |previous, value| value < previous),
            Event::Change => self.compute_totals(floats, |previous, value| {
                value != previous && !(value.is_nan() && previous.is_nan())
            }),
        }
    }

    fn value(&mut self, window: Window<'_>) -> Result<Option<f64>, EvalError> {
        Ok(Some(f64::from(self.in_window(&window))))
    }
}
