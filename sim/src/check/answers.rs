//! The guarantees for answers as a whole: only faults cause warnings and errors, and the strategy of a query changes nothing.
use super::{Evidence, Verdict};
use crate::{
    client::Answer,
    exporter::CLOCK,
    user::{Agreement, millis},
};

/// Checks that each answer is complete, unless the faults excuse it, and that the cluster heals.
pub(super) fn check_warnings(evidence: &Evidence<'_>) -> Verdict {
    let seen = evidence.seen;
    let mut verdict = Verdict::new(
        "answers",
        if evidence.outages.loss.is_some() {
            1
        } else {
            2
        },
    );
    for query in &seen.queries {
        let warnings = query.answer.as_ref().map(|answer| &answer.warnings);
        let violation =
            (!query.is_complete()).then(|| format!("{query}: no fault explains {warnings:?}"));
        let is_lost = evidence.outages.is_lost(query.time().end);
        verdict.judge_unless(is_lost || evidence.may_lack_data(query), violation);
    }
    if let Some(last) = seen.queries.last() {
        let warnings = last.answer.as_ref().map(|answer| &answer.warnings);
        let unsettled = seen.unsettled.as_deref().unwrap_or_default();
        verdict.judge(
            (!last.is_healed).then(|| format!("not repaired in time: {warnings:?} {unsettled}")),
        );
    }
    verdict
}

/// Checks that aggregations equal their evaluation over all replicas.
pub(super) fn check_aggregations(evidence: &Evidence<'_>) -> Verdict {
    let outages = evidence.outages;
    let mut verdict = Verdict::new("aggregations", 1);
    for refresh in &evidence.seen.refreshes {
        let time = millis(refresh.time.start)..millis(refresh.time.end);
        let describe = |what| {
            Some(format!(
                "{} at {:?}: {what}",
                refresh.aggregation, refresh.time.start
            ))
        };
        match &refresh.agreement {
            Agreement::Equal => verdict.judge(None),
            Agreement::Different { found, expected } => {
                // Without an ingester, another scrape of the same slot may count (`docs/internals/queries.md`). That changes no count.
                let is_other_scrape = outages.has_suspect(&time)
                    && !refresh.aggregation.starts_with("count")
                    && without_scraped_values(found) == without_scraped_values(expected);
                verdict.judge_unless(
                    is_other_scrape,
                    describe(format!("{found:?}, but {expected:?} over all replicas")),
                );
            }
            Agreement::Changing => verdict.judge_unless(
                outages.is_degraded(&time) || outages.is_unreachable(&time),
                describe("no fault explains that old steps keep changing".to_owned()),
            ),
            // The lookback reaches into the day before the run.
            Agreement::Incomplete(reason) => verdict.judge_unless(
                outages.is_unreachable(&time)
                    || outages.is_lost(time.end)
                    || outages.is_dropped(time.end),
                describe(format!("no fault explains {reason}")),
            ),
        }
    }
    verdict
}

/// Returns the points of `answer` without what depends on the moment of a scrape: its value, and the instances that `topk` picks.
fn without_scraped_values(answer: &Answer) -> Answer {
    let mut rest = Answer::default();
    for (series @ [name, job, _], samples) in &answer.series {
        if name == CLOCK {
            let of_job = [name.clone(), job.clone(), String::new()];
            let points = rest.series.entry(of_job).or_default();
            points.extend(samples.iter().map(|(at, _)| (*at, 0.0)));
            points.sort_by_key(|(at, _)| *at);
        } else {
            rest.series.insert(series.clone(), samples.clone());
        }
    }
    rest
}
