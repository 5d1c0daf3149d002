//! The requests that fetch pages: headers, credentials, TLS, proxies, and sockets.
use std::{sync::Arc, time::Duration};

use axum::{http::HeaderMap, response::Response};
use model::{Matcher, Millis, TargetOverrides};
use runtime::{Components, InProcess, Offload, SystemClock};

use crate::harness::{CONFIG, Harness, seconds, target};

#[tokio::test(start_paused = true)]
async fn requests_have_the_headers_and_credentials_of_the_job() {
    let config = r#"
scrape_configs:
- job_name: a
  basic_auth: {username: me, password: secret}
  http_headers: {x-team: {values: [one, two]}}
  honor_labels: true
  metric_relabel_configs:
  - {source_labels: [__name__], regex: drop_.*, action: drop}
"#;
    let mut target = target("a", "/metrics");
    target.settings.params = vec![("module".to_owned(), vec!["x y".to_owned()])];
    let harness = Harness::running(config, vec![target]).await;
    harness.exporter.on("/metrics", |headers| {
        let header = |name: &str| {
            let values: Vec<_> = headers
                .get_all(name)
                .iter()
                .map(|v| v.to_str().unwrap())
                .collect();
            values.join(",")
        };
        assert_eq!(header("authorization"), "Basic bWU6c2VjcmV0");
        assert_eq!(header("x-team"), "one,two");
        assert_eq!(header("x-prometheus-scrape-timeout-seconds"), "5");
        assert_eq!(header("accept-encoding"), "gzip");
        assert!(header("accept").starts_with("application/openmetrics-text;version=1.0.0"));
        assert!(header("user-agent").starts_with("Pleiades/"));
        let response = Response::builder().header("content-type", "text/plain; version=0.0.4");
        response
            .body("m{job=\"mine\"} 1\ndrop_me 1\n".into())
            .unwrap()
    });
    assert_eq!(harness.error_after(15).await, "");
    let groups = harness.select(&[Matcher::equal("job", "mine")]).await;
    assert_eq!(groups[0].series[0].labels.metric_name(), "m");
    assert!(harness.values("drop_me").await.is_empty());
    assert_eq!(
        harness
            .values("scrape_samples_post_metric_relabeling")
            .await,
        [1.0]
    );
}

