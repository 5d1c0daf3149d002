//! The value of `--web.external-url`.
use std::str::FromStr;

/// The URL under which users reach the web UI, without a trailing slash: an absolute one, only a path, or nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExternalUrl(String);

impl ExternalUrl {
    /// Returns the URL. It is empty if none is set.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the path, which is empty or starts with a slash.
    pub fn path(&self) -> &str {
        match self.0.split_once("://") {
            Some((_, rest)) => rest.find('/').map_or("", |slash| &rest[slash..]),
            None => &self.0,
        }
    }

    /// Returns this URL if it is set, and otherwise that of a server on this machine that listens on `address`, as in Prometheus.
    #[must_use]
    pub fn or_of_listener(self, address: &str) -> Self {
        if !self.0.is_empty() {
            return self;
        }
        let port = address.rsplit(':').next().unwrap_or_default();
        let system = rustix::system::uname();
        Self(format!(
            "http://{}:{port}",
            system.nodename().to_string_lossy()
        ))
    }
}

impl FromStr for ExternalUrl {
    type Err = String;

    /// A host without a scheme gets `http`, since Alertmanager refuses alerts whose link is no URL.
    fn from_str(text: &str) -> Result<Self, String> {
        if text.starts_with(['"', '\'']) || text.ends_with(['"', '\'']) {
            return Err("URL must not begin or end with quotes".to_owned());
        }
        let text = text.trim_end_matches('/');
        let is_complete = text.is_empty() || text.starts_with('/') || text.contains("://");
        let url = format!("{}{text}", if is_complete { "" } else { "http://" });
        if text.contains(char::is_whitespace)
            || !(url.is_empty() || url.starts_with('/')) && url::Url::parse(&url).is_err()
        {
            return Err("expected a URL such as https://example.org/prometheus".to_owned());
        }
        Ok(Self(url))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_completed_or_refused() {
        for (text, url, path) in [
            ("https://a/b/c/", "https://a/b/c", "/b/c"),
            ("monitoring.example", "http://monitoring.example", ""),
            ("a:9090/b", "http://a:9090/b", "/b"),
            ("/b/", "/b", "/b"),
            ("", "", ""),
        ] {
            let parsed: ExternalUrl = text.parse().unwrap();
            assert_eq!((parsed.as_str(), parsed.path()), (url, path));
        }
        for text in ["'http://a'", "http://a/b c", "a:port"] {
            assert!(text.parse::<ExternalUrl>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_default_has_the_port_of_the_listener() {
        let url = ExternalUrl::default().or_of_listener("[::]:9191");
        assert!(url.as_str().starts_with("http://") && url.as_str().ends_with(":9191"));
        assert_eq!(url.clone().or_of_listener(":1"), url);
    }
}
