//! The histograms of a counter as one column of numbers for each bucket, which is how blocks store them.
//!
//! A rate over such columns takes a subtraction for each bucket and step, and no allocation for each histogram.
use std::sync::Arc;

use super::{Buckets, Count, Histogram, ResetHint, bounds::bound};

/// The most columns of a series. Each new one moves those after it.
const MAX_FIELDS: usize = 1024;

/// One number of a histogram. The order is that of the stored columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// The sum of the observations.
    Sum,
    /// The number of observations.
    Count,
    /// The count of the zero bucket.
    Zero,
    /// The count of the positive or custom bucket with this index.
    Positive(i32),
    /// The count of the negative bucket with this index.
    Negative(i32),
}

impl Field {
    /// Returns the index of this field's column among ascending `columns`, and inserts a `new` one if there is none. The search begins at
    /// the index `from`.
    pub fn place_in<C>(
        self,
        columns: &mut Vec<(Self, C)>,
        from: usize,
        new: impl FnOnce() -> C,
    ) -> usize {
        let earlier = columns[from..]
            .iter()
            .take_while(|(other, _)| *other < self);
        let place = from + earlier.count();
        if columns.get(place).is_none_or(|(other, _)| *other != self) {
            columns.insert(place, (self, new()));
        }
        place
    }
}

/// What decides the bounds of the bucket with a given index.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Bounds {
    /// As in [`Histogram`].
    pub schema: i32,
    /// As in [`Histogram`].
    pub zero_threshold: f64,
    /// As in [`Histogram`].
    pub custom_values: Arc<[f64]>,
}

impl Bounds {
    /// Returns the bounds of `histogram`.
    pub fn of<N>(histogram: &Histogram<N>) -> Self {
        Self {
            schema: histogram.schema,
            zero_threshold: histogram.zero_threshold,
            custom_values: Arc::clone(&histogram.custom_values),
        }
    }

    /// Returns true if `histogram` has these bounds.
    pub fn are_those_of<N>(&self, histogram: &Histogram<N>) -> bool {
        self.schema == histogram.schema
            && self.zero_threshold == histogram.zero_threshold
            && self.custom_values.iter().eq(&*histogram.custom_values)
    }

    /// Returns the gauge histogram with these `numbers`, whose fields ascend. It has no empty buckets.
    pub fn gauge<N: Count>(
        &self,
        numbers: impl ExactSizeIterator<Item = (Field, N)>,
    ) -> Histogram<N> {
        let mut histogram = Histogram {
            reset_hint: ResetHint::Gauge,
            schema: self.schema,
            zero_threshold: self.zero_threshold,
            zero_count: N::default(),
            count: N::default(),
            sum: N::default(),
            positive: Buckets::with_capacity(numbers.len().saturating_sub(3)),
            negative: Buckets::default(),
            custom_values: Arc::clone(&self.custom_values),
        };
        for (field, n) in numbers {
            match field {
                Field::Sum => histogram.sum = n,
                Field::Count => histogram.count = n,
                Field::Zero => histogram.zero_count = n,
                _ if n.is_zero() => {}
                Field::Positive(index) => histogram.positive.push(index, &[n]),
                Field::Negative(index) => histogram.negative.push(index, &[n]),
            }
        }
        histogram
    }

    fn is_inside_zero(&self, field: Field) -> bool {
        let (Field::Positive(index) | Field::Negative(index)) = field else {
            return false;
        };
        self.schema != super::CUSTOM_BUCKETS_SCHEMA
            && bound(index.into(), self.schema, &[]) <= self.zero_threshold
    }
}

/// Consecutive histograms of a counter that have the same [`Bounds`], without their sums.
///
/// A method returns `None` for histograms that do not fit. The columns are then invalid until [`Self::clear`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HistogramColumns {
    bounds: Bounds,
    /// For each field, in ascending order, its number in each histogram. A histogram that lacks a bucket has a zero there.
    columns: Vec<(Field, Vec<f64>)>,
    /// For each histogram, the sum of its [`Histogram::n_samples`] and of those before it.
    total_sizes: Vec<usize>,
    resets: Vec<usize>,
    /// The positive and the negative buckets of the last histogram, and the column of each of its numbers.
    last_buckets: [Buckets; 2],
    last_places: Vec<usize>,
    max_numbers: usize,
    /// The memory of earlier columns.
    spare: Vec<Vec<f64>>,
}

impl HistogramColumns {
    /// Removes all histograms, and limits the product of histograms and columns to `max_numbers`.
    pub fn clear(&mut self, max_numbers: usize) {
        self.max_numbers = max_numbers;
        self.total_sizes.clear();
        self.resets.clear();
        for (_, mut column) in self.columns.drain(..) {
            column.clear();
            self.spare.push(column);
        }
    }

