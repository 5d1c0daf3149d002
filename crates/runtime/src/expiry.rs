//! The metric of the times at which the certificates in use expire.
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use prometheus_client::{collector::Collector, encoding::DescriptorEncoder, metrics::MetricType};

/// All certificates of this process. Servers and clients load theirs in many places, some before there is a registry.
static IN_USE: Mutex<Vec<Weak<Loaded>>> = Mutex::new(Vec::new());

#[derive(Debug)]
struct Loaded {
    purpose: &'static str,
    by_subject: BTreeMap<String, Duration>,
}

/// Keeps the expiries of some certificates in the metrics until its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Expiries {
    _loaded: Arc<Loaded>,
}

impl Expiries {
    /// Exposes the certificates of `chain`, and the last of the `authorities` to expire: bundles keep expired ones. Both are PEM.
    pub fn expose(purpose: &'static str, chain: &[u8], authorities: &[u8]) -> Self {
        let authority = pki::expiries(authorities)
            .into_iter()
            .max_by_key(|(_, expiry)| *expiry);
        let by_subject = authority.into_iter().chain(pki::expiries(chain)).collect();
        let loaded = Arc::new(Loaded {
            purpose,
            by_subject,
        });
        let mut all = IN_USE.lock();
        all.retain(|one| one.strong_count() > 0);
        all.push(Arc::downgrade(&loaded));
        Self { _loaded: loaded }
    }
}

#[derive(Debug)]
pub(crate) struct ExpiryCollector;

impl Collector for ExpiryCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let all = Vec::from_iter(IN_USE.lock().iter().filter_map(Weak::upgrade));
        let mut earliest = BTreeMap::new();
        for loaded in &all {
            for (subject, expiry) in &loaded.by_subject {
                let known = earliest
                    .entry((loaded.purpose, subject.as_str()))
                    .or_insert(expiry);
                *known = expiry.min(*known);
            }
        }
        if earliest.is_empty() {
            return Ok(());
        }
        let (name, help) = (
            "pleiades_certificate_expiry_timestamp_seconds",
            "Time at which a certificate in use expires",
        );
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for ((purpose, subject), expiry) in earliest {
            family
                .encode_family(&[("purpose", purpose), ("subject", subject)])?
                .encode_gauge(&expiry.as_secs_f64())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;
    use crate::Exposed;

    #[test]
    fn a_certificate_has_a_series_while_it_is_in_use() {
        let issued = pki::Identity::authority()
            .unwrap()
            .issue(&["a\"b"], UNIX_EPOCH)
            .unwrap();
        let line = r#"pleiades_certificate_expiry_timestamp_seconds{purpose="test",subject="CN=a\\\"b"} 31536000"#;
        let in_use = Expiries::expose("test", issued.certificate.as_bytes(), b"");
        let page = Exposed::default().text();
        assert!(page.contains(line), "{page}");
        drop(in_use);
        assert!(!Exposed::default().text().contains(line));
    }
}
