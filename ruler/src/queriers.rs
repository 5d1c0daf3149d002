//! Runs the queries of rules on queriers.
mod comparison;

use std::{
    collections::BTreeMap,
    error::Error as _,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use cluster::{
    Cluster, MemberChannels as _,
    aside::{Checkup, doubt_after},
};
use model::{
    DynSort as _, Fingerprint, Labels, Matcher, Millis, Sample, TimeRange, Timestamp, Value,
};
use outlier::SLOW_MARGIN;
use parking_lot::Mutex;
use promql::ast::VectorSelector;
use proto::{
    CAUSES_KEY, MAX_MESSAGE_BYTES,
    v1::{self, querier_client::QuerierClient, querier_server::Querier},
};
use rules::{Answer, Causes, Demand, Incomplete, MissingData, QueryError, Rule, Source};
use runtime::{Components, RequestMemory};
use tokio::{sync::watch, time::Instant};
use tonic::{Code, Request, Status};

use self::comparison::{Comparison, PROBE_LIMIT};
use crate::states::States;

/// A query for recent samples that costs next to nothing.
const PROBE_QUERY: &str = r#"ALERTS{alertname=""}"#;

/// The queriers of the cluster.
pub(crate) struct Queriers {
    cluster: watch::Receiver<Arc<Cluster>>,
    /// See [`crate::Settings::queriers`].
    others: Vec<String>,
    components: Components,
    /// The address that has answered last, unless that was slow. It is asked first, since finding out that a querier hangs takes seconds.
    preferred: Mutex<String>,
    /// Whether a querier has lacked a server of `remote_read`. Probes do not show that, so speed no longer decides which one is preferred.
    may_lack_sources: AtomicBool,
    is_reachable: AtomicBool,
    comparison: Comparison,
    /// Whether other rulers get their data better than this one.
    pub(crate) checkup: Checkup,
}

impl Queriers {
    pub(crate) fn new(
        cluster: watch::Receiver<Arc<Cluster>>,
        others: Vec<String>,
        components: Components,
    ) -> Self {
        Self {
            cluster,
            others,
            components,
            preferred: Mutex::default(),
            may_lack_sources: AtomicBool::new(false),
            is_reachable: AtomicBool::new(true),
            comparison: Comparison::default(),
            checkup: Checkup::new(v1::Work::Rules, "", PROBE_LIMIT),
        }
    }

    /// Returns false if no querier has answered the last query.
    pub(crate) fn is_reachable(&self) -> bool {
        self.is_reachable.load(Ordering::Relaxed)
    }

    /// Returns true if the ingesters have all recent samples.
    pub(crate) async fn probe(&self) -> bool {
        let demand = Demand::tolerating(Causes::ALL.without(Causes::INGESTERS));
        let request = request(PROBE_QUERY, self.components.clock.now(), Some(demand));
        self.ask(request).await.is_ok()
    }

    /// Returns the addresses in the order in which they are asked.
    fn addresses(&self) -> Vec<String> {
        let (cluster, preferred) = (self.cluster.borrow(), self.preferred.lock());
        let members = cluster.members_of(v1::Role::Querier);
        let members = members.map(|m| (m.state() != v1::MemberState::Active, &m.grpc));
        let mut all: Vec<_> = members
            .chain(self.others.iter().map(|other| (true, other)))
            .collect();
        all.dyn_sort_by_key(|(is_doubtful, address)| {
            // Another querier costs nothing, so one bad probe is reason enough to take it.
            let standing = self.comparison.standing(address);
            let is_preferred = **address == *preferred && standing.is_clean();
            (
                standing.aside().is_some(),
                !is_preferred,
                *is_doubtful,
                !standing.is_clean(),
            )
        });
        all.into_iter()
            .map(|(_, address)| address.clone())
            .collect()
    }

    /// Returns one of `others` that may take the place of a querier whose answer was slow.
    ///
    /// Rules wait for slow ingesters, and probes do not. So only real queries show that a querier has bad paths to the ingesters.
    fn alternative<'a>(&self, others: &'a [String]) -> Option<&'a String> {
        if self.may_lack_sources.load(Ordering::Relaxed) {
            return None;
        }
        let cluster = self.cluster.borrow();
        others.iter().find(|other| {
            let mut members = cluster.members_of(v1::Role::Querier);
            members.any(|m| m.grpc == **other && m.state() == v1::MemberState::Active)
                && self.comparison.standing(other).is_clean()
        })
    }

    /// Sends `request` to one querier after the other, until one has the data of all ingesters, or an error that the others would have, too.
    async fn ask(&self, request: v1::InstantRequest) -> Result<Answer, QueryError> {
        let (mut answered, mut unanswered) = (None, None);
        let (n_known, addresses) = (request.known.len() / 2, self.addresses());
        for (index, address) in addresses.iter().enumerate() {
            let began = Instant::now();
            let outcome = self.watched_call(address, request.clone()).await;
            let causes = causes_of(&outcome);
            let is_final = !causes.contains(Causes::INGESTERS);
            if causes.contains(Causes::REMOTE_READ) {
                // Another querier may reach that server. If it hangs, asking each of them now would delay the group by as many timeouts.
                addresses[(index + 1) % addresses.len()].clone_into(&mut self.preferred.lock());
                self.may_lack_sources.store(true, Ordering::Relaxed);
            } else if is_final && outcome.is_ok() {
                let is_slow = began.elapsed() > SLOW_MARGIN;
                let other = is_slow.then(|| self.alternative(&addresses[index + 1..]));
                (other.flatten().unwrap_or(address)).clone_into(&mut self.preferred.lock());
            }

            let status = match outcome {
                Ok(response) => {
                    answered = Some(answer(response, n_known));
                    if is_final {
                        break;
                    }
                    continue;
                }
                Err(status) => status,
            };
            let message = status.message().to_owned();
            // Only the errors of the connection have a source.
            match (status.code(), status.source()) {
                (
                    Code::InvalidArgument | Code::FailedPrecondition | Code::DeadlineExceeded,
                    None,
                ) => {
                    answered = Some(Err(QueryError::Failed(message)));
                    break;
                }
                (Code::OutOfRange, None) => {
                    let limit = MAX_MESSAGE_BYTES >> 20;
                    let text = format!("the result of the query is larger than {limit} MiB");
                    answered = Some(Err(QueryError::Failed(text)));
                    break;
                }
                (Code::ResourceExhausted, None) => {
                    answered.get_or_insert(Err(QueryError::Failed(message)));
                }
                (Code::Unavailable, None) => {
                    let text = message;
                    let error = Err(QueryError::MissingData(MissingData { causes, text }));
                    if is_final {
                        answered = Some(error);
                        break;
                    }
                    answered.get_or_insert(error);
                }
                _ => {
                    unanswered.get_or_insert(format!("no querier answers: {address}: {message}"));
                }
            }
        }
        self.is_reachable
            .store(answered.is_some(), Ordering::Relaxed);
        let unanswered = unanswered.unwrap_or_else(|| "the cluster has no querier".to_owned());
        answered.unwrap_or(Err(QueryError::Unreachable(unanswered)))
    }

    /// Like [`Self::call`], but trouble raises a doubt, and the call ends if the querier is set aside for it.
    async fn watched_call(
        &self,
        address: &str,
        request: v1::InstantRequest,
    ) -> Result<v1::InstantResponse, Status> {
        let doubt = || {
            self.comparison.doubts.notify_one();
            self.checkup.doubt();
        };
        let answer = tokio::select! {
            biased;
            answer = doubt_after(SLOW_MARGIN, doubt, self.call(address, request)) => answer,
            () = self.comparison.until_set_aside(address) => Err(Status::cancelled("it is slower than other queriers")),
        };
        let is_cut_off = answer
            .as_ref()
            .is_err_and(|status| status.source().is_some());
        if is_cut_off || causes_of(&answer).contains(Causes::INGESTERS) {
            doubt();
        }
        answer
    }

    async fn call(
        &self,
        address: &str,
        request: v1::InstantRequest,
    ) -> Result<v1::InstantResponse, Status> {
        // In one process, gRPC would take a third of the time of a small rule.
        if let Some(local) = self.components.local.get::<dyn Querier>(address) {
            return Ok(local.instant(Request::new(request)).await?.into_inner());
        }
        let client = QuerierClient::new(
            self.components
                .channels
                .to_any(v1::Role::Querier, address)?,
        );
        let mut client = client.max_decoding_message_size(MAX_MESSAGE_BYTES);
        Ok(client.instant(request).await?.into_inner())
    }
}

