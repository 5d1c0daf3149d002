//! Samples leave by remote write, remote read and federation, and a real Prometheus has the same ones afterwards.
use std::fs;

use harness::{Api, TIMEOUT, equal, free_address, until, write_request};
use http::Method;
use model::Labels;
use serde_json::Value;

use crate::support::{Pages, now, prometheus, prometheus_on, start_all, start_cluster};

fn config(pages: &Pages) -> String {
    format!(
        "{}- {{job_name: native, scrape_native_histograms: true, metrics_path: /native, static_configs: [{{targets: ['{}']}}]}}\n",
        pages.config(6, "1s"),
        pages.address()
    )
}

/// Returns a time before which all targets have a few samples, and no more will come.
async fn settled(api: &Api) -> f64 {
    let query = "min(timestamp(up)) and on () count(count_over_time(up[1m]) > 4) == 7";
    until("all targets are scraped", async || api.value(query).await).await - 2.0
}

async fn assert_same(wanted: &Api, got: &Api, time: f64, queries: &[&str]) {
    for query in queries {
        until(query, async || {
            let wanted = wanted.query(query, Some(time)).await?;
            equal(
                (false, got.query(query, Some(time)).await?),
                (wanted.is_empty(), wanted),
            )
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn receivers_get_every_sample_after_their_outage_and_the_loss_of_a_sender() {
    let (dir, pages, address) = (
        tempfile::tempdir().unwrap(),
        Pages::start().await,
        free_address(),
    );
    let file = |name| dir.path().join(name);
    fs::write(file("empty.yml"), "").unwrap();
    let (_second, second) = start_all(
        &file("empty.yml"),
        &file("second"),
        &["--web.enable-remote-write-receiver"],
    )
    .await;
    let queue =
        "queue_config: {batch_send_deadline: 1s, max_backoff: 1s, max_samples_per_send: 50}";
    let more = format!(
        "rule_files: [rules.yml]\nremote_write:\n- {{url: 'http://{address}/api/v1/write', {queue}}}\n\
         - {{url: '{}/api/v1/write', protobuf_message: io.prometheus.write.v2.Request, {queue}}}\n",
        second.url()
    );
    fs::write(
        file("rules.yml"),
        "groups: [{name: g, interval: 1s, rules: [{record: 'a:b', expr: vector(time())}]}]",
    )
    .unwrap();
    let config = pages.config_with_known_values(6, "5s") + &more;
    fs::write(file("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(
        dir.path(),
        &[
            "--discoverers=1",
            "--ingesters=2",
            "--querier-arg=--web.enable-remote-write-receiver",
        ],
    )
    .await;
    let (api, first) = (cluster.api(), Api::new(address));
    let now = until("only one receiver is behind", async || {
        cluster.is_repaired().await?;
        equal(
            api.data("/api/v1/status/remote_write")
                .await?
                .to_string()
                .matches("connection refused")
                .count(),
            1,
        )?;
        second
            .value("a:b and on () count(count_over_time(up[1m]) > 2) == 6")
            .await
    })
    .await;
    // The queues have passed the time of these samples.
    let late = write_request([(
        Labels::from_pairs([("__name__", "late")]),
        [900.0, 5.0].map(|age| (((now - age) * 1e3) as i64, age)),
    )]);
    until("they are stored", async || {
        equal(api.write(late.clone()).await?, 204)
    })
    .await;
    let _first = prometheus_on(address, &file("first"), "").await;
    until("it receives", async || first.value("count(up)").await).await;
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    let time = api.value("floor(vector(time()))").await.unwrap() + 5.0;
    for receiver in [&first, &second] {
        until("the other one sends", async || {
            receiver
                .value(&format!("min(timestamp(up)) > {time}"))
                .await
        })
        .await;
    }
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    for receiver in [&first, &second] {
        assert_same(
            &api,
            receiver,
            time,
            &["count_over_time(up[1h])", "a:b[1h]", "late[1h]"],
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sender_that_stops_and_returns_repeats_nothing() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let (_process, receiver) = prometheus(&dir.path().join("receiver"), "").await;
    let rules = (0..8).map(|i| format!("{{record: 'a:b{i}', expr: vector(time())}}"));
    let rules = format!(
        "groups: [{{name: g, interval: 1s, rules: [{}]}}]",
        rules.collect::<Vec<_>>().join(",")
    );
    fs::write(dir.path().join("rules.yml"), rules).unwrap();
    let config = format!(
        "{}rule_files: [rules.yml]\nremote_write: [{{url: '{}/api/v1/write', queue_config: {{batch_send_deadline: 1s}}}}]",
        pages.config_with_known_values(6, "5s"),
        receiver.url()
    );
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let cluster = start_cluster(dir.path(), &["--discoverers=1", "--ingesters=2"]).await;
    let catch_up = async || {
        let time = now().floor();
        let query = format!("min(timestamp(up)) > {time} and on () min(timestamp(a:b7)) > {time}");
        until("the receiver is current", async || {
            receiver.value(&query).await
        })
        .await;
        time
    };
    until("both have all rows", async || cluster.is_repaired().await).await;
    catch_up().await;
    cluster.local(&["stop", "ingester-0"]).await.unwrap();
    catch_up().await;
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    until("it has all rows", async || cluster.is_repaired().await).await;
    catch_up().await;
    let time = catch_up().await;
    let queries = ["count_over_time(up[1h])", r#"{__name__=~"a:b."}[1h]"#];
    assert_same(&cluster.api(), &receiver, time, &queries).await;
    let (_, metrics) = receiver.send(Method::GET, "/metrics").await.unwrap();
    let answers = |code| {
        format!(r#"prometheus_http_requests_total{{code="{code}",handler="/api/v1/write"}}"#)
    };
    assert!(metrics.contains(&answers(204)) && !metrics.contains(&answers(400)));
}

#[tokio::test(flavor = "multi_thread")]
async fn prometheus_and_pleiades_read_and_federate_from_each_other() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let start = async |name: &str, config: String| {
        let file = dir.path().join(name).with_extension("yml");
        fs::write(&file, config).unwrap();
        start_all(&file, &dir.path().join(name), &[]).await
    };
    let peer = async |name: &str, config: &str| prometheus(&dir.path().join(name), config).await;
    let reads = |from: &Api| {
        format!(
            "remote_read: [{{url: '{}/api/v1/read', read_recent: true}}]\n",
            from.url()
        )
    };
    let federates = |from: &Api, more: &str| {
        format!(
            "scrape_configs: [{{job_name: f, scrape_interval: 1s, honor_labels: true, metrics_path: /federate, {more}\
         params: {{'match[]': [native, level]}}, static_configs: [{{targets: ['{}']}}]}}]",
            from.url().trim_start_matches("http://")
        )
    };
    let (copy_process, copy) = peer("copy", "").await;
    let writes = format!(
        "remote_write: [{{url: '{}/api/v1/write', send_native_histograms: true, queue_config: {{batch_send_deadline: 1s}}}}]",
        copy.url()
    );
    let (_origin, origin) = start("origin", config(&pages) + &writes).await;
    let (their_reader, our_reader) = (
        peer("a", &reads(&origin)).await,
        start("b", reads(&copy)).await,
    );
    let (theirs, ours) = (
        peer("c", &federates(&origin, "")).await,
        start("d", federates(&copy, "scrape_native_histograms: true, ")).await,
    );
    let (_third_process, third) = start("e", reads(&origin)).await;
    let time = settled(&origin).await;
    // The remote read of Debian's Prometheus has no native histograms.
    for other in [&copy, &third] {
        assert_same(&origin, other, time, &["native[1h]"]).await;
    }
    for other in [&copy, &their_reader.1, &our_reader.1] {
        assert_same(
            &origin,
            other,
            time,
            &[r#"{job="pages"}[1h]"#, "sum(count_over_time(up[1h]))"],
        )
        .await;
    }
    for other in [&theirs.1, &ours.1] {
        let time = until("it has federated", async || {
            other.value("timestamp(native) and on () level").await
        })
        .await;
        assert_same(&origin, other, time, &["native"]).await;
    }
    let (_, page) = origin
        .send(Method::GET, "/federate?match[]=up&match[]=up")
        .await
        .unwrap();
    assert!(
        page.starts_with("# TYPE up untyped\nup{instance=") && page.lines().count() == 8,
        "{page}"
    );
    copy_process.kill().await.unwrap();
    let body = our_reader.1.body("/api/v1/query?query=up").await.unwrap();
    let answer: Value = serde_json::from_slice(&body).unwrap();
    assert!(
        answer["warnings"][0]
            .as_str()
            .unwrap()
            .starts_with("remote_read: "),
        "{answer}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_is_ready_accepts_the_first_push() {
    for _ in 0..3 {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("empty.yml");
        fs::write(&config, "").unwrap();
        let (_process, api) = start_all(
            &config,
            &dir.path().join("data"),
            &["--web.enable-remote-write-receiver"],
        )
        .await;
        let labels = Labels::from_pairs([("__name__", "a")]);
        let request = write_request([(labels, [((now() * 1e3) as i64, 1.0)])]);
        assert_eq!(api.write(request).await.unwrap(), 204);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shadow_sends_nothing_unless_it_is_told_to() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let start = async |name: &str, config: String, flags: &[&str]| {
        let file = dir.path().join(name).with_extension("yml");
        fs::write(&file, config).unwrap();
        start_all(&file, &dir.path().join(name), flags).await
    };
    let flags = ["--web.enable-remote-write-receiver"];
    let (_receiver, receiver) = start("receiver", String::new(), &flags).await;
    let config = |name: &str| {
        format!(
            "{}remote_write: [{{url: '{}/api/v1/write', queue_config: {{batch_send_deadline: 1s}}, \
             write_relabel_configs: [{{target_label: sender, replacement: {name}}}]}}]",
            pages.config(1, "1s"),
            receiver.url()
        )
    };
    let _held = start("held", config("held"), &["--shadow"]).await;
    let _told = start(
        "told",
        config("told"),
        &["--shadow", "--shadow.remote-write"],
    )
    .await;
    until("the later one has sent for a while", async || {
        receiver
            .value("count_over_time(up{sender='told'}[1m]) > 4")
            .await
    })
    .await;
    assert_eq!(receiver.value("count(up)").await.unwrap(), 1.0);
}
