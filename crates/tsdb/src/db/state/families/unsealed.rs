//! What a read must know of segments and blocks before it asks the store: which families exist, and how new their data is.
//!
//! Both are updated before a write, and so before its rows leave their previous place.
use std::{
    borrow::Cow,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering::SeqCst},
    },
};

use model::{GroupKey, TimeRange, Timestamp};
use parking_lot::RwLock;

use crate::{db::state::stored_block::BlockId, keys::FamilyKind};

/// Groups share this many bounds for their segments. Each is flushed only with every 32nd row, so few of them raise the bound of another.
const N_BOUNDS: u64 = 1 << 14;

/// The families of segments and blocks.
#[derive(Debug)]
pub(crate) struct UnsealedFamilies {
    listed: RwLock<FamilyList>,
    /// The version of that list, which a reader compares for each group.
    version: AtomicU64,
    /// Upper bounds of the times in segments, by the remainder of the group's key.
    segment_ends: Box<[AtomicI64]>,
    /// The same for the blocks of all groups.
    block_end: AtomicI64,
    /// The same for all that earlier processes have written.
    inherited_end: AtomicI64,
}

/// The families at one moment.
#[derive(Clone, Debug)]
pub(crate) struct FamilyList {
    version: u64,
    /// Those of each kind ascend by their span.
    families: Arc<[Family]>,
}

#[derive(Debug)]
struct Family {
    kind: FamilyKind,
    span: i64,
    name: Arc<str>,
}

impl UnsealedFamilies {
    /// Lists the column families `names` of an opened store. Until [`Self::limit_inherited`] is called, they are assumed to have data of any time.
    pub(super) fn new<'n>(names: impl IntoIterator<Item = &'n String> + Copy) -> Self {
        let listed = list(names);
        let inherited_end = if listed.is_empty() {
            i64::MIN
        } else {
            i64::MAX
        };
        Self {
            listed: RwLock::new(FamilyList {
                version: 0,
                families: listed,
            }),
            version: AtomicU64::new(0),
            segment_ends: (0..N_BOUNDS).map(|_| AtomicI64::new(i64::MIN)).collect(),
            block_end: AtomicI64::new(i64::MIN),
            inherited_end: AtomicI64::new(inherited_end),
        }
    }

    /// Records that earlier processes have written nothing after `end`.
    pub(crate) fn limit_inherited(&self, end: Timestamp) {
        self.inherited_end.fetch_min(end.as_millis(), SeqCst);
    }

    /// Records that the families are now those among `names`.
    pub(super) fn set<'n>(&self, names: impl IntoIterator<Item = &'n String> + Copy) {
        let mut listed = self.listed.write();
        *listed = FamilyList {
            version: self.version.fetch_add(1, SeqCst) + 1,
            families: list(names),
        };
    }

    /// Returns the present families.
    pub(crate) fn list(&self) -> FamilyList {
        self.listed.read().clone()
    }

    /// Returns the same, without a lock if they are still the `known` ones.
    pub(crate) fn list_since<'k>(&self, known: &'k FamilyList) -> Cow<'k, FamilyList> {
        if known.version == self.version.load(SeqCst) {
            Cow::Borrowed(known)
        } else {
            Cow::Owned(self.list())
        }
    }

    /// Records that the entry `key` is about to be written to `family`.
    pub(super) fn note_entry(&self, family: &str, key: &[u8]) {
        let kinds = [FamilyKind::Segments, FamilyKind::Blocks];
        if let Some(kind) = kinds.into_iter().find(|kind| kind.includes(family))
            && let Some(id) = BlockId::of_head(key)
        {
            self.end_of(kind, id.group)
                .fetch_max(id.end.as_millis(), SeqCst);
        }
    }

    /// Returns false if the segments or blocks of `group`, as `kind` says, have no row and no sample from `since` on.
    pub(crate) fn may_reach(&self, kind: FamilyKind, group: GroupKey, since: Timestamp) -> bool {
        let ends = [self.end_of(kind, group), &self.inherited_end];
        ends.iter().any(|end| since.as_millis() <= end.load(SeqCst))
    }

    /// Iterates over the families of `kind` that may have rows with `slots`.
    pub(crate) fn of_slots(
        &self,
        kind: FamilyKind,
        slots: TimeRange,
    ) -> impl Iterator<Item = Arc<str>> + use<> {
        let listed = self.list();
        Vec::from_iter(listed.of_slots(kind, slots).cloned()).into_iter()
    }

    fn end_of(&self, kind: FamilyKind, group: GroupKey) -> &AtomicI64 {
        match kind {
            FamilyKind::Segments => &self.segment_ends[(group.0 % N_BOUNDS) as usize],
            _ => &self.block_end,
        }
    }
}

impl FamilyList {
    /// Iterates over the families of `kind` that may have rows with `slots`.
    pub(crate) fn of_slots(
        &self,
        kind: FamilyKind,
        slots: TimeRange,
    ) -> impl Iterator<Item = &Arc<str>> {
        let wanted = kind.span_at(slots.start())..=kind.span_at(slots.end());
        let is_wanted =
            move |family: &&Family| family.kind == kind && wanted.contains(&family.span);
        self.families
            .iter()
            .filter(is_wanted)
            .map(|family| &family.name)
    }
}

fn list<'n>(names: impl IntoIterator<Item = &'n String> + Copy) -> Arc<[Family]> {
    let of_kind = |kind: FamilyKind| {
        kind.spans(names).into_iter().map(move |span| Family {
            kind,
            span,
            name: kind.family(span).into(),
        })
    };
    let kinds = [FamilyKind::Segments, FamilyKind::Blocks];
    kinds.into_iter().flat_map(of_kind).collect()
}
