//! The buckets on one side of a histogram: spans of consecutive indexes, and a count for each index.
use smallvec::SmallVec;

use super::Count;

/// A run of consecutive buckets, in the notation of the exposition formats and of remote write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Span {
    /// The gap to the previous span, or the index of the first bucket for the first span.
    pub offset: i32,
    /// The number of buckets.
    pub length: u32,
}

/// Buckets in ascending order of their indexes. No run is empty, and there is a gap between two runs.
#[derive(Clone, Debug, Default)]
pub struct Buckets<N = f64> {
    /// The spans, with absolute indexes.
    runs: Runs,
    /// The counts of all runs.
    counts: Vec<N>,
}

/// Extra capacity that is reserved when an addition creates buckets, to avoid a reallocation.
const SPARE_BUCKETS: usize = 8;

/// Stores up to two runs inline, which saves an allocation for each histogram.
type Runs = SmallVec<[Run; 2]>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    first: i32,
    length: u32,
}

impl Run {
    /// Returns the index after the last bucket.
    const fn end(self) -> i64 {
        self.first as i64 + self.length as i64
    }

    fn indexes(self) -> impl DoubleEndedIterator<Item = i32> {
        (i64::from(self.first)..self.end()).map(|index| index as i32)
    }
}

/// The spans are inconsistent with each other or with the counts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpansError {
    /// A span begins before the end of the previous span.
    #[error(
        "span number {number} with offset {offset}: histogram has a span whose offset is negative"
    )]
    NegativeOffset {
        /// The number of the span, from 1.
        number: usize,
        /// The offset.
        offset: i32,
    },
    /// The number of counts differs from the number of buckets in the spans.
    #[error(
        "spans need {needed} buckets, have {given} buckets: histogram spans specify different number of buckets than provided"
    )]
    Mismatch {
        /// The number of buckets in the spans.
        needed: u64,
        /// The number of counts.
        given: usize,
    },
    /// A bucket index exceeds 32 bits.
    #[error("span number {number} reaches beyond the range of bucket indexes")]
    OutOfRange {
        /// The number of the span, from 1.
        number: usize,
    },
}

impl<N: Count> Buckets<N> {
    /// Creates the buckets described by `spans`, with one count for each.
    ///
    /// # Errors
    /// [`SpansError`] if a span other than the first has a negative offset, or if the number of counts differs.
    pub fn new(spans: impl IntoIterator<Item = Span>, counts: Vec<N>) -> Result<Self, SpansError> {
        let mut runs = Runs::new();
        let (mut end, mut needed) = (0_i64, 0_u64);
        for (i, span) in spans.into_iter().enumerate() {
            if i > 0 && span.offset < 0 {
                return Err(SpansError::NegativeOffset {
                    number: i + 1,
                    offset: span.offset,
                });
            }
            let first = end + i64::from(span.offset);
            end = first + i64::from(span.length);
            if end > i64::from(i32::MAX) {
                return Err(SpansError::OutOfRange { number: i + 1 });
            }
            needed += u64::from(span.length);
            match runs.last_mut() {
                _ if span.length == 0 => {}
                Some(last) if last.end() == first => last.length += span.length,
                _ => runs.push(Run {
                    first: first as i32,
                    length: span.length,
                }),
            }
        }
        if needed == counts.len() as u64 {
            Ok(Self { runs, counts })
        } else {
            Err(SpansError::Mismatch {
                needed,
                given: counts.len(),
            })
        }
    }

    /// Returns no buckets, with room for `n`.
    pub(super) fn with_capacity(n: usize) -> Self {
        Self {
            runs: Runs::new(),
            counts: Vec::with_capacity(n),
        }
    }

    /// Creates consecutive buckets from index `first` on.
    pub fn from_first(first: i32, counts: Vec<N>) -> Self {
        let length = counts.len() as u32;
        let runs = (length > 0).then_some(Run { first, length });
        Self {
            runs: runs.into_iter().collect(),
            counts,
        }
    }

    /// Returns the same buckets with the count that `count` gives for each position.
    #[must_use]
    pub fn with_counts(&self, count: impl FnMut(usize) -> N) -> Self {
        Self {
            runs: Runs::from_slice(&self.runs),
            counts: (0..self.counts.len()).map(count).collect(),
        }
    }

