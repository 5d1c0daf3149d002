//! The names of packs, which say what they have: `2026-12-29/07_0000-7fff_1f0c…` or `2026-12-29/day_0000-ffff_9be2…`.
use std::{fmt, ops::Range, str::FromStr};

use chrono::{DateTime, NaiveDate};
use coverage::{ShardSet, ShardTimes};
use model::{Millis, N_SHARDS, Shard, TimeRange, Timestamp};
use serde::{Deserialize, Serialize};
use tsdb::pack::Scope;

/// The length of the span of a recent pack.
pub const HOUR: Millis = Millis::from_seconds(3600);
/// The length of the span of any other pack.
pub const DAY: Millis = Millis::from_seconds(86_400);

/// Returns the number of days from 1970 to `at`.
pub const fn day_of(at: Timestamp) -> i64 {
    at.as_millis().div_euclid(DAY.as_millis())
}

/// Returns the midnight with which `day` begins.
pub const fn day_start(day: i64) -> Timestamp {
    Timestamp::from_millis(day.saturating_mul(DAY.as_millis()))
}

/// A UTC day, or one of its hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    /// See [`day_of`].
    pub day: i64,
    /// From 0 to 23.
    pub hour: Option<u8>,
}

/// A range of shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partition {
    first: u16,
    last: u16,
}

/// Identifies a pack. Names sort by their days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct PackName {
    /// The slots of its rows.
    pub span: Span,
    /// The shards of its groups.
    pub partition: Partition,
    /// A random number.
    pub id: u64,
}

impl Span {
    /// Returns the whole `day`.
    pub const fn of_day(day: i64) -> Self {
        Self { day, hour: None }
    }

    /// Returns its time.
    pub fn time(self) -> Range<Timestamp> {
        let start =
            day_start(self.day) + Millis::new(HOUR.as_millis() * i64::from(self.hour.unwrap_or(0)));
        start..start + self.hour.map_or(DAY, |_| HOUR)
    }

    /// Returns its time with the last instant.
    pub fn slots(self) -> TimeRange {
        let time = self.time();
        TimeRange::between(time.start, time.end - Millis::new(1))
    }
}

impl Partition {
    /// All shards.
    pub const ALL: Self = Self {
        first: 0,
        last: u16::MAX,
    };

    /// Divides it into at most `n` parts, of equal size if `n` is a power of two.
    pub fn divide(self, n: u32) -> impl Iterator<Item = Self> {
        let size = self.len().div_ceil(n.max(1));
        let firsts = (self.first..=self.last).step_by(size as usize);
        firsts.map(move |first| Self {
            first,
            last: (u32::from(first) + size - 1).min(self.last.into()) as u16,
        })
    }

    fn len(self) -> u32 {
        u32::from(self.last - self.first) + 1
    }

    /// Returns how many partitions of its size there are.
    pub fn n_like_it(self) -> u32 {
        N_SHARDS as u32 / self.len()
    }

    /// Returns its first shard.
    pub const fn first(self) -> Shard {
        Shard(self.first)
    }

    /// Returns its last shard.
    pub const fn last(self) -> Shard {
        Shard(self.last)
    }

    /// Iterates over its shards.
    pub fn iter(self) -> impl Iterator<Item = Shard> {
        (self.first..=self.last).map(Shard)
    }

    /// Returns its shards.
    pub fn shards(self) -> ShardSet {
        if self == Self::ALL {
            ShardSet::ALL
        } else {
            self.iter().collect()
        }
    }

    pub(crate) const fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }
}

impl PackName {
    /// Returns the name of the object.
    pub fn object(self) -> String {
        format!("packs/{self}")
    }

    /// Returns the name of the object with its receipt.
    pub fn receipt(self) -> String {
        format!("receipts/{self}")
    }

    /// Returns the rows that it has.
    pub fn scope(self) -> Scope {
        Scope {
            slots: self.span.slots(),
            shards: Shard(self.partition.first)..=Shard(self.partition.last),
        }
    }

    /// Returns its shards and slots.
    pub fn pairs(self) -> ShardTimes {
        ShardTimes::of(self.partition.shards(), self.span.time())
    }
}

impl fmt::Display for PackName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let start = DateTime::from_timestamp_millis(day_start(self.span.day).as_millis());
        let hour = self
            .span
            .hour
            .map_or("day".to_owned(), |hour| format!("{hour:02}"));
        let (date, Partition { first, last }) =
            (start.unwrap_or_default().date_naive(), self.partition);
        write!(f, "{date}/{hour}_{first:04x}-{last:04x}_{:016x}", self.id)
    }
}

impl FromStr for PackName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let (date, rest) = text.split_once('/')?;
            let [hour, first, last, id] = *Vec::from_iter(rest.split(['_', '-'])) else {
                return None;
            };
            let midnight = NaiveDate::from_str(date)
                .ok()?
                .and_hms_opt(0, 0, 0)?
                .and_utc();
            let shard = |text| u16::from_str_radix(text, 16).ok();
            Some(Self {
                span: Span {
                    day: day_of(Timestamp::from_millis(midnight.timestamp_millis())),
                    hour: hour.parse().ok().filter(|hour| *hour < 24),
                },
                partition: Partition {
                    first: shard(first)?,
                    last: shard(last)?,
                },
                id: u64::from_str_radix(id, 16).ok()?,
            })
        };
        let is_canonical =
            |name: &Self| name.partition.first <= name.partition.last && name.to_string() == text;
        parse()
            .filter(is_canonical)
            .ok_or("it is not the name of a pack")
    }
}

impl From<PackName> for String {
    fn from(name: PackName) -> Self {
        name.to_string()
    }
}

impl TryFrom<String> for PackName {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_only_as_they_are_written() {
        let name: PackName = "1970-01-03/07_8000-ffff_00000000000000ab".parse().unwrap();
        assert_eq!(
            name.span.time().start,
            day_start(2) + Millis::from_seconds(7 * 3600)
        );
        assert_eq!((name.partition.n_like_it(), name.id), (2, 0xab));
        for other in [
            "1970-01-03/24_8000-ffff_00000000000000ab",
            "1970-01-03/day_ffff-8000_00000000000000ab",
            "1970-01-03/day_8000-ffff_00000000000000ab#1",
            "1970-01-03/README",
        ] {
            assert!(other.parse::<PackName>().is_err(), "{other}");
        }
    }

    #[test]
    fn parts_have_each_shard_once() {
        for n in [0, 1, 2, 3, 16, 100_000] {
            let parts = Vec::from_iter(Partition::ALL.divide(n));
            assert!(parts.len() <= n.max(1) as usize);
            assert!(parts.into_iter().flat_map(Partition::iter).eq(Shard::all()));
        }
    }
}
