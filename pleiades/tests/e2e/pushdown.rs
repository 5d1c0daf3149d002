//! Ingesters aggregate their series, and `pleiades query explain` shows it.
use anyhow::Context as _;
use harness::{Api, Cluster, TIMEOUT, equal, until, write_request};
use model::Labels;

use crate::support::{Pages, now, pleiades, start_all, start_cluster};

#[tokio::test(flavor = "multi_thread")]
async fn an_aggregation_is_pushed_down_unless_that_could_change_its_result() {
    let dir = tempfile::tempdir().unwrap();
    // Targets that are down have the series `up`, too.
    let targets: Vec<_> = (1..=8).map(|port| format!("127.0.0.1:{port}")).collect();
    let config = format!(
        "scrape_configs: [{{job_name: a, scrape_interval: 2s, static_configs: [{{targets: {targets:?}}}]}}]"
    );
    let file = dir.path().join("prometheus.yml");
    std::fs::write(&file, config).unwrap();
    let members = [
        "--discoverers=1",
        "--ingesters=2",
        "--rulers=0",
        "--querier-arg=--query.max-small-series=4",
    ];
    let cluster = start_cluster(dir.path(), &members).await;
    let (_process, of_one_process) = start_all(
        &file,
        &dir.path().join("all"),
        &["--query.max-small-series=4"],
    )
    .await;
    check_strategies(&cluster.api()).await;
    check_strategies(&of_one_process).await;
    check_calls(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_that_ingesters_filter_fires_while_other_shards_are_missing() {
    let dir = tempfile::tempdir().unwrap();
    let targets: Vec<_> = (1..=40).map(|host| format!("127.0.0.{host}:1")).collect();
    let config = format!(
        "global: {{evaluation_interval: 1s}}\nrule_files: [rules.yml]\n\
         scrape_configs: [{{job_name: a, scrape_interval: 2s, static_configs: [{{targets: {targets:?}}}]}}]"
    );
    std::fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let set_rules = |text| std::fs::write(dir.path().join("rules.yml"), text).unwrap();
    set_rules("groups: []");
    let members = [
        "--discoverers=1",
        "--ingesters=2",
        "--replication-factor=1",
        "--querier-arg=--query.max-small-series=0",
        "--querier-arg=--web.enable-lifecycle",
    ];
    let cluster = start_cluster(dir.path(), &members).await;
    let api = cluster.api();
    until("all targets are scraped", async || {
        equal(api.query("up == 0", None).await?.len(), 40)
    })
    .await;

    cluster.local(&["stop", "ingester-1"]).await.unwrap();
    set_rules("groups: [{name: g, rules: [{alert: Down, expr: up == 0}]}]");
    api.post("/-/reload").await.unwrap();
    until("the targets of the other ingester fire", async || {
        let alerts = api.data("/api/v1/alerts").await?;
        equal(alerts["alerts"][0]["state"].as_str(), Some("firing"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_of_settled_data_takes_one_call_to_each_ingester() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("prometheus.yml"), "").unwrap();
    let members = [
        "--discoverers=1",
        "--ingesters=3",
        "--rulers=0",
        "--querier-arg=--web.enable-remote-write-receiver",
        "--querier-arg=--query.max-small-series=0",
        "--querier-arg=--query.hedge-delay=1m",
    ];
    let cluster = start_cluster(dir.path(), &members).await;
    let (api, at) = (cluster.api(), now().floor() - 3.0 * 3600.0);
    // Names with a colon have a group of their own, which shares its instances with other groups.
    let series = [("m", 100), ("m:recorded", 10)].map(|(name, n_pods)| {
        (0..n_pods).map(move |pod| {
            let labels = Labels::from_pairs([("__name__", name), ("instance", &pod.to_string())]);
            (labels, [(at as i64 * 1000, 2.0)])
        })
    });
    let body = write_request(series.into_iter().flatten());
    until("the samples are stored", async || {
        api.write(body.clone()).await?;
        cluster.is_repaired().await
    })
    .await;

    let n_calls = async |method: &str| {
        let metric = format!("pleiades_ingester_calls_total{{method=\"{method}\"}}");
        let mut n_calls = 0;
        for member in cluster.members_of("ingester").unwrap() {
            n_calls += member.api().metric(&metric).await.unwrap_or(0);
        }
        n_calls
    };
    // Returns the calls of `Summarize` and `Read`.
    let ask = async |expr: &str, n_series: usize, sum: f64| {
        let before = (n_calls("Summarize").await, n_calls("Read").await);
        let series = api.query(expr, Some(at)).await.unwrap();
        let values = (series.iter()).map(|one| one.samples[0].1.parse::<f64>().unwrap());
        assert_eq!((series.len(), values.sum()), (n_series, sum), "{expr}");
        let after = (n_calls("Summarize").await, n_calls("Read").await);
        (after.0 - before.0, after.1 - before.1)
    };
    // The first query finds out that all ingesters answer.
    ask("sum(m)", 1, 200.0).await;
    assert_eq!(ask("sum(m)", 1, 200.0).await, (3, 0));
    assert_eq!(ask("m[5m]", 100, 200.0).await, (3, 0));

    let sharing = "sum({__name__=~'m.*'})";
    assert_eq!(ask(sharing, 1, 220.0).await.0, 6);
    assert_eq!(ask(sharing, 1, 220.0).await.0, 3);
}

/// Checks that a small range query takes one round of calls each time, and that a larger one is cached.
async fn check_calls(cluster: &Cluster) {
    let api = cluster.api();
    let n_cached = async || api.metric("pleiades_querier_cached_steps_total").await;
    // Each attempt has a text of its own: the result of one that came before the first sample stays cached.
    let refresh = async |selector: &str| {
        let (now, n_before) = (api.value("vector(time())").await?, n_cached().await?);
        let (start, end) = (now.floor() - 60.0, now.floor());
        let path = format!(
            "/api/v1/query_range?query=sum({selector})*{now}&start={start}&end={end}&step=1"
        );
        for _ in 0..2 {
            api.data(&path).await?;
        }
        anyhow::Ok(n_cached().await? - n_before)
    };
    let n_other_calls = async || {
        let mut n_calls = 0;
        for (id, method) in [
            ("ingester-0", "Changes"),
            ("ingester-0", "Read"),
            ("ingester-1", "Read"),
        ] {
            let metric = format!("pleiades_ingester_calls_total{{method=\"{method}\"}}");
            n_calls += cluster
                .member(id)
                .unwrap()
                .api()
                .metric(&metric)
                .await
                .unwrap_or(0);
        }
        n_calls
    };
    until("a small query takes one round", async || {
        let n_before = n_other_calls().await;
        let n_cached = refresh("up%7Binstance=~%22.*:1%22%7D").await?;
        equal(
            (n_before > 0, n_other_calls().await - n_before, n_cached),
            (true, 0, 0),
        )
    })
    .await;
    until("a large query is cached", async || {
        equal(refresh("up").await? > 0, true)
    })
    .await;
}

async fn check_strategies(api: &Api) {
    until("all targets are scraped", async || {
        equal(api.query("up{job=~'a'}", None).await?.len(), 8)
    })
    .await;
    for (expr, value, lines) in [
        (
            "count(up{job=~'a'})",
            8.0,
            ["\ningesters ", "groups aggregated by one replica"],
        ),
        (
            "sum(up{job=~'a'} + 1e300)",
            8e300,
            ["the strategy one-copy", "the sum may overflow"],
        ),
    ] {
        // The strategy depends on whether the replicas are equal at that moment. The result must not.
        until(expr, async || {
            assert_eq!(api.value(expr).await?, value, "{expr}");
            let output = pleiades(&["query", "explain", api.url(), expr]).await;
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            lines
                .iter()
                .all(|line| text.contains(line))
                .then_some(())
                .context(text)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pushed_series_are_aggregated_by_one_replica_even_if_only_one_has_a_running_digest() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let rules = "groups: [{name: g, rules: [{record: 'copy:known', expr: known}]}]";
    let config = pages.config_with_known_values(8, "2s") + "rule_files: [rules.yml]\n";
    std::fs::write(dir.path().join("rules.yml"), rules).unwrap();
    std::fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(dir.path(), &["--discoverers=1", "--ingesters=2"]).await;
    let api = cluster.api();
    let is_pushed_down = async || {
        cluster.is_repaired().await?;
        equal(api.value("count(copy:known)").await?, 200.0)?;
        let data = api
            .data("/api/v1/query?query=count(copy:known)&explain=true")
            .await?;
        let text = data["explanation"].to_string();
        let ingesters = data["explanation"]["ingesters"].as_array().unwrap();
        let have_answered =
            ingesters.len() == 2 && ingesters.iter().all(|one| one["error"].is_null());
        (have_answered && text.contains("aggregated by one replica"))
            .then_some(())
            .context(text)
    };
    until("both have running digests", is_pushed_down).await;
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    until("one has none", is_pushed_down).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_is_read_where_it_was_scraped_until_that_ingester_fails() {
    const N_TARGETS: u64 = 12;
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let config = pages.config_with_known_values(N_TARGETS as _, "5s");
    std::fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(dir.path(), &["--discoverers=1", "--ingesters=2"]).await;
    let api = cluster.api();
    until("both ingesters have each target", async || {
        cluster.is_repaired().await?;
        equal(
            api.value("count(count_over_time(up[1m]) > 2)").await?,
            N_TARGETS as f64,
        )
    })
    .await;

    let n_read = async |strategy: &str| {
        let path = format!("/api/v1/query?query=up&explain=true&strategy={strategy}");
        let data = api.data(&path).await.unwrap();
        assert_eq!(data["result"].as_array().unwrap().len() as u64, N_TARGETS);
        let ingesters = data["explanation"]["ingesters"].as_array().unwrap().iter();
        ingesters
            .filter_map(|one| one["series"].as_u64())
            .sum::<u64>()
    };
    assert_eq!(n_read("all-replicas").await, 2 * N_TARGETS);
    // A busy machine may have had a few slots scraped by the second replica.
    assert!(n_read("pushdown").await < 3 * N_TARGETS / 2);

    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    assert_eq!(n_read("pushdown").await, N_TARGETS);
}
