//! Every documented field of a scrape configuration has an effect.
use std::{
    collections::{BTreeSet, HashMap},
    fs,
    path::PathBuf,
    sync::Arc,
};

use axum::{body::Body, http::HeaderMap, response::Response};
use config::{Bundle, Config, ParseContext, ResolvedTargets, TargetGroup, targets};
use model::{JOB_LABEL, Labels, MatchOp, Matcher, TimeRange, is_stale_nan};
use parking_lot::Mutex;

use crate::harness::{EXPORTER, Harness, START};

/// The fields of Prometheus 3.14, without those of service discovery.
const DOCUMENTED: &str = "job_name scrape_interval scrape_timeout scrape_protocols fallback_scrape_protocol metrics_path \
    scheme params honor_labels honor_timestamps track_timestamps_staleness enable_compression \
    scrape_failure_log_file body_size_limit sample_limit label_limit label_name_length_limit \
    label_value_length_limit target_limit keep_dropped_targets metric_name_validation_scheme \
    metric_name_escaping_scheme native_histogram_bucket_limit native_histogram_min_bucket_factor \
    scrape_native_histograms convert_classic_histograms_to_nhcb always_scrape_classic_histograms \
    extra_scrape_metrics basic_auth authorization oauth2 follow_redirects enable_http2 tls_config proxy_url no_proxy \
    proxy_from_environment proxy_connect_header http_headers relabel_configs metric_relabel_configs";

/// Fields that other tests cover, with the test.
const TESTED_ELSEWHERE: [(&str, &str); 4] = [
    (
        "tls_config",
        "requests.rs: tls_follows_the_settings_of_the_job",
    ),
    (
        "enable_http2",
        "requests.rs: tls_follows_the_settings_of_the_job",
    ),
    (
        "proxy_from_environment",
        "fetch: the_proxy_can_be_set_by_environment_variables",
    ),
    (
        "proxy_connect_header",
        "fetch: proxies_get_their_logins_and_headers",
    ),
];

/// The result of scraping with a job.
#[derive(Debug)]
struct ScrapeResult {
    /// The series with their last values and explicit timestamps.
    series: BTreeSet<String>,
    error: String,
    /// The headers of the last request.
    headers: HeaderMap,
    n_requests: u64,
    url: String,
    /// The targets of the job if the exporter and two other addresses are discovered.
    resolved: ResolvedTargets,
}

impl ScrapeResult {
    fn has(&self, part: &str) -> bool {
        self.series.iter().any(|series| series.contains(part))
    }

    fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name).and_then(|v| v.to_str().ok());
        value.unwrap_or_default()
    }
}

fn number(n: usize) -> Vec<u8> {
    match n {
        0..128 => vec![n as u8],
        _ => vec![n as u8 | 0x80, (n >> 7) as u8],
    }
}

fn field(of: usize, bytes: &[u8]) -> Vec<u8> {
    [&number(of << 3 | 2), &number(bytes.len()), bytes].concat()
}

/// Returns a protobuf page with a histogram in its classic and its native form. It has one observation in (0.5, 1] and
/// one in (1, 2].
fn protobuf_page() -> Vec<u8> {
    let le = [&[8, 2, 0x11][..], &1_f64.to_le_bytes()].concat();
    let histogram = [
        &[8, 2][..],
        &field(3, &le),
        &field(12, &[8, 0, 16, 2]),
        &field(13, &[2, 0]),
    ];
    let metric = field(7, &histogram.concat());
    let family = [&field(1, b"h")[..], &[24, 4], &field(4, &metric)].concat();
    [number(family.len()), family].concat()
}

fn response(content_type: &str, body: impl Into<Body>) -> Response {
    let response = Response::builder().header("content-type", content_type);
    response.body(body.into()).unwrap()
}

