//! A cluster with a real S3 server, SeaweedFS, which is away for a while.
use std::{fs, net::SocketAddr};

use harness::{Api, Cluster, Process, command, equal, free_address, until};
use http::Method;
use rustix::process::Signal;
use tokio::process::Command;

use super::{
    DAY, Site,
    history::{assert_same_answers, import},
    status, until_dropped, warning,
};
use crate::support::{binary, now, output};

const IDENTITIES: &str = r#"{"identities": [
  {"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": "secret"}], "actions": ["Read", "List", "Write"]},
  {"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "secret"}], "actions": ["Read", "List"]}
]}"#;

/// Starts a server with the bucket `history`, and returns its address.
async fn seaweed(site: &Site) -> (Process, SocketAddr) {
    let (dir, first) = (site.path("weed"), free_address());
    let ports: [u16; 8] = std::array::from_fn(|_| free_address().port());
    fs::create_dir(&dir).unwrap();
    fs::write(dir.join("identities.json"), IDENTITIES).unwrap();
    let names = ["master", "volume", "filer", "s3"]
        .into_iter()
        .flat_map(|role| [format!("{role}.port"), format!("{role}.port.grpc")]);
    let mut weed = command(testdata::program("weed"));
    weed.current_dir(&dir)
        .args([
            "server",
            "-dir=.",
            "-filer",
            "-s3",
            "-s3.config=identities.json",
            "-s3.port.iceberg=0",
            "-master.telemetry=false",
        ])
        .args([
            "-filer.localSocket=f.sock",
            "-s3.localSocket=s.sock",
            "-master.volumeSizeLimitMB=64",
            "-volume.max=30",
        ])
        .args(["ip", "ip.bind"].map(|flag| format!("-{flag}={}", first.ip())))
        .args(
            names
                .zip(ports)
                .map(|(name, port)| format!("-{name}={port}")),
        );
    let process = Process::start(&mut weed, &dir.join("log")).unwrap();
    let [filer, s3] = [4, 6].map(|index| SocketAddr::new(first.ip(), ports[index]));
    until("the bucket exists", async || {
        Api::new(s3).send(Method::GET, "/").await?;
        let (status, text) = Api::new(filer)
            .send(Method::POST, "/buckets/history/")
            .await?;
        anyhow::ensure!(
            status < 300 || text.contains("already exists"),
            "{status} {text}"
        );
        Ok(())
    })
    .await;
    (process, s3)
}

/// Returns the binary with static keys, without which it would ask the metadata address of a cloud.
pub(super) fn pleiades(s3: SocketAddr, key: &str) -> Command {
    let mut command = command(binary());
    command
        .env("AWS_ENDPOINT", format!("http://{s3}"))
        .env("AWS_REGION", "us-east-1");
    command
        .env("AWS_ACCESS_KEY_ID", key)
        .env("AWS_SECRET_ACCESS_KEY", "secret");
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_keeps_its_history_in_s3_and_names_what_is_wrong() {
    let mut site = Site::at(0).await;
    // Signatures need the real clock, by which the history must have ended. The layout of volumes repeats every 16 days.
    site.clock.set_offset(0).unwrap();
    site.midnight += (now() as i64 - 2 * DAY - site.midnight).div_euclid(16 * DAY) * 16 * DAY;
    let (server, s3) = seaweed(&site).await;
    for (key, url, advice) in [
        ("reader", "s3://history/a", "cannot write meta/"),
        ("nobody", "s3://history/a", "check the credentials"),
        ("writer", "s4://history/a", "name a bucket as s3://"),
    ] {
        let all = harness::ServerCommand::pleiades(
            pleiades(s3, key),
            &site.path("prometheus.yml"),
            &site.path(key),
        );
        let (process, api) = all
            .flags([format!("--archive.url={url}")])
            .start()
            .await
            .unwrap();
        until(advice, async || {
            let errors = status(&api).await?["errors"].to_string();
            anyhow::ensure!(errors.contains(advice), "{errors}");
            Ok(())
        })
        .await;
        process.stop().await.unwrap();
    }

    let flags = [
        "--discoverers=1",
        "--ingesters=3",
        "--rulers=0",
        "--querier-arg=--web.enable-admin-api",
        "--querier-arg=--query.cache-size=0",
        "--ingester-arg=--archive.url=s3://history/a",
        "--ingester-arg=--archive.sync-interval=500ms",
        "--ingester-arg=--storage.tsdb.retention.time=2d",
    ];
    let cluster = Cluster::start(pleiades(s3, "writer"), site.dir.path(), &flags)
        .await
        .unwrap();
    let api = cluster.api();
    import(&site, &api, &site.history()).await;
    until_dropped(&api, site.midnight - 2 * DAY).await;
    let all = harness::ServerCommand::pleiades(
        command(binary()),
        &site.path("prometheus.yml"),
        &site.path("all"),
    );
    let (_other, all) = all
        .flags(["--web.enable-admin-api", "--storage.tsdb.retention.time=1y"])
        .start()
        .await
        .unwrap();
    import(&site, &all, &site.history()).await;
    assert_same_answers(&site, &all, &api, 30).await;
    assert!(
        output(
            pleiades(s3, "reader"),
            &["archive", "verify", "s3://history/a"]
        )
        .await
        .status
        .success()
    );
    cluster.local(&["kill", "ingester-1"]).await.unwrap();
    assert_same_answers(&site, &all, &api, 20).await;

    server.signal(Signal::KILL);
    until("the bucket is missed", async || {
        equal(
            status(&api).await?["errors"].as_array().map(Vec::len) >= Some(2),
            true,
        )
    })
    .await;
    let answer = api
        .answer(&site.graph("level", 0, 10 * DAY, 3600))
        .await
        .unwrap();
    // The query reads these days in two pieces of up to 16 days, and must warn only once.
    assert!(
        warning(&answer).contains("the archive cannot be read"),
        "{answer}"
    );
    let recent = site.graph("sum(level)", DAY / 2, DAY, 600);
    assert_eq!(
        api.answer(&recent).await.unwrap(),
        all.answer(&recent).await.unwrap()
    );
}
