//! Asks queries every second during a fault. An answer that lacks samples must have a warning.
use std::{convert::Infallible, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use model::{Millis, Timestamp, format_duration};

use super::{
    expectation::{Expectation, Window, warning},
    gaps::Gaps,
    testbed::Testbed,
};
use crate::now;

/// The numbers of answers by their quality.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Answers {
    /// Without a gap or a warning.
    pub(super) complete: u64,
    /// With a warning.
    pub(super) warned: u64,
    /// With gaps, but without a warning.
    pub(super) wrong: u64,
    /// Queries that failed.
    pub(super) failed: u64,
    /// The first wrong answer or error, with the time since the start.
    pub(super) first_problem: Option<String>,
}

impl Answers {
    /// Counts an answer that arrived `elapsed` after the start.
    fn add(&mut self, answer: anyhow::Result<(Gaps, bool)>, elapsed: Millis) {
        let problem = match answer {
            Ok((_, true)) => {
                self.warned += 1;
                return;
            }
            Ok((gaps, false)) if gaps.is_none() => {
                self.complete += 1;
                return;
            }
            Ok((gaps, false)) => {
                self.wrong += 1;
                format!("{gaps}, without a warning")
            }
            Err(error) => {
                self.failed += 1;
                format!("{error:#}")
            }
        };
        let elapsed = format_duration(elapsed);
        let first = &mut self.first_problem;
        first.get_or_insert_with(|| format!("{problem} (after {elapsed})"));
    }

    /// Returns the number of all answers.
    pub(super) fn total(&self) -> u64 {
        self.complete + self.warned + self.wrong + self.failed
    }
}

/// Asks for the samples of `expectations` since `start`, except those younger than `delay`, forever.
pub(super) async fn ask_every_second(
    testbed: &Testbed,
    expectations: &[Expectation],
    start: Timestamp,
    delay: Millis,
    answers: &mut Answers,
) -> Infallible {
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    let mut pending = FuturesUnordered::new();
    loop {
        tokio::select! {
            _ = seconds.tick() => {
                let window = Window { start, end: now() - delay };
                pending.extend(expectations.iter().map(|e| ask(testbed, e, window)));
            }
            Some(answer) = pending.next() => {
                if let Some(answer) = answer.transpose() {
                    answers.add(answer, now() - start);
                }
            }
        }
    }
}

/// Returns the gaps of an answer and whether it has a warning. `None` if `window` is too short to expect samples.
async fn ask(
    testbed: &Testbed,
    expectation: &Expectation,
    window: Window,
) -> anyhow::Result<Option<(Gaps, bool)>> {
    let Some(query) = expectation.counts(window) else {
        return Ok(None);
    };
    let answer = testbed.query(&query).await?;
    let has_warning = warning(&answer).is_some();
    Ok(Some((expectation.gaps(window, &answer)?, has_warning)))
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn an_answer_with_gaps_is_wrong_unless_it_has_a_warning() {
        let (none, some) = (Gaps::new(&[(6, 1)], 1, 6), Gaps::new(&[(4, 1)], 1, 6));
        let mut answers = Answers::default();
        let all = [(none, false), (none, true), (some, true), (some, false)];
        for answer in all {
            answers.add(Ok(answer), Millis::new(1500));
        }
        answers.add(Err(anyhow!("timeout")), Millis::new(2500));
        let expected = Answers {
            complete: 1,
            warned: 2,
            wrong: 1,
            failed: 1,
            first_problem: Some(
                "1 series lack 2 samples, up to 2 each, without a warning (after 1s500ms)"
                    .to_owned(),
            ),
        };
        assert_eq!(answers, expected);
        assert_eq!(answers.total(), 5);
    }
}