/// Sets the pages of the exporter. Writes the headers of requests for `/metrics` to `headers`.
fn serve(harness: &Harness, headers: Arc<Mutex<HeaderMap>>) {
    let text = "text/plain; version=0.0.4";
    let page = format!("m{{job=\"mine\",l=\"value\"}} 1\nn 2 {}\n", START + 1);
    let fixed = |path: &str, content_type: &'static str, page: String| {
        let exporter = &harness.exporter;
        exporter.on(path, move |_| response(content_type, page.clone()));
    };
    harness.exporter.on("/metrics", move |asked| {
        headers.lock().clone_from(asked);
        response(text, page.clone())
    });
    fixed("/other", text, "other 1\n".to_owned());
    fixed("/blank", "", "blank 1\n".to_owned());
    fixed(
        "/utf8",
        "text/plain; version=1.0.0",
        "{\"a.b\"} 1\n".to_owned(),
    );
    let classic = "# TYPE h histogram\nh_bucket{le=\"1\"} 2\nh_count 2\nh_sum 3\n";
    fixed("/classic", text, classic.to_owned());
    let token = r#"{"access_token": "t", "token_type": "bearer"}"#;
    fixed("/token", "application/json", token.to_owned());
    harness.exporter.on("/redirect", |_| {
        let response = Response::builder().status(302);
        response
            .header("location", "/other")
            .body(Body::empty())
            .unwrap()
    });
    harness.exporter.on("/messages", |asked| {
        let accept = asked["accept"].to_str().unwrap();
        if accept.starts_with("application/vnd.google.protobuf") { response("application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited", protobuf_page()) } else { response("text/plain", "h_count 2\n") }
    });
    let vanishing = Mutex::new(format!("n 2 {}\n", START + 1));
    harness.exporter.on("/vanishing", move |_| {
        let page = std::mem::take(&mut *vanishing.lock());
        response(text, page + "rest 1\n")
    });
}

/// Scrapes for a few seconds with a job that has `fields`.
async fn scrape(fields: &str) -> ScrapeResult {
    let config = format!(
        "global: {{scrape_interval: 2s, scrape_timeout: 1s}}\nscrape_configs:\n- job_name: a\n  {}\n",
        fields.replace('\n', "\n  ")
    );
    let bundle = Bundle {
        main: config.clone(),
        ..Bundle::default()
    };
    let read = Config::from_bundle(&bundle, &ParseContext::default());
    let job = read
        .unwrap_or_else(|error| panic!("{fields}: {error}"))
        .jobs
        .remove(0);
    let groups = |addresses: &[&str]| {
        let target = |address: &&str| [("__address__", *address)].into_iter().collect();
        [TargetGroup {
            source: "g".to_owned(),
            targets: addresses.iter().map(target).collect(),
            labels: Labels::empty(),
        }]
    };
    let resolved = targets(&job, &groups(&[EXPORTER, "dropped:1", "dropped:2"]));
    let target = Arc::unwrap_or_clone(targets(&job, &groups(&[EXPORTER])).active.remove(0));
    let url = target.url();
    let harness = Harness::running(&config, vec![target]).await;
    let headers = Arc::new(Mutex::default());
    serve(&harness, Arc::clone(&headers));
    let error = harness.error_after(7).await;
    let any = Matcher::new(MatchOp::NotEqual, JOB_LABEL, "").unwrap();
    let groups = harness.select(&[any]).await;
    let merged = merge::merge(groups.clone(), TimeRange::ALL);
    let has_ended = |labels: &Labels| {
        let series = merged.iter().find(|series| series.labels == *labels);
        series
            .and_then(|series| series.samples.last())
            .is_some_and(|last| is_stale_nan(last.value))
    };
    let series = groups.iter().flat_map(|group| &group.series).map(|series| {
        let last = series.values.len() - 1;
        let value = match series.histograms.get(last) {
            _ if has_ended(&series.labels) => "stale".to_owned(),
            Some(histogram) => histogram.to_string(),
            None => series.values.to_numbers()[last].to_string(),
        };
        let time = series.times.get(last).map(|time| format!(" @{time}"));
        format!("{} {value}{}", series.labels, time.unwrap_or_default())
    });
    let headers = headers.lock().clone();
    ScrapeResult {
        series: series.collect(),
        error,
        headers,
        n_requests: harness.exporter.n_requests(),
        url,
        resolved,
    }
}

/// Compares scrapes with and without a field.
#[derive(Default)]
struct Effects {
    /// The fields that were found to have an effect.
    fields: BTreeSet<&'static str>,
    /// The results without the tested field, by the other fields.
    without: HashMap<String, ScrapeResult>,
}

impl Effects {
    /// Checks that `has_effect` is true with `value` in `field`, and false without the field. Both jobs have the fields
    /// `base`.
    async fn check(
        &mut self,
        field: &'static str,
        base: &str,
        value: &str,
        has_effect: impl Fn(&ScrapeResult) -> bool,
    ) {
        if !self.without.contains_key(base) {
            self.without.insert(base.to_owned(), scrape(base).await);
        }
        let without = &self.without[base];
        assert!(!has_effect(without), "without {field}: {without:#?}");
        let with = scrape(&format!("{base}\n{field}: {value}")).await;
        assert!(has_effect(&with), "with {field}: {value}: {with:#?}");
        self.fields.insert(field);
    }
}

