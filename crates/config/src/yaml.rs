//! YAML as a tree of nodes with positions.
//!
//! Configuration is not decoded with `serde`, since Prometheus' error messages depend on details that it hides: lines
//! and columns, the difference between absent, null and empty, the original text of scalars (`1.50` remains `1.50` as a
//! string), and the names of Go types. Only the first document is parsed. Aliases and merge keys (`<<`) are expanded.
#[cfg(test)]
mod tests;

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
};

use serde_saphyr::granit_parser::{Event, Marker, Parser, ScalarStyle, Tag};

use crate::Error;

/// The maximum depth of nested collections.
const MAX_DEPTH: usize = 100;
/// The maximum number of nodes that aliases may add. A long text counts as several nodes.
const MAX_ALIASED_NODES: usize = 1_000_000;
/// The length of a text that counts as another node.
const TEXT_PER_NODE: usize = 64;

/// A noncharacter, which Unicode reserves for internal use.
const HIDDEN_BACKSLASH: char = '\u{fdd0}';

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
    let mut builder = Builder::default();
    for event in Parser::new_from_str(&hide_escaped_apostrophes(text)) {
        let (event, span) = event.map_err(|error| Error::Syntax {
            line: error.marker().line().max(1),
            message: error.info().to_owned(),
        })?;
        let position = position(&span.start);
        match event {
            Event::DocumentEnd => break,
            Event::Scalar(text, style, anchor, tag) => {
                let text = restore_backslashes(text, style);
                let value = scalar(&text, style, tag.as_deref(), position.line)?;
                builder.leaf(Node { position, value }, anchor)?;
            }
            Event::Alias(anchor) => builder.alias(anchor, position)?,
            Event::SequenceStart(_, anchor, _) => {
                builder.open(OpenCollection::sequence(position, anchor))?
            }
            Event::MappingStart(_, anchor, _) => {
                builder.open(OpenCollection::mapping(position, anchor))?
            }
            Event::SequenceEnd | Event::MappingEnd => builder.close()?,
            _ => {}
        }
    }
    Ok(builder.root.unwrap_or(Node {
        position: Position { line: 1, column: 1 },
        value: Value::Null,
    }))
}

/// Returns true if `text` has another document with content after the first one.
pub(crate) fn has_more_documents(text: &str) -> bool {
    let text = hide_escaped_apostrophes(text);
    let events = Parser::new_from_str(&text).map(|event| event.map(|(event, _)| event));
    let mut later = events.skip_while(|event| !matches!(event, Ok(Event::DocumentEnd)));
    later.any(|event| {
        matches!(
            event,
            Err(_) | Ok(Event::MappingStart(..) | Event::SequenceStart(..))
        )
    })
}

/// Replaces the backslash of each `\'` by [`HIDDEN_BACKSLASH`]. Go's YAML library accepts this escape sequence in double quotes, though
/// the standard and our parser do not.
fn hide_escaped_apostrophes(text: &str) -> Cow<'_, str> {
    if !text.contains("\\'") || text.contains(HIDDEN_BACKSLASH) {
        return text.into();
    }
    let parts = text.split("\\\\");
    let parts = parts.map(|part| part.replace("\\'", &format!("{HIDDEN_BACKSLASH}'")));
    parts.collect::<Vec<_>>().join("\\\\").into()
}

fn restore_backslashes(text: Cow<'_, str>, style: ScalarStyle) -> Cow<'_, str> {
    match style {
        _ if !text.contains(HIDDEN_BACKSLASH) => text,
        ScalarStyle::DoubleQuoted => text.replace(HIDDEN_BACKSLASH, "").into(),
        _ => text.replace(HIDDEN_BACKSLASH, "\\").into(),
    }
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
        return Err(Error::invalid(line, "!!binary is not supported"));
    }
    let plain = style == ScalarStyle::Plain && tag != Some("str");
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
        pairs: Vec<(Key, Node)>,
        /// The key of the next value.
        key: Option<Key>,
        merge_sources: Vec<Node>,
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
            pairs: Vec::new(),
            key: None,
            merge_sources: Vec::new(),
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
    stack: Vec<OpenCollection>,
    anchors: HashMap<usize, Node>,
    /// The number of nodes that aliases have added.
    n_aliased: usize,
    root: Option<Node>,
}

impl Builder {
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
        if self.n_aliased > MAX_ALIASED_NODES {
            return Err(Error::Syntax {
                line: position.line,
                message: "document contains excessive aliasing".to_owned(),
            });
        }
        let node = node.clone();
        self.add(node)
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
            Items::Mapping {
                pairs,
                merge_sources,
                ..
            } => Value::Mapping(merge(pairs, merge_sources)?),
        };
        self.leaf(Node { position, value }, anchor)
    }

    /// Adds `node` to the innermost open collection, as an item, a key or a value.
    fn add(&mut self, node: Node) -> Result<(), Error> {
        let line = node.position.line;
        match self.stack.last_mut().map(|open| &mut open.items) {
            None => self.root = Some(node),
            Some(Items::Sequence(items)) => items.push(node),
            Some(Items::Mapping {
                pairs,
                key,
                merge_sources,
            }) => match key.take() {
                Some(key) if key.text == "<<" => merge_sources.push(node),
                Some(key) => pairs.push((key, node)),
                None => {
                    let text = match node.value {
                        Value::Scalar { text, .. } => text,
                        Value::Null => String::new(),
                        _ => {
                            let message = "invalid map key".to_owned();
                            return Err(Error::Syntax { line, message });
                        }
                    };
                    *key = Some(Key { text, line });
                }
            },
        }
        Ok(())
    }
}

fn n_nodes(node: &Node) -> usize {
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

/// Adds the pairs of merge keys, whose values are mappings or lists of mappings. Existing keys take precedence.
fn merge(mut pairs: Vec<(Key, Node)>, merge_sources: Vec<Node>) -> Result<Vec<(Key, Node)>, Error> {
    if merge_sources.is_empty() {
        return Ok(pairs);
    }
    let mut known: HashSet<String> = pairs.iter().map(|(key, _)| key.text.clone()).collect();
    for node in merge_sources {
        let line = node.position.line;
        let sources = match node.value {
            Value::Sequence(items) => items,
            value => vec![Node { value, ..node }],
        };
        for source in sources {
            let Value::Mapping(more) = source.value else {
                let message = "map merge requires map or sequence of maps as the value".to_owned();
                return Err(Error::Syntax { line, message });
            };
            for (key, value) in more {
                if known.insert(key.text.clone()) {
                    pairs.push((key, value));
                }
            }
        }
    }
    Ok(pairs)
}
