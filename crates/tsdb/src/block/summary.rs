//! The summary of a chunk of a sealed block: its columns, thinned for windows of whole hours. The last five minutes of each hour are kept.
//!
//! ```text
//! version u8 | kept rows: presence | for each column: bytes: statistics, or nothing | the kept samples of those with statistics: columns
//! statistics: flags u8 | absences: times | if any gap: bytes: sums | bytes: repeats | if 2: bytes: minimums | bytes: maximums
//!             | if 4: bytes: compensations
//! ```
//!
//! The absences count the rows without a sample between each kept sample and the next one. All other rows between them have omitted
//! samples, and make a gap. The other lists are values, one for each gap. Repeats are neighbors that do not differ.
use model::{GroupKey, KahanSum, Statistic};

use super::{
    BlockHead, Compression, Lender, LoadColumns, OrdinalSet, PackedRows, TimesReader,
    builder::put_columns, explicit_times::Lenders,
};
use crate::{
    codec::{DecodeError, Reader, floats, open, presence, put_bytes, seal, times},
    table::Column,
    thin::{Points, Thinner, pairs_where, renumber},
};

const VERSION: u8 = 1;
const HOUR: i64 = 3_600_000;
/// The end of each hour whose samples are kept. Grafana's windows for rates begin there, and so does the lookback of a selector.
const TAIL: i64 = 300_000;
/// With fewer rows per hour, reading the samples takes about as long as reading a summary.
const MIN_ROWS_PER_HOUR: usize = 48;
/// A column with more resets than one in this many samples is no counter.
const SAMPLES_PER_RESET: usize = 128;
/// A summary may be this large for each column, or else half as large as its chunk.
const SMALL_BYTES: usize = 192;

/// All resets are among the kept samples.
const RESETS: u8 = 1;
/// Some gaps have values that do not lie between those of their neighbors.
const EXTREMES: u8 = 2;
/// A sum may consist of little more than the rounding errors of others: the values have both signs, or those of another block may cancel the large ones.
const COMPENSATIONS: u8 = 4;
/// With a greater ratio between the largest and the smallest value, rounding a sum takes digits from the small ones that users see.
const MAX_SPREAD: f64 = 1e10;

/// Returns true if the summaries of a block may have all samples beside `edges`.
pub(crate) fn may_serve(edges: &[i64], statistic: Statistic) -> bool {
    let is_in_tail = |edge: &i64| (HOUR - edge.rem_euclid(HOUR)) % HOUR <= TAIL;
    statistic != Statistic::LastTwo && edges.iter().all(is_in_tail)
}

/// Encodes the summaries of one block.
#[derive(Debug)]
pub(super) struct Summarizer {
    thinner: Thinner,
}

impl Summarizer {
    /// Returns `None` if the rows are too far apart for summaries.
    pub(super) fn new(group: GroupKey, rows: &PackedRows) -> Option<Self> {
        let hour = |slot: &i64| slot.div_euclid(HOUR);
        let hours = rows.slots.chunk_by(|a, b| hour(a) == hour(b));
        let hours: Vec<i64> = hours.map(|slots| hour(&slots[0])).collect();
        // Explicit timestamps may lie in the hours before and after their slots.
        let ends = hours.iter().flat_map(|hour| *hour..=hour + 2);
        let ends = ends.map(|hour| hour.saturating_mul(HOUR));
        let mut edges: Vec<i64> = ends
            .flat_map(|end| [end.saturating_sub(TAIL), end])
            .collect();
        edges.sort_unstable();
        edges.dedup();
        let is_in_tail = |at: i64| (HOUR - at.rem_euclid(HOUR)) % HOUR < TAIL;
        (rows.len() >= hours.len() * MIN_ROWS_PER_HOUR).then(|| Self {
            thinner: Thinner::new(group, edges, Some(is_in_tail)),
        })
    }

    /// Returns the summary of a chunk with `columns`, unless it would save little against the `chunk_bytes` of the samples.
    pub(super) fn encode(
        &mut self,
        lenders: &mut Lenders,
        rows: &PackedRows,
        columns: &[Column],
        chunk_bytes: usize,
    ) -> Option<Vec<u8>> {
        let (mut statistics, mut thinned) = (Vec::new(), Vec::new());
        for column in columns {
            let mut body = Vec::new();
            if column.is_plain() {
                thinned.push(self.summarize(rows, column, &mut body)?);
            }
            put_bytes(&mut statistics, &body);
        }
        let mut kept: Vec<u32> = thinned.iter().flat_map(|column| &column.rows).collect();
        kept.sort();
        kept.dedup();
        thinned.iter_mut().for_each(|c| renumber(c, &kept));
        let mut dst = vec![VERSION];
        presence::encode(&mut dst, &kept.iter().copied().collect(), rows.len());
        dst.extend(statistics);
        let headers = rows.headers(kept.iter().map(|row| *row as usize));
        put_columns(
            &mut dst,
            &thinned,
            &headers,
            Compression::Small,
            Some(lenders),
        );
        let max_bytes = (chunk_bytes / 2).max(columns.len() * SMALL_BYTES);
        if thinned.is_empty() || dst.len() > max_bytes {
            lenders.discard_chunk();
            return None;
        }
        Some(seal(dst))
    }

