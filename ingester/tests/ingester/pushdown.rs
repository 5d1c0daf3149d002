//! The work that an ingester does for queries: pins, aggregations and their limits.
use std::{num::NonZeroU64, sync::Arc};

use cluster::{
    Aggregation, CoverageCache, IngesterClient, IngesterError, PickRequest, Pin, ReadBatch,
    ReadBatches, ReadMode, SentQuery, Sessions, SummaryRequest,
};
use futures::{FutureExt as _, TryStreamExt as _};
use model::{
    DataVersion, GroupKey, Labels, Millis, NodeId, SparseColumn, Steps, SummaryOptions, TimeRange,
};
use proto::{WriteKind, v1};
use runtime::Components;

use crate::harness::{CONFIG, Harness, INGESTER, NODE, seconds, target};

/// Starts an ingester with 100 series of the metric `m`, each with the value 2.
async fn ingester() -> Harness {
    let harness = Harness::running(CONFIG, vec![target("a", "/metrics")]).await;
    let page: String = (0..100).map(|i| format!("m{{i=\"{i}\"}} 2\n")).collect();
    harness.exporter.page("/metrics", page);
    seconds(45).await;
    harness
}

/// Returns a client that calls the ingester by gRPC, although both run in this process.
fn client(harness: &Harness, sessions: &Sessions, node: NodeId) -> IngesterClient {
    let coverages = &CoverageCache::default();
    let components = Components {
        local: Default::default(),
        ..harness.components.clone()
    };
    let member = v1::Member {
        node: node.0,
        id: "ingester-0".to_owned(),
        role: v1::Role::Ingester.into(),
        grpc: INGESTER.to_owned(),
        ..Default::default()
    };
    IngesterClient::new(&components, coverages, sessions, &member, 0).unwrap()
}

/// Evaluates the aggregation in `text` at 10,000 steps with 4 MiB of memory. Returns the pin, and the state at the first step.
async fn aggregate(
    harness: &Harness,
    sessions: &Sessions,
    text: &str,
) -> (Arc<dyn Pin>, Result<f64, IngesterError>) {
    let range = TimeRange::new(harness.now(), harness.now() + Millis::new(9_999)).unwrap();
    let steps = Steps::Range {
        range,
        step: NonZeroU64::MIN,
    };
    let plan = promql::plan(
        &promql::parse(text).unwrap(),
        steps,
        &promql::QueryOptions::default(),
    )
    .unwrap();
    let request = Arc::new(SummaryRequest {
        max_small_series: 0,
        archived: None,
        writers: Vec::new(),
        picks: Default::default(),
        grouping_labels: Default::default(),
        selections: Vec::from_iter(
            plan.selections
                .iter()
                .map(|s| (s.clone(), Some(SummaryOptions::default()))),
        ),
        max_memory: 4 << 20,
        has_priority: false,
        accepts_thinned: false,
    });
    let client = client(harness, sessions, NODE);
    let mut groups = Vec::new();
    let take = |batch: ReadBatch| {
        groups.extend(batch.summaries.iter().map(|summary| summary.group));
        true
    };
    let pin = client.summarize(request, take).await.unwrap().1.unwrap();
    let last = plan.selections.len() - 1;
    let aggregation = Aggregation {
        text: text.into(),
        plan: Arc::new(plan),
    };
    let read = Arc::clone(&pin).read(
        last,
        groups,
        ReadMode::Aggregated {
            query: SentQuery::Planned(aggregation),
            division: Default::default(),
        },
    );
    let states = read.try_filter_map(async |batch| Ok(batch.partial));
    let states: Result<Vec<_>, _> = states.map_err(IngesterError::of_read).try_collect().await;
    (
        pin,
        states.map(|states| {
            assert_eq!(states[0].0, last);
            states[0].1.series[0].numbers[0]
        }),
    )
}

