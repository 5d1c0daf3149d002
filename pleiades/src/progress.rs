//! What a long command tells its user while it runs. Without a terminal, lines take the place of the bar.
use std::{collections::BTreeSet, io::Read, time::Duration};

use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;

const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// The state of an import, export or comparison.
pub(crate) struct Progress {
    bar: ProgressBar,
    last_line: Mutex<Duration>,
    /// What is stored if the command ends now.
    stored: Mutex<Option<String>>,
    /// The parts of the source that had an error.
    damaged: Mutex<BTreeSet<String>>,
}

impl Default for Progress {
    fn default() -> Self {
        let style = ProgressStyle::with_template("{wide_bar} {percent} %, {eta} left")
            .expect("the template is valid");
        Self {
            bar: ProgressBar::hidden().with_style(style),
            last_line: Mutex::default(),
            stored: Mutex::default(),
            damaged: Mutex::default(),
        }
    }
}

/// Returns "1 sample" or "1,234 samples".
pub(crate) fn samples(n: u64) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{} sample{plural}", indicatif::HumanCount(n))
}

impl Progress {
    /// Shows the bar for a `total` amount of work.
    pub(crate) fn begin(&self, total: u64) {
        self.bar.set_length(total);
        self.bar
            .set_draw_target(ProgressDrawTarget::stderr_with_hz(4));
    }

    /// Returns `input`, whose bytes count as work.
    pub(crate) fn counting<R: Read>(&self, input: R) -> impl Read + use<R> {
        self.bar.wrap_read(input)
    }

    pub(crate) fn advance(&self, amount: u64) {
        self.bar.inc(amount);
        let (mut last_line, now) = (self.last_line.lock(), self.bar.elapsed());
        if now >= *last_line + LINE_INTERVAL
            && self.bar.is_hidden()
            && let Some(total @ 1..) = self.bar.length()
        {
            *last_line = now;
            self.note(&format!(
                "{} %, {} left",
                100 * self.bar.position() / total,
                HumanDuration(self.bar.eta())
            ));
        }
    }

    pub(crate) fn note(&self, line: &str) {
        self.bar.suspend(|| crate::print_error(line));
    }

    /// Reports the first error of each `part` of the source.
    pub(crate) fn damage(&self, part: &str, error: &anyhow::Error) {
        if self.damaged.lock().insert(part.to_owned()) {
            self.note(&format!("error: {part}: {error:#}"));
        }
    }

    pub(crate) fn n_damaged(&self) -> usize {
        self.damaged.lock().len()
    }

    /// Records that samples are under way.
    pub(crate) fn set_begun(&self) {
        self.stored.lock().get_or_insert_with(|| {
            "some samples may be stored, and importing them again changes nothing".to_owned()
        });
    }

    pub(crate) fn set_stored(&self, description: String) {
        *self.stored.lock() = Some(description);
    }

    pub(crate) fn finish(&self) {
        self.bar.finish_and_clear();
    }

    /// Removes the bar, and describes what is stored.
    pub(crate) fn abandon(&self) -> String {
        self.finish();
        self.stored
            .lock()
            .clone()
            .unwrap_or_else(|| "nothing was stored".to_owned())
    }
}
