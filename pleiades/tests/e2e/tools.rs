//! `pleiades tsdb` and snapshots: import, list, dump, compact, verify, analyze and restore.
use std::{fs, path::Path, process::Output};

use harness::{Api, Process, command, equal, until};
use http::Method;

use crate::support::{binary, now, pleiades, start_all};

const DAY: i64 = 86_400;

/// Runs `pleiades tsdb`. Returns whether it succeeded, and its output.
async fn tsdb(args: &[&str]) -> (bool, String) {
    let args: Vec<&str> = ["tsdb"].iter().chain(args).copied().collect();
    let Output {
        status,
        stdout,
        stderr,
    } = pleiades(&args).await;
    let text = [stdout, stderr].concat();
    (
        status.success(),
        String::from_utf8_lossy(&text).into_owned(),
    )
}

/// Starts `pleiades all` with its data in `data` and no configuration.
async fn all(dir: &Path, data: &Path) -> (Process, Api) {
    let config = dir.join("prometheus.yml");
    fs::write(&config, "").unwrap();
    start_all(&config, data, &["--web.enable-admin-api"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn imported_samples_are_listed_dumped_queried_and_restored_from_a_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let (data, file) = (dir.path().join("data"), dir.path().join("history.om"));
    // Ten series with 200 samples each three days ago, and one sample yesterday.
    let base = (now() as i64 / DAY - 3) * DAY;
    let mut text = "# TYPE a counter\n".to_owned();
    for series in 0..10 {
        for i in 0..200 {
            text.push_str(&format!(
                "a_total{{n=\"{series}\"}} {i} {}\n",
                base + 15 * i
            ));
        }
    }
    let yesterday = base + 2 * DAY + 7;
    text.push_str(&format!("# TYPE b gauge\nb 0.5 {yesterday}\n# EOF\n"));
    fs::write(&file, &text).unwrap();
    let store = data.join("ingester");
    let (store, file) = (store.display().to_string(), file.display().to_string());
    let import = ["create-blocks-from", "openmetrics", &file, &store];
    let (imported, listed) = tsdb(&import).await;
    assert!(imported, "{listed}");
    let cells: Vec<Vec<&str>> = listed
        .lines()
        .map(|line| line.split_whitespace().collect())
        .collect();
    assert_eq!(cells.len(), 3, "{listed}");
    let old = [base * 1000, (base + 15 * 199) * 1000].map(|millis| millis.to_string());
    assert_eq!(
        cells[1][1..5],
        [&*old[0], &old[1], "49m45s", "2000"],
        "{listed}"
    );
    assert_eq!(
        (cells[1][6], cells[2][4], cells[2][6]),
        ("10", "1", "1"),
        "{listed}"
    );

    let whole = data.display().to_string();
    // The size is not compared: it changes when RocksDB writes its log into tables.
    let (_, again) = tsdb(&["list", &whole]).await;
    for (line, previous) in again.lines().zip(&cells) {
        let cells: Vec<&str> = line.split_whitespace().collect();
        assert_eq!(cells[..7], previous[..7], "{again}");
    }
    let (_, dumped) = tsdb(&["dump", &whole]).await;
    assert_eq!(dumped.lines().count(), 2001);
    let line = format!(
        "{{__name__=\"a_total\", n=\"3\"}} 17 {}",
        (base + 15 * 17) * 1000
    );
    assert!(dumped.lines().any(|dumped| dumped == line), "{line}");
    let (_, dumped) = tsdb(&["dump", "--match=b", "--match={__name__=\"b\"}", &whole]).await;
    assert_eq!(
        dumped,
        format!("{{__name__=\"b\"}} 0.5 {}\n", yesterday * 1000)
    );
    let (compacted, output) = tsdb(&["compact", &whole]).await;
    assert!(compacted && output.starts_with("flushed "), "{output}");
    let (_, dumped) = tsdb(&["dump", &whole]).await;
    assert_eq!(dumped.lines().count(), 2001);
    let (verified, output) = tsdb(&["verify", "--data-dir", &whole]).await;
    assert!(verified, "{output}");
    let (_, analysed) = tsdb(&["analyze", &whole, cells[1][0]]).await;
    for line in [
        "Total Series: 10",
        "Label names: 2",
        "10 __name__=a_total",
        "10 a_total",
    ] {
        assert!(
            analysed.lines().any(|printed| printed == line),
            "{line}: {analysed}"
        );
    }
    let (succeeded, output) =
        tsdb(&["list", &dir.path().join("nothing").display().to_string()]).await;
    assert!(
        !succeeded && output.contains("not the data directory of an ingester"),
        "{output}"
    );

    let (process, api) = all(dir.path(), &data).await;
    let (succeeded, output) = tsdb(&["list", &whole]).await;
    assert!(
        !succeeded && output.contains("another process has it open"),
        "{output}"
    );
    let check = async |api: &Api| {
        let at = Some((base + 15 * 199) as f64);
        for (query, wanted) in [
            ("sum(a_total)", "1990"),
            ("sum(count_over_time(a_total[1h]))", "2000"),
        ] {
            let answer = api.query(query, at).await?;
            let value = answer.first().map(|series| series.samples[0].1.as_str());
            equal(value, Some(wanted))?;
        }
        Ok(())
    };
    until("the imported samples can be queried", async || {
        check(&api).await
    })
    .await;
    let (status, body) = api
        .send(Method::POST, "/api/v1/admin/tsdb/snapshot")
        .await
        .unwrap();
    assert_eq!(status, 200, "{body}");
    let answer: serde_json::Value = serde_json::from_str(&body).unwrap();
    let name = answer["data"]["name"].as_str().unwrap();
    process.stop().await.unwrap();

    let snapshot = data.join("snapshots").join(name);
    let (process, api) = all(dir.path(), &snapshot).await;
    until("the samples of the snapshot can be queried", async || {
        check(&api).await
    })
    .await;
    process.stop().await.unwrap();
}

#[tokio::test]
async fn the_allocator_has_its_settings() {
    let mut command = command(binary());
    command
        .arg("version")
        .env("MALLOC_CONF", "confirm_conf:true");
    let printed = String::from_utf8(command.output().await.unwrap().stderr).unwrap();
    assert!(
        printed.contains("Set conf value: dirty_decay_ms:500"),
        "{printed}"
    );
}

#[tokio::test]
async fn analyze_takes_the_last_day_with_samples() {
    let dir = tempfile::tempdir().unwrap();
    let [file, store] =
        ["history.om", "data"].map(|name| dir.path().join(name).display().to_string());
    // This is the first of 16 days that are sealed together.
    fs::write(&file, format!("a 1 {}\n# EOF\n", 20_000 * DAY)).unwrap();
    assert!(
        tsdb(&["create-blocks-from", "openmetrics", &file, &store])
            .await
            .0
    );
    let (_, analyzed) = tsdb(&["analyze", &store]).await;
    assert!(analyzed.starts_with("Block ID: 2024-10-04\n"), "{analyzed}");
}
