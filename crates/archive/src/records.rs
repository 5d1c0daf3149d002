//! The small objects of an archive, in JSON: receipts, owners and deletions.
use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use coverage::ShardTimes;
use model::{Deletion, MatchOp, Matcher, TimeRange, Timestamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};

use crate::{Error, PackName};

/// The version of the layout and of these objects.
const FORMAT: u32 = 1;

/// Orders the deletions of all clusters that have owned an archive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DeletionId {
    /// See [`Owner::number`](crate::Owner::number).
    pub owner: u32,
    /// The number in that cluster.
    pub number: u64,
}

/// Says that a pack was read back intact, and what went into it. A pack counts only with its receipt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The size of the pack.
    pub bytes: u64,
    /// Its XXH3 hash, in hexadecimal digits.
    pub checksum: String,
    /// The number of its samples.
    pub samples: u64,
    /// The packs that it replaces within its shards.
    pub inputs: Vec<PackName>,
    /// For each ingester whose disk it includes, the number of the day there, in hexadecimal digits.
    pub disks: BTreeMap<u32, String>,
    /// The last deletion that it includes.
    pub deletion: DeletionId,
    /// See [`Expiry::marks`](crate::Expiry::marks).
    pub expired: Vec<String>,
    /// The shards and times for which neither disks nor inputs had all rows.
    #[serde(serialize_with = "write_pairs", deserialize_with = "read_pairs")]
    pub holes: ShardTimes,
}

impl Receipt {
    /// Records that the pack has the writes for which `number` stands on the disk of `node`.
    pub fn add_disk(&mut self, node: u32, number: u64) {
        self.disks.insert(node, format!("{number:016x}"));
    }

    pub(crate) fn has_disk(&self, node: u32, number: u64) -> bool {
        self.disks.get(&node) == Some(&format!("{number:016x}"))
    }
}

fn write_pairs<S: Serializer>(pairs: &ShardTimes, serializer: S) -> Result<S::Ok, S::Error> {
    let text = (!pairs.is_empty()).then(|| BASE64_STANDARD.encode(pairs.encode()));
    text.serialize(serializer)
}

fn read_pairs<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ShardTimes, D::Error> {
    let Some(text) = Option::<String>::deserialize(deserializer)? else {
        return Ok(ShardTimes::new());
    };
    let bytes = BASE64_STANDARD
        .decode(text)
        .map_err(serde::de::Error::custom)?;
    ShardTimes::decode(&bytes).map_err(serde::de::Error::custom)
}

/// See [`Owner`](crate::Owner), whose other fields are in the name.
#[derive(Serialize, Deserialize)]
pub(crate) struct OwnerRecord {
    pub(crate) since: i64,
}

/// A [`Deletion`] without its number. Times are milliseconds.
#[derive(Serialize, Deserialize)]
pub(crate) struct DeletionRecord {
    /// Each matcher is a name, an operator and a value.
    selectors: Vec<Vec<[String; 3]>>,
    start: i64,
    end: i64,
    committed: i64,
}

const OPERATORS: [(MatchOp, &str); 4] = [
    (MatchOp::Equal, "="),
    (MatchOp::NotEqual, "!="),
    (MatchOp::Regex, "=~"),
    (MatchOp::NotRegex, "!~"),
];

impl DeletionRecord {
    pub(crate) fn of(deletion: &Deletion) -> Self {
        let texts = |matcher: &Matcher| {
            let operator = OPERATORS.iter().find(|(op, _)| *op == matcher.op());
            [
                matcher.name(),
                operator.map_or("", |one| one.1),
                matcher.value(),
            ]
            .map(str::to_owned)
        };
        let selectors = deletion.selectors.iter();
        Self {
            selectors: selectors
                .map(|all| all.iter().map(texts).collect())
                .collect(),
            start: deletion.range.start().as_millis(),
            end: deletion.range.end().as_millis(),
            committed: deletion.committed.as_millis(),
        }
    }

    pub(crate) fn into_deletion(self, number: u64) -> Option<Deletion> {
        let matcher = |[name, operator, value]: &[String; 3]| {
            let (op, _) = OPERATORS.iter().find(|(_, text)| text == operator)?;
            Matcher::new(*op, name.as_str(), value.as_str()).ok()
        };
        let (selectors, at) = (self.selectors.iter(), Timestamp::from_millis);
        Some(Deletion {
            number,
            selectors: selectors
                .map(|all| all.iter().map(matcher).collect())
                .collect::<Option<_>>()?,
            range: TimeRange::new(at(self.start), at(self.end)).ok()?,
            committed: at(self.committed),
        })
    }
}

/// Returns the object of `record`: its fields, and the format.
pub(crate) fn encode(record: &impl Serialize) -> Vec<u8> {
    let mut object = serde_json::to_value(record).expect("records have only plain fields");
    object["format"] = FORMAT.into();
    format!("{object}\n").into_bytes()
}

pub(crate) fn decode<T: DeserializeOwned>(name: &str, bytes: &[u8]) -> Result<T, Error> {
    let damaged = |error| Error::damaged(name, error);
    let object: serde_json::Value = serde_json::from_slice(bytes).map_err(damaged)?;
    match object["format"].as_u64() {
        Some(format) if format > FORMAT.into() => Err(Error::NewerFormat(name.to_owned())),
        _ => serde_json::from_value(object).map_err(damaged),
    }
}
