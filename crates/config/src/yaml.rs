//! YAML as a tree of nodes with positions.
//!
//! Configuration is not decoded with `serde`, since Prometheus' error messages depend on details that it hides: lines
//! and columns, the difference between absent, null and empty, the original text of scalars (`1.50` remains `1.50` as a
//! string), and the names of Go types. Only the first document is parsed. Aliases and merge keys (`<<`) are expanded.
mod merge;
mod repair;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_saphyr::granit_parser::{Event, Marker, Options, Parser, ScalarStyle, ScanError, Tag};

use self::merge::Entry;
use crate::Error;

/// The maximum depth of nested collections.
const MAX_DEPTH: usize = 100;
/// The maximum number of nodes that aliases may add. A long text counts as several nodes.
const MAX_ALIASED_NODES: usize = 1_000_000;
/// The length of a text that counts as another node.
const TEXT_PER_NODE: usize = 64;
/// A text is parsed again after each repair, until this many bytes were parsed.
const MAX_REPARSED_BYTES: usize = 64 << 20;

/// The version of Go's YAML library whose merge keys a file has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// Entries apply in their order, so a merge key overrides the keys before it. For all files but those with rules.
    #[default]
    V2,
    /// The keys of the mapping itself win, as in the standard. For rule files.
    V3,
}

/// A position in a file; line and column are counted from 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) line: usize,
    pub(crate) column: usize,
}

/// A value and the position at which it begins.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) position: Position,
    pub(crate) value: Value,
}

#[derive(Clone, Debug)]
pub(crate) enum Value {
    Null,
    Scalar {
        text: String,
        /// Whether the scalar has no quotes, so that it may be a number or a boolean.
        plain: bool,
    },
    Sequence(Vec<Node>),
    /// Keys and values in the order of the file. Duplicate keys are kept.
    Mapping(Vec<(Key, Node)>),
}

#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) text: String,
    pub(crate) line: usize,
}