    /// Iterates over the spans.
    pub fn spans(&self) -> impl Iterator<Item = Span> {
        let mut end = 0;
        self.runs.iter().map(move |run| {
            let offset = (i64::from(run.first) - end) as i32;
            end = run.end();
            Span {
                offset,
                length: run.length,
            }
        })
    }

    /// Returns the number of spans.
    pub fn n_spans(&self) -> usize {
        self.runs.len()
    }

    /// Returns the counts in the order of the indexes.
    pub fn counts(&self) -> &[N] {
        &self.counts
    }

    /// Returns true if there are no buckets.
    pub const fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Returns the index of the last bucket.
    pub fn last_index(&self) -> Option<i32> {
        self.runs.last().map(|run| (run.end() - 1) as i32)
    }

    /// Iterates over indexes and counts, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (i32, N)> {
        let indexes = self.runs.iter().flat_map(|run| run.indexes());
        indexes.zip(self.counts.iter().copied())
    }

    /// Iterates over indexes and counts, descending.
    pub fn iter_rev(&self) -> impl Iterator<Item = (i32, N)> {
        let indexes = self.runs.iter().rev().flat_map(|run| run.indexes().rev());
        indexes.zip(self.counts.iter().rev().copied())
    }

    /// Returns the buckets with `f` applied to each count.
    pub(super) fn map<M>(&self, f: impl Fn(N) -> M) -> Buckets<M> {
        Buckets {
            runs: Runs::from_slice(&self.runs),
            counts: self.counts.iter().copied().map(f).collect(),
        }
    }

    /// Applies `f` to each count in place.
    pub(super) fn apply(&mut self, f: impl Fn(f64) -> f64) {
        for count in &mut self.counts {
            *count = count.apply(&f);
        }
    }

    /// Iterates over the buckets after reducing them from the exponential schema `from` to the coarser schema `to`.
    pub(super) fn reduced(&self, from: i32, to: i32) -> impl Iterator<Item = (i32, N)> {
        let shift = (from - to).clamp(0, 63);
        let mut buckets = self
            .iter()
            .map(move |(index, n)| ((((i64::from(index) - 1) >> shift) + 1) as i32, n))
            .peekable();
        std::iter::from_fn(move || {
            let (index, mut sum) = buckets.next()?;
            while let Some((_, n)) = buckets.next_if(|(next, _)| *next == index) {
                sum = sum.join(n);
            }
            Some((index, sum))
        })
    }

    /// Returns true if `other` has buckets at the same indexes.
    pub(super) fn has_indexes_of(&self, other: &Self) -> bool {
        self.runs == other.runs
    }

    /// Returns the index of the first bucket.
    pub(super) fn first_index(&self) -> Option<i32> {
        self.runs.first().map(|run| run.first)
    }

    /// Adds the counts of `other` times `sign`, and creates missing buckets.
    pub(super) fn add_all(&mut self, other: &Buckets, sign: f64) {
        let signed = |n: f64| N::of(n * sign);
        if places(&self.runs, other).any(|place| place.is_none()) {
            return self.add(other.iter().map(|(index, n)| (index, signed(n))));
        }
        for (start, counts) in places(&self.runs, other).flatten() {
            for (sum, n) in self.counts[start..].iter_mut().zip(counts) {
                *sum = sum.join(signed(*n));
            }
        }
    }

    /// Adds the counts of `others`, which must ascend by index, and creates missing buckets.
    pub(super) fn add(&mut self, others: impl Iterator<Item = (i32, N)>) {
        let mut others = others.peekable();
        // Counts of existing buckets are updated in place. Only a new bucket requires a merge.
        let mut run_start = 0;
        for run in &self.runs {
            let within = |index: i32| index >= run.first && i64::from(index) < run.end();
            while let Some((index, n)) = others.next_if(|(index, _)| within(*index)) {
                let count = &mut self.counts[run_start + (index - run.first) as usize];
                *count = count.join(n);
            }
            run_start += run.length as usize;
        }
        if others.peek().is_none() {
            return;
        }
        let mine = std::mem::take(self);
        self.counts.reserve(mine.counts.len() + SPARE_BUCKETS);
        let mut mine = mine.iter().peekable();
        let merged = std::iter::from_fn(|| match (mine.peek(), others.peek()) {
            (Some((a, _)), Some((b, _))) if a == b => {
                let (index, n) = mine.next()?;
                Some((index, n.join(others.next()?.1)))
            }
            (Some((a, _)), Some((b, _))) if a < b => mine.next(),
            (Some(_), None) => mine.next(),
            _ => others.next(),
        });
        for (index, n) in merged {
            self.push(index, &[n]);
        }
    }

    /// Removes empty buckets, except for gaps of up to `max_empty` buckets between two filled ones.
    pub(super) fn compact(&mut self, max_empty: u32) {
        let is_compact = self.counts.iter().all(|n| !n.is_zero())
            && self
                .spans()
                .skip(1)
                .all(|span| span.offset as u32 > max_empty);
        if is_compact {
            return;
        }
        let mut compacted = Self {
            runs: Runs::new(),
            counts: Vec::with_capacity(self.counts.len()),
        };
        let mut counts = &self.counts[..];
        for run in &self.runs {
            let (own, rest) = counts.split_at(run.length as usize);
            let mut first = i64::from(run.first);
            for filled in own.split(|n| n.is_zero()) {
                if !filled.is_empty() {
                    let end = compacted.runs.last().map_or(first, |last| last.end());
                    if first - end <= i64::from(max_empty) {
                        (end..first)
                            .for_each(|empty| compacted.push(empty as i32, &[N::default()]));
                    }
                    compacted.push(first as i32, filled);
                }
                first += filled.len() as i64 + 1;
            }
            counts = rest;
        }
        *self = compacted;
    }

    /// Appends consecutive buckets from the index `first` on.
    #[inline]
    pub(super) fn push(&mut self, first: i32, counts: &[N]) {
        let length = counts.len() as u32;
        match self.runs.last_mut() {
            Some(last) if last.end() == i64::from(first) => last.length += length,
            _ => self.runs.push(Run { first, length }),
        }
        self.counts.extend_from_slice(counts);
    }
}

