//! Finds the groups that may have series in common.
use foldhash::HashMap;
use model::GroupKey;

/// Joins the groups that have a hash in common, directly or through others, into **bundles**.
#[derive(Debug, Default)]
pub struct Sharing {
    /// The first group with each hash.
    owners: HashMap<u64, GroupKey>,
    /// A tree for each bundle, whose root is its own parent.
    parents: HashMap<GroupKey, GroupKey>,
}

impl Sharing {
    /// Records that the group `key` has `hashes`.
    pub fn add(&mut self, key: GroupKey, hashes: impl Iterator<Item = u64>) {
        for hash in hashes {
            let owner = *self.owners.entry(hash).or_insert(key);
            self.unite(owner, key);
        }
    }

    /// Returns true if a group has `hash`.
    pub fn has(&self, hash: u64) -> bool {
        self.owners.contains_key(&hash)
    }

    /// Makes room for `n` more hashes.
    pub fn reserve(&mut self, n: usize) {
        self.owners.reserve(n);
    }

    /// Adds all that was added to `other`.
    pub fn add_all(&mut self, other: Self) {
        for (hash, key) in other.owners {
            self.add(key, std::iter::once(hash));
        }
        for (key, parent) in other.parents {
            self.unite(key, parent);
        }
    }

    fn unite(&mut self, a: GroupKey, b: GroupKey) {
        if a != b {
            let [a, b] = [a, b].map(|key| self.bundle_of(key).unwrap_or(key));
            self.parents.extend([(a, a.min(b)), (b, a.min(b))]);
        }
    }

    /// Iterates over the groups that are in a bundle, in no order.
    pub fn members(&self) -> impl Iterator<Item = GroupKey> {
        self.parents.keys().copied()
    }

    /// Returns the least key in the bundle of `key`, or `None` if the group stands alone.
    pub fn bundle_of(&mut self, key: GroupKey) -> Option<GroupKey> {
        let mut root = *self.parents.get(&key)?;
        while self.parents[&root] != root {
            root = self.parents[&root];
        }
        self.parents.insert(key, root);
        Some(root)
    }
}