/// Pushes four series of 65 native histograms. Returns the numbers of slices and summaries in the first answer for `selector`.
async fn first_answer(selector: &str, summary: Option<SummaryOptions>) -> (usize, usize) {
    let harness = ingester().await;
    let (now, mut histograms) = (harness.now(), SparseColumn::new());
    (0..65).for_each(|index| histograms.push(index, Arc::default()));
    let series = ["a", "b", "c", "d"].map(|instance| v1::PushedSeries {
        labels: Some((&Labels::from_pairs([("__name__", "h"), ("instance", instance)])).into()),
        times_millis: Vec::from_iter((-64..=0).map(|step| now.as_millis() + step * 100)),
        values: vec![0.0; 65],
        beside: proto::sample_extras_message(&histograms, &SparseColumn::new()),
        ..Default::default()
    });
    let write = v1::WriteRequest {
        series: series.into(),
        version: u64::MAX,
        ..v1::WriteRequest::of_kind(WriteKind::Checked)
    };
    harness.client().write(write).await.unwrap();

    let expr = promql::parse(&format!("{selector}[5m]")).unwrap();
    let plan = promql::plan(&expr, Steps::Instant(now), &Default::default()).unwrap();
    let request = Arc::new(SummaryRequest {
        max_small_series: 128,
        archived: None,
        writers: Vec::new(),
        picks: Default::default(),
        grouping_labels: Default::default(),
        selections: vec![(plan.selections[0].clone(), summary)],
        max_memory: 4 << 20,
        has_priority: false,
        accepts_thinned: false,
    });
    let (mut n_slices, mut n_summaries) = (0, 0);
    let take = |batch: ReadBatch| {
        n_slices += batch.slices.len();
        n_summaries += batch.summaries.len();
        true
    };
    let client = client(&harness, &Sessions::default(), NODE);
    client.summarize(request, take).await.unwrap();
    (n_slices, n_summaries)
}

#[tokio::test(start_paused = true)]
async fn few_series_with_many_histograms_are_not_sent_at_once() {
    let summary = Some(SummaryOptions::default());
    assert_eq!(first_answer("h{instance!='d'}", summary).await, (3, 0));
    assert_eq!(first_answer("h", summary).await, (0, 4));
    // The querier wants samples in any case.
    assert_eq!(first_answer("h", None).await, (4, 0));
}

#[tokio::test(start_paused = true)]
async fn a_pin_exists_until_the_querier_drops_it() {
    let harness = ingester().await;
    let has_pins = async |n| {
        harness
            .page("/metrics")
            .await
            .contains(&format!("_open_streams {n}\n"))
    };
    let sessions = Sessions::default();
    // The later queries use the sessions of the first.
    for _ in 0..3 {
        let (pin, sum) = aggregate(&harness, &sessions, "sum(m)").await;
        let (other, _) = aggregate(&harness, &sessions, "count(m)").await;
        assert_eq!(sum, Ok(200.0));
        assert!(has_pins(2).await);
        drop((pin, other));
        seconds(1).await;
        assert!(has_pins(0).await);
    }
}

/// Starts an [`ingester`] with a second target, whose only series has the value 5. Also returns the key of that target.
async fn ingester_with_two_targets() -> (Harness, GroupKey) {
    let harness = ingester().await;
    let other = model::Target {
        labels: Labels::from_pairs([("job", "a"), ("instance", "other")]),
        ..target("a", "/other")
    };
    harness.exporter.page("/other", "m 5\n");
    (harness.discoverer).assign(vec![target("a", "/metrics"), other.clone()]);
    seconds(45).await;
    (harness, other.key())
}

/// Lets the ingester pick all groups of the aggregation `text` but the `contested` ones. Returns the answers for the picked groups, and for the others.
async fn pick(
    harness: &Harness,
    sessions: &Sessions,
    text: &str,
    contested: &[GroupKey],
) -> [ReadBatches; 2] {
    let steps = Steps::Instant(harness.now());
    let plan = promql::plan(&promql::parse(text).unwrap(), steps, &Default::default()).unwrap();
    let options = SummaryOptions {
        with_instances: true,
        ..SummaryOptions::default()
    };
    let selections = vec![(plan.selections[0].clone(), Some(options))];
    let query = SentQuery::Planned(Aggregation {
        text: text.into(),
        plan: Arc::new(plan),
    });
    let request = Arc::new(SummaryRequest {
        max_small_series: 0,
        archived: None,
        writers: Vec::new(),
        picks: PickRequest {
            units: vec![vec![0]],
            query: Some(query.clone()),
            contested: contested.iter().map(|key| key.0).collect(),
            ..PickRequest::default()
        },
        grouping_labels: Default::default(),
        selections,
        max_memory: 4 << 20,
        has_priority: false,
        accepts_thinned: false,
    });

    let mut described = Vec::new();
    let take = |batch: ReadBatch| {
        described.extend(batch.summaries.iter().map(|summary| summary.group));
        true
    };
    let answer = client(harness, sessions, NODE).summarize(request, take);
    let pin = answer.await.unwrap().1.unwrap();
    assert_eq!(described, contested);

    let mode = ReadMode::Aggregated {
        query,
        division: Default::default(),
    };
    [Arc::clone(&pin).read_picked(), pin.read(0, described, mode)]
}

