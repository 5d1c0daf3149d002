//! Anonymous callers ask without pause while teams are switched on, reloaded and restarted.
use std::{cell::Cell, fs, path::Path, time::Duration};

use futures::future::join_all;
use harness::{Api, Cluster, ServerCommand, TIMEOUT, command, equal, free_address, until};
use http::Method;

use crate::support::{binary, start_cluster};

/// The name of a job, which its series, its target and the configuration have.
const SECRET: &str = "kestrel";
const PATHS: [&str; 3] = [
    "/api/v1/series?match[]=up",
    "/api/v1/targets",
    "/api/v1/status/config",
];
const CLOSED: &str = "admins: [cert:ops.corp.test]";

fn configure(dir: &Path, teams: &str) -> String {
    let job = format!(
        "{{job_name: {SECRET}, scrape_interval: 1s, static_configs: [{{targets: ['{}']}}]}}",
        free_address()
    );
    fs::write(
        dir.join("prometheus.yml"),
        format!("scrape_configs: [{job}]"),
    )
    .unwrap();
    fs::write(dir.join("teams.yml"), teams).unwrap();
    format!("--teams.file={}", dir.join("teams.yml").display())
}

async fn until_open(api: &Api) {
    for path in PATHS {
        until("everybody reads", async || {
            equal(api.send(Method::GET, path).await?.1.contains(SECRET), true)
        })
        .await;
    }
}

async fn until_status(apis: &[Api], path: &str, wanted: u16) {
    for api in apis {
        until("the file is in force", async || {
            equal(api.send(Method::GET, path).await?.0, wanted)
        })
        .await;
    }
}

/// Fails if any of `apis` shows the secret while `steps` run.
async fn assert_closed_during(apis: &[Api], steps: impl Future<Output = ()>) {
    let n_refused = Cell::new(0);
    let ask = async |api: &Api, path: &str| {
        loop {
            let Ok((status, body)) = api.send(Method::GET, path).await else {
                tokio::time::sleep(Duration::from_millis(1)).await;
                continue;
            };
            assert!(
                [401, 503].contains(&status) && !body.contains(SECRET),
                "{path}: {status} {body}"
            );
            n_refused.set(n_refused.get() + 1);
        }
    };
    tokio::select! {
        _ = join_all(apis.iter().flat_map(|api| PATHS.map(|path| ask(api, path)))) => {}
        () = steps => {}
    }
    assert!(n_refused.get() > 0);
}

/// Changes both files, with an empty teams file in between.
async fn reload(dir: &Path, apis: &[Api]) {
    until_status(apis, "/metrics", 401).await;
    configure(dir, "");
    tokio::time::sleep(Duration::from_secs(2)).await;
    configure(dir, &format!("{CLOSED}\nmetrics_readers: [anonymous]"));
    until_status(apis, "/metrics", 200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_process_shows_nothing_at_a_first_start_a_reload_or_a_restart() {
    let (dir, address) = (tempfile::tempdir().unwrap(), free_address());
    let (dir, apis) = (dir.path(), [Api::new(address)]);
    let start = async |flag: Option<String>| {
        let server = ServerCommand::pleiades(
            command(binary()),
            &dir.join("prometheus.yml"),
            &dir.join("data"),
        );
        server
            .listen_on(address)
            .flags(["--config.auto-reload-interval=1s"])
            .flags(flag)
            .start()
            .await
            .unwrap()
            .0
    };
    // Everybody has read: first for lack of teams, and then by a permission that is withdrawn while the server is down.
    for has_teams in [false, true] {
        let server = start(Some(configure(dir, "admins: [anonymous]")).filter(|_| has_teams)).await;
        until_open(&apis[0]).await;
        server.stop().await.unwrap();
        assert_closed_during(&apis, async {
            let server = start(Some(configure(dir, CLOSED))).await;
            assert_eq!(apis[0].send(Method::GET, PATHS[0]).await.unwrap().0, 401);
            reload(dir, &apis).await;
            server.kill().await.unwrap();
            start(Some(configure(dir, CLOSED)))
                .await
                .stop()
                .await
                .unwrap();
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_queriers_of_a_cluster_show_nothing_at_a_first_start_a_reload_or_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, members) = (
        dir.path(),
        [
            "--ingesters=2",
            "--queriers=2",
            "--rulers=0",
            "--discoverer-arg=--config.auto-reload-interval=1s",
        ],
    );
    let flag = format!("--discoverer-arg={}", configure(dir, CLOSED));
    let cluster = start_cluster(dir, &members).await;
    let apis = ["querier-0", "querier-1"].map(|id| cluster.member(id).unwrap().api());
    until_open(&apis[0]).await;
    let address = apis[0].url().trim_start_matches("http://").parse().unwrap();
    cluster.stop().await.unwrap();

    assert_closed_during(&apis, async {
        let cluster = Cluster::start_on(
            address,
            command(binary()),
            dir,
            &[&members[..], &[&flag]].concat(),
        )
        .await
        .unwrap();
        reload(dir, &apis).await;
        // The queriers then start from what the ingesters know.
        let ids = [
            "querier-0",
            "querier-1",
            "discoverer-0",
            "discoverer-1",
            "discoverer-2",
        ];
        for id in ids {
            cluster.local(&["kill", id]).await.unwrap();
        }
        for some in [&ids[..2], &ids[2..]] {
            join_all(some.iter().map(|id| cluster.start_member(id, TIMEOUT)))
                .await
                .into_iter()
                .for_each(Result::unwrap);
        }
        until_status(&apis, PATHS[0], 401).await;
    })
    .await;
}
