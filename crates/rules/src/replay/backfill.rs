//! What a recording rule would have stored.
use std::ops::ControlFlow;

use model::{Series, TimeRange, is_stale_nan};

use super::{History, Member, Note, Reaches, Recorder, Replay, ReplayError, note};

/// Passes what the recording rule `member` would have written in `range` to `store`, oldest first. Returns the times at which it fails.
///
/// # Errors
/// The first error of `store`, or why the rule cannot go on.
pub fn record(
    history: &dyn History,
    member: Member<'_>,
    others: &[Member<'_>],
    range: TimeRange,
    mut store: impl FnMut(Vec<Series>) -> Result<(), String>,
) -> Result<Vec<Note>, ReplayError> {
    let rivals = Member::all(std::slice::from_ref(member.group))
        .into_iter()
        .map(|other| Member {
            place: (member.place.0, other.place.1),
            ..other
        });
    let rivals = Vec::from_iter(rivals.filter(|other| member.is_rival_of(*other)));
    let mut of_rivals = Vec::new();
    let notes = pages(history, member, others, range, &mut |times, mut own| {
        for rival in &rivals {
            let notes = pages(history, *rival, others, times, &mut |_, theirs| {
                give_way(&mut own, &theirs, rival.place < member.place);
                Ok(())
            })?;
            // While a rival fails, a ruler ends their series later.
            for Note { range, reason } in notes {
                note(&mut of_rivals, range, member.group.interval, &reason);
            }
        }
        own.retain(|series| !series.is_empty());
        store(own).map_err(ReplayError::Stopped)
    })?;
    of_rivals.retain(|one| !notes.contains(one));
    Ok([notes, of_rivals].concat())
}

/// Passes each page of the results of `member` to `accept`, sorted by labels, with the times of its evaluations.
fn pages(
    history: &dyn History,
    member: Member<'_>,
    others: &[Member<'_>],
    range: TimeRange,
    accept: &mut dyn FnMut(TimeRange, Vec<Series>) -> Result<(), ReplayError>,
) -> Result<Vec<Note>, ReplayError> {
    let (mut recorder, mut notes) = (Recorder::default(), Vec::new());
    let replay = Replay::new(
        history,
        member,
        &member.rule.expr,
        others,
        range,
        &Reaches::default(),
    )?;
    replay.run(&mut notes, |page, _| {
        let [first, last] = [page.steps.start(), page.steps.last()]
            .map(|at| TimeRange::at(at + member.group.query_offset));
        accept(first.union(last), recorder.record(member, page)?).map(ControlFlow::Continue)
    })?;
    Ok(notes)
}

/// Removes what the samples of a rival replace: staleness markers, and everything if the rival `is_first` in the group.
fn give_way(own: &mut [Series], theirs: &[Series], is_first: bool) {
    for other in theirs {
        let Ok(index) = own.binary_search_by(|series| series.labels.cmp(&other.labels)) else {
            continue;
        };
        let values = other.values();
        let is_taken = |at| {
            values
                .binary_search_by_key(&at, |sample| sample.at)
                .is_ok_and(|i| !is_stale_nan(values[i].value))
        };
        if is_first {
            own[index].retain(|at| !is_taken(at));
        } else {
            own[index]
                .samples
                .retain(|sample| !(is_stale_nan(sample.value) && is_taken(sample.at)));
        }
    }
}
