//! The requests of Grafana's Prometheus data source, with the parts of the answers that it relies on.
//!
//! Source: `pkg/promlib` and `packages/grafana-prometheus` in Grafana.
use std::fs;

use bytes::Bytes;
use harness::{Api, equal, until};
use http::Method;
use serde_json::{Value, json};

use crate::support::{Pages, now, start_all};

/// Sends a request with its parameters where Grafana puts them, and returns the answer.
async fn call(api: &Api, method: &Method, path: &str, parameters: &[(&str, &str)]) -> (u16, Value) {
    let mut form = url::form_urlencoded::Serializer::new(String::new());
    form.extend_pairs(parameters);
    let (path, form) = (format!("/api/v1/{path}"), form.finish());
    let sent = if *method == Method::POST {
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        api.exchange(Method::POST, &path, &headers, form.into())
            .await
    } else {
        api.exchange(Method::GET, &format!("{path}?{form}"), &[], Bytes::new())
            .await
    };
    let (status, body) = sent.unwrap();
    let json =
        serde_json::from_slice(&body).unwrap_or_else(|_| panic!("{status} {path}: {body:?}"));
    (status, json)
}

/// Returns the `data` of a successful answer.
async fn data(api: &Api, method: &Method, path: &str, parameters: &[(&str, &str)]) -> Value {
    let (status, mut answer) = call(api, method, path, parameters).await;
    assert_eq!(status, 200, "{path}: {answer}");
    assert_eq!(answer["status"], "success", "{path}");
    answer["data"].take()
}

