//! What a check has judged, excused and found.
use std::fmt;

/// The greatest number of violations that one check reports.
const MAX_VIOLATIONS: usize = 6;

/// The result of one check in one run.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// What the check counts, as a noun in the plural.
    subject: &'static str,
    n_judged: usize,
    n_excused: usize,
    /// The check fails if it has judged fewer cases.
    n_required: usize,
    violations: Vec<String>,
}

impl Verdict {
    pub(crate) fn new(subject: &'static str, n_required: usize) -> Self {
        Self {
            subject,
            n_judged: 0,
            n_excused: 0,
            n_required,
            violations: Vec::new(),
        }
    }

    /// Counts one case, which has passed if there are no `violations`.
    pub(crate) fn judge(&mut self, violations: impl IntoIterator<Item = String>) {
        self.n_judged += 1;
        let room = MAX_VIOLATIONS - self.violations.len();
        self.violations.extend(violations.into_iter().take(room));
    }

    /// Counts one case for which the guarantee does not hold.
    pub(crate) fn excuse(&mut self) {
        self.n_excused += 1;
    }

    /// Counts one case. An excused case does not count as judged even if it has passed, since it could not have failed.
    pub(crate) fn judge_unless(&mut self, is_excused: bool, violation: Option<String>) {
        if is_excused {
            self.excuse();
        } else {
            self.judge(violation);
        }
    }

    /// Returns the reasons for which the check has failed.
    pub(crate) fn violations(&self) -> impl Iterator<Item = String> {
        let is_vacuous = self.n_judged < self.n_required;
        let vacuous = is_vacuous.then(|| format!("too few {self}"));
        self.violations.iter().cloned().chain(vacuous)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {} judged, {} excused, {} required",
            self.subject, self.n_judged, self.n_excused, self.n_required
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_fails_until_it_has_judged_enough() {
        let mut verdict = Verdict::new("rows", 1);
        verdict.judge_unless(true, None);
        verdict.judge_unless(true, Some("missing".to_owned()));
        assert!(
            verdict
                .violations()
                .eq(["too few rows: 0 judged, 2 excused, 1 required"])
        );
        verdict.judge(None);
        assert_eq!(verdict.violations().next(), None);
        verdict.judge_unless(false, Some("missing".to_owned()));
        assert!(verdict.violations().eq(["missing"]));
    }
}
