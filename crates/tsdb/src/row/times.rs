//! The explicit timestamps of a row in memory. cAdvisor has one for each sample, which would take more space than the values.
use model::{TimeRange, Timestamp};

use super::OWN_TIME;

/// Stands for [`OWN_TIME`] among offsets.
const NO_OFFSET: u16 = u16::MAX;

/// An explicit timestamp or [`OWN_TIME`] for each ordinal, or nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct PackedTimes {
    /// From the oldest to the newest explicit timestamp.
    pub(super) bounds: Option<TimeRange>,
    form: Form,
}

#[derive(Clone, Debug, Default)]
enum Form {
    #[default]
    Empty,
    /// Milliseconds after the oldest one, if all lie within a minute.
    Offsets(Box<[u16]>),
    Whole(Box<[i64]>),
}

impl PackedTimes {
    pub(super) fn new(times: &[i64]) -> Self {
        let explicit = times.iter().filter(|time| **time != OWN_TIME);
        let bounds = explicit
            .map(|time| TimeRange::at(Timestamp::from_millis(*time)))
            .reduce(TimeRange::union);
        let form = match bounds.map(|bounds| (bounds.start().as_millis(), bounds.end().as_millis()))
        {
            _ if times.is_empty() => Form::Empty,
            Some((oldest, newest)) if newest.abs_diff(oldest) < NO_OFFSET.into() => {
                let offset = |time: &i64| match *time {
                    OWN_TIME => NO_OFFSET,
                    time => (time - oldest) as u16,
                };
                Form::Offsets(times.iter().map(offset).collect())
            }
            _ => Form::Whole(times.into()),
        };
        Self { bounds, form }
    }

    pub(super) fn len(&self) -> usize {
        match &self.form {
            Form::Empty => 0,
            Form::Offsets(all) => all.len(),
            Form::Whole(all) => all.len(),
        }
    }

    pub(super) fn n_bytes(&self) -> usize {
        match &self.form {
            Form::Empty => 0,
            Form::Offsets(all) => size_of_val(&**all),
            Form::Whole(all) => size_of_val(&**all),
        }
    }

    /// Returns the explicit timestamp at `index` in milliseconds, if there is one.
    #[inline]
    pub(super) fn get(&self, index: usize) -> Option<i64> {
        match &self.form {
            Form::Empty => None,
            Form::Offsets(all) => {
                let offset = all.get(index).filter(|offset| **offset != NO_OFFSET)?;
                Some(self.bounds?.start().as_millis() + i64::from(*offset))
            }
            Form::Whole(all) => all.get(index).copied().filter(|time| *time != OWN_TIME),
        }
    }

    /// Iterates over what [`Self::new`] was given.
    pub(super) fn iter(&self) -> impl Iterator<Item = i64> {
        (0..self.len()).map(|index| self.get(index).unwrap_or(OWN_TIME))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn close_times_take_two_bytes_and_all_stay_exact() {
        for (times, n_bytes) in [
            (&[][..], 0),
            (&[OWN_TIME], 8),
            (&[65_533, OWN_TIME, -1], 6),
            (&[65_534, OWN_TIME, -1], 24),
            (&[i64::MAX - 1, i64::MIN + 1], 16),
        ] {
            let packed = PackedTimes::new(times);
            assert_eq!(
                (&Vec::from_iter(packed.iter())[..], packed.n_bytes()),
                (times, n_bytes)
            );
            assert_eq!(packed.get(times.len()), None);
        }
    }
}