fn temporary(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("pleiades-fields-{}-{name}", std::process::id()))
}

#[tokio::test(start_paused = true)]
async fn every_documented_field_has_an_effect() {
    let mut effects = Effects::default();
    let effects = &mut effects;
    targets_and_schedule(effects).await;
    reading_pages(effects).await;
    limits(effects).await;
    histograms(effects).await;
    requests(effects).await;
    let mut tested = effects.fields.clone();
    tested.extend(TESTED_ELSEWHERE.map(|(field, _)| field));
    // All series are selected by the name of the job.
    tested.insert("job_name");
    let documented: BTreeSet<&str> = DOCUMENTED.split_whitespace().collect();
    assert_eq!(tested, documented);
}

async fn targets_and_schedule(effects: &mut Effects) {
    effects
        .check("scrape_interval", "", "1s", |result| result.n_requests > 5)
        .await;
    let timeout =
        |result: &ScrapeResult| result.header("x-prometheus-scrape-timeout-seconds") == "0.5";
    effects.check("scrape_timeout", "", "500ms", timeout).await;
    effects
        .check("metrics_path", "", "/other", |result| {
            result.has("\"other\"")
        })
        .await;
    effects
        .check("scheme", "", "https", |result| {
            result.error.contains("HTTPS client")
        })
        .await;
    let has_parameter = |result: &ScrapeResult| result.url.ends_with("/metrics?x=y");
    effects.check("params", "", "{x: [y]}", has_parameter).await;
    let rule = "[{target_label: zone, replacement: b}]";
    let relabeled = |result: &ScrapeResult| result.has("zone=\"b\"");
    effects.check("relabel_configs", "", rule, relabeled).await;
    let rule = "[{target_label: zone, replacement: b}]";
    effects
        .check("metric_relabel_configs", "", rule, relabeled)
        .await;
}

async fn reading_pages(effects: &mut Effects) {
    let text = |result: &ScrapeResult| {
        result.header("accept") == "text/plain;version=0.0.4;q=0.6,*/*;q=0.5"
    };
    effects
        .check("scrape_protocols", "", "[PrometheusText0.0.4]", text)
        .await;
    let blank = |result: &ScrapeResult| result.has("\"blank\"");
    let field = "fallback_scrape_protocol";
    effects
        .check(field, "metrics_path: /blank", "PrometheusText0.0.4", blank)
        .await;
    effects
        .check("honor_labels", "", "true", |result| {
            result.has(" job=\"mine\"")
        })
        .await;
    let untimed = |result: &ScrapeResult| !result.has("@");
    effects
        .check("honor_timestamps", "", "false", untimed)
        .await;
    let stale = |result: &ScrapeResult| result.has("stale");
    let field = "track_timestamps_staleness";
    effects
        .check(field, "metrics_path: /vanishing", "true", stale)
        .await;
    let plain = |result: &ScrapeResult| result.header("accept-encoding") == "identity";
    effects
        .check("enable_compression", "", "false", plain)
        .await;
    let rejected = |result: &ScrapeResult| result.error.starts_with("invalid metric name");
    let field = "metric_name_validation_scheme";
    effects
        .check(field, "metrics_path: /utf8", "legacy", rejected)
        .await;
    let dots = |result: &ScrapeResult| result.header("accept").contains("escaping=dots");
    effects
        .check("metric_name_escaping_scheme", "", "dots", dots)
        .await;
    let extra = |result: &ScrapeResult| result.has("scrape_timeout_seconds");
    effects
        .check("extra_scrape_metrics", "", "true", extra)
        .await;
}

async fn limits(effects: &mut Effects) {
    for (field, value, error) in [
        ("body_size_limit", "10B", "body size limit exceeded"),
        ("sample_limit", "1", "sample limit exceeded"),
        ("label_limit", "1", "label_limit exceeded"),
        (
            "label_name_length_limit",
            "2",
            "label_name_length_limit exceeded",
        ),
        (
            "label_value_length_limit",
            "2",
            "label_value_length_limit exceeded",
        ),
    ] {
        effects
            .check(field, "", value, |result| result.error.starts_with(error))
            .await;
    }
    let rejected = |result: &ScrapeResult| {
        let overrides = result.resolved.active[0].settings.overrides.as_ref();
        overrides
            .is_some_and(|overrides| overrides.forced_error.starts_with("target_limit exceeded"))
    };
    effects.check("target_limit", "", "2", rejected).await;
    let dropping =
        "relabel_configs: [{source_labels: [__address__], regex: 'dropped:.', action: drop}]";
    let one = |result: &ScrapeResult| {
        result.resolved.dropped.len() == 1 && result.resolved.n_dropped == 2
    };
    effects
        .check("keep_dropped_targets", dropping, "1", one)
        .await;
}

