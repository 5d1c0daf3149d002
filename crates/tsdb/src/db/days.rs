//! The stored data by day, for tools that inspect a data directory.
use std::collections::BTreeSet;

use model::TimeRange;
use store::KeyRange;

use super::verify::Inspector;
use crate::{
    error::TsdbError,
    keys::{DATA, FamilyKind},
};

/// The stored data of one UTC day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredDay {
    /// The time range of the day.
    pub range: TimeRange,
    /// The number of entries of segments and blocks. Data that is only in the log is not included.
    pub n_blocks: u64,
    /// The approximate size in bytes of segments, blocks, dictionaries and postings.
    pub n_bytes: u64,
}

impl Inspector<'_> {
    pub(super) fn days(&self) -> Result<Vec<StoredDay>, TsdbError> {
        let day_of = |kind: FamilyKind, span: i64| FamilyKind::Blocks.span_at(kind.start(span));
        let kinds = [
            FamilyKind::Segments,
            FamilyKind::Blocks,
            FamilyKind::Series,
            FamilyKind::Index,
        ];
        let mut days: BTreeSet<i64> = BTreeSet::new();
        for kind in kinds {
            let spans = self.families.spans(kind).into_iter();
            days.extend(spans.map(|span| day_of(kind, span)));
        }
        let mut stored = Vec::new();
        for day in days {
            let (mut n_blocks, mut n_bytes) = (0, 0);
            for kind in kinds {
                for span in self.families.spans(kind) {
                    if day_of(kind, span) != day {
                        continue;
                    }
                    let family = kind.family(span);
                    n_bytes += self.store.size_bytes(&family)?;
                    if matches!(kind, FamilyKind::Segments | FamilyKind::Blocks) {
                        for entry in self.store.scan_once(&family, KeyRange::prefix(&[DATA]))? {
                            entry?;
                            n_blocks += 1;
                        }
                    }
                }
            }
            stored.push(StoredDay {
                range: FamilyKind::Blocks.range(day),
                n_blocks,
                n_bytes,
            });
        }
        Ok(stored)
    }
}