impl Node {
    /// Returns the items of a list. A single value counts as a list of one.
    pub(crate) fn items(&self) -> &[Self] {
        match &self.value {
            Value::Null => &[],
            Value::Sequence(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    /// Returns the error that the value of this node is invalid.
    pub(crate) fn invalid(&self, message: impl std::fmt::Display) -> Error {
        Error::invalid(self.position.line, message)
    }

    /// Returns the type that Go's YAML library infers, followed by the text of a scalar: ``!!str `abc` ``.
    pub(crate) fn describe(&self) -> String {
        match &self.value {
            Value::Null => "!!null".to_owned(),
            Value::Sequence(_) => "!!seq".to_owned(),
            Value::Mapping(_) => "!!map".to_owned(),
            Value::Scalar { text, plain } => {
                let kind = match *plain {
                    true if as_bool(text).is_some() => "!!bool",
                    true if text.parse::<i64>().is_ok() => "!!int",
                    true if text.parse::<f64>().is_ok() => "!!float",
                    _ => "!!str",
                };
                match text.char_indices().nth(10) {
                    Some(_) => {
                        let short: String = text.chars().take(7).collect();
                        format!("{kind} `{short}...`")
                    }
                    None => format!("{kind} `{text}`"),
                }
            }
        }
    }
}

/// Parses a boolean of YAML 1.1.
pub(crate) fn as_bool(text: &str) -> Option<bool> {
    match text {
        "y" | "Y" | "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => {
            Some(true)
        }
        "n" | "N" | "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => {
            Some(false)
        }
        _ => None,
    }
}

/// Parses the first document of `text`. An empty text is null.
pub(crate) fn parse(text: &str) -> Result<Node, Error> {
    parse_as(text, Dialect::V2).map(|document| document.root)
}

/// The first document of a file.
pub(crate) struct Document {
    pub(crate) root: Node,
    /// The line on which a further document has content. Prometheus does not read it.
    pub(crate) unread_line: Option<usize>,
}

/// Parses the first document of `text` in `dialect`.
pub(crate) fn parse_as(text: &str, dialect: Dialect) -> Result<Document, Error> {
    parse_within(text, dialect, MAX_ALIASED_NODES)
}

/// Like [`parse_as`]. Aliases may copy `max_copied` nodes, and anchors as many.
pub(crate) fn parse_within(
    text: &str,
    dialect: Dialect,
    max_copied: usize,
) -> Result<Document, Error> {
    let mut text = repair::hide_escaped_apostrophes(text);
    let mut budget = MAX_REPARSED_BYTES;
    loop {
        let error = match document(&text, dialect, max_copied) {
            Ok(document) => return document,
            Err(error) => error,
        };
        budget = budget.saturating_sub(text.len().max(1 << 12));
        match repair::repaired(&text, &error).filter(|_| budget > 0) {
            Some(repaired) => text = repaired.into(),
            None => {
                return Err(Error::Syntax {
                    line: error.marker().line().max(1),
                    message: error.info().to_owned(),
                });
            }
        }
    }
}

/// Parses the first document of `text`. The outer error is the parser's.
fn document(
    text: &str,
    dialect: Dialect,
    max_copied: usize,
) -> Result<Result<Document, Error>, ScanError> {
    let mut options = Options::default();
    options.block_scalar_eof_without_line_feed = true;
    let mut events = Parser::new_from_str_with_options(text, options);
    let mut builder = Builder {
        dialect,
        max_copied,
        ..Builder::default()
    };
    for event in events.by_ref() {
        let (event, span) = event?;
        if event == Event::DocumentEnd {
            break;
        }
        if let Err(error) = builder.accept(event, position(&span.start)) {
            return Ok(Err(error));
        }
    }
    let unread_line = events.find_map(|event| match event {
        Ok((Event::MappingStart(..) | Event::SequenceStart(..), span)) => Some(span.start.line()),
        Ok(_) => None,
        Err(error) => Some(error.marker().line()),
    });
    let root = builder.root.unwrap_or(Node {
        position: Position { line: 1, column: 1 },
        value: Value::Null,
    });
    Ok(Ok(Document { root, unread_line }))
}

/// Returns the line on which `text` has a further document with content.
pub(crate) fn unread_line(text: &str) -> Option<usize> {
    let may_have = text.contains("\n---") || text.contains("\n...");
    may_have.then(|| parse_as(text, Dialect::V3).ok()?.unread_line)?
}

fn position(marker: &Marker) -> Position {
    Position {
        line: marker.line(),
        column: marker.col() + 1,
    }
}

fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>, line: usize) -> Result<Value, Error> {
    let tag = tag.map(Tag::suffix);
    if tag == Some("binary") {
        let bytes = BASE64_STANDARD.decode(String::from_iter(text.split_whitespace()));
        let text = bytes.ok().and_then(|bytes| String::from_utf8(bytes).ok());
        let text = text.ok_or_else(|| Error::invalid(line, "!!binary is not UTF-8 in base64"))?;
        return Ok(Value::Scalar { text, plain: false });
    }
    let plain = match tag {
        Some("str") => false,
        Some("int" | "float" | "bool" | "null") => true,
        _ => style == ScalarStyle::Plain,
    };
    Ok(match text {
        "" | "~" | "null" | "Null" | "NULL" if plain => Value::Null,
        _ => Value::Scalar {
            text: text.to_owned(),
            plain,
        },
    })
}

/// A collection whose end has not been parsed yet.
struct OpenCollection {
    position: Position,
    anchor: usize,
    items: Items,
}

enum Items {
    Sequence(Vec<Node>),
    Mapping {
        entries: Vec<Entry>,
        /// The key of the next value, and whether it is a merge key.
        key: Option<(Key, bool)>,
    },
}

impl OpenCollection {
    fn sequence(position: Position, anchor: usize) -> Self {
        let items = Items::Sequence(Vec::new());
        Self {
            position,
            anchor,
            items,
        }
    }

    fn mapping(position: Position, anchor: usize) -> Self {
        let items = Items::Mapping {
            entries: Vec::new(),
            key: None,
        };
        Self {
            position,
            anchor,
            items,
        }
    }
}

#[derive(Default)]
struct Builder {
    dialect: Dialect,
    stack: Vec<OpenCollection>,
    anchors: HashMap<usize, Node>,
    /// The number of nodes that aliases have added.
    n_aliased: usize,
    /// The number of nodes in `anchors`. Nested anchors each keep a copy.
    n_anchored: usize,
    max_copied: usize,
    root: Option<Node>,
}

