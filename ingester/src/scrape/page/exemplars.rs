//! The exemplars of a page that were not on the last page.
use exposition::{Exemplar, Series};
use model::{Labels, Timestamp};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{PageError, cache::CachedExemplar, reader::PageReader};

/// An exemplar of a page.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ScrapedExemplar {
    pub(crate) series: Labels,
    pub(crate) labels: Labels,
    pub(crate) value: f64,
    /// The timestamp of the exemplar, if the page has one.
    pub(crate) time: Option<Timestamp>,
    /// The explicit timestamp of its sample.
    pub(crate) sample_time: Option<Timestamp>,
}

impl ScrapedExemplar {
    /// Returns the series and the exemplar to store, for a row with the timestamp `row_time`.
    pub(crate) fn into_stored(self, row_time: Timestamp) -> (Labels, model::Exemplar) {
        let exemplar = model::Exemplar {
            labels: self.labels,
            value: self.value,
            at: self.time.or(self.sample_time).unwrap_or(row_time),
            has_timestamp: self.time.is_some(),
        };
        (self.series, exemplar)
    }
}

impl PageReader<'_> {
    /// Reads the exemplars of the line that was read last. `is_cached` is true if the cursor is behind its line in
    /// the cache.
    pub(super) fn exemplars(
        &mut self,
        series: &Series<'_>,
        exemplars: &[Exemplar<'_>],
        is_cached: bool,
    ) -> Result<(), PageError> {
        if !self.rules.features.exemplars || exemplars.is_empty() {
            return Ok(());
        }
        let cached_line = self.cursor.previous_line().filter(|_| is_cached);
        for exemplar in exemplars {
            let seed = exemplar.timestamp.map_or(0, Timestamp::as_millis) as u64;
            let hash = xxh3_64_with_seed(exemplar.text, seed ^ exemplar.value.to_bits());
            let line = self.parsed.cache.lines.len() as u32 - 1;
            let exemplars = &mut self.parsed.cache.exemplars;
            exemplars.push(CachedExemplar { line, hash });
            if !cached_line.is_some_and(|line| self.had_exemplar(line, hash)) {
                let n_bytes =
                    series.text.len() + self.rules.labels.target.n_bytes() + exemplar.text.len();
                self.page
                    .reserve(2 * size_of::<ScrapedExemplar>() + n_bytes)?;
                self.add_exemplar(series, exemplar);
            }
        }
        Ok(())
    }

    /// Returns true if the line of the last page had an exemplar with `hash`.
    fn had_exemplar(&self, line: u32, hash: u64) -> bool {
        let exemplars = &self.cursor.cache.exemplars;
        let first = exemplars.partition_point(|exemplar| exemplar.line < line);
        let of_line = exemplars[first..].iter();
        let mut of_line = of_line.take_while(|exemplar| exemplar.line == line);
        of_line.any(|exemplar| exemplar.hash == hash)
    }

    /// Adds a new exemplar. An exemplar with invalid labels is ignored, but its sample is not, as in Prometheus.
    fn add_exemplar(&mut self, series: &Series<'_>, exemplar: &Exemplar<'_>) {
        if let (Ok(Some(series_labels)), Ok(labels)) = (self.labels(series), exemplar.labels()) {
            self.parsed.exemplars.push(ScrapedExemplar {
                series: series_labels,
                labels,
                value: exemplar.value,
                time: exemplar.timestamp,
                sample_time: self.explicit_time(series),
            });
        }
    }
}
