//! Which shards this ingester sends: rule 3. Of two ingesters that request a shard at once, at most one gets it.
use coverage::ShardSet;

#[derive(Default)]
pub(crate) struct Holding {
    pub(super) held: ShardSet,
    /// The shards that this process has ever held, whose newest marks it may have.
    pub(crate) once_held: ShardSet,
    /// The shards that it is asking the other ingesters for.
    pub(crate) requested: ShardSet,
}

impl Holding {
    /// Lets go of the shards that are not in `turn`. Returns the others, and whether it has let go of any.
    pub(crate) fn keep(&mut self, turn: &ShardSet) -> (ShardSet, bool) {
        self.requested = ShardSet::EMPTY;
        let before = std::mem::take(&mut self.held);
        self.held = before.intersection(turn);
        (self.held.clone(), self.held != before)
    }

    /// Returns the shards that no other ingester may take.
    pub(crate) fn claimed(&self) -> ShardSet {
        self.held.union(&self.requested)
    }

    /// Holds the requested shards that no other ingester has claimed, if all have answered. Returns true if there are any.
    pub(crate) fn take(&mut self, answers: impl Iterator<Item = Option<ShardSet>>) -> bool {
        let mut free = std::mem::take(&mut self.requested);
        for claimed in answers {
            free = free.difference(&claimed.unwrap_or(ShardSet::ALL));
        }
        self.held = self.held.union(&free);
        self.once_held = self.once_held.union(&free);
        !free.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_ingesters_at_most_one_takes_a_shard() {
        let [mut a, mut b] = [Holding::default(), Holding::default()];
        let ask = |one: &mut Holding, answer| {
            one.requested = ShardSet::ALL;
            one.take([answer].into_iter())
        };
        assert!(!ask(&mut a, None));
        b.requested = ShardSet::ALL;
        assert!(!ask(&mut a, Some(b.claimed())));
        assert!(ask(&mut b, Some(a.claimed())));
        assert!(!ask(&mut a, Some(b.claimed())));

        let kept = ShardSet::from(model::Shard(1));
        assert_eq!(b.keep(&kept), (kept.clone(), true));
        assert!(ask(&mut a, Some(b.claimed())));
        assert_eq!(a.held, ShardSet::ALL.difference(&kept));
    }
}
