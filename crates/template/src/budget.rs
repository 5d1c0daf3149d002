//! Limits the time and the memory of templates, which anybody who may run a backtest can write.
use std::cell::Cell;

/// The most steps: a step is an operand, a piece of text, or a round of a loop.
const MAX_STEPS: usize = 2_000_000;
/// The most bytes of all values that are created or copied, whether they are kept or not.
const MAX_BYTES: usize = 64 << 20;
/// The most bytes of one text, which includes the output.
pub(super) const MAX_TEXT: usize = 1 << 20;
/// The deepest nesting of values, and of blocks and calls together. It protects the stack.
const MAX_DEPTH: usize = 150;

/// What some executions have used together, such as those of the labels and annotations of one alert.
#[derive(Debug, Default)]
pub struct Budget {
    n_steps: Cell<usize>,
    n_bytes: Cell<usize>,
    is_exceeded: Cell<bool>,
}

impl Budget {
    /// Returns true if an execution has failed because of a limit.
    pub fn is_exceeded(&self) -> bool {
        self.is_exceeded.get()
    }

    /// Returns the used share of the steps or of the bytes, whichever is greater.
    pub fn share(&self) -> f64 {
        (self.n_steps.get() as f64 / MAX_STEPS as f64)
            .max(self.n_bytes.get() as f64 / MAX_BYTES as f64)
    }

    pub(super) fn spend_steps(&self, n: usize) -> Result<(), String> {
        self.n_steps.update(|used| used.saturating_add(n));
        self.require(self.n_steps.get() <= MAX_STEPS, || {
            format!("it takes more than {MAX_STEPS} steps; shorten its loops")
        })
    }

    pub(super) fn spend_bytes(&self, n: usize) -> Result<(), String> {
        self.n_bytes.update(|used| used.saturating_add(n));
        self.require(self.n_bytes.get() <= MAX_BYTES, || {
            format!(
                "its values take more than {} MiB; shorten its loops, or query fewer series",
                MAX_BYTES >> 20
            )
        })
    }

    pub(super) fn check_text(&self, len: usize) -> Result<(), String> {
        self.require(len <= MAX_TEXT, || {
            format!("the text is longer than {MAX_TEXT} bytes")
        })
    }

    pub(super) fn check_depth(&self, depth: usize) -> Result<(), String> {
        self.require(depth <= MAX_DEPTH, || {
            format!("exceeded maximum template depth ({MAX_DEPTH})")
        })
    }

    fn require(&self, holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
        self.is_exceeded.update(|was| was || !holds);
        if holds { Ok(()) } else { Err(error()) }
    }
}