/// The queriers for one group of rules.
pub(crate) struct GroupSource<'a> {
    pub(crate) queriers: &'a Queriers,
    pub(crate) states: &'a States,
    /// The memory of the rule that is being evaluated.
    pub(crate) memory: &'a RequestMemory,
    /// The matcher of the namespace to which the operator confines the group. Its expressions contain it, and queriers add it to the queries of its templates.
    pub(crate) confined_to: Option<&'a [Matcher]>,
}

impl Source for GroupSource<'_> {
    async fn instant(
        &self,
        expr: &str,
        at: Timestamp,
        demand: Option<Demand>,
        known: &[Fingerprint],
    ) -> Result<Answer, QueryError> {
        let request = v1::InstantRequest {
            known: known.iter().flat_map(|fingerprint| fingerprint.0).collect(),
            confined_to: self.confined_to.map(Into::into),
            ..request(expr, at, demand)
        };
        self.queriers.ask(request).await
    }

    /// A selector with `range` as its lookback returns exactly these samples, and `timestamp` their times.
    async fn last_samples(
        &self,
        selector: &[Matcher],
        range: TimeRange,
        demand: Option<Demand>,
    ) -> Result<Vec<(Labels, Sample)>, QueryError> {
        let selector = VectorSelector {
            name: None,
            matchers: selector.to_vec(),
            time: Default::default(),
            edges: Default::default(),
        };
        let floats = async |query: String| {
            let request = v1::InstantRequest {
                lookback_millis: (range.end() - range.start() + Millis::new(1)).as_millis(),
                ..request(&query, range.end(), demand)
            };
            let series = self.queriers.ask(request).await?.series.into_iter();
            Ok(series.map(|(labels, value)| match value {
                Value::Float(value) => (labels, value),
                Value::Histogram(histogram) => (labels, histogram.sum),
            }))
        };
        let values: Vec<_> = floats(selector.to_string()).await?.collect();
        if values.is_empty() {
            return Ok(Vec::new());
        }
        let times: BTreeMap<_, _> = floats(format!("timestamp({selector})")).await?.collect();
        let samples = values.into_iter().filter_map(|(labels, value)| {
            let seconds = times.get(&labels.without_metric_name())?;
            let at = Timestamp::from_millis((seconds * 1000.0).round() as i64);
            range.contains(at).then_some((labels, Sample { at, value }))
        });
        Ok(samples.collect())
    }

    fn missing_in_inputs(&self, rule: &Rule) -> Option<MissingData> {
        self.states.rules().missing_in_inputs(rule)
    }

    fn reserve(&self, n_bytes: usize) -> bool {
        self.memory.reserve(n_bytes).is_ok()
    }

    async fn pause(&self) {
        tokio::task::yield_now().await;
    }

    fn now(&self) -> Timestamp {
        self.queriers.components.clock.now()
    }
}

