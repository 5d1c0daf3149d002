//! Conversions of pushed samples that travel without their labels.
use model::{Fingerprint, GroupKey, Sample, SamplesById, SeriesId, Timestamp};

use crate::{WireError, v1};

impl<'a> FromIterator<(SeriesId, &'a [Sample])> for v1::SamplesById {
    fn from_iter<I: IntoIterator<Item = (SeriesId, &'a [Sample])>>(series: I) -> Self {
        let (mut message, mut last) = (Self::default(), 0);
        for (id, samples) in series {
            let Fingerprint([low, high]) = id.fingerprint;
            message.ids.extend([id.group.0, low, high]);
            message.n_samples.push(samples.len() as u32);
            let times = samples.iter().map(|sample| sample.at.as_millis());
            message
                .time_deltas
                .extend(times.map(|at| at.wrapping_sub(std::mem::replace(&mut last, at))));
            message
                .values
                .extend(samples.iter().map(|sample| sample.value));
        }
        message
    }
}

impl TryFrom<v1::SamplesById> for SamplesById {
    type Error = WireError;

    fn try_from(message: v1::SamplesById) -> Result<Self, WireError> {
        let v1::SamplesById {
            ids,
            n_samples,
            time_deltas,
            values,
        } = message;
        let total: usize = n_samples.iter().map(|n| *n as usize).sum();
        if ids.len() != 3 * n_samples.len() || [time_deltas.len(), values.len()] != [total; 2] {
            return Err(WireError::Missing("a part of the pushed samples"));
        }
        let mut millis = 0_i64;
        let mut samples = time_deltas.into_iter().zip(values).map(|(delta, value)| {
            millis = millis.wrapping_add(delta);
            let at = Timestamp::from_millis(millis);
            Sample { at, value }
        });
        let mut all = Self::with_capacity(n_samples.len(), total);
        for (&[group, low, high], n) in ids.as_chunks().0.iter().zip(n_samples) {
            let (group, fingerprint) = (GroupKey(group), Fingerprint([low, high]));
            all.push(
                SeriesId { group, fingerprint },
                samples.by_ref().take(n as usize),
            );
        }
        Ok(all)
    }
}
