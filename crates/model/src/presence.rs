//! The rows of a table in which a series is present.
use std::{borrow::Cow, iter::Copied, ops::Range, slice};

/// A list of row indexes, which is nearly always one run of consecutive indexes and then needs no allocation.
///
/// Indexes are less than `u32::MAX`. They usually ascend, but need not. Two lists are equal if they contain the same
/// indexes in the same order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Presence(Form);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Form {
    /// The indexes from the first number up to, but not including, the second; `0, 0` if there are none.
    Run(u32, u32),
    /// All other lists.
    Listed(Vec<u32>),
}

impl Default for Presence {
    fn default() -> Self {
        Self::new()
    }
}

impl Presence {
    /// Creates an empty list.
    pub const fn new() -> Self {
        Self(Form::Run(0, 0))
    }

    /// Creates the list of consecutive `rows`.
    pub const fn from_range(rows: Range<u32>) -> Self {
        if rows.start < rows.end {
            Self(Form::Run(rows.start, rows.end))
        } else {
            Self::new()
        }
    }

    /// Returns the rows if they are consecutive; an empty range if there are none.
    pub const fn as_range(&self) -> Option<Range<u32>> {
        match &self.0 {
            Form::Run(from, to) => Some(*from..*to),
            Form::Listed(_) => None,
        }
    }

    /// Returns the number of rows.
    pub const fn len(&self) -> usize {
        match &self.0 {
            Form::Run(from, to) => (*to - *from) as usize,
            Form::Listed(rows) => rows.len(),
        }
    }

    /// Returns true if there are no rows.
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the row at position `i` of the list.
    #[inline]
    pub fn get(&self, i: usize) -> Option<u32> {
        match &self.0 {
            Form::Run(from, to) if i < (*to - *from) as usize => Some(*from + i as u32),
            Form::Run(..) => None,
            Form::Listed(rows) => rows.get(i).copied(),
        }
    }

    /// Returns the last row.
    #[inline]
    pub fn last(&self) -> Option<u32> {
        self.get(self.len().checked_sub(1)?)
    }

    /// Iterates over the rows.
    pub fn iter(&self) -> Rows<'_> {
        let (run, listed) = self.parts();
        Rows {
            run,
            listed: listed.iter().copied(),
        }
    }

    /// Iterates over the runs of consecutive rows.
    pub fn runs(&self) -> impl Iterator<Item = Range<u32>> {
        let (run, listed) = self.parts();
        let listed = listed.chunk_by(|a, b| a + 1 == *b);
        let listed = listed.map(|run| run[0]..run[0] + run.len() as u32);
        Some(run)
            .filter(|run| !run.is_empty())
            .into_iter()
            .chain(listed)
    }

    /// Returns the run and the listed rows, one of which is empty.
    fn parts(&self) -> (Range<u32>, &[u32]) {
        match &self.0 {
            Form::Run(from, to) => (*from..*to, &[]),
            Form::Listed(rows) => (0..0, rows),
        }
    }

    /// Returns the rows at `positions` of the list.
    ///
    /// # Panics
    /// Panics if `positions` ends after the end of the list.
    pub fn slice(&self, positions: Range<usize>) -> Self {
        match &self.0 {
            Form::Run(from, to) => {
                assert!(
                    positions.end <= (*to - *from) as usize,
                    "the positions end after the last row"
                );
                Self::from_range(*from + positions.start as u32..*from + positions.end as u32)
            }
            Form::Listed(rows) => rows[positions].iter().copied().collect(),
        }
    }

    /// Returns true if the rows ascend.
    pub fn is_ascending(&self) -> bool {
        match &self.0 {
            Form::Run(..) => true,
            Form::Listed(rows) => rows.is_sorted_by(|a, b| a < b),
        }
    }

    /// Returns the number of rows less than `row`, provided that the rows ascend.
    pub fn count_below(&self, row: u32) -> usize {
        match &self.0 {
            Form::Run(from, to) => (row.clamp(*from, *to) - *from) as usize,
            Form::Listed(rows) => rows.partition_point(|r| *r < row),
        }
    }

    /// Returns all indexes.
    pub fn to_list(&self) -> Cow<'_, [u32]> {
        match &self.0 {
            Form::Run(from, to) => (*from..*to).collect(),
            Form::Listed(listed) => listed.into(),
        }
    }

    /// Appends `row`, which need not be greater than the last.
    #[inline]
    pub fn push(&mut self, row: u32) {
        match &mut self.0 {
            Form::Run(_, to) if *to == row => *to += 1,
            Form::Listed(listed) => listed.push(row),
            Form::Run(..) => self.push_run(row..row + 1),
        }
    }

    /// Appends consecutive `rows`.
    pub fn push_run(&mut self, rows: Range<u32>) {
        match &mut self.0 {
            _ if rows.is_empty() => {}
            Form::Run(from, to) if from == to => *self = Self::from_range(rows),
            Form::Run(_, to) if *to == rows.start => *to = rows.end,
            Form::Run(from, to) => *self = Self(Form::Listed((*from..*to).chain(rows).collect())),
            Form::Listed(listed) => listed.extend(rows),
        }
    }
}

