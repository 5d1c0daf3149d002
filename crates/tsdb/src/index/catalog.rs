//! The catalog of a database, to which names are added before any of their samples can be selected.
use std::fmt;

use model::Catalog;

/// Called with the new version whenever a catalog changes. It must not use the database.
pub type CatalogObserver = Box<dyn Fn(u64) + Send + Sync>;

/// A catalog that counts and reports its changes. Names are never removed.
#[derive(Default)]
pub(crate) struct VersionedCatalog {
    pub(crate) names: Catalog,
    pub(crate) version: u64,
    pub(crate) observer: Option<CatalogObserver>,
    /// Whether the names in the indexes of all days were added.
    pub(crate) is_loaded: bool,
}

impl VersionedCatalog {
    pub(crate) fn insert(&mut self, name: &str, value: &str) {
        if self.names.insert(name, value) {
            self.version += 1;
            if let Some(observer) = &self.observer {
                observer(self.version);
            }
        }
    }
}

impl fmt::Debug for VersionedCatalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("VersionedCatalog")
            .field("version", &self.version)
            .finish_non_exhaustive()
    }
}
