//! Reads series as they are stored, under the limits of queries.
use std::sync::Arc;

use merge::Merged;
use model::{Matcher, Series, TimeRange};
use promql::{EvalError, source::Selection};
use runtime::{Canceled, RequestMemory};
use tokio::time::Instant;

use super::{Engine, QueryError};
use crate::{
    Strategy,
    read::{Purpose, Request, Response, look_ahead},
};

impl Engine {
    /// Returns the slices of `selectors`, of which there must be one at least, and the range that was read. Fails if data is unreachable.
    pub(crate) async fn read_whole(
        &self,
        selectors: Vec<Vec<Matcher>>,
        range: TimeRange,
    ) -> Result<(Response, TimeRange), QueryError> {
        let mut selections = Vec::from_iter(selectors.into_iter().map(|matchers| Selection {
            matchers,
            range,
            windows: None,
        }));
        look_ahead(&mut selections, self.components.clock.now());
        let request = Request {
            selections: &selections,
            aggregation: None,
            divisible: None,
            foreign: &[],
            strategy: Strategy::OneCopy,
            purpose: Purpose::Query,
            deadline: Instant::now() + self.timeout(),
        };
        let mut response = self.reader.read(request).await?;
        if let Some(incomplete) = response
            .gaps
            .take()
            .and_then(|gaps| gaps.of(&selections, Vec::new))
            .filter(|one| !one.is_lost)
        {
            return Err(QueryError::Unavailable(incomplete.text));
        }
        Ok((response, selections[0].range))
    }

    /// Returns what `convert` makes of each selected series. It also returns the size of that, which counts in `memory`.
    ///
    /// # Errors
    /// Also if data is unreachable, since the callers have no place for a warning.
    pub(crate) async fn select<T: Send + 'static>(
        &self,
        matchers: Vec<Matcher>,
        range: TimeRange,
        memory: &Arc<RequestMemory>,
        convert: impl Fn(&Series) -> (T, usize) + Send + 'static,
    ) -> Result<Vec<T>, QueryError> {
        self.count_reads([&matchers]);
        let permit = self.permit().await?;
        let (mut response, read) = self.read_whole(vec![matchers], range).await?;
        let (canceled, memory) = (Canceled::default(), Arc::clone(memory));
        let _guard = canceled.on_drop();
        let work = move || {
            let (_permit, merged, mut all) = (
                permit,
                Merged::new(response.data.slices.remove(0), read),
                Vec::new(),
            );
            for part in (0..merged.size().n_parts).take_while(|_| !canceled.get()) {
                response
                    .memory
                    .reserve(merged.part_bytes(part))
                    .map_err(|_| EvalError::TooMuchMemory)?;
                merged.part(part, &mut |series| {
                    let mut series = series.clone();
                    series.crop(range);
                    let converted = (!series.is_empty()).then(|| convert(&series));
                    converted.map_or(Ok(()), |(item, n_bytes)| {
                        memory
                            .reserve(n_bytes)
                            .map(|()| all.push(item))
                            .map_err(|_| EvalError::TooMuchMemory)
                    })
                })?;
            }
            Ok(all)
        };
        self.components.offload.run(work).await
    }
}
