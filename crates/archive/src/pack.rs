//! One pack in a listing, and the rule by which other packs replace it.
use std::{collections::BTreeSet, ops::Range, sync::Arc};

use coverage::ShardTimes;
use model::Timestamp;

use crate::{Error, PackName, Partition, Receipt};

/// What a listing has found of a pack and its receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// Both are there, and agree in the size.
    Intact,
    /// The receipt is gone or damaged, or its packer has died. The rows count, but nothing says that they are complete.
    WithoutReceipt,
    /// Only the receipt is there.
    Gone,
    /// The pack cannot be read until someone repairs it.
    Unreadable(Error),
    /// The request for the receipt has failed, so that nothing can be decided about its day.
    Unknown(Error),
}

/// A pack of which the bucket has the object, the receipt or both.
#[derive(Clone, Debug)]
pub struct Pack {
    /// The span and shards of its rows.
    pub name: PackName,
    /// In place of a receipt that was not read, one that has only the size.
    pub receipt: Arc<Receipt>,
    /// Whether it can be read.
    pub condition: Condition,
    /// When the later one of both objects was written, by the clock of the bucket.
    pub written: Timestamp,
    /// When the last of the packs that replace it was written.
    pub(crate) replaced: Option<Timestamp>,
    /// Whether readers leave it out: it is replaced, or has successors from Pleiades 0.2 that await their check.
    pub(crate) is_hidden: bool,
}

impl Pack {
    /// Returns true if it has a receipt and can be read.
    pub fn is_intact(&self) -> bool {
        matches!(self.condition, Condition::Intact)
    }

    /// Returns true if its rows can be read.
    pub fn is_readable(&self) -> bool {
        matches!(
            self.condition,
            Condition::Intact | Condition::WithoutReceipt
        )
    }

    /// Returns true if its receipt was read.
    pub(crate) fn has_receipt(&self) -> bool {
        !self.receipt.checksum.is_empty()
    }

    /// Returns true if it is known to have no samples.
    pub fn is_empty(&self) -> bool {
        self.has_receipt() && self.receipt.samples == 0
    }

    /// Returns why it is not intact.
    pub fn fault(&self) -> Option<Error> {
        match &self.condition {
            Condition::Intact => None,
            Condition::WithoutReceipt => Some(Error::NoReceipt(self.name.object())),
            Condition::Gone => Some(Error::NotFound(self.name.object())),
            Condition::Unreadable(error) | Condition::Unknown(error) => Some(error.clone()),
        }
    }

    /// Returns the time of its span, up to the flush if one has written it.
    pub fn time(&self) -> Range<Timestamp> {
        let time = self.name.span.time();
        time.start..self.receipt.until.map_or(time.end, Timestamp::from_millis)
    }

    /// Returns the shards and times of which it has all rows.
    pub fn complete(&self) -> ShardTimes {
        if self.is_intact() {
            self.name.pairs().difference(&self.receipt.holes)
        } else {
            ShardTimes::new()
        }
    }

    /// Returns true if `input` is no longer needed for the shards of this pack.
    ///
    /// An object that exists must have been checked. So a pack or a receipt that someone puts back counts again.
    pub(crate) fn replaces(&self, input: &Self) -> bool {
        let checksum = self
            .receipt
            .checked
            .as_ref()
            .and_then(|all| all.get(&input.name));
        let is_checked =
            checksum.is_some_and(|sum| *sum == input.receipt.checksum || !input.has_receipt());
        self.is_intact()
            && match input.condition {
                Condition::Gone => self.receipt.inputs.contains(&input.name),
                Condition::Unknown(_) => false,
                _ => is_checked,
            }
    }

    fn hides(&self, input: &Self) -> bool {
        let is_unchecked = self.is_intact() && self.receipt.checked.is_none();
        self.replaces(input) || (is_unchecked && self.receipt.inputs.contains(&input.name))
    }

    /// Returns since when those of `packs` that are its successors by `follows` cover all its shards.
    fn followed(&self, packs: &[&Self], follows: fn(&Self, &Self) -> bool) -> Option<Timestamp> {
        let successors = packs.iter().copied().filter(|pack| follows(pack, self));
        let newest = successors.clone().map(|pack| pack.written).max()?;
        covers(successors, self.name.partition).then_some(newest)
    }
}

/// Finds those of the `packs` of one day that are replaced or hidden.
pub(crate) fn find_replaced(packs: &mut [Pack]) {
    let successors = Vec::from_iter(packs.iter().filter(|pack| !pack.receipt.inputs.is_empty()));
    let judge = |pack: &Pack| {
        let replaced = pack.followed(&successors, Pack::replaces);
        (
            replaced,
            replaced.is_some() || pack.followed(&successors, Pack::hides).is_some(),
        )
    };
    let results = Vec::from_iter(packs.iter().map(judge));
    for (pack, result) in packs.iter_mut().zip(results) {
        (pack.replaced, pack.is_hidden) = result;
    }
}

/// Returns true if `packs` together have all shards of `partition`.
pub(crate) fn covers<'p>(packs: impl Iterator<Item = &'p Pack>, partition: Partition) -> bool {
    let mut next = partition.first().index();
    for part in BTreeSet::from_iter(packs.map(|pack| pack.name.partition)) {
        if part.first().index() <= next {
            next = next.max(part.last().index() + 1);
        }
    }
    next > partition.last().index()
}
