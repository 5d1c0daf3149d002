//! Finds the times at which the stored selectors of a rule have no series, so that its silence proves nothing.
use std::{collections::BTreeMap, num::NonZeroU64};

use model::{Matcher, Millis, Sample, Steps, TimeRange};
use promql::ast::{Expr, VectorSelector};

use crate::replay::{History, Member, Note, Overlay, ReplayError, note};

/// The steps of one query.
const N_STEPS: i64 = 1000;

/// Looks at each `interval` of a short range, and otherwise as often as selectors look back.
pub(super) fn find<'e>(
    history: &dyn History,
    queries: impl Iterator<Item = &'e Expr>,
    recorded: &[Member<'_>],
    range: TimeRange,
    interval: Millis,
) -> Result<Vec<Note>, ReplayError> {
    let stored = queries.flat_map(Expr::vector_selectors).filter(|selector| {
        !recorded
            .iter()
            .any(|other| other.rule.is_named_by(&selector.matchers))
    });
    let distance = Millis::new((range.end() - range.start()).as_millis() / N_STEPS)
        .min(history.options().lookback_delta)
        .max(interval);
    let (step, mut notes) = (
        NonZeroU64::MIN.saturating_add(distance.as_millis() as u64 - 1),
        Vec::new(),
    );
    for (text, selector) in BTreeMap::from_iter(
        stored
            .map(VectorSelector::plain)
            .map(|selector| (selector.to_string(), selector)),
    ) {
        let (mut start, mut n_steps, mut witness, reason) = (
            range.start(),
            N_STEPS,
            None,
            format!("no samples of {text}"),
        );
        while let Ok(part) = TimeRange::new(
            start,
            range
                .end()
                .min(start + Millis::new(distance.as_millis().saturating_mul(n_steps - 1))),
        ) {
            match absences(
                history,
                &selector,
                Steps::Range { range: part, step },
                &mut witness,
            ) {
                Err(ReplayError::Failed(_)) if n_steps > 1 => n_steps /= 2,
                answer => {
                    answer?.iter().for_each(|sample| {
                        note(&mut notes, TimeRange::at(sample.at), distance, &reason)
                    });
                    start = part.end() + distance;
                }
            }
        }
    }
    Ok(notes)
}

/// Returns a sample for each of `steps` at which `selector` has no series. While a `witness` among them lasts, the others are not read.
fn absences(
    history: &dyn History,
    selector: &VectorSelector,
    steps: Steps,
    witness: &mut Option<VectorSelector>,
) -> Result<Vec<Sample>, ReplayError> {
    let ask = |query: String, steps| {
        Ok::<_, ReplayError>(history.query(&query, steps, &Overlay::default())?.0.pop())
    };
    if witness.is_none() {
        *witness = ask(
            format!("topk(1, {selector})"),
            Steps::Instant(steps.start()),
        )?
        .map(|series| {
            let mut narrow = selector.clone();
            narrow.matchers.extend(
                series
                    .labels
                    .without_metric_name()
                    .iter()
                    .map(|(name, value)| Matcher::equal(name, value)),
            );
            narrow
        });
    }
    if let Some(narrow) = witness
        && ask(format!("absent({narrow})"), steps)?.is_none()
    {
        return Ok(Vec::new());
    }
    *witness = None;
    Ok(ask(format!("absent(count({selector}))"), steps)?
        .map(|series| series.samples)
        .unwrap_or_default())
}