fn request(query: &str, at: Timestamp, demand: Option<Demand>) -> v1::InstantRequest {
    v1::InstantRequest {
        query: query.to_owned(),
        time_millis: at.as_millis(),
        complete: demand.is_some(),
        describe_incomplete: demand.is_some_and(|demand| demand.lists_complete_series),
        tolerated_causes: demand.map_or(0, |demand| demand.tolerated.bits()),
        first_scrapes_millis: demand.and_then(|demand| Some(demand.first_scrapes?.as_millis())),
        ..Default::default()
    }
}

/// Returns why the `outcome` of a call lacks data. A querier that is unavailable without naming a cause does not know the ingesters.
fn causes_of(outcome: &Result<v1::InstantResponse, Status>) -> Causes {
    match outcome {
        Ok(response) => Causes::from_bits(response.incomplete.as_ref().map_or(0, |one| one.causes)),
        Err(status) if status.code() == Code::Unavailable => {
            let bits = status.metadata().get(CAUSES_KEY);
            let bits = bits.and_then(|bits| bits.to_str().ok()?.parse().ok());
            bits.map_or(Causes::INGESTERS, Causes::from_bits)
        }
        Err(_) => Causes::NONE,
    }
}

fn answer(response: v1::InstantResponse, n_known: usize) -> Result<Answer, QueryError> {
    let indexes = response.known_indexes.iter().map(|index| *index as usize);
    if indexes.len() != response.known_values.len() || indexes.clone().any(|index| index >= n_known)
    {
        return Err(QueryError::Failed(
            "the querier's answer names an unknown series".to_owned(),
        ));
    }
    let series = |sample: v1::InstantSample| {
        let labels = sample.labels.as_ref().map(Into::into).unwrap_or_default();
        let value = match &sample.histogram {
            None => Value::Float(sample.value),
            Some(sent) => {
                let histogram = proto::histogram(sent, sample.value);
                Value::Histogram(
                    histogram
                        .map_err(|e| QueryError::Failed(e.to_string()))?
                        .into(),
                )
            }
        };
        Ok((labels, value))
    };
    Ok(Answer {
        known: indexes.zip(response.known_values).collect(),
        series: response
            .samples
            .into_iter()
            .map(series)
            .collect::<Result<_, _>>()?,
        warning: response.missing,
        incomplete: response.incomplete.map(|incomplete| Incomplete {
            complete_series: incomplete.complete_series.iter().map(Into::into).collect(),
            missing: MissingData {
                causes: Causes::from_bits(incomplete.causes),
                text: incomplete.text,
            },
        }),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use runtime::{InProcess, Offload, TokioClock};
    use tonic::Response;

    use super::*;

    struct Answering(Duration);

    #[tonic::async_trait]
    impl Querier for Answering {
        async fn instant(
            &self,
            _: Request<v1::InstantRequest>,
        ) -> Result<Response<v1::InstantResponse>, Status> {
            tokio::time::sleep(self.0).await;
            Ok(Response::new(v1::InstantResponse::default()))
        }
    }

    /// Returns the milliseconds of three queries to queriers in these states, which take these milliseconds each.
    async fn times(all: [(v1::MemberState, u64); 2]) -> Vec<u128> {
        let clock = Arc::new(TokioClock::starting_at(Timestamp::default()));
        let components = Components::new(clock, Arc::new(InProcess::default()), Offload::Inline);
        let (mut cluster, mut registrations) = (Cluster::default(), Vec::new());
        for (address, (state, millis)) in ["a:1", "b:1"].into_iter().zip(all) {
            let querier: Arc<dyn Querier> = Arc::new(Answering(Duration::from_millis(millis)));
            registrations.push(components.local.register(address.to_owned(), querier));
            cluster.members.push(v1::Member {
                role: v1::Role::Querier.into(),
                state: state.into(),
                grpc: address.to_owned(),
                ..v1::Member::default()
            });
        }

        let (_sender, cluster) = watch::channel(Arc::new(cluster));
        let (queriers, mut times) = (Queriers::new(cluster, Vec::new(), components), Vec::new());
        for _ in 0..3 {
            let began = Instant::now();
            assert!(queriers.probe().await);
            times.push(began.elapsed().as_millis());
        }
        times
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_answer_moves_the_next_queries_to_another_active_querier() {
        use v1::MemberState::{Active, Unhealthy};
        assert_eq!(times([(Active, 700), (Active, 10)]).await, [700, 10, 10]);
        assert_eq!(times([(Active, 300), (Active, 10)]).await, [300; 3]);
        assert_eq!(times([(Active, 700), (Unhealthy, 10)]).await, [700; 3]);
    }
}