    /// Returns the number of histograms.
    pub const fn len(&self) -> usize {
        self.total_sizes.len()
    }

    /// Returns true if there are no histograms.
    pub const fn is_empty(&self) -> bool {
        self.total_sizes.is_empty()
    }

    /// Appends a histogram.
    pub fn push(&mut self, histogram: &Histogram) -> Option<()> {
        self.begin(histogram, 1)?;
        let totals = [histogram.count, histogram.zero_count];
        let mut places = self.last_places.iter();
        for numbers in [
            &totals,
            histogram.positive.counts(),
            histogram.negative.counts(),
        ] {
            for (n, place) in numbers.iter().zip(&mut places) {
                self.columns[*place].1.push(*n);
            }
        }
        Some(())
    }

    /// Appends `n` histograms with the kind, the bounds and the buckets of `shape`. `append` adds their numbers to one column after the other.
    pub fn extend(
        &mut self,
        shape: &Histogram,
        n: usize,
        mut append: impl FnMut(&mut Vec<f64>) -> Option<()>,
    ) -> Option<()> {
        self.begin(shape, n)?;
        (self.last_places.iter()).try_for_each(|place| append(&mut self.columns[*place].1))
    }

    /// Counts `n` histograms like `shape`, whose numbers the caller appends to the columns at `last_places`.
    fn begin(&mut self, shape: &Histogram, n: usize) -> Option<()> {
        let n_before = self.len();
        if n_before == 0 {
            self.bounds = Bounds::of(shape);
        }
        if shape.reset_hint == ResetHint::Gauge || !self.bounds.are_those_of(shape) {
            return None;
        }
        let [positive, negative] = &self.last_buckets;
        if n_before == 0
            || !(shape.positive.has_indexes_of(positive) && shape.negative.has_indexes_of(negative))
        {
            self.find_places(shape)?;
        }
        if self.columns.len() * (n_before + n) > self.max_numbers {
            return None;
        }

        let (size, before) = (shape.n_samples(), self.size_before(n_before));
        self.total_sizes.extend((1..=n).map(|i| before + i * size));
        Some(())
    }

    /// Finds or adds the columns of `shape`, and fills them with zeros for the histograms that have lacked them.
    fn find_places(&mut self, shape: &Histogram) -> Option<()> {
        self.last_buckets = [shape.positive.clone(), shape.negative.clone()];
        self.last_places.clear();
        let (n_before, mut place) = (self.len(), 0);
        let max_fields = MAX_FIELDS.min(self.max_numbers / n_before.max(1));
        for field in fields(shape) {
            let n_columns = self.columns.len();
            place = field.place_in(&mut self.columns, place, || {
                self.spare.pop().unwrap_or_default()
            });
            (self.columns.len() <= max_fields.max(n_columns)).then_some(())?;
            self.columns[place].1.resize(n_before, 0.0);
            self.last_places.push(place);
            place += 1;
        }
        Some(())
    }

    /// Completes the columns, and finds the counter resets. As when a query reads single histograms, stored hints do not count.
    pub fn finish(&mut self) -> Option<()> {
        let n = self.len();
        for (field, column) in &mut self.columns {
            column.resize(n, 0.0);
            // `fold` does not stop early, which allows vectorization.
            let pairs = column.iter().zip(column.iter().skip(1));
            if !pairs.fold(true, |all, (a, b)| all & (a <= b)) {
                column.iter().all(|n| !n.is_nan()).then_some(())?;
                (self.resets).extend((1..n).filter(|i| column[*i] < column[i - 1]));
            }
            if self.bounds.is_inside_zero(*field) {
                return None;
            }
        }
        self.resets.sort_unstable();
        self.resets.dedup();
        Some(())
    }

    /// Returns the bounds of all histograms.
    pub const fn bounds(&self) -> &Bounds {
        &self.bounds
    }

    /// Returns the columns by ascending fields. The first one is that of [`Field::Count`].
    pub fn columns(&self) -> &[(Field, Vec<f64>)] {
        &self.columns
    }

    /// Returns the indexes of the histograms that follow a counter reset, ascending.
    pub fn resets(&self) -> &[usize] {
        &self.resets
    }

    /// Returns the sum of the [`Histogram::n_samples`] of the histograms before the index `end`.
    pub fn size_before(&self, end: usize) -> usize {
        end.checked_sub(1).map_or(0, |last| self.total_sizes[last])
    }
}

/// Iterates over the fields of a histogram apart from its sum, ascending.
fn fields(histogram: &Histogram) -> impl Iterator<Item = Field> {
    let positive = (histogram.positive.iter()).map(|(index, _)| Field::Positive(index));
    let negative = (histogram.negative.iter()).map(|(index, _)| Field::Negative(index));
    [Field::Count, Field::Zero]
        .into_iter()
        .chain(positive)
        .chain(negative)
}
