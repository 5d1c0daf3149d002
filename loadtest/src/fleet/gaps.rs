//! Measures the time between two scrapes of a target.
use std::{sync::Mutex, time::Instant};

/// The maximum number of gaps that are stored; later ones are ignored.
const MAX: usize = 1 << 22;

/// The gaps between the requests for each target's page.
#[derive(Debug)]
pub(super) struct Gaps(Mutex<State>);

#[derive(Debug)]
struct State {
    /// The last scrape of each target.
    last: Vec<Option<Instant>>,
    /// Pairs of a target and a gap.
    micros: Vec<(usize, u32)>,
}

impl Gaps {
    /// An empty list for `targets` targets.
    pub(super) fn new(targets: usize) -> Self {
        Self(Mutex::new(State {
            last: vec![None; targets],
            micros: Vec::new(),
        }))
    }

    /// Records a scrape of `target`.
    pub(super) fn record(&self, target: usize, now: Instant) {
        let mut state = self.lock();
        let last = state.last[target].replace(now);
        if let Some(last) = last
            && state.micros.len() < MAX
        {
            let micros = now.saturating_duration_since(last).as_micros();
            state
                .micros
                .push((target, u32::try_from(micros).unwrap_or(u32::MAX)));
        }
    }

    /// Returns the gaps since the last call, in microseconds, with their targets.
    pub(super) fn take(&self) -> Vec<(usize, u32)> {
        std::mem::take(&mut self.lock().micros)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.0
            .lock()
            .expect("no code panics while it holds this lock")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn gaps_are_measured_per_target_and_returned_once() {
        let (gaps, begin) = (Gaps::new(2), Instant::now());
        for (target, millis) in [(0, 0), (1, 3), (0, 10), (1, 14), (0, 19)] {
            gaps.record(target, begin + Duration::from_millis(millis));
        }
        assert_eq!(gaps.take(), [(0, 10_000), (1, 11_000), (0, 9_000)]);
        assert!(gaps.take().is_empty());
    }
}
