//! Reads a running Prometheus or Pleiades by remote read, day by day, newest first.
use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use model::{GroupKey, Matcher, Series, TimeRange};
use remote::query::ChunkedSeries;
use runtime::{Clock as _, SystemClock};

use super::{Progress, Selection, wait};
use crate::{
    api::Api,
    migrate::{
        pieces::{Pieces, WORK},
        server::{Server, days},
    },
    time::date,
};

/// A server with the time range that is read of it.
pub(super) struct Running {
    api: Api,
    /// `None` if it has no selected samples.
    pub(super) range: Option<TimeRange>,
}

/// What [`Running::read`] passes on.
pub(super) enum Event {
    /// A series, of which the samples in this range count.
    Series(Series, TimeRange),
    /// All series of this day were passed.
    Day(TimeRange),
}

impl Running {
    pub(super) fn open(api: Api, wanted: TimeRange) -> anyhow::Result<Self> {
        let (server, end) = (Server::new(&api), wanted.end().min(SystemClock.now()));
        wait(server.check())?;
        let start = if wanted.start() == TimeRange::ALL.start() {
            wait(server.first_day(end))?
        } else {
            Some(wanted.start())
        };
        let range = start.and_then(|start| TimeRange::new(start, end).ok());
        Ok(Self { api, range })
    }

    /// Passes the selected series to `each`, until that returns false for a day.
    pub(super) fn read(
        &self,
        selection: &Selection,
        progress: &Progress,
        mut each: impl FnMut(Event) -> anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let (server, all) = (
            Arc::new(Server::new(&self.api)),
            self.range.map(days).unwrap_or_default(),
        );
        let mut pieces = Pieces::new(&server, &selection.selectors, progress);
        progress.begin(WORK * all.len() as u64);
        for day in all.into_iter().rev() {
            let mut n_series = 0;
            pieces.read(day, &mut |mut piece, range| {
                n_series += piece.len();
                // Series with the same timestamps travel together, since they share their blocks in the ingesters.
                piece.sort_by_cached_key(|series| {
                    let first = series
                        .chunks
                        .first()
                        .map(|one| one.range.start().as_millis());
                    (
                        GroupKey::for_pushed(&series.labels),
                        first.map(|at| at % 1000),
                    )
                });
                piece
                    .into_iter()
                    .try_for_each(|series| each(Event::Series(decode(series)?, range)).map(drop))
            })?;
            if n_series == 0 {
                check_empty(&server, pieces.selectors(), day, progress)?;
            }
            if !each(Event::Day(day))? {
                break;
            }
        }
        for warning in &*server.warnings.lock() {
            progress.note(&format!("warning: the source says: {warning}"));
        }
        Ok(())
    }
}

/// Makes the import fail in the end if queries find samples on a `day` of which remote read has brought none.
fn check_empty(
    server: &Server,
    selectors: &[Vec<Matcher>],
    day: TimeRange,
    progress: &Progress,
) -> anyhow::Result<()> {
    for matchers in selectors {
        if let Some(series) = wait(server.find_unread(matchers, day))? {
            let error = anyhow!(
                "queries of the source find samples of {series}, but its remote read returns none; import them from the server or the blocks that store them"
            );
            progress.damage(&format!("the day from {}", date(day.start())), &error);
        }
    }
    Ok(())
}

fn decode(ChunkedSeries { labels, chunks }: ChunkedSeries) -> anyhow::Result<Series> {
    let mut series = Series::from_samples(labels, Vec::new());
    for chunk in chunks {
        blocks::decode_chunk(&chunk.bytes, &mut series)
            .with_context(|| format!("cannot decode {}", series.labels))?;
    }
    Ok(series)
}