impl Extend<u32> for Presence {
    fn extend<I: IntoIterator<Item = u32>>(&mut self, rows: I) {
        rows.into_iter().for_each(|row| self.push(row));
    }
}

impl From<Vec<u32>> for Presence {
    fn from(rows: Vec<u32>) -> Self {
        match rows[..] {
            [] => Self::new(),
            [first, ..] if rows.iter().copied().eq(first..first + rows.len() as u32) => {
                Self::from_range(first..first + rows.len() as u32)
            }
            _ => Self(Form::Listed(rows)),
        }
    }
}

impl FromIterator<u32> for Presence {
    fn from_iter<I: IntoIterator<Item = u32>>(rows: I) -> Self {
        let mut presence = Self::new();
        presence.extend(rows);
        presence
    }
}

impl<'p> IntoIterator for &'p Presence {
    type Item = u32;
    type IntoIter = Rows<'p>;

    fn into_iter(self) -> Rows<'p> {
        self.iter()
    }
}

/// Iterates over the rows of a [`Presence`].
#[derive(Clone, Debug)]
pub struct Rows<'p> {
    run: Range<u32>,
    listed: Copied<slice::Iter<'p, u32>>,
}

impl Iterator for Rows<'_> {
    type Item = u32;

    #[inline]
    fn next(&mut self) -> Option<u32> {
        self.run.next().or_else(|| self.listed.next())
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let n = self.run.len() + self.listed.len();
        (n, Some(n))
    }
}

impl ExactSizeIterator for Rows<'_> {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_behaves_like_a_list_of_rows(rows in prop::collection::vec(0u32..6, 0..8), row in 0u32..7) {
            let presence: Presence = rows.iter().copied().collect();
            prop_assert!(presence.iter().eq(rows.iter().copied()));
            prop_assert_eq!((presence.len(), presence.last()), (rows.len(), rows.last().copied()));
            prop_assert!((0..9).all(|i| presence.get(i) == rows.get(i).copied()));
            prop_assert!(presence.runs().flatten().eq(rows.iter().copied()));
            prop_assert!(presence.runs().all(|run| !run.is_empty()));
            let is_run = rows.windows(2).all(|pair| pair[0] + 1 == pair[1]);
            prop_assert_eq!(presence.as_range().is_some(), is_run);
            let ascends = rows.is_sorted_by(|a, b| a < b);
            prop_assert_eq!(presence.is_ascending(), ascends);
            if ascends {
                prop_assert_eq!(presence.count_below(row), rows.partition_point(|r| *r < row));
            }
            for from in 0..=rows.len() {
                for to in from..=rows.len() {
                    prop_assert_eq!(presence.slice(from..to), rows[from..to].iter().copied().collect());
                }
            }
        }

        #[test]
        fn appending_a_run_equals_appending_its_rows(runs in prop::collection::vec((0u32..4, 0u32..3), 0..5)) {
            let mut presence = Presence::new();
            let runs: Vec<Range<u32>> = runs.into_iter().map(|(from, n)| from..from + n).collect();
            runs.iter().for_each(|run| presence.push_run(run.clone()));
            prop_assert_eq!(presence, runs.into_iter().flatten().collect());
        }
    }
}
