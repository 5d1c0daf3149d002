//! A store in memory with PromQL, and an evaluator of rule files over it.
use std::{collections::BTreeMap, sync::Arc};

use config::{Bundle, Config, ParseContext};
use futures::FutureExt as _;
use model::{
    GroupKey, HistogramSample, Labels, Matcher, Millis, STALE_NAN, Sample, Series, Steps,
    TimeRange, Timestamp, Value, is_stale_nan,
};
use parking_lot::Mutex;
use promql::{QueryOptions, QueryValue, source::MemorySource};
use rules::{
    Answer, Causes, Demand, Environment, Evaluation, Incomplete, MissingData, Notification,
    QueryError, Rule, RuleSample, RuleSet, Sink, Source,
};

/// The second 0 of the tests, and a multiple of all their intervals.
const EPOCH: Timestamp = Timestamp::from_millis(1_800_000_000_000);

pub(crate) fn at(seconds: i64) -> Timestamp {
    EPOCH + Millis::from_seconds(seconds)
}

/// Returns the whole seconds since the start of a test.
pub(crate) fn seconds(at: Timestamp) -> i64 {
    (at - EPOCH).as_millis().div_euclid(1000)
}

/// Parses a series such as `up{job="a"}`.
pub(crate) fn labels(series: &str) -> Labels {
    let matchers = promql::parse_selector(series).unwrap();
    Labels::from_pairs(matchers.iter().map(|m| (m.name(), m.value())))
}

#[derive(Default)]
pub(crate) struct Storage {
    series: BTreeMap<Labels, BTreeMap<Timestamp, Value>>,
    /// The selector of the series whose shards are missing.
    pub missing: Option<&'static str>,
    /// Why they are missing, if not for unreachable ingesters.
    pub causes: Option<Causes>,
    pub is_unreachable: bool,
    /// How long each query takes.
    pub latency: Millis,
    pub n_queries: usize,
    /// The most memory that a rule can reserve at once.
    pub max_reservation: Option<usize>,
    now: Timestamp,
}

/// The series, and the states of all rules as a ruler has committed them.
#[derive(Default)]
pub(crate) struct Store(pub Mutex<Storage>, Mutex<RuleSet>);

impl Storage {
    /// Stores samples. As in a real store, the first sample of a time stays.
    pub(crate) fn write(&mut self, samples: impl IntoIterator<Item = RuleSample>) {
        for (labels, at, value) in samples {
            self.series
                .entry(labels)
                .or_default()
                .entry(at)
                .or_insert(value);
        }
    }

    fn is_missing(&self, series: &Labels) -> bool {
        let selector = self
            .missing
            .map(|text| promql::parse_selector(text).unwrap());
        selector.is_some_and(|selector| Matcher::all_match(&selector, series))
    }

    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Vec<Series> {
        let selected = self.series.iter();
        let selected = selected.filter(|(labels, _)| Matcher::all_match(matchers, labels));
        let one = |(labels, samples): (&Labels, &BTreeMap<Timestamp, Value>)| {
            let mut series = Series {
                labels: labels.clone(),
                samples: Vec::new(),
                histograms: Vec::new(),
                starts: Vec::new(),
                omitted: Vec::new(),
                columns: None,
            };
            for (&at, value) in samples.range(range.start()..=range.end()) {
                match value.clone() {
                    Value::Float(value) => series.samples.push(Sample { at, value }),
                    Value::Histogram(histogram) => {
                        series.histograms.push(HistogramSample { at, histogram });
                    }
                }
            }
            series
        };
        selected.map(one).collect()
    }

    fn begin_query(&mut self) -> Result<(), QueryError> {
        (self.n_queries, self.now) = (self.n_queries + 1, self.now + self.latency);
        if self.is_unreachable {
            return Err(QueryError::Unreachable("no querier".to_owned()));
        }
        Ok(())
    }
}

