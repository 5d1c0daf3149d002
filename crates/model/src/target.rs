//! Scrape targets after relabeling.
use xxhash_rust::xxh3::Xxh3Default;

use crate::{GroupKey, Labels, Millis};

/// An endpoint to scrape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The target labels, which are added to all series.
    pub labels: Labels,
    /// The discovered labels, before relabeling. Shown on the targets page.
    pub discovered: Labels,
    /// The name of the scrape job, whose configuration applies to the target.
    pub job: String,
    /// Identifies the discovery section of the job that has found the target; 0 if that is unknown.
    pub section: u32,
    /// The URL and the schedule.
    pub settings: TargetSettings,
}

/// The URL and the schedule of a target, and its deviations from the scrape job.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TargetSettings {
    /// `http` or `https`.
    pub scheme: String,
    /// `host:port`.
    pub address: String,
    /// The path, which begins with a slash.
    pub metrics_path: String,
    /// The query parameters, sorted by name.
    pub params: Vec<(String, Vec<String>)>,
    /// The scrape interval, greater than zero.
    pub interval: Millis,
    /// The scrape timeout, greater than zero and at most the interval.
    pub timeout: Millis,
    /// Settings that differ from those of the scrape job. `None` for most targets.
    pub overrides: Option<Box<TargetOverrides>>,
}

/// Settings that apply to a single target instead of those of its scrape job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TargetOverrides {
    /// Overrides `scrape_native_histograms`.
    pub native_histograms: Option<bool>,
    /// Overrides `always_scrape_classic_histograms`.
    pub always_classic_histograms: Option<bool>,
    /// Overrides `convert_classic_histograms_to_nhcb`.
    pub classic_to_nhcb: Option<bool>,
    /// The path of the Unix socket to connect to instead of the address, or the empty string.
    pub unix_socket: Box<str>,
    /// The error with which every scrape fails, such as an exceeded `target_limit`, or the empty string.
    pub forced_error: Box<str>,
}

impl TargetOverrides {
    /// Returns the overrides for [`TargetSettings::overrides`], or `None` if nothing is overridden.
    pub fn boxed(self) -> Option<Box<Self>> {
        (self != Self::default()).then(|| Box::new(self))
    }
}

impl Target {
    /// Returns the stable key of the target, a hash of labels, path and parameters.
    ///
    /// The address is not included, so that a pod continues its series when it restarts at another address.
    pub fn key(&self) -> GroupKey {
        let mut hasher = Xxh3Default::new();
        let mut part = |text: &str| {
            hasher.update(text.as_bytes());
            hasher.update(&[0xff]);
        };
        for (name, value) in self.labels.iter() {
            part(name);
            part(value);
        }
        part(&self.settings.metrics_path);
        for (name, values) in &self.settings.params {
            part(name);
            values.iter().for_each(|value| part(value));
        }
        GroupKey::for_target(hasher.digest())
    }

    /// Returns the key that the target has while another one has the same [`Target::key`]. It is in the same shard.
    pub fn distinct_key(&self) -> GroupKey {
        let (key, settings) = (self.key(), &self.settings);
        let own = settings.overrides.as_deref().cloned().unwrap_or_default();
        let flags = [
            own.native_histograms,
            own.always_classic_histograms,
            own.classic_to_nhcb,
        ];
        let mut hasher = Xxh3Default::new();
        for text in [
            &*self.job,
            &settings.scheme,
            &settings.address,
            &own.unix_socket,
        ] {
            hasher.update(text.as_bytes());
            hasher.update(&[0xff]);
        }
        hasher.update(&flags.map(|flag| flag.map_or(2, u8::from)));
        hasher.update(&settings.interval.as_millis().to_le_bytes());
        hasher.update(&settings.timeout.as_millis().to_le_bytes());
        GroupKey::for_target(key.0 ^ hasher.digest() >> u16::BITS)
    }

    /// Returns the URL to scrape, with the query parameters.
    pub fn url(&self) -> String {
        let TargetSettings {
            scheme,
            address,
            metrics_path,
            params,
            ..
        } = &self.settings;
        let mut url = format!("{scheme}://{address}");
        escape_path(&mut url, metrics_path);
        let mut separator = '?';
        for (name, value) in params
            .iter()
            .flat_map(|(n, vs)| vs.iter().map(move |v| (n, v)))
        {
            url.push(separator);
            escape_query(&mut url, name);
            url.push('=');
            escape_query(&mut url, value);
            separator = '&';
        }
        url
    }
}

/// Appends `path`, escaped like Go's `URL.EscapedPath`. A question mark is escaped, too.
fn escape_path(url: &mut String, path: &str) {
    for byte in path.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' => url.push(byte as char),
            _ if b"-_.~$&+,/:;=@".contains(&byte) => url.push(byte as char),
            _ => url.push_str(&format!("%{byte:02X}")),
        }
    }
}

/// Appends a component of the query, escaped like Go's `url.QueryEscape`.
fn escape_query(url: &mut String, text: &str) {
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
                url.push(byte as char);
            }
            b' ' => url.push('+'),
            _ => url.push_str(&format!("%{byte:02X}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target() -> Target {
        Target {
            section: 0,
            labels: Labels::from_pairs([("job", "node"), ("instance", "a:9100")]),
            discovered: Labels::empty(),
            job: "node".to_owned(),
            settings: TargetSettings {
                scheme: "http".to_owned(),
                address: "10.0.0.1:9100".to_owned(),
                metrics_path: "/metrics".to_owned(),
                params: vec![(
                    "module".to_owned(),
                    vec!["a b".to_owned(), "c&d".to_owned()],
                )],
                interval: Millis::from_seconds(15),
                timeout: Millis::from_seconds(10),
                overrides: None,
            },
        }
    }

    #[test]
    fn the_key_does_not_depend_on_the_address() {
        let (here, mut there) = (target(), target());
        there.settings.address = "10.0.0.2:9100".to_owned();
        assert_eq!(here.key(), there.key());
        expect_test::expect!["726d22830530ae8c"].assert_eq(&here.key().to_string());
    }

    #[test]
    fn the_distinct_key_depends_on_the_address_and_the_job() {
        let (here, mut there, mut other_job) = (target(), target(), target());
        there.settings.address = "10.0.0.2:9100".to_owned();
        other_job.job = "other".to_owned();
        let keys = [here, there, other_job].map(|target| target.distinct_key().to_string());
        expect_test::expect!["726d72da35659be5 726d139ce6d1fd68 726d4c03999a9a74"]
            .assert_eq(&keys.join(" "));
    }

    #[test]
    fn a_question_mark_in_the_path_is_escaped() {
        let mut target = target();
        target.settings.params.clear();
        target.settings.metrics_path = "/a b/c:d?e=é".to_owned();
        assert_eq!(target.url(), "http://10.0.0.1:9100/a%20b/c:d%3Fe=%C3%A9");
    }

    #[test]
    fn parameters_are_escaped() {
        assert_eq!(
            target().url(),
            "http://10.0.0.1:9100/metrics?module=a+b&module=c%26d"
        );
    }
}