impl Buckets {
    /// Returns whether a bucket has a lower count than in `before`. `None` if one of those buckets is absent here.
    pub(super) fn has_shrunk_from(&self, before: &Self) -> Option<bool> {
        let mut has_shrunk = false;
        for place in places(&self.runs, before) {
            let (start, counts) = place?;
            // `fold` does not stop early, which allows vectorization.
            let pairs = self.counts[start..].iter().zip(counts);
            has_shrunk |= pairs.fold(false, |any, (now, before)| any | (now < before));
        }
        Some(has_shrunk)
    }
}

/// Iterates over the runs of `other`, each as its counts and their position among the counts of `runs`. `None` unless one of `runs` contains it.
///
/// Buckets come and rarely go, so a later histogram or a sum mostly contains all runs of another one.
fn places<'b>(
    runs: &'b [Run],
    other: &'b Buckets,
) -> impl Iterator<Item = Option<(usize, &'b [f64])>> {
    let (mut runs, mut n_before, mut counts) = (runs, 0, &other.counts[..]);
    other.runs.iter().map(move |run| {
        let own = counts.split_off(..run.length as usize)?;
        while let [first, rest @ ..] = runs
            && first.end() < run.end()
        {
            (runs, n_before) = (rest, n_before + first.length as usize);
        }
        let around = runs.first().filter(|around| around.first <= run.first)?;
        Some((n_before + run.first.abs_diff(around.first) as usize, own))
    })
}

impl<N: Count> FromIterator<(i32, N)> for Buckets<N> {
    /// Collects buckets, whose indexes must ascend.
    fn from_iter<I: IntoIterator<Item = (i32, N)>>(buckets: I) -> Self {
        let mut all = Self::default();
        for (index, n) in buckets {
            all.push(index, &[n]);
        }
        all
    }
}

impl<N: Count> PartialEq for Buckets<N> {
    /// Compares counts bit for bit.
    fn eq(&self, other: &Self) -> bool {
        let bits = |(a, b): (&N, &N)| a.bits() == b.bits();
        self.runs == other.runs && self.counts.iter().zip(&other.counts).all(bits)
    }
}