/// Returns the first number of each state in `answer`.
async fn states(answer: ReadBatches) -> Result<Vec<f64>, IngesterError> {
    let batches: Vec<_> = answer.map_err(IngesterError::of_read).try_collect().await?;
    let states = batches.into_iter().filter_map(|batch| batch.partial);
    Ok(states.map(|(_, one)| one.series[0].numbers[0]).collect())
}

#[tokio::test(start_paused = true)]
async fn picked_groups_arrive_in_the_first_call_and_the_others_stay_pinned() {
    let (harness, other) = ingester_with_two_targets().await;

    // The later queries use the session of the first.
    let sessions = Sessions::default();
    for contested in [vec![], vec![other], vec![]] {
        let [picked, rest] = pick(&harness, &sessions, "sum(m)", &contested).await;
        if contested.is_empty() {
            assert_eq!(states(picked).await, Ok(vec![205.0]));
        } else {
            assert_eq!(states(picked).await, Ok(vec![200.0]));
            assert_eq!(states(rest).await, Ok(vec![5.0]));
        }
    }
    seconds(1).await;
    assert!(harness.page("/metrics").await.contains("_open_streams 0\n"));
}

#[tokio::test(start_paused = true)]
async fn an_ingester_that_declines_its_picked_groups_has_not_failed_for_the_others() {
    let (harness, other) = ingester_with_two_targets().await;
    let duplicates = r#"sum(label_replace(m, "i", "same", "i", ".*"))"#;

    for answer in pick(&harness, &Sessions::default(), duplicates, &[other]).await {
        let result = states(answer).await;
        assert!(
            matches!(result, Err(IngesterError::Rejected(_))),
            "{result:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_sessions_of_a_stopped_ingester_fail_no_later_query() {
    let (mut harness, sessions) = (ingester().await, Sessions::default());
    assert_eq!(aggregate(&harness, &sessions, "sum(m)").await.1, Ok(200.0));
    harness.stop_ingester().await;
    harness.start_ingester();
    seconds(45).await;
    assert_eq!(aggregate(&harness, &sessions, "sum(m)").await.1, Ok(200.0));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_given_up_leaves_no_answer_for_the_next() {
    let (harness, sessions) = (ingester().await, Sessions::default());
    let changes = || client(&harness, &sessions, NODE).changes_since(DataVersion::default());
    changes().await.unwrap();
    assert!(changes().now_or_never().is_none());
    assert_eq!(aggregate(&harness, &sessions, "sum(m)").await.1, Ok(200.0));
}

#[tokio::test(start_paused = true)]
async fn an_aggregation_ends_at_the_memory_limit_of_its_query() {
    let (_, sum) = aggregate(&ingester().await, &Sessions::default(), "sum by (i) (m)").await;
    let too_much = promql::EvalError::TooMuchMemory.to_string();
    assert_eq!(sum, Err(IngesterError::Rejected(too_much)));
}

#[tokio::test(start_paused = true)]
async fn an_ingester_does_not_answer_for_its_predecessor() {
    let harness = ingester().await;
    let ask = async |node| {
        let request = cluster::request_for(node, 0, v1::CoverageRequest::default());
        harness.client().coverage(request).await
    };
    assert!(ask(NODE).await.is_ok());
    assert!(ask(NodeId(NODE.0 - 1)).await.is_err());
    let sessions = Sessions::default();
    let changes = |node| client(&harness, &sessions, node).changes_since(DataVersion::default());
    assert!(changes(NODE).await.is_ok());
    assert!(changes(NodeId(NODE.0 - 1)).await.is_err());
}