    /// Returns the kept samples of `column`, and appends the statistics of the others to `dst`.
    fn summarize(
        &mut self,
        rows: &PackedRows,
        column: &Column,
        dst: &mut Vec<u8>,
    ) -> Option<Column> {
        let values = column.values.to_numbers();
        let points = Points::all(column, &values);
        let n_resets = pairs_where(&values, |a, b| b < a).len() / 2;
        let is_counter = n_resets <= values.len().div_ceil(SAMPLES_PER_RESET);
        let kept = self.thinner.kept(rows, points, is_counter)?;
        let thinned = points.pick(&kept);

        let pairs = || kept.windows(2).map(|k| (k[0] as usize, k[1] as usize));
        let gaps = || pairs().filter(|(from, to)| to - from > 1);
        let list = |statistic| -> Vec<KahanSum> {
            let omitted = gaps().filter_map(|(from, to)| points.between(from, to, statistic));
            omitted.map(|omitted| omitted.statistic).collect()
        };
        let [sums, changes, mins, maxes] = [
            Statistic::Sum,
            Statistic::Changes,
            Statistic::Min,
            Statistic::Max,
        ]
        .map(list);
        let has_extremes = gaps().enumerate().any(|(gap, (from, to))| {
            let (a, b) = (values[from], values[to]);
            mins[gap].sum < a.min(b) || maxes[gap].sum > a.max(b)
        });
        let has_both_signs = values.iter().any(|v| *v < 0.0) && values.iter().any(|v| *v > 0.0);
        let magnitudes = || values.iter().map(|v| v.abs()).filter(|v| v.is_normal());
        let is_spread = magnitudes().fold(0.0, f64::max)
            > magnitudes().fold(f64::INFINITY, f64::min) * MAX_SPREAD;
        let needs_compensations = has_both_signs || is_spread;

        let flag = |flag: u8, is_set: bool| flag * u8::from(is_set);
        dst.push(
            flag(RESETS, is_counter)
                + flag(EXTREMES, has_extremes)
                + flag(COMPENSATIONS, needs_compensations),
        );
        let distances = thinned.rows.iter().zip(thinned.rows.iter().skip(1));
        let absences = (distances.zip(pairs()))
            .map(|((row, next), (from, to))| i64::from(next - row) - (to - from) as i64);
        times::encode(dst, &Vec::from_iter(absences.chain([0])));
        if sums.is_empty() {
            return Some(thinned);
        }
        put_list(dst, sums.iter().map(|sum| sum.total()));
        let repeats = gaps().zip(&changes);
        put_list(
            dst,
            repeats.map(|((from, to), n)| (to - from) as f64 - n.sum),
        );
        if has_extremes {
            put_list(dst, mins.iter().map(|min| min.sum));
            put_list(dst, maxes.iter().map(|max| max.sum));
        }
        if needs_compensations {
            let rest = |sum: &KahanSum| KahanSum::of(sum.sum).plus(sum.compensation).compensation;
            put_list(dst, sums.iter().map(rest));
        }
        Some(thinned)
    }
}

fn put_list(dst: &mut Vec<u8>, values: impl Iterator<Item = f64>) {
    let mut bytes = Vec::new();
    floats::compress(&mut bytes, &Vec::from_iter(values));
    put_bytes(dst, &bytes);
}

/// One column of a summary.
pub(crate) struct HourlySummary {
    /// The kept samples, with the rows of the block.
    pub(crate) column: Column,
    n_omitted: Vec<u32>,
    statistics: Vec<KahanSum>,
}

