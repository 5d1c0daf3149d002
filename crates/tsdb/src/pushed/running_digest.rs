//! A digest of all samples of a pushed group that is updated with each push, so that replicas can be compared without reading samples.
//!
//! The digest of a bucket of time is the sum of the hashes of its samples, which does not depend on their order or batches. It exists only in
//! memory, and only for buckets in which every stored sample was added exactly once and none was removed.
use model::{Fingerprint, TimeRange, Timestamp};

use super::{Point, digest};

/// The width of a bucket in milliseconds.
const BUCKET_MILLIS: i64 = model::protocol::DIGEST_BUCKET.as_millis();
/// The largest number of buckets, which is sufficient for queries over the last day.
const MAX_BUCKETS: usize = 160;

/// The digests of the recent samples of one group.
#[derive(Debug)]
pub(crate) struct RunningDigest {
    /// The numbers of the buckets that have samples, ascending, with their digests.
    buckets: Vec<(i64, u64)>,
    /// The first bucket with a valid digest.
    first_valid: i64,
    /// A new sample up to this time may be a duplicate: the page that could tell is no longer in memory.
    evicted_until: Timestamp,
}

fn bucket(at: Timestamp) -> i64 {
    at.as_millis().div_euclid(BUCKET_MILLIS)
}

impl RunningDigest {
    /// Returns the digest of a group that has no samples after `until`.
    pub(crate) fn after(until: Timestamp) -> Self {
        Self {
            buckets: Vec::new(),
            first_valid: bucket(until) + 1,
            evicted_until: Timestamp::MIN,
        }
    }

    /// Adds new samples of a page, which must ascend by time. `fingerprints` are those of its series.
    pub(crate) fn add(&mut self, points: &[Point], fingerprints: &[Fingerprint]) {
        let n_unchecked = points.partition_point(|point| point.at <= self.evicted_until);
        if let Some(last) = points[..n_unchecked].last() {
            self.invalidate_until(last.at);
        }
        let hash =
            |point: &Point| digest::of_point(fingerprints[usize::from(point.ordinal)], point);
        for row in points.chunk_by(|a, b| a.at == b.at) {
            let sum = row.iter().map(hash).fold(0, u64::wrapping_add);
            self.add_to_bucket(bucket(row[0].at), sum);
        }
    }

    fn add_to_bucket(&mut self, number: i64, sum: u64) {
        if number < self.first_valid {
            return;
        }
        match self.buckets.binary_search_by_key(&number, |(n, _)| *n) {
            Ok(i) => self.buckets[i].1 = self.buckets[i].1.wrapping_add(sum),
            Err(i) => self.buckets.insert(i, (number, sum)),
        }
        if self.buckets.len() > MAX_BUCKETS {
            self.first_valid = self.buckets.remove(0).0 + 1;
        }
    }

    /// Drops the digests of all times up to `until`, because samples were changed in another way than by [`Self::add`].
    pub(crate) fn invalidate_until(&mut self, until: Timestamp) {
        self.first_valid = self.first_valid.max(bucket(until) + 1);
        self.buckets.retain(|(n, _)| *n >= self.first_valid);
    }

    /// Records that a page with samples up to `until` has left memory.
    pub(crate) fn record_eviction(&mut self, until: Timestamp) {
        self.evicted_until = self.evicted_until.max(until);
    }

    /// Returns the time of the newest sample of the pages that have left memory.
    pub(crate) const fn evicted_until(&self) -> Timestamp {
        self.evicted_until
    }

    /// Returns the digest of the buckets that overlap `range`, or `None` if one is not valid. It is 0 if they have no samples.
    pub(crate) fn of(&self, range: TimeRange) -> Option<u64> {
        let wanted = bucket(range.start())..=bucket(range.end());
        let buckets = self.buckets.iter().filter(|(n, _)| wanted.contains(n));
        (*wanted.start() >= self.first_valid)
            .then(|| buckets.map(|(_, sum)| *sum).fold(0, u64::wrapping_add))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start_of(bucket: usize) -> Timestamp {
        Timestamp::from_millis(bucket as i64 * BUCKET_MILLIS)
    }

    #[test]
    fn the_oldest_bucket_becomes_invalid_when_there_are_too_many() {
        let mut digest = RunningDigest::after(Timestamp::MIN);
        (0..=MAX_BUCKETS as i64).for_each(|number| digest.add_to_bucket(number, 1));
        let since = |first| digest.of(TimeRange::new(start_of(first), Timestamp::MAX).unwrap());
        assert_eq!((since(0), since(1)), (None, Some(MAX_BUCKETS as u64)));
    }
}
