//! Adds up the deltas of OpenTelemetry. Their times have nanoseconds, and those of the totals only milliseconds.
use foldhash::HashMap;
use model::{Exemplar, Fingerprint, Histogram, Labels, Millis, Sample, Timestamp, is_stale_nan};
use proto::v1;
use remote::{DecodeError, Encoder, Entry, Version};

use super::table::Table;

/// A total without a new delta begins at zero after this time, as in Prometheus.
const MAX_IDLE: Millis = Millis::from_seconds(300);

/// A delta, or the sum of the deltas of a series.
#[derive(Clone, Default)]
pub(super) struct Total {
    /// The millisecond of the last delta, and the nanoseconds after it.
    last_delta: (Timestamp, u32),
    /// The time of the sample. It is later than that of the last delta if an earlier request has taken that millisecond.
    at: Timestamp,
    value: f64,
    histogram: Option<Box<Histogram>>,
}

/// What became of a delta.
enum Addition {
    /// A later delta was added already.
    Passed,
    /// It was the last one already, so its sample is written again.
    Repeated(Total),
    Added(Total),
}

impl Table<Total> {
    /// Adds `delta` to the total of the series `key`. With `is_open`, the previous total is not written yet, so this one may take its time.
    fn add(
        &mut self,
        key: Fingerprint,
        mut delta: Total,
        is_open: bool,
        now: Timestamp,
    ) -> Addition {
        let is_marker = is_stale_nan(delta.value);
        if let Some(total) = self.get(key, now) {
            if total.last_delta > delta.last_delta {
                return Addition::Passed;
            }
            if total.last_delta == delta.last_delta {
                return Addition::Repeated(total.clone());
            }
            let first_free = total.at + Millis::new(i64::from(is_marker || !is_open));
            delta.at = delta.at.max(first_free);
            if !is_marker {
                delta.value += total.value;
            }
            if let (Some(new), Some(old)) = (&mut delta.histogram, &total.histogram)
                && new.custom_values == old.custom_values
            {
                // A histogram with another kind of buckets begins anew.
                let _ = new.add(old);
            }
        }
        if !is_marker {
            let n_bytes = delta.histogram.as_deref().map_or(0, Histogram::n_bytes);
            self.set(key, delta.clone(), now + MAX_IDLE, n_bytes);
        }
        Addition::Added(delta)
    }

    /// Returns the totals after `deltas`, at most one for each series and millisecond.
    pub(super) fn add_all(
        &mut self,
        deltas: &v1::EncodedSeries,
        now: Timestamp,
    ) -> Result<v1::EncodedSeries, DecodeError> {
        let mut totals: Vec<(Labels, Total, Vec<Exemplar>)> = Vec::new();
        // The position of the last new total of each series.
        let mut open: HashMap<Fingerprint, usize> = HashMap::default();
        let (mut all_nanos, mut n_joined) = (deltas.nanos.iter().copied(), 0);
        remote::read(&deltas.request, &mut |_| true, |series| {
            let encoded = &deltas.request[series.labels.clone()];
            let labels = remote::decode_labels(encoded).unwrap_or_default();
            let (key, nanos) = (labels.fingerprint(), all_nanos.next().unwrap_or(0));
            let floats = series.samples.iter().map(|one| (one.at, one.value, None));
            let natives = series.histograms.drain(..);
            let natives = natives.map(|(at, native)| (at, 0.0, native.ok().map(Box::new)));
            for (at, value, histogram) in floats.chain(natives) {
                let delta = Total {
                    last_delta: (at, nanos),
                    at,
                    value,
                    histogram,
                };
                let previous = open.get(&key).copied();
                let total = match self.add(key, delta, previous.is_some(), now) {
                    Addition::Passed => continue,
                    // Within one request, it is no repeat, and must count as refused.
                    Addition::Repeated(_) if previous.is_some() => continue,
                    Addition::Added(total)
                        if previous.is_some_and(|index| totals[index].1.at == total.at) =>
                    {
                        let (_, earlier, exemplars) = &mut totals[open[&key]];
                        *earlier = total;
                        exemplars.append(&mut series.exemplars);
                        n_joined += 1;
                        continue;
                    }
                    Addition::Repeated(total) => total,
                    Addition::Added(total) => {
                        open.insert(key, totals.len());
                        total
                    }
                };
                totals.push((labels.clone(), total, std::mem::take(&mut series.exemplars)));
            }
            Ok(())
        })?;
        let mut encoder = Encoder::new(Version::V1);
        for (labels, total, exemplars) in &totals {
            let sample = Sample {
                at: total.at,
                value: total.value,
            };
            encoder.add(&Entry {
                histogram: total.histogram.as_deref(),
                exemplars,
                ..Entry::new(labels, sample)
            });
        }
        Ok(v1::EncodedSeries {
            request: encoder.finish(),
            nanos: Vec::new(),
            n_joined,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds a delta of 5 at each of these microseconds. Returns the totals as `millisecond=value`, and the number of joined deltas.
    fn add(table: &mut Table<Total>, micros: &[i64]) -> (String, u64) {
        let at = |micros: i64| Timestamp::from_millis(micros / 1000);
        let labels = Labels::from_pairs([("__name__", "sold")]);
        let mut encoder = Encoder::new(Version::V1);
        for time in micros {
            let (at, value) = (at(*time), 5.0);
            encoder.add(&Entry::new(&labels, Sample { at, value }));
        }
        let deltas = v1::EncodedSeries {
            request: encoder.finish(),
            nanos: micros.iter().map(|n| (n % 1000 * 1000) as u32).collect(),
            n_joined: 0,
        };
        let totals = table.add_all(&deltas, at(micros[0])).unwrap();
        let mut texts = Vec::new();
        remote::read(&totals.request, &mut |_| true, |series| {
            let text = |one: &Sample| format!("{}={}", one.at.as_millis(), one.value);
            texts.extend(series.samples.iter().map(text));
            Ok(())
        })
        .unwrap();
        (texts.join(" "), totals.n_joined)
    }

    #[test]
    fn a_delta_counts_once_and_an_idle_total_begins_anew() {
        let mut table = Table::default();
        let totals = [1, 2, 2, 1, 3, 400_000].map(|time| add(&mut table, &[time * 1000]).0);
        assert_eq!(totals, ["1=5", "2=10", "2=10", "", "3=15", "400000=5"]);
    }

    #[test]
    fn deltas_within_one_millisecond_add_up_and_never_change_a_written_total() {
        let mut table = Table::default();
        let first = [1000, 1050, 1100, 2000];
        assert_eq!(add(&mut table, &first), ("1=15 2=20".to_owned(), 2));
        assert_eq!(add(&mut table, &first), ("2=20".to_owned(), 0));
        assert_eq!(add(&mut table, &[2050, 2100]), ("3=30".to_owned(), 1));
        assert_eq!(add(&mut table, &[2100]), ("3=30".to_owned(), 0));
        assert_eq!(add(&mut table, &[3000, 9000]), ("4=35 9=40".to_owned(), 0));
    }
}
