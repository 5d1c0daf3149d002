//! The names by which a certificate identifies a client.
use std::net::IpAddr;

use x509_cert::ext::pkix::name::GeneralName;

use crate::certificate::Certificate;

/// The DNS names and IP addresses among the subject alternative names of a certificate.
///
/// A wildcard lets a server answer for many hosts, but makes its holder none of them: `*.example.com` equals only itself.
#[derive(Debug)]
pub struct ClientNames(Vec<GeneralName>);

impl ClientNames {
    /// Returns the names in the certificate `der`. A certificate that cannot be parsed has none.
    pub fn of(der: &[u8]) -> Self {
        let parsed = Certificate::parse(der);
        Self(
            parsed
                .map(|one| one.alternative_names())
                .unwrap_or_default(),
        )
    }

    /// Returns true if `name` is one of the names. DNS ignores case and a final dot.
    pub fn contains(&self, name: &str) -> bool {
        let address = name.parse::<IpAddr>().ok();
        let host = name.strip_suffix('.').unwrap_or(name);
        self.0.iter().any(|own| match (own, address) {
            (GeneralName::DnsName(own), None) => own.as_str().eq_ignore_ascii_case(host),
            (GeneralName::IpAddress(own), Some(IpAddr::V4(ip))) => own.as_bytes() == ip.octets(),
            (GeneralName::IpAddress(own), Some(IpAddr::V6(ip))) => own.as_bytes() == ip.octets(),
            _ => false,
        })
    }
}
