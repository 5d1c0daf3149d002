//! Merge keys (`<<`), which the two YAML libraries of Prometheus expand in different ways.
use std::collections::{HashMap, HashSet};

use super::{Dialect, Key, Node, Value};
use crate::Error;

/// An entry of a mapping as it is written.
pub(super) enum Entry {
    Pair(Key, Node),
    /// The value of a merge key: a mapping or a list of mappings.
    Merge(Node),
}

/// Returns the pairs of a mapping with `entries`. A key that the mapping itself has twice is kept twice.
pub(super) fn pairs(entries: Vec<Entry>, dialect: Dialect) -> Result<Vec<(Key, Node)>, Error> {
    let has_merge = entries.iter().any(|entry| matches!(entry, Entry::Merge(_)));
    let mut pairs: Vec<(Key, Node)> = Vec::with_capacity(entries.len());
    // The index of each key in `pairs`, and whether the mapping itself has it.
    let mut known: HashMap<String, (usize, bool)> = HashMap::new();
    let mut add = |key: Key, value: Node, is_own: bool| match known.get_mut(&key.text) {
        Some((index, was_own)) if !(is_own && *was_own) => {
            match dialect {
                Dialect::V2 => overwrite(&mut pairs[*index].1, value),
                Dialect::V3 if is_own => pairs[*index] = (key, value),
                Dialect::V3 => {}
            }
            *was_own |= is_own;
        }
        _ => {
            if has_merge {
                known.insert(key.text.clone(), (pairs.len(), is_own));
            }
            pairs.push((key, value));
        }
    };
    for entry in entries {
        match entry {
            Entry::Pair(key, value) => add(key, value, true),
            Entry::Merge(node) => {
                let mut sources = sources(node)?;
                if dialect == Dialect::V2 {
                    // Within a list, the earlier mapping wins in both.
                    sources.reverse();
                }
                for (key, value) in sources.into_iter().flatten() {
                    add(key, value, false);
                }
            }
        }
    }
    Ok(pairs)
}

/// Returns the mappings in the value of a merge key.
fn sources(node: Node) -> Result<Vec<Vec<(Key, Node)>>, Error> {
    let line = node.position.line;
    let items = match node.value {
        Value::Sequence(items) => items,
        value => vec![Node { value, ..node }],
    };
    let mapping = |item: Node| match item.value {
        Value::Mapping(pairs) => Ok(pairs),
        _ => Err(Error::Syntax {
            line,
            message: "map merge requires map or sequence of maps as the value".to_owned(),
        }),
    };
    items.into_iter().map(mapping).collect()
}

/// Version 2 decodes both values into the same Go value, so a mapping keeps the keys that the later one lacks.
fn overwrite(earlier: &mut Node, mut later: Node) {
    if let (Value::Mapping(old), Value::Mapping(new)) = (&mut earlier.value, &mut later.value) {
        let replaced: HashSet<&str> = new.iter().map(|(key, _)| key.text.as_str()).collect();
        old.retain(|(key, _)| !replaced.contains(key.text.as_str()));
        old.append(new);
    } else {
        *earlier = later;
    }
}