fn has(list: &Value, item: &str) -> bool {
    list.as_array().unwrap().contains(&item.into())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_request_of_grafana_is_answered() {
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::start().await;
    let rules = "groups:\n- name: of pages\n  interval: 1s\n  rules:\n  \
                 - {record: 'job:level:sum', expr: 'sum by (job) (level)'}\n  \
                 - {alert: High, expr: 'level{of=\"number\"} > 1', labels: {severity: page}}\n\
                 - {name: other, rules: [{record: one, expr: 'vector(1)'}]}\n";
    fs::write(dir.path().join("pages.rules"), rules).unwrap();
    let config = dir.path().join("prometheus.yml");
    let text = format!("{}rule_files: [pages.rules]\n", pages.config(3, "1s"));
    fs::write(&config, text).unwrap();
    let (_process, api) = start_all(&config, &dir.path().join("data"), &[]).await;
    until("an alert fires", async || {
        let alerts = api.data("/api/v1/alerts").await?;
        equal(&alerts["alerts"][0]["state"], &json!("firing"))
    })
    .await;
    until("all targets are scraped and all rules record", async || {
        let n_series = api.value("count({__name__=~'level|job:level:sum|one'})");
        equal(n_series.await?, 8.0)
    })
    .await;

    let (start, end) = (format!("{:.3}", now() - 10.0), format!("{:.3}", now()));
    let (first, last) = (
        format!("{:.0}", now() - 3600.0),
        format!("{:.0}", now() + 1.0),
    );
    let range = [("start", &*first), ("end", &*last)];
    for method in [Method::POST, Method::GET] {
        let ask =
            async |path, parameters: &[(&str, &str)]| data(&api, &method, path, parameters).await;
        // "Save & test" asks about the first seconds of 1970.
        let health = ask("query", &[("query", "1+1"), ("time", "4")]).await;
        assert_eq!(health, json!({"resultType": "scalar", "result": [4, "2"]}));
        // Panels and annotations. Unknown parameters are ignored.
        let panel = [
            ("query", "level"),
            ("start", &start),
            ("end", &end),
            ("step", "1"),
            ("custom", "x"),
        ];
        let panel = ask("query_range", &panel).await;
        assert_eq!(panel["resultType"], "matrix");
        assert!(panel["result"][0]["values"][0][1].is_string(), "{panel}");
        // Tables, Grafana's own alerts, and the variable query_result().
        let table = ask(
            "query",
            &[("query", "level"), ("time", &end), ("timeout", "30")],
        )
        .await;
        assert_eq!(table["resultType"], "vector");
        let text = ask("query", &[("query", "'a'"), ("time", "4")]).await;
        assert_eq!(text, json!({"resultType": "string", "result": [4, "a"]}));
        let raw = ask("query", &[("query", "level[1m]")]).await;
        assert_eq!(raw["resultType"], "matrix");
        // The probe at the start has milliseconds.
        let millis = format!("{}000", first);
        let probe = [("query", "test"), ("start", &*millis), ("end", &*millis)];
        assert_eq!(ask("query_exemplars", &probe).await, json!([]));
        assert_eq!(
            ask(
                "query_exemplars",
                &[&[("query", "level")][..], &range].concat()
            )
            .await,
            json!([])
        );
        // Names of labels, for the editor and for ad hoc filters.
        let names = ask("labels", &range).await;
        assert!(has(&names, "__name__") && has(&names, "number"), "{names}");
        let of_level = [("match[]", "level"), ("match[]", "up"), ("limit", "40000")];
        let names = ask("labels", &[&range[..], &of_level].concat()).await;
        assert!(has(&names, "of"), "{names}");
        let series = ask(
            "series",
            &[&range[..], &[("match[]", "level{of=\"number\"}")]].concat(),
        )
        .await;
        assert_eq!(series.as_array().unwrap().len(), 3, "{series}");
        let all = [("match[]", "{__name__!=\"\"}"), ("limit", "40000")];
        let series = ask("series", &[&range[..], &all].concat()).await;
        assert!(series[0]["__name__"].is_string(), "{series}");
        // An error has a type and a text.
        let (status, error) = call(
            &api,
            &method,
            "query_range",
            &[("query", "sum("), range[0], range[1], ("step", "1")],
        )
        .await;
        assert_eq!(
            (status, &error["status"], &error["errorType"]),
            (400, &json!("error"), &json!("bad_data"))
        );
        assert!(
            error["error"].as_str().unwrap().contains("parse error"),
            "{error}"
        );
    }

    let ask =
        async |path, parameters: &[(&str, &str)]| data(&api, &Method::GET, path, parameters).await;
    // Names of metrics, and the variables label_values() and metrics().
    let names = ask(
        "label/__name__/values",
        &[&range[..], &[("limit", "40000")]].concat(),
    )
    .await;
    assert!(
        has(&names, "level") && has(&names, "job:level:sum"),
        "{names}"
    );
    let values = ask(
        "label/number/values",
        &[&range[..], &[("match[]", "level")]].concat(),
    )
    .await;
    assert_eq!(values, json!(["0", "1", "2"]));
    // An escaped UTF-8 name: "a.b".
    assert_eq!(ask("label/U__a_2e_b/values", &range).await, json!([]));
    let metadata = ask("metadata", &[("limit", "40000")]).await;
    assert!(metadata["level"][0]["type"].is_string(), "{metadata}");

    // Without `features`, Grafana takes the server for a Prometheus.
    let build = ask("status/buildinfo", &[]).await;
    assert!(
        build["version"].as_str().unwrap().starts_with("3."),
        "{build}"
    );
    assert!(
        build.get("features").is_none() && build.get("application").is_none(),
        "{build}"
    );
    let fallback = ask("query", &[("query", "prometheus_build_info")]).await;
    assert_eq!(fallback["resultType"], "vector");
    let flags = ask("status/flags", &[]).await;
    assert_eq!(flags["storage.tsdb.retention.time"], "15d", "{flags}");
    // Grafana asks for a rule group to find out whether there is a ruler API.
    for path in ["/rules/test/test", "/config/v1/rules/test/test"] {
        let (status, body) = api.send(Method::GET, path).await.unwrap();
        assert_eq!(status, 404, "{path}");
        assert!(body.contains("page not found"), "{path}: {body}");
    }

    // Hints for recorded series, and the list of alerts with filters in both spellings.
    let groups = ask("rules", &[]).await;
    let [record, alert] = [0, 1].map(|i| &groups["groups"][0]["rules"][i]);
    assert_eq!(
        (&record["type"], &record["name"]),
        (&json!("recording"), &json!("job:level:sum"))
    );
    assert!(record["query"].is_string());
    assert_eq!(
        (&alert["type"], &alert["state"]),
        (&json!("alerting"), &json!("firing"))
    );
    for key in [
        "labels",
        "annotations",
        "alerts",
        "health",
        "lastEvaluation",
        "evaluationTime",
        "duration",
    ] {
        assert!(!alert[key].is_null(), "{key}");
    }
    let first = ask("rules", &[("group_limit", "1")]).await;
    let token = first["groupNextToken"].as_str().unwrap();
    let next = ask(
        "rules",
        &[("group_limit", "1"), ("group_next_token", token)],
    )
    .await;
    assert_eq!(next["groups"][0]["name"], "other");
    let file = groups["groups"][0]["file"].as_str().unwrap();
    let filters = [
        ("file", file),
        ("file[]", file),
        ("rule_group", "of pages"),
        ("rule_group[]", "of pages"),
        ("rule_name", "High"),
        ("rule_name[]", "High"),
        ("group_limit", "10"),
        ("exclude_alerts", "true"),
    ];
    let filtered = ask("rules", &filters).await;
    assert_eq!(filtered["groups"][0]["rules"].as_array().unwrap().len(), 1);
    assert_eq!(
        ask("alerts", &[]).await["alerts"][0]["labels"]["alertname"],
        "High"
    );
    assert!(ask("alertmanagers", &[]).await["activeAlertmanagers"].is_array());
    assert!(ask("targets", &[("state", "active")]).await["activeTargets"].is_array());
    assert!(
        ask("targets/metadata", &[("match_target", "{job=\"pages\"}")])
            .await
            .is_array()
    );
    assert!(ask("notifications", &[]).await.is_array());
    assert!(ask("status/config", &[]).await["yaml"].is_string());
}