impl HourlySummary {
    pub(crate) fn points(&self) -> Points<'_> {
        Points {
            n_omitted: &self.n_omitted,
            statistics: &self.statistics,
            ..Points::all(&self.column, self.column.values.tail())
        }
    }

    /// Decodes `statistic` of the gaps of `column`. Returns `None` if the summary lacks it.
    fn decode(
        column: Column,
        reader: &mut Reader<'_>,
        statistic: Statistic,
    ) -> Result<Option<Self>, DecodeError> {
        let (flags, values) = (reader.u8()?, column.values.tail());
        if statistic == Statistic::Resets && flags & RESETS == 0 {
            return Ok(None);
        }
        let (absences, rows) = (times::decode(reader, values.len())?, column.rows.to_list());
        let (mut n_omitted, mut signs) = (vec![0; values.len()], 0);
        for ((n, pair), n_absent) in n_omitted.iter_mut().zip(rows.windows(2)).zip(absences) {
            let n_present = i64::from(pair[1] - pair[0] - 1).wrapping_sub(n_absent);
            (*n, signs) = (n_present as u32, signs | n_present | n_absent);
        }
        if signs < 0 {
            return Err(reader.error("absences out of bounds"));
        }
        let gaps = || (0..values.len()).filter(|i| n_omitted[*i] > 0);
        let mut lists = Vec::new();
        while !reader.rest().is_empty() {
            lists.push(reader.bytes()?);
        }
        let list = |number: usize| match (gaps().count(), lists.get(number)) {
            (0, _) => Ok(Vec::new()),
            (n, Some(bytes)) => floats::decode(&mut Reader::new(bytes), n),
            (_, None) => Err(reader.error("a statistic is missing")),
        };
        let (has_extremes, mut compensations) = (flags & EXTREMES != 0, Vec::new());
        let numbers: Vec<f64> = match statistic {
            Statistic::Last | Statistic::Count | Statistic::LastTwo | Statistic::Resets => {
                Vec::new()
            }
            Statistic::Sum => {
                if flags & COMPENSATIONS != 0 {
                    compensations = list(if has_extremes { 4 } else { 2 })?;
                }
                list(0)?
            }
            Statistic::Changes => {
                let n_changes =
                    |(i, n_repeats): (usize, f64)| f64::from(n_omitted[i] + 1) - n_repeats;
                gaps().zip(list(1)?).map(n_changes).collect()
            }
            Statistic::Min if has_extremes => list(2)?,
            Statistic::Max if has_extremes => list(3)?,
            Statistic::Min => gaps().map(|i| values[i].min(values[i + 1])).collect(),
            Statistic::Max => gaps().map(|i| values[i].max(values[i + 1])).collect(),
        };
        let mut statistics =
            vec![KahanSum::default(); if numbers.is_empty() { 0 } else { values.len() }];
        for (gap, (sum, i)) in numbers.into_iter().zip(gaps()).enumerate() {
            let compensation = compensations.get(gap).copied().unwrap_or(0.0);
            statistics[i] = KahanSum { sum, compensation };
        }
        Ok(Some(Self {
            column,
            n_omitted,
            statistics,
        }))
    }
}

/// Checks the stored `summary` of a chunk with `n_columns`, which lends timestamps.
pub(crate) fn encoded_columns<'e>(
    summary: store::Borrowed<'e>,
    rows: &PackedRows,
    n_columns: usize,
) -> Result<Lender<'e>, DecodeError> {
    let mut reader = Reader::new(open(&summary, VERSION)?);
    let n_rows = presence::decode(&mut reader, rows.len())?.len();
    for _ in 0..n_columns {
        reader.bytes()?;
    }
    Ok(Lender::Columns {
        n_rows,
        n_bytes: reader.rest().len(),
        entry: summary,
    })
}

/// Returns those columns of `wanted` whose summary has `statistic`. `ordinals` are the columns of the chunk.
pub(crate) fn decode(
    summary: &[u8],
    rows: &PackedRows,
    ordinals: &[u32],
    wanted: &OrdinalSet,
    statistic: Statistic,
    load: LoadColumns<'_>,
) -> Result<Vec<HourlySummary>, DecodeError> {
    let mut reader = Reader::new(open(summary, VERSION)?);
    let all = presence::decode(&mut reader, rows.len())?;
    let kept = all.to_list();
    let (mut summarized, mut statistics) = (Vec::new(), Vec::new());
    for ordinal in ordinals {
        let bytes = reader.bytes()?;
        if !bytes.is_empty() {
            summarized.push(*ordinal);
            statistics.push(bytes);
        }
    }
    let head = BlockHead::of_rows(rows.headers(kept.iter().map(|row| *row as usize)));
    let (mut columns, mut summaries) = (Vec::new(), Vec::new());
    let lent = &mut TimesReader::new(load);
    head.read_columns(reader, &summarized, wanted, lent, &mut columns)?;
    let mut statistics = summarized.iter().zip(statistics);
    for mut column in columns {
        column.rows = if column.rows.len() == kept.len() {
            all.clone()
        } else {
            column.rows.iter().map(|i| kept[i as usize]).collect()
        };
        if let Some((_, bytes)) = statistics.find(|(ordinal, _)| **ordinal == column.ordinal.0) {
            summaries.extend(HourlySummary::decode(
                column,
                &mut Reader::new(bytes),
                statistic,
            )?);
        }
    }
    Ok(summaries)
}