impl Source for Store {
    fn reserve(&self, n_bytes: usize) -> bool {
        self.0
            .lock()
            .max_reservation
            .is_none_or(|max| n_bytes <= max)
    }

    async fn instant(
        &self,
        expr: &str,
        at: Timestamp,
        demand: Option<Demand>,
        known: &[model::Fingerprint],
    ) -> Result<Answer, QueryError> {
        let mut storage = self.0.lock();
        storage.begin_query()?;
        let failed = |error: &dyn ToString| QueryError::Failed(error.to_string());
        let expr = promql::parse(expr).map_err(|e| failed(&e))?;
        let plan = promql::plan(&expr, Steps::Instant(at), &QueryOptions::default());
        let plan = plan.map_err(|e| failed(&e))?;
        let (mut source, mut is_incomplete) = (MemorySource::default(), false);
        for selection in &plan.selections {
            let all = storage
                .select(&selection.matchers, selection.range)
                .into_iter();
            let (missing, present): (Vec<_>, _) = all.partition(|s| storage.is_missing(&s.labels));
            is_incomplete |= !missing.is_empty();
            source
                .selections
                .push(present.into_iter().map(Arc::new).collect());
        }
        let missing = MissingData {
            causes: storage.causes.unwrap_or(Causes::INGESTERS),
            text: "shards are missing".to_owned(),
        };
        let notices = |demand: &Demand| {
            missing.causes != Causes::FIRST_SCRAPES || demand.first_scrapes.is_some()
        };
        let incomplete = match demand.filter(|demand| is_incomplete && notices(demand)) {
            Some(demand) if !demand.tolerated.contains(missing.causes) => {
                return Err(QueryError::MissingData(missing));
            }
            Some(demand) => {
                let present = source.selections.iter().flatten();
                let listed = present.filter(|_| demand.lists_complete_series);
                Some(Incomplete {
                    missing,
                    complete_series: listed.map(|series| series.labels.clone()).collect(),
                })
            }
            None => None,
        };
        let evaluation = promql::evaluate(&plan, &source, &|_| Ok(())).map_err(|e| failed(&e))?;
        let mut series: Vec<_> = match evaluation.value {
            QueryValue::Vector(samples) => {
                samples.into_iter().map(|s| (s.labels, s.value)).collect()
            }
            QueryValue::Scalar(sample) => vec![(Labels::empty(), Value::Float(sample.value))],
            other => panic!("{other:?}"),
        };
        let known = known.iter().enumerate().filter_map(|(index, fingerprint)| {
            let place = series
                .iter()
                .position(|(labels, _)| labels.fingerprint() == *fingerprint)?;
            let Value::Float(value) = series[place].1 else {
                return None;
            };
            series.remove(place);
            Some((index, value))
        });
        Ok(Answer {
            known: known.collect(),
            series,
            incomplete,
            warning: None,
        })
    }

    async fn last_samples(
        &self,
        selector: &[Matcher],
        range: TimeRange,
        demand: Option<Demand>,
    ) -> Result<Vec<(Labels, Sample)>, QueryError> {
        let mut storage = self.0.lock();
        storage.begin_query()?;
        let all = storage.select(selector, range).into_iter();
        let (missing, present): (Vec<_>, _) = all.partition(|s| storage.is_missing(&s.labels));
        let causes = storage.causes.unwrap_or(Causes::INGESTERS);
        if !missing.is_empty() && demand.is_some_and(|one| !one.tolerated.contains(causes)) {
            let text = "shards are missing".to_owned();
            return Err(QueryError::MissingData(MissingData { causes, text }));
        }

        let last = present
            .into_iter()
            .filter_map(|series| Some((series.labels, *series.samples.last()?)));
        Ok(last.filter(|(_, last)| !is_stale_nan(last.value)).collect())
    }

    fn missing_in_inputs(&self, rule: &Rule) -> Option<MissingData> {
        self.1.lock().missing_in_inputs(rule)
    }

    fn now(&self) -> Timestamp {
        self.0.lock().now
    }
}

