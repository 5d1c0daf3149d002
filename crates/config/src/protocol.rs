//! The `scrape_protocols` of `global` and of scrape jobs.
use exposition::{DEFAULT_SCRAPE_PROTOCOLS, ScrapeProtocol};

/// Returns the default scrape protocols, in order of preference.
pub(crate) fn defaults(native_histograms: bool) -> Vec<ScrapeProtocol> {
    let first = native_histograms.then_some(ScrapeProtocol::PrometheusProto);
    first.into_iter().chain(DEFAULT_SCRAPE_PROTOCOLS).collect()
}

/// Returns the protocols with `names`. An empty list and duplicates are errors.
pub(crate) fn parse(names: &[String]) -> Result<Vec<ScrapeProtocol>, String> {
    if names.is_empty() {
        return Err("scrape_protocols cannot be empty".to_owned());
    }
    let mut protocols = Vec::with_capacity(names.len());
    for (i, name) in names.iter().enumerate() {
        if names[..i]
            .iter()
            .any(|known| known.eq_ignore_ascii_case(name))
        {
            let names = names.join(" ");
            return Err(format!(
                "duplicated protocol in scrape_protocols, got [{names}]"
            ));
        }
        let protocol = name.parse();
        protocols.push(protocol.map_err(|message| format!("scrape_protocols: {message}"))?);
    }
    Ok(protocols)
}