impl Builder {
    fn accept(&mut self, event: Event<'_>, position: Position) -> Result<(), Error> {
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                let text = repair::restore_backslashes(text, style);
                let value = scalar(&text, style, tag.as_deref(), position.line)?;
                self.leaf(Node { position, value }, anchor)
            }
            Event::Alias(anchor) => self.alias(anchor, position),
            Event::SequenceStart(_, anchor, _) => {
                self.open(OpenCollection::sequence(position, anchor))
            }
            Event::MappingStart(_, anchor, _) => {
                self.open(OpenCollection::mapping(position, anchor))
            }
            Event::SequenceEnd | Event::MappingEnd => self.close(),
            _ => Ok(()),
        }
    }

    fn open(&mut self, open: OpenCollection) -> Result<(), Error> {
        if self.stack.len() == MAX_DEPTH {
            return Err(Error::Syntax {
                line: open.position.line,
                message: format!("exceeded max depth of {MAX_DEPTH}"),
            });
        }
        self.stack.push(open);
        Ok(())
    }

    fn leaf(&mut self, node: Node, anchor: usize) -> Result<(), Error> {
        if anchor > 0 {
            self.n_anchored += n_nodes(&node);
            self.check_copies(node.position)?;
            self.anchors.insert(anchor, node.clone());
        }
        self.add(node)
    }

    fn alias(&mut self, anchor: usize, position: Position) -> Result<(), Error> {
        let node = self.anchors.get(&anchor).ok_or_else(|| Error::Syntax {
            line: position.line,
            message: "anchor value contains itself".to_owned(),
        })?;
        self.n_aliased += n_nodes(node);
        self.check_copies(position)?;
        let node = node.clone();
        self.add(node)
    }

    fn check_copies(&self, position: Position) -> Result<(), Error> {
        if self.n_aliased.max(self.n_anchored) > self.max_copied {
            return Err(Error::Syntax {
                line: position.line,
                message: "document contains excessive aliasing".to_owned(),
            });
        }
        Ok(())
    }

    fn close(&mut self) -> Result<(), Error> {
        let Some(OpenCollection {
            position,
            anchor,
            items,
        }) = self.stack.pop()
        else {
            return Ok(());
        };
        let value = match items {
            Items::Sequence(items) => Value::Sequence(items),
            Items::Mapping { entries, .. } => Value::Mapping(merge::pairs(entries, self.dialect)?),
        };
        self.leaf(Node { position, value }, anchor)
    }

    /// Adds `node` to the innermost open collection, as an item, a key or a value.
    fn add(&mut self, node: Node) -> Result<(), Error> {
        let line = node.position.line;
        match self.stack.last_mut().map(|open| &mut open.items) {
            None => self.root = Some(node),
            Some(Items::Sequence(items)) => items.push(node),
            Some(Items::Mapping { entries, key }) => match key.take() {
                Some((_, true)) => entries.push(Entry::Merge(node)),
                Some((key, false)) => entries.push(Entry::Pair(key, node)),
                None => {
                    let (text, plain) = match node.value {
                        Value::Scalar { text, plain } => (text, plain),
                        Value::Null => (String::new(), true),
                        _ => {
                            let message = "invalid map key".to_owned();
                            return Err(Error::Syntax { line, message });
                        }
                    };
                    let is_merge = plain && text == "<<";
                    *key = Some((Key { text, line }, is_merge));
                }
            },
        }
        Ok(())
    }
}

pub(crate) fn n_nodes(node: &Node) -> usize {
    match &node.value {
        Value::Null => 1,
        Value::Scalar { text, .. } => 1 + text.len() / TEXT_PER_NODE,
        Value::Sequence(items) => 1 + items.iter().map(n_nodes).sum::<usize>(),
        Value::Mapping(pairs) => {
            let of_pair =
                |(key, node): &(Key, Node)| key.text.len() / TEXT_PER_NODE + n_nodes(node);
            1 + pairs.iter().map(of_pair).sum::<usize>()
        }
    }
}