/// A ruler and its store. Groups are evaluated every 10 s unless they say otherwise.
#[derive(Default)]
pub(crate) struct Ruler {
    pub store: Store,
    pub rules: RuleSet,
    /// The values of the series that are scraped every 10 s.
    scraped: BTreeMap<Labels, f64>,
    /// The notifications, with the times at which they were sent.
    sent: Vec<(Timestamp, Notification)>,
    /// The current second.
    now: i64,
    /// While false, nothing is evaluated.
    is_running: bool,
}

struct Collector<'a>(&'a Store, &'a mut Vec<(Timestamp, Notification)>, GroupKey);

impl Sink for Collector<'_> {
    async fn accept(&mut self, evaluation: Evaluation<'_>) {
        self.0.0.lock().write(evaluation.samples);
        let mut committed = self.0.1.lock();
        committed.groups.get_mut(&self.2).unwrap().rules[evaluation.index] =
            evaluation.state.clone();
        let now = self.0.now();
        self.1
            .extend(evaluation.notifications.into_iter().map(|n| (now, n)));
    }
}

/// Returns the file with one group of `rules`.
pub(crate) fn group(rules: &str) -> String {
    format!("[{{name: g, rules: [{rules}]}}]")
}

/// Converts a file that has `groups`.
pub(crate) fn parse_groups(groups: &str) -> Vec<rules::Group> {
    let bundle = Bundle {
        path: "/prometheus.yml".into(),
        main: "{global: {evaluation_interval: 10s}, rule_files: [r.yml]}".to_owned(),
        files: [("/r.yml".to_owned(), format!("groups: {groups}"))].into(),
        ..Bundle::default()
    };
    let config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
    rules::groups(&config, rules::AlertTiming::default()).unwrap()
}

/// Passes all states of one process to another one with the same rules.
pub(crate) fn send_states(from: &RuleSet, to: &mut RuleSet) {
    for (sent, own) in from.groups.values().zip(to.groups.values_mut()) {
        for (index, rule) in own.group.rules.iter().enumerate() {
            let state = sent.rules[index].handover();
            own.rules[index].adopt(&own.group, rule, state, Timestamp::MAX);
        }
    }
}

impl Ruler {
    /// Starts with a file that has `groups`.
    pub(crate) fn new(groups: &str) -> Self {
        let mut ruler = Self::default();
        ruler.load(groups);
        ruler
    }

    pub(crate) fn load(&mut self, groups: &str) {
        self.is_running = true;
        for removal in self.rules.update(parse_groups(groups), at(self.now)) {
            self.store.0.lock().write(removal.samples);
            let now = self.now();
            self.sent
                .extend(removal.notifications.into_iter().map(|n| (now, n)));
        }
    }

    /// Ends the process, which forgets everything. [`Self::load`] starts another one.
    pub(crate) fn crash(&mut self) {
        (self.rules, self.is_running) = (RuleSet::default(), false);
    }

    /// Continues in another process, which knows only what this one has sent it.
    pub(crate) fn hand_over(&mut self) {
        for state in self.rules.groups.values_mut() {
            for (rule, own) in state.group.rules.iter().zip(&mut state.rules) {
                let sent = std::mem::take(own).handover();
                own.adopt(&state.group, rule, sent, Timestamp::MAX);
            }
        }
    }

    /// Sets the value of a scraped series from now on. NaN ends the series.
    pub(crate) fn set(&mut self, series: &str, value: f64) {
        let stored = if value.is_nan() {
            self.scraped.remove(&labels(series));
            STALE_NAN
        } else {
            self.scraped.insert(labels(series), value);
            value
        };
        self.store
            .0
            .lock()
            .write([(labels(series), at(self.now), Value::Float(stored))]);
    }

    /// Stops all scrapes without staleness markers.
    pub(crate) fn stop_scraping(&mut self) {
        self.scraped.clear();
    }

    pub(crate) fn step_clock(&mut self, seconds: i64) {
        self.now += seconds;
    }