async fn histograms(effects: &mut Effects) {
    let messages = "metrics_path: /messages";
    let native = "metrics_path: /messages\nscrape_native_histograms: true";
    let is_native = |result: &ScrapeResult| result.has("\"h\"") && result.has("{count:2");
    effects
        .check("scrape_native_histograms", messages, "true", is_native)
        .await;
    let classic = |result: &ScrapeResult| result.has("h_count");
    effects
        .check("always_scrape_classic_histograms", native, "true", classic)
        .await;
    let too_many = |result: &ScrapeResult| result.error == "histogram bucket limit exceeded";
    effects
        .check("native_histogram_bucket_limit", native, "1", too_many)
        .await;
    let coarser = |result: &ScrapeResult| result.has("(1,4]:1");
    effects
        .check("native_histogram_min_bucket_factor", native, "4", coarser)
        .await;
    let converted = |result: &ScrapeResult| result.has("[-Inf,1]:2");
    let field = "convert_classic_histograms_to_nhcb";
    effects
        .check(field, "metrics_path: /classic", "true", converted)
        .await;
}

async fn requests(effects: &mut Effects) {
    let (user, secret, log) = (temporary("user"), temporary("secret"), temporary("log"));
    fs::write(&user, "me").unwrap();
    fs::write(&secret, "secret\n").unwrap();
    let basic = |result: &ScrapeResult| result.header("authorization") == "Basic bWU6c2VjcmV0";
    let files = format!(
        "{{username_file: {}, password_file: {}}}",
        user.display(),
        secret.display()
    );
    for value in ["{username: me, password: secret}", &files] {
        effects.check("basic_auth", "", value, basic).await;
    }
    let typed = |result: &ScrapeResult| result.header("authorization") == "Token x";
    effects
        .check("authorization", "", "{type: Token, credentials: x}", typed)
        .await;
    let bearer = |result: &ScrapeResult| result.header("authorization") == "Bearer secret";
    let file = format!("{{credentials_file: {}}}", secret.display());
    effects.check("authorization", "", &file, bearer).await;
    let token = |result: &ScrapeResult| result.header("authorization") == "Bearer t";
    let oauth2 =
        format!("{{client_id: c, client_secret: s, token_url: 'http://{EXPORTER}/token'}}");
    effects.check("oauth2", "", &oauth2, token).await;
    let found = |result: &ScrapeResult| result.error == "server returned HTTP status 302 Found";
    effects
        .check(
            "follow_redirects",
            "metrics_path: /redirect",
            "false",
            found,
        )
        .await;
    let behind = |result: &ScrapeResult| result.error.contains("proxy.inside");
    let proxy = "'http://proxy.inside:1'";
    effects.check("proxy_url", "", proxy, behind).await;
    let direct = |result: &ScrapeResult| result.error.is_empty();
    let proxied = format!("proxy_url: {proxy}");
    effects
        .check("no_proxy", &proxied, "exporter.inside", direct)
        .await;
    let mine = |result: &ScrapeResult| result.header("x-team") == "one";
    effects
        .check("http_headers", "", "{x-team: {values: [one]}}", mine)
        .await;
    let logged = |_: &ScrapeResult| fs::read_to_string(&log).is_ok_and(|text| text.contains("404"));
    let path = format!("'{}'", log.display());
    let field = "scrape_failure_log_file";
    effects
        .check(field, "metrics_path: /missing", &path, logged)
        .await;
    for path in [user, secret, log] {
        fs::remove_file(path).unwrap();
    }
}

#[test]
fn unknown_fields_are_rejected_by_name() {
    let bundle = Bundle {
        main: "scrape_configs: [{job_name: a, scrape_everything: true}]".to_owned(),
        ..Bundle::default()
    };
    let error = Config::from_bundle(&bundle, &ParseContext::default()).unwrap_err();
    let error = runtime::Chain(&error).to_string();
    assert!(error.contains("scrape_everything"), "{error}");
}
