//! The queries that run in this querier, and the last ones that have ended.
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::Duration,
};

use model::Steps;
use parking_lot::Mutex;
use proto::v1;
use runtime::MemoryShare;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{Asker, shape::shape};

/// The number of ended queries that are kept, and of ended rules.
const MAX_ENDED: usize = 10_000;
/// The queries of the web UI and other tools are kept only from this duration on, since they would fill the ranking.
const MIN_UNCOUNTED: Duration = Duration::from_secs(1);
/// Longer texts are cut.
const MAX_TEXT_BYTES: usize = 1000;
/// The most readers that are named for one kind of query.
const MAX_READERS: usize = 5;

/// The register of queries.
pub(crate) struct Activity {
    /// Tells the IDs of this process from those of all others.
    prefix: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    n_begun: u64,
    running: BTreeMap<u64, Arc<Running>>,
    /// Those of people and those of rules, oldest first.
    ended: [VecDeque<Ended>; 2],
}

/// A query from its arrival until its result.
pub(super) struct Running {
    number: u64,
    text: Arc<str>,
    steps: Steps,
    pub(super) asker: Arc<Asker>,
    pub(super) begun: Instant,
    phase: Mutex<&'static str>,
    pub(super) memory: Arc<MemoryShare>,
    pub(super) canceled: CancellationToken,
}

#[derive(Clone)]
struct Ended {
    text: Arc<str>,
    range_seconds: u64,
    asker: Arc<Asker>,
    at: Instant,
    duration: Duration,
    n_samples: u64,
    peak_memory: u64,
}

impl Running {
    pub(super) fn set_phase(&self, phase: &'static str) {
        *self.phase.lock() = phase;
    }
}

impl Activity {
    pub(super) fn new() -> Self {
        Self {
            prefix: format!("{:012x}-", RandomState::new().hash_one(0) >> 16),
            state: Mutex::default(),
        }
    }

    /// Registers a query whose memory is a part of `whole`. [`Self::end`] must follow.
    pub(super) fn begin(
        &self,
        text: &str,
        steps: Steps,
        asker: &Arc<Asker>,
        whole: Option<Arc<MemoryShare>>,
    ) -> Arc<Running> {
        let (text, state) = (
            text[..text.floor_char_boundary(MAX_TEXT_BYTES)].into(),
            &mut *self.state.lock(),
        );
        state.n_begun += 1;
        let running = Arc::new(Running {
            number: state.n_begun,
            text,
            steps,
            asker: Arc::clone(asker),
            begun: Instant::now(),
            phase: Mutex::new("queued"),
            memory: MemoryShare::new(whole),
            canceled: CancellationToken::new(),
        });
        state.running.insert(running.number, Arc::clone(&running));
        running
    }

    pub(super) fn end(&self, query: &Running, n_samples: u64) {
        let range = query.steps.last() - query.steps.start();
        let ended = Ended {
            text: Arc::clone(&query.text),
            range_seconds: range.as_seconds().round() as u64,
            asker: Arc::clone(&query.asker),
            at: Instant::now(),
            duration: query.begun.elapsed(),
            n_samples,
            peak_memory: query.memory.peak(),
        };
        let mut state = self.state.lock();
        state.running.remove(&query.number);
        if !(query.asker.is_counted || query.asker.is_rule) && ended.duration < MIN_UNCOUNTED {
            return;
        }
        let all = &mut state.ended[usize::from(query.asker.is_rule)];
        if all.len() == MAX_ENDED {
            all.pop_front();
        }
        all.push_back(ended);
    }

    /// Returns the running queries that `teams` may see.
    pub(crate) fn running(&self, teams: &[String]) -> Vec<v1::RunningQuery> {
        let all = Vec::from_iter(self.state.lock().running.values().cloned());
        let message = |query: &Arc<Running>| v1::RunningQuery {
            id: format!("{}{}", self.prefix, query.number),
            text: query.text.to_string(),
            start_millis: query.steps.start().as_millis(),
            end_millis: query.steps.last().as_millis(),
            step_millis: match query.steps {
                Steps::Instant(_) => 0,
                Steps::Range { step, .. } => step.get(),
            },
            seconds: query.begun.elapsed().as_secs_f64(),
            address: (query.asker.address).map_or_else(String::new, |one| one.to_string()),
            reader: query.asker.reader.clone(),
            login: query.asker.login.clone().unwrap_or_default(),
            team: query.asker.teams.join("|"),
            panel: query.asker.panel.clone(),
            phase: (*query.phase.lock()).to_owned(),
            memory_bytes: query.memory.n_bytes(),
            is_rule: query.asker.is_rule,
        };
        let seen = all.iter().filter(|query| query.asker.is_seen_by(teams));
        seen.map(message).collect()
    }

    /// Returns the kinds of queries that `teams` may see, and that have ended `within` this time. Takes some milliseconds.
    pub(crate) fn ended(&self, teams: &[String], within: Duration) -> Vec<v1::QueryKind> {
        let is_wanted = |one: &&Ended| one.at.elapsed() <= within && one.asker.is_seen_by(teams);
        let all = Vec::from_iter(
            self.state
                .lock()
                .ended
                .iter()
                .flatten()
                .filter(is_wanted)
                .cloned(),
        );
        let kind = |one: Ended| v1::QueryKind {
            shape: shape(&one.text),
            range_seconds: one.range_seconds,
            is_rule: one.asker.is_rule,
            slowest: one.text.to_string(),
            max_seconds: one.duration.as_secs_f64(),
            count: 1,
            seconds: one.duration.as_secs_f64(),
            n_samples: one.n_samples,
            peak_memory_bytes: one.peak_memory,
            readers: vec![one.asker.reader.clone()],
        };
        add_up(all.into_iter().map(kind))
    }

    /// Returns false unless the query `id` runs here and `teams` may see it. A rule is never canceled, since its alerts would wait.
    pub(crate) fn cancel(&self, id: &str, teams: &[String]) -> bool {
        let number = id
            .strip_prefix(&self.prefix)
            .and_then(|rest| rest.parse().ok());
        let query = number.and_then(|number| self.state.lock().running.get(&number).cloned());
        let query = query.filter(|query| query.asker.is_seen_by(teams) && !query.asker.is_rule);
        query.inspect(|query| query.canceled.cancel()).is_some()
    }
}

/// Joins the entries of the same kind.
pub(crate) fn add_up(all: impl Iterator<Item = v1::QueryKind>) -> Vec<v1::QueryKind> {
    let mut kinds: HashMap<_, v1::QueryKind> = HashMap::new();
    for more in all {
        let key = (more.shape.clone(), more.range_seconds, more.is_rule);
        let Some(kind) = kinds.get_mut(&key) else {
            kinds.insert(key, more);
            continue;
        };
        if more.max_seconds > kind.max_seconds {
            (kind.slowest, kind.max_seconds) = (more.slowest, more.max_seconds);
        }
        kind.count += more.count;
        kind.seconds += more.seconds;
        kind.n_samples += more.n_samples;
        kind.peak_memory_bytes = kind.peak_memory_bytes.max(more.peak_memory_bytes);
        for reader in more.readers {
            if kind.readers.len() < MAX_READERS && !kind.readers.contains(&reader) {
                kind.readers.push(reader);
            }
        }
    }
    kinds.into_values().collect()
}
