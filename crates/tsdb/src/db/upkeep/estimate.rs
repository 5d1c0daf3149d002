//! Estimates the disk space of some series, by dropping them from a sample of the newest volume.
//!
//! The stored size of a column would mislead: its neighbors may be relative to it or borrow its timestamps, and the store compresses
//! constants far better than noise. So each sampled entry is encoded and compressed with and without the series.
mod compression;
mod quota;
mod savings;

use model::{DynSort as _, GroupKey, Matcher, Millis, Shard};
use roaring::RoaringBitmap;

use self::{quota::Quota, savings::Savings};
use crate::{
    db::Tsdb,
    db::read::select::Matches,
    error::TsdbError,
    index::matching,
    keys::FamilyKind,
    volume::{IndexId, Volume},
};

/// The largest number of groups that are read.
const MAX_GROUPS: usize = 100;
/// A volume with samples of a shorter time says little about a day.
const MIN_DURATION: Millis = Millis::from_seconds(2 * 3600);

/// The part of the disk that some series take.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskShare {
    /// How much smaller a sealed day would be without the series.
    pub bytes_per_day: u64,
}

impl Tsdb {
    /// Estimates the disk space of the series that match any of `selectors`, in the shards that `wanted` accepts. Series that are newer
    /// than the newest volume do not count. The call blocks while it encodes a few hundred chunks.
    ///
    /// Returns `None` if all matching series are that new, if the volume has less than two hours, or while its index is being rebuilt.
    ///
    /// # Errors
    /// An error of the store, or a damaged entry.
    pub fn estimate_bytes(
        &self,
        wanted: impl Fn(Shard) -> bool,
        selectors: &[Vec<Matcher>],
    ) -> Result<Option<DiskShare>, TsdbError> {
        let shelf = self.families.volumes.shelf();
        let Some(volume) = shelf.iter().next_back() else {
            return self.estimate_unsealed(wanted, selectors);
        };
        let index = IndexId::Volume(volume);
        let stable = self.families.index_replacement.read();
        if self.damage.damaged_indexes().contains(&index) {
            return Ok(None);
        }
        let mut ids = RoaringBitmap::new();
        for matchers in selectors {
            ids |= self.families.ids_in(index, matchers)?;
        }
        let series = self.families.index(index).series(&ids)?;
        drop(stable);

        let mut groups: Vec<(GroupKey, RoaringBitmap)> = (series.into_iter())
            .map(|((group, _), ordinals)| (group, ordinals))
            .filter(|(group, _)| wanted(group.shard()))
            .collect();
        if groups.is_empty() {
            return self.estimate_unsealed(wanted, selectors);
        }
        let Some(days_of_samples) = self.days_of_samples(volume) else {
            return Ok(None);
        };
        // Targets of one kind become neighbors, so that each kind gets its share of the sample.
        groups.dyn_sort_by_key(|(_, ordinals)| ordinals.len());
        // A huge group of constants must not displace the small groups, which may have most of the bytes.
        let weights = (groups.iter()).map(|(_, ordinals)| ordinals.len().isqrt());
        let mut savings = Savings::new(self, volume, &ids);
        let (mut of_samples, mut of_labels) = (0.0, 0.0);
        for (i, quota) in Quota::spread(MAX_GROUPS, weights) {
            let (group, ordinals) = &groups[i];
            of_samples += savings.of_samples(*group, ordinals, quota)?;
            of_labels += savings.of_labels(*group, ordinals, quota)?;
        }
        let per_day = of_samples / days_of_samples + of_labels / volume.n_days as f64;
        Ok(Some(DiskShare {
            bytes_per_day: per_day as u64,
        }))
    }

    /// Returns the share of series that the newest volume lacks: zero if none of them is active, and otherwise unknown.
    fn estimate_unsealed(
        &self,
        wanted: impl Fn(Shard) -> bool,
        selectors: &[Vec<Matcher>],
    ) -> Result<Option<DiskShare>, TsdbError> {
        for matchers in selectors {
            let mut matches = Matches::default();
            self.find_active(|index| matching(index, matchers), &mut matches)?;
            if matches.keys().any(|group| wanted(group.shard())) {
                return Ok(None);
            }
        }
        Ok(Some(DiskShare::default()))
    }

    /// Returns for how many days `volume` has samples, unless that is too short. The first day of a database is incomplete.
    fn days_of_samples(&self, volume: Volume) -> Option<f64> {
        let range = self.times.range()?.intersection(volume.range())?;
        let (duration, day) = (
            range.end() - range.start(),
            FamilyKind::Blocks.span_length(),
        );
        (duration >= MIN_DURATION).then(|| duration.as_seconds() / day.as_seconds())
    }
}
