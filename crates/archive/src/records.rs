//! The small objects of an archive, in JSON: receipts, owners and deletions.
use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use coverage::ShardTimes;
use model::{Deletion, MatchOp, Matcher, TimeRange, Timestamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};

use crate::{DeletionHash, Error, PackName};

/// The version of the layout and of these objects.
const FORMAT: u32 = 1;

/// How many numbers of one ingester a receipt keeps from its inputs.
const MAX_EARLIER_NUMBERS: usize = 3;

/// The place of a deletion in the order by which Pleiades 0.2 applies them. A restored cluster repeats its numbers.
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
    /// The inputs whose rows were found in it, with the checksums of their receipts. `None` from Pleiades 0.2, which made no check.
    #[serde(default)]
    pub checked: Option<BTreeMap<PackName, String>>,
    /// For each ingester whose disk it includes, the number of the span there, in hexadecimal digits.
    pub disks: BTreeMap<u32, String>,
    /// The numbers that its inputs noted. Without them, two copies of a disk would replace each other's packs for ever.
    #[serde(default)]
    pub earlier_disks: BTreeMap<u32, Vec<String>>,
    /// The [mark](crate::DiskRecord::new_mark) of each disk that it includes.
    #[serde(default)]
    pub marks: BTreeMap<u32, u64>,
    /// The owner that wrote it, and the last deletion of that cluster.
    pub deletion: DeletionId,
    /// The deletions of its time that it includes. `None` stands for those up to `deletion`.
    #[serde(default)]
    pub deletions: Option<BTreeSet<DeletionHash>>,
    /// The millisecond at which its rows end, if it was written before its hour was due.
    #[serde(default)]
    pub until: Option<i64>,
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

    /// Records that the pack has all writes that `input` had.
    pub(crate) fn add_disks_of(&mut self, input: &Self) {
        for node in input.disks.keys().chain(input.earlier_disks.keys()) {
            for number in input.numbers_of(*node) {
                if self.numbers_of(*node).all(|known| known != number) {
                    let earlier = self.earlier_disks.entry(*node).or_default();
                    earlier.push(number.clone());
                    earlier.truncate(MAX_EARLIER_NUMBERS);
                }
            }
        }
    }

    pub(crate) fn has_disk(&self, node: u32, number: u64) -> bool {
        let digits = format!("{number:016x}");
        self.numbers_of(node).any(|known| *known == digits)
    }

    fn numbers_of(&self, node: u32) -> impl Iterator<Item = &String> {
        let earlier = self.earlier_disks.get(&node).into_iter().flatten();
        self.disks.get(&node).into_iter().chain(earlier)
    }
}

/// A time as milliseconds, for `#[serde(with)]`.
pub(crate) mod millis {
    use super::{Deserialize as _, Deserializer, Serializer, Timestamp};

    pub(crate) fn serialize<S: Serializer>(
        at: &Timestamp,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_i64(at.as_millis())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Timestamp, D::Error> {
        i64::deserialize(deserializer).map(Timestamp::from_millis)
    }
}

pub(crate) fn write_pairs<S: Serializer>(
    pairs: &ShardTimes,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let text = (!pairs.is_empty()).then(|| BASE64_STANDARD.encode(pairs.encode()));
    text.serialize(serializer)
}

pub(crate) fn read_pairs<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<ShardTimes, D::Error> {
    let Some(text) = Option::<String>::deserialize(deserializer)? else {
        return Ok(ShardTimes::new());
    };
    let bytes = BASE64_STANDARD
        .decode(text)
        .map_err(serde::de::Error::custom)?;
    ShardTimes::decode(&bytes).map_err(serde::de::Error::custom)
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

    pub(crate) fn into_deletion(self) -> Option<Deletion> {
        let matcher = |[name, operator, value]: &[String; 3]| {
            let (op, _) = OPERATORS.iter().find(|(_, text)| text == operator)?;
            Matcher::new(*op, name.as_str(), value.as_str()).ok()
        };
        let (selectors, at) = (self.selectors.iter(), Timestamp::from_millis);
        Some(Deletion {
            number: 0,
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
