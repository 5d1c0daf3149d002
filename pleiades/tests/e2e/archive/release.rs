//! The archives that earlier releases have written answer as they did.
use std::fs;

use harness::{command, equal, run, until};
use http::Method;
use serde_json::{Map, Value};

use super::{
    DAY, Site,
    history::{QUERIES, rounded},
    status,
};
use crate::support::{assert_prints, printed, turn, unpack};

const NAME: &str = "archive.tar.xz";

/// Writes the bucket of a history with a deletion and a retention, and some of its answers.
async fn record(release: &str) {
    let mut site = Site::at(0).await;
    site.midnight -= 2 * DAY;
    let retention = site.path("retention.yml");
    fs::write(&retention, "rules: [{match: requests_total, keep: 20d}]").unwrap();
    let flag = format!("--archive.retention-file={}", retention.display());
    let (process, api) = site.archived(&[&flag]).await;
    let (start, end) = (site.midnight - 6 * DAY, site.midnight - 5 * DAY - 3600);
    let delete = format!("/api/v1/admin/tsdb/delete_series?match[]=level&start={start}&end={end}");
    assert_eq!(api.send(Method::POST, &delete).await.unwrap().0, 204);
    site.age("meta", 4);
    let first = site.graph("requests_total", -19 * DAY - 3600, DAY, 3600);
    until("retention has removed all", async || {
        equal(
            &api.answer(&first).await?["data"]["result"],
            &Value::Array(Vec::new()),
        )?;
        equal(
            &status(&api).await?["contents"]["removals"],
            &Value::Array(Vec::new()),
        )
    })
    .await;
    let mut answers = Map::new();
    for text in QUERIES {
        let path = site.graph(text, 0, 20 * DAY, DAY / 2).path_and_query();
        answers.insert(path.clone(), api.data(&path).await.unwrap());
    }
    process.stop().await.unwrap();
    fs::write(
        site.path("expected.json"),
        Value::Object(answers).to_string(),
    )
    .unwrap();
    let mut tar = command("tar");
    tar.current_dir(site.dir.path()).arg("-caf");
    tar.arg(testdata::own("release").join(release).join(NAME));
    run(tar.args(["bucket", "expected.json"])).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn released_archives_are_intact_and_give_the_same_answers() {
    let _turn = turn().await;
    if let Some(release) = testdata::recorded_release() {
        record(&release).await;
    }
    for release in testdata::releases_with(NAME) {
        let (site, dir) = (Site::at(0).await, unpack(&release.join(NAME)).await);
        fs::rename(dir.path().join("bucket"), site.path("bucket")).unwrap();
        assert_prints(
            printed(&["archive", "verify", &site.url()]).await,
            0,
            "packs are intact",
        );
        let (_process, api) = site.start_all("data", &["--archive.read-only"]).await;
        let expected = fs::read(dir.path().join("expected.json")).unwrap();
        for (path, data) in serde_json::from_slice::<Map<String, Value>>(&expected).unwrap() {
            let answer = api.get(&path).await.unwrap();
            assert_eq!(answer["warnings"], Value::Null, "{path}");
            assert_eq!(rounded(&answer["data"]), rounded(&data), "{path}");
        }
    }
}