    /// Lets time pass.
    pub(crate) fn run(&mut self, seconds: i64) {
        let external_labels = Labels::from_pairs([("region", "eu")]);
        let environment = Environment {
            external_labels: &external_labels,
            external_url: "http://pleiades/path",
        };
        self.store.1.lock().groups = self.rules.groups.clone();
        for second in self.now..self.now + seconds {
            let (now, end) = (at(second), at(second + 1));
            let scraped = self.scraped.iter().filter(|_| second % 10 == 0);
            let samples =
                scraped.map(|(labels, value)| (labels.clone(), now, Value::Float(*value)));
            self.store.0.lock().write(samples);
            for state in self.rules.groups.values_mut().filter(|_| self.is_running) {
                let slot = state.group.slot_at_or_before(end - Millis::new(1));
                if slot >= now {
                    self.store.0.lock().now = slot;
                    let (store, mut sink) = (
                        &self.store,
                        Collector(&self.store, &mut self.sent, state.group.key),
                    );
                    let (group, states) = (&state.group, &mut state.rules);
                    rules::evaluate(
                        group,
                        states,
                        slot,
                        |_| true,
                        &environment,
                        store,
                        &mut sink,
                    )
                    .now_or_never()
                    .expect("the store never waits");
                }
            }
        }
        self.now += seconds;
    }

    pub(crate) fn now(&self) -> Timestamp {
        at(self.now)
    }

    pub(crate) fn states(&self) -> impl Iterator<Item = &rules::RuleState> {
        self.rules.groups.values().flat_map(|group| &group.rules)
    }

    /// Returns the active alerts.
    pub(crate) fn alerts(&self) -> Vec<rules::Alert> {
        self.states()
            .flat_map(|rule| rule.alerts.active().cloned())
            .collect()
    }

    /// Returns the state and the label `job` of each active alert.
    pub(crate) fn summary(&self) -> Vec<String> {
        let line = |a: &rules::Alert| format!("{} {}", a.state().as_str(), a.labels.value("job"));
        self.alerts()
            .iter()
            .map(|a| line(a).trim().to_owned())
            .collect()
    }

    /// Returns the error of each rule that has one.
    pub(crate) fn errors(&self) -> Vec<String> {
        self.states()
            .filter_map(|rule| rule.progress.error.clone())
            .collect()
    }

    /// Returns the notifications since the last call.
    pub(crate) fn notifications(&mut self) -> Vec<Notification> {
        self.sent.drain(..).map(|(_, sent)| sent).collect()
    }

    /// Like [`Self::notifications`], as text.
    pub(crate) fn sent(&mut self) -> Vec<String> {
        let line = |(now, sent): (Timestamp, Notification)| {
            let state = if sent.ends_at <= now {
                "resolved"
            } else {
                "firing"
            };
            format!("{state} {} {}", sent.labels, sent.annotations)
        };
        self.sent.drain(..).map(line).collect()
    }

    /// Returns the result of an instant query now, as text.
    pub(crate) fn query(&self, expr: &str) -> Vec<String> {
        let answer = self.store.instant(expr, self.now(), None, &[]);
        let line = |(labels, value): (Labels, Value)| match value {
            Value::Float(value) => format!("{labels} {value}"),
            Value::Histogram(histogram) => format!("{labels} {histogram}"),
        };
        let series = answer.now_or_never().unwrap().unwrap().series;
        series.into_iter().map(line).collect()
    }

    /// Returns the raw samples of a series: `.` for a value, and `x` for a staleness marker.
    pub(crate) fn raw(&self, series: &str) -> String {
        let storage = self.store.0.lock();
        let samples = storage.series.get(&labels(series)).into_iter().flatten();
        let symbol = |(_, value): (_, &Value)| match value {
            Value::Float(value) if is_stale_nan(*value) => 'x',
            _ => '.',
        };
        samples.map(symbol).collect()
    }
}

pub(crate) const NOTHING: [&str; 0] = [];
