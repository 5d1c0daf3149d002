//! The parsed configuration of `testdata/config/shop`, which sets each field of `prometheus.yml` to another value than
//! its default.
mod jobs;
mod sections;

use std::fmt::Debug;

use config::{
    AttachMetadata, Bundle, Config, HttpClient, ParseContext, Proxy, ScrapeJob, TlsConfig,
};
use expect_test::Expect;

/// Loads the configuration as if it were in `/etc/prometheus`.
fn shop() -> Config {
    let folder = testdata::own("config/shop");
    let mut bundle = Bundle::load(&folder.join("prometheus.yml")).unwrap();
    let moved = |path: &str| path.replace(folder.to_str().unwrap(), "/etc/prometheus");
    bundle.path = "/etc/prometheus/prometheus.yml".into();
    bundle.files = bundle
        .files
        .into_iter()
        .map(|(path, text)| (moved(&path), text))
        .collect();
    let context = ParseContext {
        variable: &|name| (name == "SITE").then(|| "hamburg".to_owned()),
        ..ParseContext::default()
    };
    Config::from_bundle(&bundle, &context).unwrap()
}

fn job(config: &Config, name: &str) -> ScrapeJob {
    let job = config.jobs.iter().find(|job| job.name == name);
    job.unwrap_or_else(|| panic!("no job {name:?}")).clone()
}

/// Returns the debug output of `value` with one field per line.
fn fields(value: &impl Debug) -> String {
    let mut lines = String::new();
    for line in format!("{value:#?}").lines() {
        let text = line.trim_start();
        let ends = text.starts_with([')', ']', '}']);
        if line.len() - text.len() == 4 && !ends {
            lines.push('\n');
        } else if ends && lines.ends_with(',') {
            lines.pop();
        } else if !lines.ends_with(['(', '[', '{']) {
            lines.push(' ');
        }
        lines.push_str(text);
    }
    lines.trim_start().to_owned()
}

/// Compares the fields of `value`. Nested sections with only defaults are shown as `default`.
#[track_caller]
fn check(value: &impl Debug, expected: Expect) {
    let mut printed = fields(value);
    for default in [
        fields(&HttpClient::default()),
        fields(&TlsConfig::default()),
        fields(&Proxy::default()),
        fields(&AttachMetadata::default()),
    ] {
        let nested = default.replace("{\n", "{").replace(",\n", ", ");
        printed = printed.replace(&nested, "default");
    }
    expected.assert_eq(&printed);
}
