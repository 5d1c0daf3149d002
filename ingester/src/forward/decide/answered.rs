//! Turns the answers of the receiver into marks: rule 8.
use std::collections::VecDeque;

use model::{GroupKey, Timestamp, protocol::PUSH_SPREAD};

use super::{Mark, Single};

/// A sample or an exemplar in a request. It gets a mark of its own if its round ends before the receiver has all of its excerpt.
pub(crate) struct SentSample {
    /// The number of the excerpt in the round.
    pub(crate) excerpt: usize,
    /// The [hash](series_hash) of its series.
    pub(crate) series: u64,
    pub(crate) extent: Extent,
}

/// What the receiver has of a series when it has a sample.
#[derive(Clone, Copy)]
pub(crate) enum Extent {
    /// All samples up to this slot.
    UpTo(Timestamp),
    Only(Single),
}

/// How far the lanes of a round have come.
#[derive(Default)]
pub(crate) struct Answered {
    /// For each lane, the number of excerpts of which it has nothing left.
    pub(crate) lanes: Vec<usize>,
    /// The samples of the answered requests whose excerpts may have no marks yet.
    pub(crate) samples: VecDeque<Vec<SentSample>>,
    /// The marks of the excerpts after the first `n_marked`.
    pub(crate) marks: VecDeque<(GroupKey, Mark)>,
    n_marked: usize,
}

impl Answered {
    /// Takes the marks of the excerpts that all lanes have finished.
    pub(crate) fn whole(&mut self) -> impl Iterator<Item = (GroupKey, Mark)> {
        let n_answered = self.lanes.iter().copied().min().unwrap_or(0);
        let is_marked = |all: &mut Vec<SentSample>| all.iter().all(|one| one.excerpt < n_answered);
        while self.samples.pop_front_if(is_marked).is_some() {}
        let n_before = std::mem::replace(&mut self.n_marked, n_answered);
        self.marks.drain(..n_answered - n_before)
    }

    /// Ends the round. Returns marks for what the receiver has of the other excerpts, series by series.
    pub(crate) fn partial(&mut self, now: Timestamp) -> impl Iterator<Item = (GroupKey, Mark)> {
        for (_, mark) in &mut self.marks {
            *mark = Mark::of(mark.since..mark.since);
        }
        let samples = self.samples.drain(..).flatten();
        for sent in samples.filter(|sent| sent.excerpt >= self.n_marked) {
            let (_, mark) = &mut self.marks[sent.excerpt - self.n_marked];
            match sent.extent {
                Extent::UpTo(slot) => mark.series.insert(sent.series, slot),
                // No record of the excerpt is due later.
                Extent::Only(one) => mark.records.insert(one.key(sent.series), now + PUSH_SPREAD),
            };
        }
        self.marks.drain(..)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::forward::decide::at;

    #[test]
    fn an_excerpt_is_marked_by_series_until_all_lanes_have_finished_it() {
        let sample = |excerpt, series| SentSample {
            excerpt,
            series,
            extent: Extent::UpTo(at(5)),
        };
        let mut answered = Answered {
            lanes: vec![2, 1],
            samples: [vec![sample(0, 7), sample(1, 8)]].into(),
            marks: [0, 1]
                .map(|key| (GroupKey(key), Mark::of(at(0)..at(9))))
                .into(),
            n_marked: 0,
        };
        assert_eq!(
            Vec::from_iter(answered.whole()),
            [(GroupKey(0), Mark::of(at(0)..at(9)))]
        );
        let mut mark = Mark::of(at(0)..at(0));
        mark.series.insert(8, at(5));
        assert_eq!(
            Vec::from_iter(answered.partial(at(10))),
            [(GroupKey(1), mark)]
        );
    }
}
