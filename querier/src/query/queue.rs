//! The places of concurrent queries. Each caller waits in a queue of its own, so that one dashboard cannot hold up all others.
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::oneshot,
    time::{Instant, timeout_at},
};

use super::{Asker, MAX_WAITING, QueryError, asker::QueueOwner};

/// A free place goes to the caller with the fewest running queries, and among those to the one that has waited longest.
pub(super) struct Queue {
    max_waiting: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    n_free: usize,
    /// The number of queries so far, which orders those that wait.
    n_arrived: u64,
    callers: BTreeMap<QueueOwner, Queries>,
}

/// The queries of one caller.
#[derive(Default)]
struct Queries {
    n_running: u64,
    max_running: Option<u64>,
    waiting: VecDeque<(u64, oneshot::Sender<()>)>,
}

/// The place of a query, or its turn in the queue. Dropping it frees either.
pub(crate) struct Place {
    queue: Arc<Queue>,
    caller: QueueOwner,
    number: u64,
}

/// The places of calls that run queries while they hold theirs. Each team has its own, since such a call may wait in the queue of its team.
pub(crate) struct TeamPlaces {
    n_places: usize,
    queues: Mutex<BTreeMap<Option<String>, Arc<Queue>>>,
}

impl TeamPlaces {
    pub(crate) fn new(n_places: usize) -> Self {
        Self {
            n_places,
            queues: Mutex::default(),
        }
    }

    /// Waits for a place for `asker`.
    pub(crate) async fn enter(
        &self,
        asker: &Asker,
        timeout: Duration,
    ) -> Result<Place, QueryError> {
        let queue = {
            let mut queues = self.queues.lock();
            queues.retain(|_, queue| Arc::strong_count(queue) > 1);
            let max_waiting = if asker.payer.is_some() {
                MAX_WAITING
            } else {
                usize::MAX
            };
            Arc::clone(
                queues
                    .entry(asker.payer.clone())
                    .or_insert_with(|| Queue::new(self.n_places, max_waiting)),
            )
        };
        queue.enter(asker, Instant::now() + timeout).await
    }
}

impl Queue {
    /// Returns a queue in which each caller may have `max_waiting` queries.
    pub(super) fn new(n_places: usize, max_waiting: usize) -> Arc<Self> {
        Arc::new(Self {
            max_waiting,
            state: Mutex::new(State {
                n_free: n_places,
                ..State::default()
            }),
        })
    }

    /// Waits for a place for `asker`.
    pub(super) async fn enter(
        self: &Arc<Self>,
        asker: &Asker,
        deadline: Instant,
    ) -> Result<Place, QueryError> {
        let (caller, (admit, admitted)) = (asker.queue_owner(), oneshot::channel());
        let number = {
            let state = &mut *self.state.lock();
            let own = state.callers.entry(caller.clone()).or_default();
            own.max_running = asker.limits.running_queries;
            let waiting = &mut own.waiting;
            if waiting.len() >= self.max_waiting {
                let setting = own.max_running.map_or(
                    "--query.max-concurrency",
                    |_| "running_queries of its team in the teams file",
                );
                return Err(QueryError::QueueFull(self.max_waiting, setting));
            }
            state.n_arrived += 1;
            waiting.push_back((state.n_arrived, admit));
            state.admit_next();
            state.n_arrived
        };
        let place = Place {
            queue: Arc::clone(self),
            caller,
            number,
        };
        timeout_at(deadline, admitted)
            .await
            .map(|_| place)
            .map_err(|_| QueryError::Timeout("query queue"))
    }
}

impl State {
    fn admit_next(&mut self) {
        let waiting = self.callers.values_mut().filter(|own| {
            !own.waiting.is_empty() && own.max_running.is_none_or(|max| own.n_running < max)
        });
        if self.n_free > 0
            && let Some(next) = waiting.min_by_key(|own| (own.n_running, own.waiting[0].0))
            && let Some((_, admit)) = next.waiting.pop_front()
        {
            self.n_free -= 1;
            next.n_running += 1;
            // If the query is being dropped, its place is freed by that.
            let _ = admit.send(());
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let state = &mut *self.queue.state.lock();
        let own = state
            .callers
            .get_mut(&self.caller)
            .expect("a caller stays while it has queries");
        if let Ok(index) = own
            .waiting
            .binary_search_by_key(&self.number, |(number, _)| *number)
        {
            own.waiting.remove(index);
        } else {
            own.n_running -= 1;
            state.n_free += 1;
        }
        if own.n_running == 0 && own.waiting.is_empty() {
            state.callers.remove(&self.caller);
        }
        state.admit_next();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_free_place_goes_to_the_caller_with_the_fewest_and_a_full_queue_refuses() {
        let (queue, deadline) = (Queue::new(2, 2), Instant::now() + Duration::from_secs(1));
        let enter = |login: &str| {
            let (queue, login) = (Arc::clone(&queue), Some(login.to_owned()));
            async move {
                queue
                    .enter(
                        &Asker {
                            login,
                            ..Asker::default()
                        },
                        deadline,
                    )
                    .await
            }
            .boxed()
        };
        let running = (enter("wall").await.unwrap(), enter("wall").await.unwrap());
        let mut waiting = ["wall", "wall", "person"].map(enter);
        assert!(
            waiting
                .iter_mut()
                .all(|query| query.now_or_never().is_none())
        );
        assert!(matches!(
            enter("wall").await,
            Err(QueryError::QueueFull(2, _))
        ));

        let [mut third, fourth, of_person] = waiting;
        drop(running.0);
        assert!((&mut third).now_or_never().is_none());
        drop(of_person.await.unwrap());
        assert!(matches!(fourth.await, Err(QueryError::Timeout(_))));
        drop((third, running.1));
        let state = queue.state.lock();
        assert_eq!((state.n_free, state.callers.len()), (2, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_team_at_its_limit_leaves_free_places_to_others() {
        let (queue, deadline) = (Queue::new(3, 2), Instant::now() + Duration::from_secs(1));
        let (mut team, other) = (Asker::default(), Asker::default());
        (team.payer, team.limits.running_queries) = (Some("shop".to_owned()), Some(1));
        let first = queue.enter(&team, deadline).await.unwrap();
        let mut second = queue.enter(&team, deadline).boxed();
        assert!((&mut second).now_or_never().is_none());
        let _other = queue.enter(&other, deadline).await.unwrap();
        drop(first);
        assert!(second.await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_team_holds_no_place_that_others_need() {
        let (places, mut held) = (TeamPlaces::new(1), Vec::new());
        for payer in [Some("shop"), Some("bank"), None] {
            let asker = Asker {
                payer: payer.map(str::to_owned),
                ..Asker::default()
            };
            held.push(places.enter(&asker, Duration::from_secs(1)).await.unwrap());
            assert!(places.enter(&asker, Duration::from_secs(1)).await.is_err());
        }
    }
}
