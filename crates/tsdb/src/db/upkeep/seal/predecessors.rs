//! Finds the series that need their column in a block although all its samples are deleted.
//!
//! These are the series with a sample shortly before the block. Without its column, such a series would become stale at the first row.
use foldhash::HashSet;
use model::{
    INSTANCE_LABEL, Labels, METRIC_NAME, Matcher, Millis, TimeRange, Timestamp, is_deleted_nan,
};

use crate::{
    db::Tsdb,
    error::{ErrorKind, TsdbError},
};

/// The time before a block within which its group surely has another row.
const MAX_ROW_DISTANCE: Millis = Millis::from_seconds(3600);

/// The series with a sample shortly before a block. They are read for one metric and instance at a time.
pub(super) struct Predecessors<'d> {
    db: &'d Tsdb,
    range: TimeRange,
    read: HashSet<Labels>,
    found: HashSet<Labels>,
}

impl<'d> Predecessors<'d> {
    /// `first` is the time of the block's first row.
    pub(super) fn new(db: &'d Tsdb, first: Timestamp) -> Self {
        Self {
            db,
            range: TimeRange::between(first - MAX_ROW_DISTANCE, first - Millis::new(1)),
            read: HashSet::default(),
            found: HashSet::default(),
        }
    }

    pub(super) fn include(&mut self, series: &Labels) -> Result<bool, TsdbError> {
        let names = [METRIC_NAME, INSTANCE_LABEL];
        if self
            .read
            .insert(series.filtered(|name| names.contains(&name)))
        {
            self.find(&names.map(|name| Matcher::equal(name, series.value(name))))?;
        }
        Ok(self.found.contains(series))
    }

    fn find(&mut self, matchers: &[Matcher]) -> Result<(), TsdbError> {
        for slice in self.db.select_by_days(matchers, self.range)? {
            let slice = match slice {
                // Damage on the day before must not keep this day from being sealed.
                Err(error) if error.kind() == ErrorKind::Corrupt => continue,
                slice => slice?,
            };
            for series in slice.series {
                if !(series.values.to_numbers().iter().copied()).all(is_deleted_nan) {
                    self.found.insert(series.labels);
                }
            }
        }
        Ok(())
    }
}
