//! Scrapes, rules and sending beside slow queries, wrong files and low limits.
use std::{fs, path::Path};

use harness::{Api, Process, ServerCommand, command, equal, free_address, until, write_request};
use model::Labels;
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::{now, start_all, start_cluster};

const PLEIADES: &str = env!("CARGO_BIN_EXE_pleiades");
const RECEIVER: &str = "--web.enable-remote-write-receiver";

/// Starts a process with `config` and a rule that records `expr` as `recorded`.
async fn start(dir: &Path, config: &str, expr: &str, flags: &[&str]) -> (Process, Api) {
    let file = dir.join("prometheus.yml");
    fs::write(&file, format!("rule_files: [rules.yml]\n{config}")).unwrap();
    let rules = json!({"groups": [{"name": "a", "interval": "1s", "rules": [{"record": "recorded", "expr": expr}]}]});
    fs::write(dir.join("rules.yml"), rules.to_string()).unwrap();
    start_all(&file, &dir.join("data"), flags).await
}

async fn push(api: &Api, value: f64) {
    let series = (
        Labels::from_pairs([("__name__", "pushed")]),
        [((now() * 1e3) as i64, value)],
    );
    api.write(write_request([series])).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_run_while_queries_have_all_places() {
    let dir = tempfile::tempdir().unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let remote = json!({"url": format!("http://{}", silent.local_addr().unwrap()), "read_recent": true, "remote_timeout": "1h", "required_matchers": {"job": "old"}});
    let flags = ["--query.max-concurrency=1", "--query.timeout=1h"];
    let (_process, api) = start(
        dir.path(),
        &format!("remote_read: [{remote}]"),
        "count(recorded) or vector(0)",
        &flags,
    )
    .await;
    let evaluated = async {
        let _connection = silent.accept().await.unwrap();
        let mut times = Vec::new();
        until("the rule has been evaluated three more times", async || {
            let rule = &api.data("/api/v1/rules").await?["groups"][0]["rules"][0];
            equal(&rule["health"], &json!("ok"))?;
            times.push(rule["lastEvaluation"].clone());
            times.dedup();
            equal(times.len(), 4)
        })
        .await;
    };
    tokio::select! {
        answer = api.query("up{job='old'}", None) => panic!("the query has left its place: {answer:?}"),
        () = evaluated => {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_and_the_list_of_series_use_remote_read() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (_origin, origin) = start(dirs[0].path(), "", "nothing", &[RECEIVER]).await;
    push(&origin, 7.0).await;
    let config = format!(
        "remote_read: [{{url: '{}/api/v1/read', read_recent: true}}]",
        origin.url()
    );
    // The matchers give `absent` no label, in whichever order they are printed.
    let expr = "sum(pushed) + absent(nothing{a!='x', a='b'})";
    let (_reader, reader) = start(dirs[1].path(), &config, expr, &[]).await;
    until("the rule has a result", async || {
        equal(reader.value("recorded").await?, 8.0)
    })
    .await;
    assert_eq!(
        reader.data("/api/v1/series?match[]=pushed").await.unwrap(),
        json!([{"__name__": "pushed"}])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_that_returns_sends_its_backlog() {
    let dir = tempfile::tempdir().unwrap();
    let (address, file) = (free_address(), dir.path().join("prometheus.yml"));
    let config = format!(
        "remote_write: [{{url: 'http://{address}/api/v1/write', queue_config: {{batch_send_deadline: 1s}}}}]"
    );
    let (process, api) = start(
        dir.path(),
        &config,
        "nothing",
        &[RECEIVER, "--web.enable-lifecycle"],
    )
    .await;
    push(&api, 7.0).await;
    let n_applied = || {
        fs::read_to_string(process.log())
            .unwrap()
            .matches("ingester::scrape::configuration msg=\"configuration applied")
            .count()
    };
    for text in ["", &config] {
        let before = n_applied();
        fs::write(&file, text).unwrap();
        api.post("/-/reload").await.unwrap();
        until("the ingester has the file", async || {
            equal(n_applied(), before + 1)
        })
        .await;
    }
    let empty = dir.path().join("empty.yml");
    fs::write(&empty, "").unwrap();
    let receiver = ServerCommand::pleiades(command(PLEIADES), &empty, &dir.path().join("receiver"));
    let (_receiver, receiver) = receiver
        .listen_on(address)
        .flags([RECEIVER])
        .start()
        .await
        .unwrap();
    until("the sample has arrived", async || {
        equal(receiver.value("pushed").await?, 7.0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_querier_reports_a_failed_reload() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("prometheus.yml");
    fs::write(&file, "").unwrap();
    let flags = [
        "--discoverers=3",
        "--ingesters=2",
        "--queriers=3",
        "--querier-arg=--web.enable-lifecycle",
    ];
    let cluster = start_cluster(dir.path(), &flags).await;
    for (text, fails) in [("scrape_configs: [", true), ("scrape_configs: []", false)] {
        fs::write(&file, text).unwrap();
        assert_eq!(cluster.api().post("/-/reload").await.is_err(), fails);
        for querier in cluster.members_of("querier").unwrap() {
            until("the querier knows", async || {
                let notices = querier
                    .api()
                    .data("/api/v1/notifications")
                    .await?
                    .to_string();
                equal(notices.contains("reload has failed"), fails)
            })
            .await;
        }
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn the_soft_limit_of_open_files_is_raised() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("prometheus.yml");
    fs::write(&file, "").unwrap();
    let mut shell = command("sh");
    shell.args([
        "-c",
        r#"ulimit -Sn 256 && ulimit -Hn 1000 && exec "$0" "$@""#,
        PLEIADES,
    ]);
    let (_process, api) = ServerCommand::pleiades(shell, &file, &dir.path().join("data"))
        .start()
        .await
        .unwrap();
    let page = api.body("/metrics").await.unwrap();
    assert!(
        str::from_utf8(&page)
            .unwrap()
            .contains("\nprocess_max_fds 1000.0\n")
    );
}
