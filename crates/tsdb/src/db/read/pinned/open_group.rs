//! Reads a group with a long history in parts, so that only some of its series are in memory.
use std::borrow::Cow;

use model::{GroupKey, GroupSlice, Windows};

use super::{PinnedSelection, intact, is_exact};
use crate::{
    db::read::{
        group::{GroupRead, Needs},
        select::GroupSelection,
    },
    error::TsdbError,
};

/// A group whose parts have the same rows, however often they are read.
#[derive(Debug)]
pub struct OpenGroup<'p> {
    /// The group, if it was read as a whole.
    whole: Option<Cow<'p, GroupSlice>>,
    /// Otherwise, the group and the series of its parts.
    divided: Option<(GroupRead<'p>, Vec<GroupSelection>)>,
    windows: Option<Windows>,
}

impl PinnedSelection {
    /// Opens a group whose parts have about `max_days` sealed days of series each.
    ///
    /// # Errors
    /// An error of the store, or damaged data.
    pub fn open(
        &self,
        key: GroupKey,
        needs: Needs<'_>,
        max_days: u64,
    ) -> Result<OpenGroup<'_>, TsdbError> {
        let (mut whole, mut divided) = (None, None);
        match self.groups.get(&key).filter(|g| g.slice.get().is_none()) {
            None => whole = self.read(key)?,
            Some(group) => {
                let read = intact(|errors| self.begin(key, &group.series, needs, errors))?;
                let parts = read.divide(max_days);
                if parts.is_empty() {
                    whole = intact(|errors| read.into_slice(None, errors))?.map(Cow::Owned);
                } else {
                    divided = Some((read, parts));
                }
            }
        }
        Ok(OpenGroup {
            whole,
            divided,
            windows: needs.windows,
        })
    }
}

impl OpenGroup<'_> {
    /// Reads the parts that have a selected sample. Each series is in one of them.
    pub fn parts(&self) -> impl Iterator<Item = Result<Cow<'_, GroupSlice>, TsdbError>> {
        let divided = self.divided.iter().flat_map(|(read, parts)| {
            let slice = |part| match intact(|errors| {
                read.part(part, self.windows.as_ref(), errors)
            })? {
                Some(slice) if !is_exact(&slice) => intact(|errors| read.part(part, None, errors)),
                slice => Ok(slice),
            };
            parts.iter().map(slice).filter_map(Result::transpose)
        });
        let whole = self.whole.as_deref().map(|slice| Ok(Cow::Borrowed(slice)));
        whole
            .into_iter()
            .chain(divided.map(|slice| slice.map(Cow::Owned)))
    }
}
