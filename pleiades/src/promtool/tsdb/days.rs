//! `pleiades tsdb list`: a table of the stored days.
use std::fmt::Write as _;

use chrono::DateTime;
use clap::Args;
use model::{GroupSlice, Millis, SeriesSlice, TimeRange, Timestamp};
use tsdb::{StoredDay, Tsdb};

use super::{Directory, open};

/// List the stored days, with the columns of `promtool tsdb list`.
#[derive(Debug, Args)]
pub(crate) struct List {
    /// Print times as dates, and sizes with units.
    #[arg(short = 'r', long)]
    human_readable: bool,
    #[command(flatten)]
    directory: Directory,
}

impl List {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        print(&open::existing(&self.directory.path)?, self.human_readable)
    }
}

/// Returns the date of a day, such as `2026-11-23`.
pub(super) fn name(day: &StoredDay) -> String {
    let start = DateTime::from_timestamp_millis(day.range.start().as_millis());
    start.map_or_else(
        || day.range.start().to_string(),
        |start| start.format("%Y-%m-%d").to_string(),
    )
}

/// Returns the timestamps of the samples of `series`, which belongs to `slice`.
pub(super) fn times<'a>(
    slice: &'a GroupSlice,
    series: &'a SeriesSlice,
) -> impl Iterator<Item = Timestamp> + 'a {
    let rows = series.rows.iter().enumerate();
    rows.map(|(i, row)| match series.times.get(i) {
        Some(time) => *time,
        None => slice.rows[row as usize].at,
    })
}

/// The statistics of one day.
#[derive(Debug, Default)]
struct DayStats {
    /// From the first to the last sample.
    range: Option<TimeRange>,
    n_samples: u64,
    n_series: u64,
}

impl DayStats {
    fn of(db: &Tsdb, day: &StoredDay) -> anyhow::Result<Self> {
        let mut stats = Self::default();
        for slice in db.select(&[], day.range)? {
            let slice = slice?;
            for series in &slice.series {
                let times = times(&slice, series).filter(|at| day.range.contains(*at));
                let n_before = stats.n_samples;
                for at in times {
                    let at = TimeRange::at(at);
                    stats.range = Some(stats.range.map_or(at, |range| range.union(at)));
                    stats.n_samples += 1;
                }
                stats.n_series += u64::from(stats.n_samples > n_before);
            }
        }
        Ok(stats)
    }
}

/// Prints a table of all days with promtool's columns.
pub(super) fn print(db: &Tsdb, human: bool) -> anyhow::Result<()> {
    let mut rows = vec![
        [
            "BLOCK ULID",
            "MIN TIME",
            "MAX TIME",
            "DURATION",
            "NUM SAMPLES",
            "NUM CHUNKS",
            "NUM SERIES",
            "SIZE",
        ]
        .map(str::to_owned),
    ];
    for day in db.days()? {
        let stats = DayStats::of(db, &day)?;
        let Some(range) = stats.range else {
            continue;
        };
        rows.push([
            name(&day),
            time(range.start(), human),
            time(range.end(), human),
            duration(range.end() - range.start()),
            stats.n_samples.to_string(),
            day.n_blocks.to_string(),
            stats.n_series.to_string(),
            bytes(day.n_bytes, human),
        ]);
    }
    crate::print(table(&rows).trim_end_matches('\n'));
    Ok(())
}

/// Formats a time as promtool does.
fn time(at: Timestamp, human: bool) -> String {
    let seconds = at.as_millis().div_euclid(1000);
    match DateTime::from_timestamp(seconds, 0) {
        Some(time) if human => time.format("%Y-%m-%d %H:%M:%S +0000 UTC").to_string(),
        _ => at.as_millis().to_string(),
    }
}

/// Formats a size as promtool does: `1GiB2MiB3KiB4B`.
fn bytes(n_bytes: u64, human: bool) -> String {
    if !human || n_bytes == 0 {
        return n_bytes.to_string() + if human { "B" } else { "" };
    }
    let (mut text, mut left) = (String::new(), n_bytes);
    for (unit, shift) in [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10), ("B", 0)] {
        let n = left >> shift;
        left -= n << shift;
        if n > 0 {
            let _ = write!(text, "{n}{unit}");
        }
    }
    text
}

/// Formats a duration as Go does: `1h0m0.5s`.
pub(super) fn duration(span: Millis) -> String {
    let millis = span.as_millis();
    let (hours, minutes) = (millis / 3_600_000, millis / 60_000 % 60);
    let seconds = (millis % 60_000) as f64 / 1000.0;
    match millis {
        0 => "0s".to_owned(),
        1..1000 => format!("{millis}ms"),
        _ if hours > 0 => format!("{hours}h{minutes}m{seconds}s"),
        _ if minutes > 0 => format!("{minutes}m{seconds}s"),
        _ => format!("{seconds}s"),
    }
}

/// Formats a table as Go's `tabwriter` does with promtool's settings: columns of at least 13 characters that end with
/// two blanks, and no padding after the last column.
fn table<const N: usize>(rows: &[[String; N]]) -> String {
    crate::table::like_promtool(
        rows,
        |i, widest| if i + 1 == N { 0 } else { (widest + 2).max(13) },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_formatted_as_by_promtool() {
        let at = Timestamp::from_millis(1_577_836_800_500);
        assert_eq!(time(at, true), "2020-01-01 00:00:00 +0000 UTC");
        assert_eq!(time(at, false), "1577836800500");
        assert_eq!(bytes((1 << 20) + 1029, true), "1MiB1KiB5B");
        assert_eq!(bytes(1029, false), "1029");
        let spans = [0, 15, 1500, 60_000, 7_200_000].map(|millis| duration(Millis::new(millis)));
        assert_eq!(spans, ["0s", "15ms", "1.5s", "1m0s", "2h0m0s"]);
        let rows = [["a", "b"], ["a long one, so it is", "c"]].map(|row| row.map(str::to_owned));
        assert_eq!(
            table(&rows),
            "a                    b\na long one, so it is  c\n"
                .replace("a                    b", "a                     b")
        );
    }
}
