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
    read::{Purpose, Request, look_ahead},
};

impl Engine {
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
        let (deadline, permit) = (Instant::now() + self.timeout(), self.permit().await?);
        let mut selections = [Selection {
            matchers,
            range,
            windows: None,
        }];
        look_ahead(&mut selections, self.components.clock.now());
        let request = Request {
            selections: &selections,
            aggregation: None,
            foreign: &[],
            strategy: Strategy::OneCopy,
            purpose: Purpose::Query,
            deadline,
        };
        let mut response = self.reader.read(request).await?;
        if let Some(incomplete) = response
            .gaps
            .and_then(|gaps| gaps.of(&selections, Vec::new))
            .filter(|one| !one.is_lost)
        {
            return Err(QueryError::Unavailable(incomplete.text));
        }
        let (canceled, memory) = (Canceled::default(), Arc::clone(memory));
        let _guard = canceled.on_drop();
        let work = move || {
            let (_permit, merged, mut all) = (
                permit,
                Merged::new(response.data.slices.remove(0), selections[0].range),
                Vec::new(),
            );
            for part in (0..merged.size().n_parts).take_while(|_| !canceled.get()) {
                response
                    .memory
                    .reserve(merged.part_bytes(part))
                    .map_err(|_| EvalError::TooMuchMemory)?;
                merged.part(part, &mut |series| {
                    let mut series = series.clone();
                    series.samples.retain(|sample| range.contains(sample.at));
                    series.histograms.retain(|sample| range.contains(sample.at));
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