#[tokio::test(start_paused = true)]
async fn tls_follows_the_settings_of_the_job() {
    let signed = rcgen::generate_simple_self_signed(["exporter.inside".to_owned()]).unwrap();
    let (cert, key) = (signed.cert.pem(), signed.signing_key.serialize_pem());
    let indented = cert.replace('\n', "\n      ");
    let config = format!(
        "
scrape_configs:
- job_name: trusting
  tls_config:
    ca: |
      {indented}
- job_name: careless
  enable_http2: false
  tls_config: {{insecure_skip_verify: true, server_name: another.name}}
- job_name: wary
"
    );
    let over_tls = |job: &str| {
        let mut target = target(job, "/metrics");
        target.settings.scheme = "https".to_owned();
        target.settings.address = "exporter.inside:443".to_owned();
        target
    };
    let targets = ["trusting", "careless", "wary"].map(over_tls);
    let harness = Harness::running(&config, targets.to_vec()).await;
    harness.serve_tls("exporter.inside:443", &cert, &key).await;
    harness.exporter.page("/metrics", "m 1\n");
    seconds(15).await;
    let statuses = harness.targets().await;
    assert_eq!(statuses.len(), targets.len());
    for status in statuses {
        let job = status.target.unwrap().job;
        let error = status.last_error;
        match job.as_str() {
            "wary" => assert!(
                error.ends_with("x509: certificate signed by unknown authority"),
                "{error}"
            ),
            _ => assert_eq!(error, "", "{job}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_size_limit_applies_to_decompressed_pages() {
    // The exporter compresses pages if the request allows it.
    let config = "scrape_configs: [{job_name: a, body_size_limit: 100KB}]";
    let harness = Harness::running(config, vec![target("a", "/metrics")]).await;
    let page: String = (0..2000).map(|i| format!("m{{i=\"{i}\"}} {i}\n")).collect();
    harness.exporter.page("/metrics", page);
    assert_eq!(harness.error_after(15).await, "");
    assert_eq!(harness.values("scrape_samples_scraped").await[0], 2000.0);
    let page: String = (0..20_000)
        .map(|i| format!("m{{i=\"{i}\"}} {i}\n"))
        .collect();
    harness.exporter.page("/metrics", page);
    assert_eq!(harness.error_after(10).await, "body size limit exceeded");
}

#[tokio::test(start_paused = true)]
async fn an_oauth2_token_is_fetched_once() {
    let config = "
scrape_configs:
- job_name: a
  oauth2:
    client_id: me
    client_secret: secret
    scopes: [read, more]
    token_url: http://exporter.inside:9100/token
";
    let harness = Harness::running(config, vec![target("a", "/metrics")]).await;
    harness.exporter.on("/token", |headers| {
        assert_eq!(headers["authorization"], "Basic bWU6c2VjcmV0");
        let token = r#"{"access_token": "abc", "token_type": "bearer", "expires_in": 3600}"#;
        Response::new(token.into())
    });
    harness.exporter.on("/metrics", |headers| {
        assert_eq!(headers["authorization"], "Bearer abc");
        let response = Response::builder().header("content-type", "text/plain");
        response.body("m 1\n".into()).unwrap()
    });
    assert_eq!(harness.error_after(35).await, "");
    let n_scrapes = harness.values("up").await.len() as u64;
    assert_eq!(harness.exporter.n_requests(), n_scrapes + 1);
}

#[tokio::test(start_paused = true)]
async fn the_oauth2_secret_is_sent_in_the_form_if_the_header_is_rejected() {
    let config = "
scrape_configs:
- job_name: a
  oauth2:
    client_id: me
    client_secret: secret
    token_url: http://exporter.inside:9100/token
";
    let harness = Harness::running(config, vec![target("a", "/metrics")]).await;
    harness.exporter.on("/token", |headers| {
        if headers.contains_key("authorization") {
            let unauthorized = Response::builder().status(401);
            return unauthorized.body("".into()).unwrap();
        }
        Response::new(r#"{"access_token": "abc"}"#.into())
    });
    harness.exporter.on("/metrics", |headers| {
        assert_eq!(headers["authorization"], "Bearer abc");
        let response = Response::builder().header("content-type", "text/plain");
        response.body("m 1\n".into()).unwrap()
    });
    assert_eq!(harness.error_after(35).await, "");
    let n_scrapes = harness.values("up").await.len() as u64;
    assert_eq!(harness.exporter.n_requests(), n_scrapes + 2);
}

#[tokio::test(start_paused = true)]
async fn an_oauth2_token_can_be_fetched_with_a_signed_jwt() {
    let key = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../crates/fetch/testdata/rsa.pem"
    );
    let config = format!(
        "
scrape_configs:
- job_name: a
  oauth2:
    client_id: me
    grant_type: urn:ietf:params:oauth:grant-type:jwt-bearer
    client_certificate_key_file: {key}
    claims: {{tenant: 7}}
    token_url: http://exporter.inside:9100/token
"
    );
    let harness = Harness::running(&config, vec![target("a", "/metrics")]).await;
    harness.exporter.on("/token", |headers| {
        assert!(!headers.contains_key("authorization"));
        Response::new(r#"{"access_token": "abc", "expires_in": 3600}"#.into())
    });
    harness.exporter.on("/metrics", |headers| {
        assert_eq!(headers["authorization"], "Bearer abc");
        let response = Response::builder().header("content-type", "text/plain");
        response.body("m 1\n".into()).unwrap()
    });
    assert_eq!(harness.error_after(35).await, "");
}

#[tokio::test(start_paused = true)]
async fn targets_can_be_scraped_through_a_proxy() {
    let config = "scrape_configs: [{job_name: a, proxy_url: 'http://exporter.inside:9100'}]";
    let mut behind = target("a", "/metrics");
    behind.settings.address = "behind.inside:8080".to_owned();
    let harness = Harness::running(config, vec![behind]).await;
    harness.exporter.on("/metrics", |headers| {
        assert_eq!(headers["host"], "behind.inside:8080");
        let response = Response::builder().header("content-type", "text/plain");
        response.body("m 1\n".into()).unwrap()
    });
    assert_eq!(harness.error_after(15).await, "");
}

/// The interval and timeout of scrapes in real time. On a busy machine, some of them fail.
const REAL_INTERVAL: Millis = Millis::new(250);

/// Waits in real time until `check` passes, and fails with its last error if that takes minutes.
async fn wait_until(check: impl AsyncFn() -> Result<(), String>) {
    let started = std::time::Instant::now();
    while let Err(error) = check().await {
        assert!(started.elapsed() < Duration::from_secs(120), "{error}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Waits until the ingester has started on its thread and stored three samples of `m`.
async fn wait_for_samples(harness: &Harness) {
    wait_until(async || {
        let answer = harness
            .client()
            .targets(proto::v1::TargetsRequest::default())
            .await;
        answer.map_err(|status| status.to_string())?;
        match harness.values("m").await.len() {
            3.. => Ok(()),
            n => Err(format!("only {n} samples are stored")),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scrapes_work_over_tcp_with_several_threads() {
    let network = Arc::new(InProcess::default());
    let components = Components::new(Arc::new(SystemClock), network, Offload::Threads);
    let (mut harness, address) = Harness::with_components(components, "127.0.0.1:0").await;
    let mut quick = target("a", "/metrics");
    quick.settings.address = address;
    quick.settings.interval = REAL_INTERVAL;
    quick.settings.timeout = REAL_INTERVAL;
    harness.exporter.page("/metrics", "m 1\n");
    harness.discoverer.set_config(CONFIG);
    harness.discoverer.assign(vec![quick]);
    harness.start_discoverer().await;
    harness.start_ingester();
    wait_for_samples(&harness).await;
    harness.stop_ingester().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn targets_can_be_scraped_through_unix_sockets() {
    let path = std::env::temp_dir().join(format!("pleiades-{}.sock", std::process::id()));
    let _ = std::fs::remove_file(&path);
    let socket = tokio::net::UnixListener::bind(&path).unwrap();
    let app = axum::Router::new().fallback(async |headers: HeaderMap| {
        assert_eq!(headers["host"], "nobody.inside:1");
        ([("content-type", "text/plain")], "m 7\n")
    });
    let server = tokio::spawn(async move { axum::serve(socket, app).await.unwrap() });
    let network = Arc::new(InProcess::default());
    let components = Components::new(Arc::new(SystemClock), network, Offload::Threads);
    let (mut harness, _) = Harness::with_components(components, "127.0.0.1:0").await;
    let mut reached = target("a", "/metrics");
    reached.settings.address = "nobody.inside:1".to_owned();
    reached.settings.interval = REAL_INTERVAL;
    reached.settings.timeout = REAL_INTERVAL;
    let by = |path: String| {
        let overrides = TargetOverrides {
            unix_socket: path.into(),
            ..TargetOverrides::default()
        };
        overrides.boxed()
    };
    let path_of = |end: &str| format!("{}{end}", path.display());
    reached.settings.overrides = by(path_of(""));
    let mut missing = target("a", "/missing");
    missing.settings = reached.settings.clone();
    missing.settings.metrics_path = "/missing".to_owned();
    missing.settings.overrides = by(path_of(".not"));
    harness.discoverer.set_config(CONFIG);
    harness.discoverer.assign(vec![reached, missing]);
    harness.start_discoverer().await;
    harness.start_ingester();
    wait_for_samples(&harness).await;
    wait_until(async || {
        let targets = harness.targets().await;
        let mut errors: Vec<_> = targets.iter().map(|t| t.last_error.as_str()).collect();
        errors.sort_unstable();
        match errors[..] {
            ["", error] if error.ends_with(".sock.not: connect: no such file or directory") => {
                Ok(())
            }
            _ => Err(format!("the targets have the errors {errors:?}")),
        }
    })
    .await;
    harness.stop_ingester().await;
    server.abort();
    std::fs::remove_file(&path).unwrap();
}

#[tokio::test(start_paused = true)]
async fn targets_above_the_target_limit_are_down_and_not_requested() {
    let mut rejected = target("a", "/metrics");
    let why = "target_limit exceeded (number of targets: 2, limit: 1)";
    let overrides = TargetOverrides {
        forced_error: why.into(),
        ..TargetOverrides::default()
    };
    rejected.settings.overrides = overrides.boxed();
    let harness = Harness::running(CONFIG, vec![rejected]).await;
    harness.exporter.page("/metrics", "m 1\n");
    assert_eq!(harness.error_after(15).await, why);
    assert_eq!(harness.exporter.n_requests(), 0);
    assert_eq!(harness.values("up").await, [0.0]);
}
