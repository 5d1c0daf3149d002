//! Applies the limits for new series to one scrape.
use model::{Labels, Timestamp};
use tsdb::{Ordinal, RelayGroup, SeriesOrdinals};

use super::synthetic::is_synthetic;
use crate::{limits::LimitError, scrape::Scraping, targets::TargetState};

/// Defines the new series of one scrape, as far as the limits allow.
pub(super) struct Admission<'a> {
    scraping: &'a Scraping,
    state: &'a TargetState,
    now: Timestamp,
    n_rejected: u64,
    first_error: Option<LimitError>,
}

impl<'a> Admission<'a> {
    pub(super) fn new(scraping: &'a Scraping, state: &'a TargetState, now: Timestamp) -> Self {
        Self {
            scraping,
            state,
            now,
            n_rejected: 0,
            first_error: None,
        }
    }

    /// Returns the ordinals of the series with `series` as labels, in `relay` or else in the database.
    /// Synthetic series are always admitted.
    pub(super) fn define(
        &mut self,
        series: &[Labels],
        relay: Option<&RelayGroup>,
    ) -> SeriesOrdinals {
        let (db, key) = (&self.scraping.storage.db, self.state.key);
        let has_limits = self.scraping.limiter.is_enabled();
        let defined = if let Some(relay) = relay {
            relay.define_admitted(series, |labels| !has_limits || self.admit(labels))
        } else if has_limits {
            db.define_admitted(key, series, |labels| self.admit(labels))
        } else {
            db.define(key, series)
        };
        let admitted = (series.iter().zip(&defined.ordinals))
            .filter(|(_, ordinal)| **ordinal != Ordinal::REJECTED)
            .map(|(labels, _)| labels);
        self.scraping.forwarding.learn_scraped(key, admitted);
        defined
    }

    fn admit(&mut self, labels: &Labels) -> bool {
        let target = &self.state.target;
        if is_synthetic(labels, &target.labels) {
            return true;
        }
        let admitted =
            self.scraping
                .limiter
                .admit(Some(&target.job), Some(&target.labels), labels, self.now);
        if let Err(error) = admitted {
            self.n_rejected += 1;
            self.first_error.get_or_insert(error);
        }
        admitted.is_ok()
    }

    /// Returns a message for the targets page if series were rejected.
    pub(super) fn message(&self) -> Option<String> {
        let (n, first) = (self.n_rejected, self.first_error?);
        Some(format!("{n} new series were rejected: {first}"))
    }
}
