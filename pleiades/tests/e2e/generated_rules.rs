//! For generated rule files, a ruler, `test rules`, a backfill, and backtests against Pleiades and Prometheus all agree.
use std::{collections::BTreeSet, fs, path::Path};

use anyhow::Context as _;
use fastrand::Rng;
use harness::{Api, until, write_request};
use model::{Labels, STALE_NAN};
use serde_json::{Value, json};

use crate::support::{assert_prints, now, pleiades, printed, prometheus, start_all};

const N_GROUPS: u64 = 8;
/// The seconds with samples, each with an evaluation.
const N_STEPS: i64 = 20;
/// `IN` stands for the input of a group, and `OWN` for the prefix of its results.
const RECORDED: [(&str, &[&str]); 4] = [
    ("a", &["IN > 2", "IN * 2 > 3", "topk(1, IN)"]),
    ("a", &["IN < 2", "-IN", "IN offset 2s > 3"]),
    (
        "b",
        &[
            "sum_over_time(OWN:a[9s:4s])",
            "max_over_time(OWN:a[3s]) + IN",
            "OWN:a unless IN < 1",
        ],
    ),
    ("c", &["sum(OWN:b)", "count_over_time((OWN:b > 2)[6s:])"]),
];
const ALERTS: [&str; 4] = ["IN > 2", "OWN:a > 1", "OWN:b > 3", "OWN:c > 1"];
const TEMPLATES: [&str; 3] = [
    "{{ $labels.i }}",
    r#"{{ with query "sort_desc(IN)" }}{{ first . | label "i" }}{{ end }}"#,
    r#"{{ range query "bottomk(2, OWN:a)" }}{{ .Labels.i }}{{ end }}"#,
];

/// The start in milliseconds, the seconds and the labels of each firing.
type Firings = BTreeSet<(i64, i64, String)>;

/// One group with its input.
struct Trial {
    name: String,
    rules: Vec<Value>,
    /// The values of three series. No two are equal, so that their order is defined.
    values: [Vec<f64>; 3],
    /// The time of the first sample in milliseconds.
    start: i64,
    /// The number of steps before the first one that took the ruler so long that it missed the next, as on a busy machine.
    n_steps: i64,
}

impl Trial {
    fn draw(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut rules =
            Vec::from(RECORDED.map(
                |(name, all)| json!({"record": format!("OWN:{name}"), "expr": rng.choice(all)}),
            ));
        let [hold, kept] = [rng.u8(..3), rng.u8(..4)].map(|n| format!("{n}s"));
        rules.push(json!({"alert": "IN", "expr": rng.choice(ALERTS), "for": hold, "keep_firing_for": kept, "labels": {"to": rng.choice(TEMPLATES)}}));
        if rng.bool() {
            rng.shuffle(&mut rules);
        }
        rules.push(json!({"record": "OWN_beat", "expr": "vector(time())"}));
        let values = [0.125, 0.25, 0.5].map(|fraction| {
            let runs = std::iter::repeat_with(|| (rng.u8(..6), rng.usize(1..5)));
            let values = runs.flat_map(|(value, n)| {
                vec![
                    if value == 5 {
                        STALE_NAN
                    } else {
                        f64::from(value) + fraction
                    };
                    n
                ]
            });
            values.take(N_STEPS as usize).collect()
        });
        Self {
            name: format!("seed{seed}"),
            rules,
            values,
            start: 0,
            n_steps: 0,
        }
    }

    /// Writes the rule file, whose results have `prefix`, and returns its path.
    fn file(&self, dir: &Path, prefix: &str) -> String {
        let text = json!({"groups": [{"name": self.name, "rules": self.rules}]}).to_string();
        let own = format!("{prefix}_{}", self.name);
        fs::write(
            dir.join(&own),
            text.replace("IN", &self.name).replace("OWN", &own),
        )
        .unwrap();
        dir.join(own).display().to_string()
    }

