//! `query_log_file`: a line of JSON for each query, with the statistics that the API also has.
use std::{fs::OpenOptions, io::Write as _, sync::atomic::Ordering};

use model::Steps;
use tracing::warn;

use super::{Answer, Completeness, Costs, Engine, Query, QueryError};
use crate::{
    json::{Fields, Json},
    times::rfc3339,
};

impl Engine {
    /// Appends a line if there is a log. The file is opened each time, so that it can be rotated without a reload.
    pub(super) async fn log(&self, query: &Query, answer: &Result<Answer, QueryError>) {
        let path = self.configuration().query_log_file.clone();
        if path.is_empty() || matches!(answer, Err(QueryError::Parse(_))) {
            return;
        }
        let line = Json::of(|json| {
            json.object(|fields| {
                fields
                    .string("time", &rfc3339(self.components.clock.now()))
                    .string("level", "INFO")
                    .string("msg", "promql query logged");
                write_query(fields, query);
                fields.string("reader", &self.asker.reader);
                if !self.asker.teams.is_empty() {
                    fields.string("team", &self.asker.teams.join("|"));
                }
                match answer {
                    Ok(answer) => fields
                        .key("stats")
                        .object(|fields| write_costs(fields, &answer.costs)),
                    Err(error) => fields.key("error").string(&error.to_string()),
                }
            });
            json.raw("\n");
        });
        let append = move || {
            let file = OpenOptions::new().create(true).append(true).open(&path);
            file.and_then(|mut file| file.write_all(line.as_bytes()))
                .map_err(|error| (path, error))
        };
        let written = self.components.offload.run(append).await;
        if let (false, Err((file, error))) = (
            self.is_log_failing
                .swap(written.is_err(), Ordering::Relaxed),
            written,
        ) {
            warn!(file, %error, "writing to query_log_file failed");
        }
    }
}

fn write_query(fields: &mut Fields<'_>, query: &Query) {
    let (end, step, path) = match query.steps {
        Steps::Instant(at) => (at, 0, "/api/v1/query"),
        Steps::Range { range, step } => (range.end(), step.get() / 1000, "/api/v1/query_range"),
    };
    fields.key("params").object(|fields| {
        fields
            .string("end", &rfc3339(end))
            .string("query", &query.text)
            .string("start", &rfc3339(query.steps.start()))
            .integer("step", step as i64);
    });
    if query.completeness == Completeness::Warn {
        fields
            .key("httpRequest")
            .object(|fields| fields.key("path").string(path));
    }
}

/// Writes the costs under the names of Prometheus' timers.
pub(crate) fn write_costs(fields: &mut Fields<'_>, costs: &Costs) {
    let [queued, fetching, evaluating] =
        [costs.queued, costs.fetching, costs.evaluating].map(|span| span.as_secs_f64());
    fields.key("timings").object(|fields| {
        fields
            .number("evalTotalTime", fetching + evaluating)
            .number("resultSortTime", 0.0)
            .number("queryPreparationTime", fetching)
            .number("innerEvalTime", evaluating)
            .number("execQueueTime", queued)
            .number("execTotalTime", queued + fetching + evaluating);
    });
    fields.key("samples").object(|fields| {
        let samples = &costs.samples;
        if !samples.by_step.is_empty() {
            let steps = fields.key("totalQueryableSamplesPerStep");
            steps.array(costs.steps.iter().zip(&samples.by_step), |json, (at, n)| {
                json.raw("[");
                json.number(at.as_seconds());
                json.raw(",");
                json.integer(count(*n));
                json.raw("]");
            });
        }
        fields
            .integer("totalQueryableSamples", count(samples.total))
            .integer("peakSamples", count(samples.peak as u64));
    });
}

/// Converts a count to a JSON integer.
fn count(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}
