//! `/admin/tsdb/backfill`: stores what recording rules would have recorded before the ruler began with them.
use std::{ops::ControlFlow, sync::Arc};

use axum::{extract::State, response::Response};
use cluster::Push;
use merge::gaps::keep_in_gaps;
use model::{Millis, RowHeader, Series, Stamp, Timestamp};
use rules::{
    Group,
    replay::{Member, record},
};

use super::{
    Answered, Api, Params, Reply, admin,
    import::{stored_times, surroundings},
    replay,
};
use crate::query::{Completeness, Engine, history::StoredHistory};

/// The series of one push.
const N_SERIES: usize = 500;

/// What was stored of one rule.
#[derive(Default)]
struct Stored {
    n_samples: usize,
    is_beyond_retention: bool,
    /// The first sample that a ruler has written.
    recorded_since: Option<Timestamp>,
}

pub(super) async fn backfill(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond(api, params, run).await
}

fn run(api: &Api, params: &Params, mut history: StoredHistory) -> Answered {
    admin::enabled(api)?;
    history.completeness = Completeness::Required;
    let (range, groups) = (replay::range(api, params)?, replay::groups(api, params)?);
    let mut members = Member::all(&groups);
    members.retain(|member| member.rule.alerting.is_none());
    Ok(Reply::object(|fields| {
        replay::write_range(fields, range);
        fields.objects("rules", history.each(members.clone()), |fields, member| {
            let mut stored = Stored::default();
            let outcome = record(&history, member, &members, range, |all| {
                history
                    .wait(stored.add(&api.engine, member.group, &all))
                    .map_err(|error| error.to_string())?
            });
            replay::write_rule(fields, member);
            fields
                .integer("samples", stored.n_samples as i64)
                .boolean("beyondRetention", stored.is_beyond_retention);
            if let Some(since) = stored.recorded_since {
                fields.key("recordedSince").time(since);
            }
            match outcome {
                Ok(notes) => replay::write_notes(fields, &notes),
                Err(error) => fields.key("error").string(&error.to_string()),
            }
        });
    }))
}

impl Stored {
    /// Stores a page up to where the ruler began.
    async fn add(
        &mut self,
        engine: &Engine,
        group: &Group,
        page: &[Series],
    ) -> Result<ControlFlow<()>, String> {
        let mut parts = Vec::from_iter(page.chunks(N_SERIES).map(<[Series]>::to_vec));
        // Samples at other times come from an import, or from a backfill before the group was loaded.
        let is_foreign = |row: &RowHeader| {
            group.slot_at_or_before(row.at + group.query_offset) != row.at + group.query_offset
        };
        for part in &mut parts {
            let Some((selectors, range)) = surroundings(part) else {
                continue;
            };
            let (read, _) = engine
                .read_whole(selectors, range)
                .await
                .map_err(|error| error.to_string())?;
            let recorded = stored_times(part, &read.data.slices, |row| row.stamp != Stamp::HISTORY);
            self.recorded_since = recorded
                .into_values()
                .flatten()
                .chain(self.recorded_since)
                .min();
            let foreign = stored_times(part, &read.data.slices, is_foreign);
            part.iter_mut()
                .for_each(|series| keep_in_gaps(series, &foreign[&series.labels]));
        }
        let end = self.recorded_since.map_or(Timestamp::MAX, |since| {
            since - Millis::new(group.interval.as_millis() / 2)
        });
        for mut part in parts {
            part.iter_mut()
                .for_each(|series| series.retain(|at| at <= end));
            let n_samples: usize = part.iter().map(Series::n_samples).sum();
            let written = cluster::write(
                &Push::history(part),
                &engine.view.cluster,
                &engine.components,
            )
            .await
            .map_err(|error| error.to_string())?;
            self.n_samples += n_samples;
            self.is_beyond_retention |= written.n_refused > 0;
        }
        let is_done = page
            .iter()
            .filter_map(Series::range)
            .any(|range| range.end() > end);
        Ok(if is_done {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        })
    }
}
