//! A cluster that is lost with all its disks answers again from the bucket.
use std::fs;

use harness::{Api, Cluster, equal, until};
use serde_json::Value;

use super::{Site, status, warning};
use crate::support::{Pages, assert_prints, binary, printed};

const HOUR: i64 = 3600;

pub(super) async fn start_cluster(site: &Site, more: &[&str]) -> Cluster {
    let archive = site
        .flags()
        .into_iter()
        .chain(more.iter().map(|flag| (*flag).to_owned()));
    let mut flags = Vec::from_iter(archive.map(|flag| format!("--ingester-arg={flag}")));
    flags.extend(["--discoverers=1", "--ingesters=2", "--rulers=0"].map(str::to_owned));
    flags.push("--querier-arg=--web.enable-admin-api".to_owned());
    let flags = Vec::from_iter(flags.iter().map(String::as_str));
    Cluster::start(site.clock.command(binary()), site.dir.path(), &flags)
        .await
        .unwrap()
}

/// Returns all samples of the hour before `end`, and some results of them.
async fn answers(site: &Site, api: &Api, end: i64) -> anyhow::Result<Vec<Value>> {
    let mut all = Vec::new();
    for query in [
        site.instant("{job=~\".+\"}[30m]", end),
        site.graph("sum by (job) (rate(pages_total[5s]))", end, 1800, 1),
    ] {
        all.push(api.data(&query.path_and_query()).await?);
    }
    Ok(all)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_and_a_laptop_answer_like_the_lost_one_up_to_its_last_pack() {
    let (site, pages) = (Site::at(2 * HOUR - 600).await, Pages::start().await);
    let native = format!(
        "- {{job_name: native, scrape_native_histograms: true, metrics_path: /native, static_configs: [{{targets: ['{}']}}]}}\n",
        pages.address()
    );
    fs::write(site.path("prometheus.yml"), pages.config(4, "1s") + &native).unwrap();
    let cluster = start_cluster(&site, &[]).await;
    until("all targets have samples", async || {
        equal(
            cluster
                .api()
                .value("count(count_over_time(up[1m]) > 8)")
                .await?,
            5.0,
        )
    })
    .await;
    cluster.stop().await.unwrap();

    site.set_clock(2 * HOUR + 600);
    let (cluster, end) = (start_cluster(&site, &[]).await, 2 * HOUR - 300);
    until("both hours are packed", async || {
        cluster.is_repaired().await?;
        let contents = &status(&cluster.api()).await?["contents"];
        anyhow::ensure!(
            contents["samples"].as_u64() > Some(200)
                && contents["holes"] == Value::Array(Vec::new()),
            "{contents}"
        );
        equal(
            contents["until"].as_str().map(|text| &text[10..]),
            Some("T02:00:00Z"),
        )
    })
    .await;
    let expected = answers(&site, &cluster.api(), end).await.unwrap();
    assert!(
        expected
            .iter()
            .all(|one| !one["result"].as_array().unwrap().is_empty())
    );
    cluster.kill().await.unwrap();
    fs::remove_dir_all(site.path("data")).unwrap();

    site.set_clock(2 * HOUR + 1800);
    let (stranger, api) = site.start_all("stranger", &[]).await;
    until("it names the cause", async || {
        equal(
            status(&api).await?["errors"]
                .to_string()
                .contains("belongs to another cluster"),
            true,
        )
    })
    .await;
    until("it scrapes nevertheless", async || {
        let now = (site.midnight + 2 * HOUR + 1860) as f64;
        equal(api.find_value("count(up)", now).await?, Some(5.0))
    })
    .await;
    let history = api.answer(&site.instant("up", end)).await.unwrap();
    assert!(
        warning(&history).contains("add --archive.adopt"),
        "{history}"
    );
    stranger.stop().await.unwrap();
    let (laptop, api) = site.start_all("laptop", &["--archive.read-only"]).await;
    assert_eq!(answers(&site, &api, end).await.unwrap(), expected);
    laptop.stop().await.unwrap();
    assert_eq!(site.objects("meta").len(), 1, "neither has written");

    let cluster = start_cluster(&site, &["--archive.adopt"]).await;
    assert_eq!(answers(&site, &cluster.api(), end).await.unwrap(), expected);
    until("it scrapes", async || {
        equal(
            cluster
                .api()
                .find_value(
                    "count(count_over_time(up[1m]) > 2)",
                    (site.midnight + 2 * HOUR + 1860) as f64,
                )
                .await?,
            Some(5.0),
        )
    })
    .await;
    let across = site.graph("count(up)", 2 * HOUR + 1900, HOUR, 10);
    let has_gap = |answer: &Value| {
        warning(answer).contains("T02:00:00Z until ")
            && warning(answer).contains("lost before they reached the archive")
    };
    assert!(has_gap(&cluster.api().answer(&across).await.unwrap()));
    until("the status shows the gap", async || {
        let contents = &status(&cluster.api()).await?["contents"];
        let from = contents["holes"][0]["from"].as_str();
        equal(from.map(|text| &text[10..]), Some("T02:00:00Z"))
    })
    .await;
    let ingester = format!(
        "--url=http://{}",
        cluster.member("ingester-0").unwrap().http
    );
    let refused = printed(&["archive", "status", &ingester]).await;
    assert_prints(refused, 1, "give the URL of a querier");
    cluster.stop().await.unwrap();

    // The day's pack joins the hours of both clusters, and keeps the gap.
    site.set_clock(28 * HOUR);
    let cluster = start_cluster(&site, &["--archive.adopt"]).await;
    until("the day is packed", async || {
        equal(
            site.objects("receipts")
                .iter()
                .any(|name| name.to_string_lossy().contains("/day_")),
            true,
        )
    })
    .await;
    cluster.stop().await.unwrap();
    let (_laptop, api) = site
        .start_all("another laptop", &["--archive.read-only"])
        .await;
    assert_eq!(answers(&site, &api, end).await.unwrap(), expected);
    let answer = api.answer(&across).await.unwrap();
    let last = answer["data"]["result"][0]["values"]
        .as_array()
        .unwrap()
        .last()
        .unwrap();
    assert!(
        has_gap(&answer) && last[0].as_i64() > Some(site.midnight + 2 * HOUR + 1800),
        "{answer}"
    );
    assert_prints(
        printed(&["archive", "verify", &site.url()]).await,
        0,
        "The archive lacks 65536 shards from ",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hours_for_which_a_wrong_clock_has_written_packs_are_packed_again() {
    let (site, pages) = (Site::at(HOUR + 600).await, Pages::start().await);
    let packed_until = async |api: &Api, time: &str| {
        let has_time = async || {
            let contents = status(api).await?["contents"].clone();
            equal(
                contents["until"].as_str().map(|text| &text[11..16]),
                Some(time),
            )?;
            Ok(contents["samples"].as_u64().unwrap())
        };
        until("the archive ends at this time", has_time).await
    };
    let (process, api) = site.start_all("data", &[]).await;
    packed_until(&api, "01:00").await;
    site.set_clock(4 * HOUR + 600);
    packed_until(&api, "04:00").await;
    process.stop().await.unwrap();

    site.set_clock(HOUR + 900);
    fs::write(site.path("prometheus.yml"), pages.config(1, "1s")).unwrap();
    let (_process, api) = site.start_all("data", &[]).await;
    assert_eq!(packed_until(&api, "01:00").await, 0);
    until("the target has samples", async || {
        equal(api.value("count(count_over_time(up[1m]) > 2)").await?, 1.0)
    })
    .await;
    site.set_clock(2 * HOUR + 600);
    assert!(packed_until(&api, "02:00").await > 0);
}