    fn seconds(&self, step: i64) -> f64 {
        (self.start + 1000 * step) as f64 / 1e3
    }

    async fn push(&self, api: &Api) {
        let series = self.values.iter().zip(["0", "1", "2"]).map(|(values, i)| {
            (
                Labels::from_pairs([("__name__", &*self.name), ("i", i)]),
                (self.start..).step_by(1000).zip(values.clone()),
            )
        });
        api.write(write_request(series)).await.unwrap();
    }

    /// Returns the samples of `selector` at each step, as a unit test expects them.
    async fn course(&self, api: &Api, selector: &str) -> Vec<Value> {
        let mut course = Vec::new();
        for step in 0..self.n_steps {
            let found = api.query(selector, Some(self.seconds(step))).await.unwrap();
            let samples = found.iter().map(|one| json!({"labels": labels(&one.labels).to_string(), "value": one.samples[0].1.parse::<f64>().unwrap()}));
            course.push(json!({"expr": selector, "eval_time": format!("{step}s"), "exp_samples": Value::from_iter(samples)}));
        }
        course
    }

    async fn replay(&self, command: &str, api: &Api, file: &str) -> Value {
        let [since, end] = [
            format!("--since={}s", self.n_steps + 1),
            format!("--end={:.3}", self.seconds(self.n_steps) - 0.001),
        ];
        let output = pleiades(&[command, "--json", "--url", api.url(), &since, &end, file]).await;
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    async fn backtest(&self, api: &Api, file: &str) -> Firings {
        let answer = self.replay("backtest", api, file).await;
        let firing = |one: &Value| {
            (
                millis(one["start"].as_f64().unwrap()),
                one["seconds"].as_f64().unwrap().round() as i64,
                labels(&one["labels"]).to_string(),
            )
        };
        answer["rules"][0]["firings"]
            .as_array()
            .unwrap()
            .iter()
            .map(firing)
            .collect()
    }

    async fn firings(&self, api: &Api) -> Firings {
        let query = format!(
            "ALERTS{{alertname='{}', alertstate='firing'}}[1h]",
            self.name
        );
        let all = api
            .query(&query, Some(self.seconds(self.n_steps - 1)))
            .await
            .unwrap();
        all.iter()
            .flat_map(|series| {
                let own = labels(&series.labels)
                    .filtered(|name| !["__name__", "alertstate"].contains(&name));
                let runs = series.samples.chunk_by(|a, b| millis(b.0 - a.0) == 1000);
                runs.map(move |run| (millis(run[0].0), run.len() as i64, own.to_string()))
            })
            .collect()
    }

    async fn check_unit_test(&self, dir: &Path, file: &str, expected: Vec<Value>) {
        let input = self.values.iter().enumerate().map(|(i, values)| {
            let values = String::from_iter(values.iter().map(|value| format!("{value} ")));
            json!({"series": format!("{}{{i='{i}'}}", self.name), "values": values.replace("NaN", "stale")})
        });
        let test = json!({"start_timestamp": self.seconds(0).to_string(), "input_series": Value::from_iter(input), "promql_expr_test": expected});
        let path = dir.join("test.yml");
        fs::write(
            &path,
            json!({"rule_files": [file], "evaluation_interval": "1s", "tests": [test]}).to_string(),
        )
        .unwrap();
        assert_prints(
            printed(&["test", "rules", path.to_str().unwrap()]).await,
            0,
            "SUCCESS",
        );
    }
}

fn labels(object: &Value) -> Labels {
    object
        .as_object()
        .unwrap()
        .iter()
        .map(|(name, value)| (name, value.as_str().unwrap()))
        .collect()
}

fn millis(seconds: f64) -> i64 {
    (seconds * 1e3).round() as i64
}

#[tokio::test(flavor = "multi_thread")]
async fn all_ways_to_evaluate_rules_agree() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, first_seed) = (
        dir.path(),
        std::env::var("PLEIADES_RULES_SEED").map_or(0, |seed| seed.parse().unwrap()),
    );
    let mut trials = Vec::from_iter((first_seed..first_seed + N_GROUPS).map(Trial::draw));
    let files = Vec::from_iter(trials.iter().map(|trial| trial.file(dir, "live")));
    let config = dir.join("prometheus.yml");
    fs::write(
        &config,
        json!({"global": {"evaluation_interval": "1s"}, "rule_files": files}).to_string(),
    )
    .unwrap();
    let flags = [
        "--web.enable-admin-api",
        "--web.enable-remote-write-receiver",
    ];
    let (_server, api) = start_all(&config, &dir.join("data"), &flags).await;
    let (_peer, peer) = prometheus(&dir.join("peer"), "global: {evaluation_interval: 1s}").await;

    for trial in &mut trials {
        let beat = format!("live_{}_beat", trial.name);
        let slot = until("the group runs", async || api.value(&beat).await).await;
        trial.start = millis(slot + (now() - slot).ceil() + 5.0);
        trial.push(&api).await;
    }
    for trial in &mut trials {
        let (beat, end) = (format!("live_{}_beat", trial.name), trial.seconds(N_STEPS));
        until("the samples have passed", async || {
            (api.value(&beat).await? > end)
                .then_some(())
                .context("not yet")
        })
        .await;
        let beats = api
            .query(&format!("{beat}[1h]"), None)
            .await
            .unwrap()
            .remove(0)
            .samples;
        trial.n_steps = (0..=N_STEPS)
            .take_while(|step| beats.iter().any(|(at, _)| *at == trial.seconds(*step)))
            .count() as i64
            - 1;
    }
    let mut n_firings = 0;
    for (trial, file) in trials
        .iter()
        .zip(&files)
        .filter(|(trial, _)| trial.n_steps > 0)
    {
        let (name, rules) = (&trial.name, fs::read_to_string(file).unwrap());
        let recorded = trial
            .course(&api, &format!("{{__name__=~'live_{name}:.*'}}"))
            .await;
        let alerts = trial
            .course(&api, &format!("ALERTS{{alertname='{name}'}}"))
            .await;
        trial
            .check_unit_test(dir, file, [recorded.clone(), alerts].concat())
            .await;

        // With these names, nothing is stored of the rules.
        let (renamed, firings) = (trial.file(dir, "other"), trial.firings(&api).await);
        assert_eq!(trial.backtest(&api, file).await, firings, "{rules}");
        assert_eq!(trial.backtest(&api, &renamed).await, firings, "{rules}");
        n_firings += firings.len();

        // A group that neither server has loaded gets the same times in both.
        let unloaded = format!("{renamed}.yml");
        fs::write(
            &unloaded,
            fs::read_to_string(&renamed)
                .unwrap()
                .replace(r#""name":""#, r#""name":"new "#),
        )
        .unwrap();
        trial.push(&peer).await;
        assert_eq!(
            trial.backtest(&peer, &unloaded).await,
            trial.backtest(&api, &unloaded).await,
            "{rules}"
        );

        trial.replay("backfill", &api, &renamed).await;
        let filled = trial
            .course(&api, &format!("{{__name__=~'other_{name}:.*'}}"))
            .await;
        for (filled, recorded) in filled.iter().zip(recorded) {
            assert_eq!(
                filled.to_string().replace("other_", "live_"),
                recorded.to_string(),
                "{rules}"
            );
        }
    }
    assert!(n_firings >= 5, "only {n_firings} firings were compared");
    fs::write(
        &files[0],
        format!("groups: [{{name: g, rules: [{{alert: A, expr: 'sed{first_seed}'}}]}}]"),
    )
    .unwrap();
    assert_prints(
        printed(&[
            "check",
            "rules",
            "--lint-fatal",
            "--url",
            peer.url(),
            &files[0],
        ])
        .await,
        3,
        "the closest is \"seed",
    );
}
