//! Plays one script on both systems.
use std::{
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use serde_json::Value;
use tempfile::TempDir;
use tokio::time::sleep;

use super::{
    INTERVAL, backtest,
    installation::{Event, Installation, N_LANES},
    mocks::Mocks,
    observe::{self, Selection, Start},
    requests,
    script::{STEP, Script},
    stalls,
    station::N_STATIONS,
    system::{Kind, System},
    timeline::{Difference, State, Timelines, Tolerance, differences},
};

/// The seconds into a step at which members are killed: its changes have just taken effect.
const KILL_AT: f64 = 2.5 * INTERVAL;
/// The seconds before the first step, and after the last one, in which the systems are observed but not compared.
const MARGIN: f64 = 4.0 * INTERVAL;
/// The time between two requests for the rules and alerts.
const POLL: Duration = Duration::from_millis(400);
/// The seconds that Prometheus 3 and 2 may take to apply an edit of a job: they wait for running scrapes, and pass targets on every five seconds, once or twice.
const EDIT_DELAYS: [f64; 2] = [5.0 + 2.0 * INTERVAL, 10.0 + INTERVAL];
/// The seconds by which the course of a station may differ: one interval, and one timeout or the age of a timestamp.
const STATION_PHASES: f64 = 2.2 * INTERVAL;
/// Prometheus ends a series for up to this many seconds when it gets timestamps, or when a second target with this series goes.
const MAX_FLICKER: f64 = 2.2 * INTERVAL;
const RULES: &str = "/api/v1/rules";

/// The programs to compare.
pub(super) struct Binaries {
    pub(super) prometheus: PathBuf,
    pub(super) pleiades: PathBuf,
    /// Whether it is Prometheus 2.
    pub(super) is_old: bool,
}

/// The result of a trial.
pub(super) struct Verdict {
    /// The earliest comes first.
    pub(super) differences: Vec<Difference>,
    /// The seconds of the script that were compared: all, or those before the machine stalled.
    pub(super) compared: f64,
    /// The number of changes that were observed in Prometheus.
    pub(super) n_changes: usize,
    /// The number of firings with which a backtest was compared.
    pub(super) n_firings: usize,
    /// The files of both systems, if they differ.
    pub(super) logs: Option<TempDir>,
}

/// Starts both systems, plays `script`, and compares them.
pub(super) async fn run(binaries: &Binaries, script: &Script) -> anyhow::Result<Verdict> {
    let dir = tempfile::tempdir()?;
    let mocks = Mocks::start(dir.path()).await?;
    let start = async |index: usize, kind, binary: &PathBuf| {
        let rules = Installation::default().rule_file(kind == Kind::Prometheus);
        let dir = dir.path().join(index.to_string());
        System::start(
            kind,
            binary,
            dir,
            &mocks.configuration(index, !binaries.is_old),
            &rules,
        )
        .await
    };
    let kind = if script.is_cluster {
        Kind::Cluster
    } else {
        Kind::All
    };
    let systems = [
        start(0, Kind::Prometheus, &binaries.prometheus).await?,
        start(1, kind, &binaries.pleiades).await?,
    ];
    let verdict = compare(&systems, &mocks, script, dir.path(), binaries.is_old).await;
    for system in systems {
        system.stop().await?;
    }
    let mut verdict = verdict?;
    verdict.logs = (!verdict.differences.is_empty()).then_some(dir);
    Ok(verdict)
}

async fn compare(
    systems: &[System; 2],
    mocks: &Mocks,
    script: &Script,
    dir: &Path,
    is_old: bool,
) -> anyhow::Result<Verdict> {
    for system in systems {
        let has_all_lanes = |answer: &Value| observe::items(&answer["result"]).count() == N_LANES;
        system
            .wait_for("/api/v1/query?query=lane:sum", has_all_lanes)
            .await?;
    }
    let start = Start(crate::now().as_seconds() + MARGIN);
    let end = script.n_steps as f64 * STEP;
    let (edited, outages, stall, prometheus, pleiades) = tokio::join!(
        play_edits(systems, mocks, script, start, is_old),
        play_kills(&systems[1], script, start),
        stalls::first(dir, start, end + MARGIN),
        poll(&systems[0], start, end + MARGIN),
        poll(&systems[1], start, end + MARGIN),
    );
    edited?;
    let compared = stall?.map_or(end, |at| (at - MARGIN).max(0.0));
    let (outages, mut courses) = (outages?, Vec::new());
    let lanes = Selection::of_lanes();
    for (index, polls) in [prometheus, pleiades].into_iter().enumerate() {
        let mut course = Timelines::default();
        // Rulers that have all started over know their alerts after their first evaluation.
        let is_blind = |at: f64| index == 1 && outages.iter().any(|outage| outage.contains(&at));
        for (at, answer) in polls.into_iter().filter(|(at, _)| !is_blind(*at)) {
            course.set_all(at, observe::rules(&answer, start));
        }
        let series =
            observe::series(&systems[index], &lanes, start, end + MARGIN, &outages).await?;
        let received = &mocks.outside().notifications[index];
        course.extend(match index {
            // Prometheus 2 has no Alertmanagers for five seconds after each reload.
            0 if is_old => observe::due_notifications(&course),
            _ => observe::notifications(received, start, (index == 0).then_some(&course)),
        });
        course.extend(series);
        courses.push(course);
    }
    let tolerance = Tolerance {
        of_phases: observe::tolerance,
        outages: &outages,
    };
    let mut verdict = Verdict {
        differences: differences([&courses[0], &courses[1]], compared, &tolerance),
        compared,
        n_firings: 0,
        logs: None,
        n_changes: courses[0].n_changes(),
    };
    let stations = (0..N_STATIONS).map(|number| number.to_string());
    for (number, name) in stations
        .chain(["inventory", "exporters"].map(str::to_owned))
        .enumerate()
    {
        let edits = script
            .edits_of(number)
            .map(|at| at..at + EDIT_DELAYS[usize::from(is_old)]);
        let (edits, selection) = (Vec::from_iter(edits), Selection::of_station(&name));
        let course = |system| observe::series(system, &selection, start, end + MARGIN, &edits);
        let (mut left, mut right) = tokio::try_join!(course(&systems[0]), course(&systems[1]))?;
        // A series that a rejected page has not ended shows for a moment if two targets share `up`, or if a reload cancels a scrape.
        left.drop_remnants(MAX_FLICKER, |state, next| {
            *state == State::Gap || *next == State::Absent
        });
        // In both systems, an old sample with a timestamp shows between the next `up` and the next timestamp.
        right.drop_remnants(MAX_FLICKER, |state, _| *state == State::Gap);
        // Prometheus may also end the series of an edited job some seconds before it scrapes the new target.
        left.bridge(|absence| {
            let is_during =
                |edit: &Range<f64>| edit.start <= absence.start && absence.end < edit.start + STEP;
            absence.end - absence.start < MAX_FLICKER || edits.iter().any(is_during)
        });
        let tolerance = Tolerance {
            of_phases: |_| STATION_PHASES,
            outages: &edits,
        };
        verdict
            .differences
            .extend(differences([&left, &right], compared, &tolerance));
        verdict.n_changes += left.n_changes();
    }
    verdict.differences.extend(requests::differences(
        &mocks.outside().requests,
        script,
        start,
        compared,
    ));
    // A backtest does not know which evaluations a ruler has missed.
    let kills = script.events.iter().filter(|(_, event)| matches!(event, Event::Kill { members, .. } if members.iter().any(|id| id.starts_with("ruler"))));
    let undisturbed = kills
        .map(|(step, _)| *step as f64 * STEP)
        .fold(compared, f64::min);
    let (n_firings, different) = backtest::compare(&systems[1], start, undisturbed).await?;
    verdict.n_firings = n_firings;
    verdict.differences.extend(different);
    verdict.differences.sort_by(|a, b| a.at.total_cmp(&b.at));
    Ok(verdict)
}

/// Makes the events of `script` happen to the targets and files.
async fn play_edits(
    systems: &[System; 2],
    mocks: &Mocks,
    script: &Script,
    start: Start,
    is_old: bool,
) -> anyhow::Result<()> {
    for step in 0..script.n_steps {
        let events = || script.events_of(step);
        start.sleep_until(step as f64 * STEP).await;
        events().for_each(|event| mocks.outside().installation.apply(event));
        for event in events() {
            if let Event::Push { group, value } = event {
                mocks.exporters.push(group, *value).await?;
            }
        }
        if events().any(Event::needs_reload) {
            // Prometheus comes first, since it loads rules only when its running scrapes have ended.
            for (index, system) in systems.iter().enumerate() {
                let rules = mocks.outside().installation.rule_file(index == 0);
                system
                    .reload(&mocks.configuration(index, !is_old), &rules)
                    .await?;
            }
        }
        for event in events() {
            if let Event::HalfWritten { file } = event {
                let [from, to] = [0.45, 0.95].map(|share| (step as f64 + share) * STEP);
                start.sleep_until(from).await;
                systems[1].rewrite(file, start.sleep_until(to)).await?;
            }
        }
    }
    Ok(())
}

/// Ends and starts the members that `script` names. Returns the times in which Pleiades had no ruler.
///
/// A start waits until the member is ready, which must not delay the edits.
async fn play_kills(
    pleiades: &System,
    script: &Script,
    start: Start,
) -> anyhow::Result<Vec<Range<f64>>> {
    let mut outages = Vec::new();
    for step in 0..script.n_steps {
        start
            .sleep_until(step as f64 * STEP + KILL_AT - 2.0 * INTERVAL)
            .await;
        let before = script.events.iter().filter(|(own, _)| own + 1 == step);
        for (_, event) in before {
            if let Event::Kill { members, .. } = event
                && members.len() == 1
            {
                pleiades.control("start", members).await?;
            }
        }
        // A slow start must not move the kill to the moment of an edit: no process would be left to end the old series.
        let current = ((start.now() + 2.0 * INTERVAL) / STEP)
            .floor()
            .max(step as f64);
        start.sleep_until(current * STEP + KILL_AT).await;
        for event in script.events_of(step) {
            let Event::Kill {
                members,
                is_graceful,
            } = event
            else {
                continue;
            };
            let began = start.now();
            pleiades
                .control(if *is_graceful { "stop" } else { "kill" }, members)
                .await?;
            if members.len() > 1 {
                pleiades.control("start", members).await?;
                pleiades.wait_for(RULES, are_evaluated).await?;
                outages.push(began..start.now());
            }
        }
    }
    Ok(outages)
}

fn are_evaluated(answer: &Value) -> bool {
    let mut rules = observe::all_rules(answer).peekable();
    rules.peek().is_some() && rules.all(|rule| rule["health"] == "ok")
}

/// Returns the answers for the rules and alerts until the second `end`, with their times. Requests that fail count as empty answers.
async fn poll(system: &System, start: Start, end: f64) -> Vec<(f64, Value)> {
    let mut answers = Vec::new();
    while start.now() < end {
        let answer = system.get(RULES).await.unwrap_or_default();
        answers.push((start.now(), answer));
        sleep(POLL).await;
    }
    answers
}
