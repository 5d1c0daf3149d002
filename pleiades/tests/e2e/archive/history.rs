//! Weeks of history pass through a small disk, and answer like a disk that has them all.
use std::{fmt::Write as _, fs};

use fastrand::Rng;
use harness::{Api, Process, Query, equal, until};
use http::Method;
use serde_json::Value;

use super::{DAY, Site, recovery::start_cluster, status, until_dropped, warning};
use crate::support::{assert_prints, binary, output, printed};

const NOON: i64 = DAY / 2;
const N_DAYS: i64 = 20;
const QUERIES: [&str; 10] = [
    "level",
    "sum(rate(requests_total[1h]))",
    "max by (instance) (max_over_time(level[6h]))",
    "sum(count_over_time({job=\"old\", __name__=~\"level|brief\"}[3d]) > 0 or vector(0))",
    "increase(requests_total{instance=\"b\"}[2d])",
    "quantile_over_time(0.5, level[1d])",
    "level - level offset 5d",
    "max_over_time(rate(requests_total[30m])[1d:1h])",
    "count(brief)",
    "topk(1, last_over_time(level[2h]))",
];

impl Site {
    /// Writes the history up to noon as OpenMetrics, and returns its file. Values are whole numbers, so that sums do not depend on their order.
    pub(super) fn history(&self) -> String {
        let (mut text, mut rng) = (String::new(), Rng::with_seed(1));
        let times = |step| (self.midnight - N_DAYS * DAY..self.midnight + NOON).step_by(step);
        for (instance, offset) in [("a", 0), ("b", 7)] {
            for at in times(300) {
                writeln!(
                    text,
                    "level{{job=\"old\",instance=\"{instance}\"}} {} {}",
                    rng.u32(..1000),
                    at + offset
                )
                .unwrap();
            }
            for (at, i) in times(150).zip(0..) {
                writeln!(
                    text,
                    "requests_total{{job=\"old\",instance=\"{instance}\"}} {} {}",
                    i % 3001 * 75,
                    at + offset
                )
                .unwrap();
            }
        }
        for at in times(300).filter(|at| at / DAY % 4 == 0) {
            let day = (self.midnight - at + DAY - 1) / DAY;
            writeln!(
                text,
                "brief{{job=\"old\",instance=\"a\",age=\"{day}\"}} 1 {at}"
            )
            .unwrap();
        }
        fs::write(self.path("history.txt"), text + "# EOF\n").unwrap();
        self.path("history.txt").display().to_string()
    }

    /// Returns a server with `flags` whose disk has only the last two days of the history.
    async fn archived(&self, flags: &[&str]) -> (Process, Api) {
        let (process, api) = self
            .start_all(
                "data",
                &[&["--storage.tsdb.retention.time=2d"], flags].concat(),
            )
            .await;
        import(self, &api, &self.history()).await;
        until_dropped(&api, self.midnight - 2 * DAY).await;
        (process, api)
    }

    /// Returns a server without an archive whose disk has the whole history.
    async fn on_disk(&self) -> (Process, Api) {
        let command = self.all("all").flags(["--storage.tsdb.retention.time=1y"]);
        let (process, api) = command.start().await.unwrap();
        import(self, &api, &self.history()).await;
        (process, api)
    }

    /// Returns the date of the day that began `age` days before midnight.
    pub(super) fn date(&self, age: i64) -> String {
        let start = chrono::DateTime::from_timestamp(self.midnight - age * DAY, 0);
        start.unwrap().date_naive().to_string()
    }

    /// Returns the number of samples of `metric` on the day that began `age` days before midnight.
    fn count(&self, metric: &str, age: i64) -> Query {
        self.instant(
            &format!("sum(count_over_time({metric}[23h]))"),
            (1 - age) * DAY - 1800,
        )
    }
}

/// The command gets the clock of `site`, by which it judges the retention.
pub(super) async fn import(site: &Site, api: &Api, file: &str) {
    let ended = output(
        site.clock.command(binary()),
        &["import", "--url", api.url(), file],
    )
    .await;
    let output = String::from_utf8([ended.stderr, ended.stdout].concat()).unwrap();
    assert!(
        ended.status.success() && output.contains("Imported") && !output.contains("retention"),
        "{output}"
    );
}

fn value(answer: &Value) -> &str {
    answer["data"]["result"][0]["value"][1]
        .as_str()
        .unwrap_or_default()
}

/// Rounds the values of `answer` to twelve digits, since summaries add up in another order.
pub(super) fn rounded(answer: &Value) -> Value {
    match answer {
        Value::String(text) => text
            .parse::<f64>()
            .map_or(answer.clone(), |number| format!("{number:.11e}").into()),
        Value::Array(all) => all.iter().map(rounded).collect(),
        Value::Object(all) => Value::Object(
            all.iter()
                .map(|(key, one)| (key.clone(), rounded(one)))
                .collect(),
        ),
        _ => answer.clone(),
    }
}

