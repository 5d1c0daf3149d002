//! Selection of the proxy for a URL.
//!
//! Source: `golang.org/x/net/http/httpproxy`, and `ProxyConfig` in prometheus/common.
use std::net::IpAddr;

use config::Secret;
use http::Uri;
use ipnet::IpNet;

/// The proxies of a client.
#[derive(Debug)]
pub(crate) struct Proxies {
    http: Option<Uri>,
    https: Option<Uri>,
    /// The hosts that are reached directly, beside the loopback interface; `None` if not even that is.
    no_proxy: Option<String>,
    /// Whether `proxy_url` is no URL. Nothing may connect then, since the proxy may be there to hide or to restrict the client.
    pub(crate) is_invalid: bool,
    /// The headers of CONNECT requests.
    pub(crate) connect_headers: Vec<(String, Secret)>,
}

impl Proxies {
    pub(crate) fn new(settings: &config::Proxy) -> Self {
        Self::with_environment(settings, &|name| std::env::var(name).ok())
    }

    fn with_environment(
        settings: &config::Proxy,
        environment: &dyn Fn(&str) -> Option<String>,
    ) -> Self {
        let variable = |name: &str| {
            let mut values = [name, &name.to_lowercase()]
                .map(environment)
                .into_iter()
                .flatten();
            values.find(|value| !value.is_empty()).unwrap_or_default()
        };
        let (urls, no_proxy) = if settings.from_environment {
            (
                ["HTTP_PROXY", "HTTPS_PROXY"].map(variable),
                Some(variable("NO_PROXY")),
            )
        } else {
            let url = settings.url.clone().unwrap_or_default();
            let no_proxy = Some(settings.no_proxy.clone()).filter(|list| !list.is_empty());
            ([url.clone(), url], no_proxy)
        };
        let [http, https] = urls.map(|url| parse(&url));
        let headers = settings.connect_header.iter();
        let headers =
            headers.flat_map(|(name, values)| values.iter().map(|v| (name.clone(), v.clone())));
        Self {
            is_invalid: http.is_none() && settings.url.as_ref().is_some_and(|url| !url.is_empty()),
            http,
            https,
            no_proxy: no_proxy.map(|list| list.to_lowercase()),
            connect_headers: headers.collect(),
        }
    }

    /// Returns the URL of the proxy for `uri`, or `None` for a direct connection.
    pub(crate) fn of(&self, uri: &Uri) -> Option<&Uri> {
        let proxy = if uri.scheme_str() == Some("https") {
            &self.https
        } else {
            &self.http
        };
        let is_direct = |list: &String| is_exempt(list, uri.host().unwrap_or_default(), port(uri));
        proxy
            .as_ref()
            .filter(|_| !self.no_proxy.as_ref().is_some_and(is_direct))
    }
}

/// Returns the proxy that `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` name for `uri`.
pub fn proxy_from_environment(uri: &Uri) -> Option<Uri> {
    let settings = config::Proxy {
        from_environment: true,
        ..Default::default()
    };
    Proxies::new(&settings).of(uri).cloned()
}

pub(crate) fn is_socks(proxy: &Uri) -> bool {
    matches!(proxy.scheme_str(), Some("socks5" | "socks5h"))
}

/// Returns the port of `uri`, or that of its scheme.
pub(crate) fn port(uri: &Uri) -> u16 {
    uri.port_u16().unwrap_or(match uri.scheme_str() {
        Some("https") => 443,
        _ if is_socks(uri) => 1080,
        _ => 80,
    })
}

fn parse(url: &str) -> Option<Uri> {
    let scheme = if url.contains("://") { "" } else { "http://" };
    let url = url::Url::parse(&format!("{scheme}{url}")).ok()?;
    url.as_str().parse().ok()
}

/// Returns whether `host` is local, or `list` has it, a parent domain, its network or `*`.
fn is_exempt(list: &str, host: &str, port: u16) -> bool {
    let host = without_brackets(host).to_lowercase();
    let ip = host.parse::<IpAddr>().ok();
    let matches = |entry: &str| {
        if let Ok(network) = entry.parse::<IpNet>() {
            return ip.is_some_and(|ip| network.contains(&ip));
        }
        let name = match entry.rsplit_once(':') {
            Some((name, number)) if !name.contains(':') || name.ends_with(']') => {
                if number.parse() != Ok(port) {
                    return false;
                }
                without_brackets(name)
            }
            _ => entry,
        };
        match (ip, name.trim_start_matches('*').strip_prefix('.')) {
            _ if entry == "*" => true,
            (Some(ip), _) => name.parse() == Ok(ip),
            (None, Some(domain)) => is_below(&host, domain),
            (None, None) => host == name || is_below(&host, name),
        }
    };
    let mut entries = list
        .split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty());
    host == "localhost" || ip.is_some_and(|ip| ip.is_loopback()) || entries.any(matches)
}

fn is_below(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain)
        .is_some_and(|sub| sub.ends_with('.'))
}

fn without_brackets(host: &str) -> &str {
    host.trim_start_matches('[').trim_end_matches(']')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn through(proxies: &Proxies, url: &str) -> Option<String> {
        proxies.of(&url.parse().unwrap()).map(Uri::to_string)
    }

    #[test]
    fn the_proxy_can_be_set_by_environment_variables() {
        let variable = |name: &str| match name {
            "HTTPS_PROXY" => Some(String::new()),
            "https_proxy" => Some("secure.proxy:1".to_owned()),
            "NO_PROXY" => Some("b".to_owned()),
            _ => None,
        };
        let settings = config::Proxy {
            from_environment: true,
            ..Default::default()
        };
        let proxies = Proxies::with_environment(&settings, &variable);
        assert_eq!(
            through(&proxies, "https://a").as_deref(),
            Some("http://secure.proxy:1/")
        );
        for direct in ["https://b", "http://a", "https://127.0.0.2"] {
            assert_eq!(through(&proxies, direct), None, "{direct}");
        }
        let unasked = Proxies::with_environment(&config::Proxy::default(), &variable);
        assert_eq!(through(&unasked, "https://a"), None);
    }

    #[test]
    fn hosts_in_no_proxy_are_reached_directly() {
        let with = |no_proxy: &str| {
            let (url, no_proxy) = (Some("http://proxy:3128".to_owned()), no_proxy.to_owned());
            Proxies::new(&config::Proxy {
                url,
                no_proxy,
                ..Default::default()
            })
        };
        let proxies =
            with("Corp,.svc, *.lan,10.0.0.1:80,10.8.0.0/16,fd00::/8,[fe00::1]:81,fe00::2,");
        let direct = "localhost [::1] corp a.CORP x.svc x.lan 10.0.0.1 10.8.3.4:9 [fd00::5] [fe00::1]:81 [fe00::2]";
        for host in direct.split(' ') {
            assert_eq!(through(&proxies, &format!("http://{host}")), None, "{host}");
        }
        for host in "a.org svc lan acorp 10.0.0.1:81 10.9.0.1 [fe00::1]".split(' ') {
            assert!(
                through(&proxies, &format!("http://{host}")).is_some(),
                "{host}"
            );
        }
        assert_eq!(through(&with("*"), "http://10.1.1.1"), None);
        assert!(through(&with(""), "http://localhost").is_some());
    }
}
