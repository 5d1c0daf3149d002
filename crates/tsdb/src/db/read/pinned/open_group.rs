//! Reads a group with a long history in parts, so that only some of its series are in memory.
use std::borrow::Cow;

use model::{GroupKey, GroupSlice, Windows};

use super::PinnedSelection;
use crate::{
    db::read::{
        group::{GroupRead, Needs},
        select::GroupSelection,
    },
    error::TsdbError,
    thin::is_exact,
};

/// A group whose parts have the same rows, however often they are read.
#[derive(Debug)]
pub struct OpenGroup<'p> {
    selection: &'p PinnedSelection,
    key: GroupKey,
    /// The group, if it was read as a whole.
    whole: Vec<Cow<'p, GroupSlice>>,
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
        let (mut whole, mut divided) = (Vec::new(), None);
        match self.groups.get(&key).filter(|g| g.slice.get().is_none()) {
            None => whole.extend(self.read(key)?),
            Some(_) if let Some(slices) = self.read_sliding(key, needs.windows)? => {
                whole.extend(slices.into_iter().map(Cow::Owned))
            }
            Some(group) => {
                let begin =
                    || self.intact(key, |reader| self.begin(key, &group.series, needs, reader));
                let read = begin()?;
                let parts = read.divide(&self.db.families.volumes, max_days);
                // Each read of a part would copy what is not sealed.
                if parts.is_empty() || (parts.len() == 1 && needs.is_read_once) {
                    let windows = needs.windows.as_ref().filter(|_| !parts.is_empty());
                    let mut slices =
                        self.intact(key, |reader| read.into_slices(windows, reader))?;
                    if windows.is_some() && !slices.iter().all(is_exact) {
                        slices = self.intact(key, |reader| begin()?.into_slices(None, reader))?;
                    }
                    whole.extend(slices.into_iter().map(Cow::Owned));
                } else {
                    divided = Some((read, parts));
                }
            }
        }
        Ok(OpenGroup {
            selection: self,
            key,
            whole,
            divided,
            windows: needs.windows,
        })
    }
}

impl OpenGroup<'_> {
    /// Reads the parts that have a selected sample. Each series is in one of them.
    pub fn parts(&self) -> impl Iterator<Item = Result<Cow<'_, GroupSlice>, TsdbError>> {
        let divided = self.divided.iter().flat_map(move |(read, parts)| {
            let read = move |part, windows| {
                self.selection
                    .intact(self.key, |reader| read.part(part, windows, reader))
            };
            let slices = move |part| match read(part, self.windows.as_ref())? {
                slices if slices.iter().all(is_exact) => Ok(slices),
                _ => read(part, None),
            };
            parts.iter().flat_map(move |part| match slices(part) {
                Ok(slices) => slices.into_iter().map(Ok).collect(),
                Err(error) => vec![Err(error)],
            })
        });
        let whole = self.whole.iter().map(|slice| Ok(Cow::Borrowed(&**slice)));
        whole.chain(divided.map(|slice| slice.map(Cow::Owned)))
    }
}
