//! Remembers what recent files were parsed to. A reload mostly changes one file, and several parts of a process parse all of them.
use std::{hash::Hash, path::PathBuf};

use model::NameValidation;
use quick_cache::{Weighter, sync::Cache};

use crate::{Config, RuleGroup};

/// The most text whose results are kept, for each kind of result.
const MAX_TEXT_BYTES: u64 = 2 << 20;
/// The cache chooses its number of locks by this estimate. With a single lock, one file may be nearly as large as the cache.
const N_EXPECTED_FILES: usize = 32;

/// The results for valid files. All contexts that share them must have the same variables and the same check of templates.
#[derive(Debug, Default)]
pub struct ParsedFiles {
    /// Main files. Their relative paths make the result depend on the directory.
    pub(crate) main: ByText<PathBuf, Config>,
    /// Rule files. The result depends on the path, and on which names of metrics are valid.
    pub(crate) rules: ByText<(String, NameValidation), Vec<RuleGroup>>,
    /// Main files with their secrets hidden. The result depends on which sections keep their secrets.
    pub(crate) redacted: ByText<Vec<String>, String>,
}

/// Results `R`, by a text and by the settings `S` that they also depend on.
#[derive(Debug)]
pub(crate) struct ByText<S, R>(Cache<(String, S), R, TextBytes>);

#[derive(Clone, Debug)]
struct TextBytes;

impl<S, R> Weighter<(String, S), R> for TextBytes {
    fn weight(&self, (text, _): &(String, S), _: &R) -> u64 {
        (size_of::<R>() + text.len()) as u64
    }
}

impl<S: Clone + Eq + Hash, R: Clone> Default for ByText<S, R> {
    fn default() -> Self {
        Self(Cache::with_weighter(
            N_EXPECTED_FILES,
            MAX_TEXT_BYTES,
            TextBytes,
        ))
    }
}

impl<S: Clone + Eq + Hash, R: Clone> ByText<S, R> {
    /// Returns the result that is known, or else that of `parse`.
    pub(crate) fn get_or_parse<E>(
        &self,
        text: &str,
        settings: S,
        parse: impl FnOnce() -> Result<R, E>,
    ) -> Result<R, E> {
        (self.0).get_or_insert_with(&(text.to_owned(), settings), parse)
    }

    pub(crate) fn insert(&self, text: &str, settings: S, result: R) {
        self.0.insert((text.to_owned(), settings), result);
    }
}