/// Compares random queries over the archive, over the disk, and across their border.
pub(super) async fn assert_same_answers(site: &Site, wanted: &Api, got: &Api, n_queries: usize) {
    let mut rng = Rng::with_seed(n_queries as u64);
    for text in QUERIES.into_iter().cycle().take(n_queries) {
        let end = NOON
            - rng
                .i64(..N_DAYS * DAY)
                .rem_euclid(rng.choice([4, N_DAYS]).unwrap() * DAY);
        let length = rng.choice([3600, DAY, 5 * DAY, 25 * DAY]).unwrap();
        let query = match rng.u8(..4) {
            0 => site.instant(text, end),
            _ => site.graph(text, end, length, length / rng.i64(3..60)),
        };
        let (wanted, got) = (
            wanted.answer(&query).await.unwrap(),
            got.answer(&query).await.unwrap(),
        );
        assert_eq!(wanted["status"], "success", "{wanted}");
        assert_eq!(rounded(&got), rounded(&wanted), "{query:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_from_the_archive_equal_those_from_a_disk() {
    let site = Site::at(NOON).await;
    let (_process, api) = site.archived(&[]).await;
    let (_other, all) = site.on_disk().await;
    assert_same_answers(&site, &all, &api, 120).await;

    let graph = site.graph("sum(max_over_time(level[1d]))", 0, N_DAYS * DAY, DAY);
    let explained = api
        .data(&(graph.path_and_query() + "&explain=true"))
        .await
        .unwrap();
    let explanation = &explained["explanation"];
    assert!(
        explanation["archive"]["packs"].as_i64() >= Some(N_DAYS - 2),
        "{explanation}"
    );
    assert!(
        explanation["ingesters"][0]["summarizedSamples"].as_i64() > Some(5000),
        "{explanation}"
    );
    assert_eq!(explanation["parts"][0]["pushedDown"], true);

    // A disk also lists the series of a day that begins or ends just outside the range.
    let range = format!(
        "start={}&end={}",
        site.midnight - 15 * DAY + NOON,
        site.midnight - 6 * DAY + NOON
    );
    for list in [
        "labels?",
        "label/age/values?",
        "label/__name__/values?",
        "series?match[]=brief&",
    ] {
        let path = format!("/api/v1/{list}{range}");
        assert_eq!(
            api.data(&path).await.unwrap(),
            all.data(&path).await.unwrap(),
            "{path}"
        );
    }
    let blocks = site.path("blocks").display().to_string();
    let exported = async |api: &Api| {
        let _ = fs::remove_dir_all(&blocks);
        let (code, output) = printed(&[
            "export",
            "--url",
            api.url(),
            &format!("--end={}", site.midnight),
            &blocks,
        ])
        .await;
        (code, output.split(" samples").next().unwrap().to_owned())
    };
    assert_eq!(exported(&api).await, exported(&all).await);

    // A second import adds to days that only the archive has.
    let late = site.path("late.txt");
    fs::write(
        &late,
        format!(
            "level{{job=\"old\",instance=\"c\"}} 5 {}\n# EOF\n",
            site.midnight - 10 * DAY + NOON
        ),
    )
    .unwrap();
    import(&site, &api, late.to_str().unwrap()).await;
    for _ in 0..2 {
        assert_eq!(
            value(&api.answer(&site.count("level", 10)).await.unwrap()),
            "553"
        );
        until_dropped(&api, site.midnight - 2 * DAY).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_divides_days_into_packs_and_answers_like_a_disk() {
    let site = Site::at(NOON).await;
    let cluster = start_cluster(&site, &["--storage.tsdb.retention.time=2d"]).await;
    until("the archive has an owner", async || {
        equal(site.objects("packs").is_empty(), false)
    })
    .await;
    // A day takes gigabytes to be divided, or a pack of a partition. An empty one that is gone will do.
    let receipt = r#"{"bytes": 1, "checksum": "0", "samples": 0, "inputs": [], "disks": {},
        "deletion": {"owner": 1, "number": 0}, "expired": [], "holes": null}"#;
    for (age, shards) in [
        (1, "8000-ffff"),
        (3, "c000-ffff"),
        (4, "8000-ffff"),
        (9, "e000-ffff"),
    ] {
        let folder = site.path(&format!("bucket/receipts/{}", site.date(age)));
        fs::create_dir_all(&folder).unwrap();
        fs::write(
            folder.join(format!("day_{shards}_0000000000000001")),
            receipt,
        )
        .unwrap();
    }
    import(&site, &cluster.api(), &site.history()).await;
    until_dropped(&cluster.api(), site.midnight - 2 * DAY).await;
    assert!(site.objects(&format!("packs/{}", site.date(9))).len() >= 8);
    let (_other, all) = site.on_disk().await;
    assert_same_answers(&site, &all, &cluster.api(), 40).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_or_missing_pack_gives_a_warning_and_is_written_again_if_the_disk_has_its_day() {
    let site = Site::at(NOON).await;
    let (_process, api) = site.archived(&[]).await;
    assert_prints(
        printed(&["archive", "verify", &site.url()]).await,
        0,
        "packs are intact",
    );
    let of_day = |age: i64| {
        let date = site.date(age);
        (site.objects(&format!("packs/{date}")), date)
    };
    for pack in [of_day(1).0, of_day(10).0].concat() {
        fs::remove_file(pack).unwrap();
    }
    for pack in of_day(15).0 {
        let mut bytes = fs::read(&pack).unwrap();
        let n_damaged = bytes.len() / 2;
        bytes[..n_damaged].fill(7);
        fs::write(pack, bytes).unwrap();
    }
    for (age, cause) in [(10, "does not exist"), (15, "is damaged")] {
        let answer = api.answer(&site.count("level", age)).await.unwrap();
        let text = warning(&answer);
        assert!(
            text.contains(&format!("since {}T", of_day(age).1)) && text.contains(cause),
            "{text}"
        );
    }
    assert_eq!(
        api.query(
            &site.count("level", 12).text,
            Some(site.count("level", 12).end)
        )
        .await
        .unwrap()
        .len(),
        1
    );
    until("only the dropped day is absent", async || {
        let absent = status(&api).await?["contents"]["absentPacks"].to_string();
        equal(
            (
                absent.contains(&of_day(10).1),
                absent.contains(&of_day(1).1),
                of_day(1).0.is_empty(),
            ),
            (true, false, false),
        )
    })
    .await;
    assert_prints(
        printed(&["archive", "status", "--url", api.url()]).await,
        1,
        &format!("hole      {}T00:00:00Z", of_day(10).1),
    );
    assert_prints(
        printed(&["archive", "verify", &site.url()]).await,
        1,
        "2 of ",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn deletions_and_retention_reach_the_archive_and_replaced_packs_go() {
    let site = Site::at(NOON).await;
    let file = site.path("retention.yml");
    fs::write(&file, "default: 10d\nrules:\n- {match: level, keep: 2w}\n").unwrap();
    let (_process, api) = site
        .archived(&[&format!("--archive.retention-file={}", file.display())])
        .await;
    let count = async |metric, age| {
        let answer = api.answer(&site.count(metric, age)).await?;
        anyhow::ensure!(answer["warnings"].is_null(), "{answer}");
        Ok(value(&answer).to_owned())
    };
    let n_samples =
        async || anyhow::Ok(status(&api).await?["contents"]["samples"].as_i64().unwrap());
    let before = n_samples().await.unwrap();
    let range = format!(
        "start={}&end={}",
        site.midnight - 6 * DAY,
        site.midnight - 5 * DAY - 1
    );
    let delete =
        format!("/api/v1/admin/tsdb/delete_series?match[]=level%7Binstance=%22a%22%7D&{range}");
    assert_eq!(api.send(Method::POST, &delete).await.unwrap().0, 204);
    assert_eq!(
        (
            count("level", 6).await.unwrap(),
            count("level", 7).await.unwrap()
        ),
        ("276".to_owned(), "552".to_owned())
    );
    until("the pack is written without the samples", async || {
        equal(n_samples().await?, before - 288)
    })
    .await;
    assert_eq!(count("level", 6).await.unwrap(), "276");

    assert_prints(
        printed(&["archive", "status", "--url", api.url()]).await,
        0,
        "removal   level (keep 2w) from ",
    );
    assert_eq!(count("requests_total", 19).await.unwrap(), "1104");
    site.age("meta", 4);
    until("retention has removed all", async || {
        equal(
            status(&api).await?["contents"]["removals"].clone(),
            Value::Array(Vec::new()),
        )
    })
    .await;
    for (metric, age, expected) in [
        ("requests_total", 9, "1104"),
        ("requests_total", 13, ""),
        ("level", 13, "552"),
        ("level", 19, ""),
    ] {
        assert_eq!(
            count(metric, age).await.unwrap(),
            expected,
            "{metric} {age}"
        );
    }

    let n_current = status(&api).await.unwrap()["contents"]["packs"]
        .as_u64()
        .unwrap() as usize;
    assert!(site.objects("packs").len() > n_current);
    fs::write(&file, "default: 1 week").unwrap();
    until("the typo is reported", async || {
        let (code, output) = printed(&["archive", "status", "--url", api.url()]).await;
        equal(
            (code, output.contains("retention.yml: default: ")),
            (1, true),
        )
    })
    .await;
    site.age("packs", 2);
    site.age("receipts", 2);
    fs::write(
        site.path("bucket/meta/README"),
        "This object shows the time.",
    )
    .unwrap();
    until("only the current packs are left", async || {
        equal(
            ["packs", "receipts"].map(|folder| site.objects(folder).len()),
            [n_current; 2],
        )
    })
    .await;
    assert_eq!(count("level", 13).await.unwrap(), "552");
}
