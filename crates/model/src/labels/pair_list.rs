//! Label pairs from which label sets are assembled.
use super::{Labels, push_number, split_text};
use crate::shrink_to_len;

/// A growing list of pairs of name and value. They have the encoding of [`Labels`], so that a set is made by copying them.
#[derive(Clone, Debug, Default)]
pub struct PairList {
    text: String,
    /// Where each pair ends in `text`.
    ends: Vec<u32>,
}

impl PairList {
    /// Returns the number of pairs.
    pub fn n_pairs(&self) -> u32 {
        self.ends.len() as u32
    }

    /// Appends a pair and returns its number.
    pub fn push(&mut self, name: &str, value: &str) -> u32 {
        for part in [name, value] {
            push_number(&mut self.text, part.len());
            self.text.push_str(part);
        }
        self.ends.push(self.text.len() as u32);
        self.n_pairs() - 1
    }

    /// Returns the name and value of the pair `number`, which must exist.
    #[inline]
    pub fn get(&self, number: u32) -> (&str, &str) {
        let (name, rest) = split_text(&self.text[self.start(number)..]);
        (name, split_text(rest).0)
    }

    /// Returns the set of the pairs `numbers`, which must be sorted by name. `buffer` is scratch space.
    pub fn labels(&self, numbers: &[u32], buffer: &mut String) -> Labels {
        buffer.clear();
        buffer.reserve(numbers.len() * 32);
        push_number(buffer, numbers.len());
        for run in numbers.chunk_by(|a, b| a + 1 == *b) {
            buffer.push_str(&self.text[self.start(run[0])..self.start(run[0] + run.len() as u32)]);
        }
        Labels(buffer.as_str().into())
    }

    /// Frees unused capacity.
    pub fn shrink(&mut self) {
        self.text = self.text.as_str().to_owned();
        shrink_to_len(&mut self.ends);
    }

    #[inline]
    fn start(&self, number: u32) -> usize {
        number
            .checked_sub(1)
            .map_or(0, |before| self.ends[before as usize] as usize)
    }
}
