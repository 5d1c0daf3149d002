//! Joins the parts of a scraped group that is too large for one message.
use model::GroupSlice;

use crate::{WireError, v1};

/// Decodes the slices of one stream. A group is returned only when it is whole, since the absence of a series has a meaning.
#[derive(Debug, Default)]
pub struct SliceJoiner(Option<GroupSlice>);

impl SliceJoiner {
    /// Returns the slices that `messages` complete.
    ///
    /// # Errors
    /// If a message is invalid, or does not continue the one before.
    pub fn plain(&mut self, messages: &[v1::GroupSlice]) -> Result<Vec<GroupSlice>, WireError> {
        self.join(
            messages
                .iter()
                .map(|message| (message.try_into(), message.is_continued)),
        )
    }

    /// Like [`Self::plain`].
    ///
    /// # Errors
    /// The same.
    pub fn packed(&mut self, messages: &[v1::PackedSlice]) -> Result<Vec<GroupSlice>, WireError> {
        self.join(messages.iter().map(|message| {
            (
                message.try_into(),
                message
                    .slice
                    .as_ref()
                    .is_some_and(|slice| slice.is_continued),
            )
        }))
    }

    fn join(
        &mut self,
        parts: impl Iterator<Item = (Result<GroupSlice, WireError>, bool)>,
    ) -> Result<Vec<GroupSlice>, WireError> {
        let mut whole = Vec::new();
        for (part, is_continued) in parts {
            let part = part?;
            match &mut self.0 {
                None => self.0 = Some(part),
                Some(first) if (first.group, &first.rows) == (part.group, &part.rows) => {
                    first.series.extend(part.series)
                }
                Some(_) => return Err(WireError::Missing("the rest of a group")),
            }
            whole.extend(self.0.take_if(|_| !is_continued));
        }
        Ok(whole)
    }
}
