//! The metric names and jobs of all stored series.
use std::collections::BTreeSet;

use model::{Catalog, TimeRange};

use crate::{db::Tsdb, error::TsdbError, volume::IndexId};

impl Tsdb {
    /// Returns the catalog, or `None` if damage may hide names. The first call reads the indexes of all days.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn catalog(&self) -> Result<Option<Catalog>, TsdbError> {
        if !self.damage.damaged_indexes().is_empty()
            || !self.damage.losses(TimeRange::ALL, |_| false).is_empty()
        {
            return Ok(None);
        }
        if !self.head.index.read().is_catalog_loaded {
            self.load_catalog()?;
        }
        Ok(Some(self.head.index.read().catalog.clone()))
    }

    fn load_catalog(&self) -> Result<(), TsdbError> {
        let shelf = self.families.volumes.shelf();
        for index in self.families.indexes_in(&shelf, TimeRange::ALL) {
            self.load_catalog_of(index)?;
        }
        self.head.index.write().is_catalog_loaded = true;
        Ok(())
    }

    /// Adds the names in an index.
    pub(crate) fn load_catalog_of(&self, id: IndexId) -> Result<(), TsdbError> {
        let index = self.families.index(id);
        for name in Catalog::LABELS {
            let mut values = BTreeSet::new();
            index
                .values(name, None, usize::MAX, &mut values)
                .inspect_err(|error| self.damage.mark_index_damaged(id, error))?;
            self.head
                .add_to_catalog(values.iter().map(|value| (name, value.as_str())));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use model::Matcher;
    use store::MemoryStore;

    use super::*;
    use crate::db::tests::{append, head, open, select, series};

    /// Returns which of the metrics `a` and `b` the catalog has.
    fn names(db: &Tsdb) -> String {
        let catalog = db.catalog().unwrap().unwrap();
        let has = |name: &&str| !catalog.excludes(&[Matcher::equal("__name__", name)]);
        ["a", "b"].into_iter().filter(has).collect()
    }

    #[test]
    fn appended_and_received_names_are_in_the_catalog() {
        let source = open(&MemoryStore::new(), 0);
        append(&source, head(10), &[(series("a", "1"), 1.0)]).unwrap();
        let store = MemoryStore::new();
        let db = open(&store, 0);
        assert_eq!(names(&db), "");
        db.receive(select(&source, &[], TimeRange::ALL), &[], 0)
            .unwrap();
        assert_eq!(names(&db), "a");
        append(
            &db,
            head(20),
            &[(series("b", "1"), 1.0), (series("a", "2"), 1.0)],
        )
        .unwrap();
        assert_eq!(names(&db), "ab");
    }

    #[test]
    fn names_that_only_blocks_have_are_loaded_unless_their_index_is_damaged() {
        let (source, store) = (open(&MemoryStore::new(), 0), MemoryStore::new());
        append(&source, head(10), &[(series("a", "1"), 1.0)]).unwrap();
        open(&store, 0)
            .receive(select(&source, &[], TimeRange::ALL), &[], 0)
            .unwrap();
        let db = open(&store, 0);
        assert_eq!(names(&db), "a");
        db.damage.rebuild_indexes([IndexId::Day(0)]);
        assert_eq!(db.catalog().unwrap(), None);
    }
}
