//! The names by which a certificate identifies a client.
use std::net::IpAddr;

use x509_cert::ext::pkix::name::GeneralName;

use crate::certificate::Certificate;

/// The subject alternative names of a certificate.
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

    /// Returns true if `name` is one of the names. Its form decides whether it is an IP address, a URI, a mail address or a DNS name,
    /// so that no name passes for one of another kind. Only DNS ignores case and a final dot.
    pub fn contains(&self, name: &str) -> bool {
        let address = name.parse::<IpAddr>().ok();
        let host = name.strip_suffix('.').unwrap_or(name);
        let is_uri = name.contains(':');
        let is_mail = !is_uri && name.contains('@');
        self.0.iter().any(|own| match (own, address) {
            (GeneralName::UniformResourceIdentifier(own), None) => is_uri && own.as_str() == name,
            (GeneralName::Rfc822Name(own), None) => is_mail && own.as_str() == name,
            (GeneralName::DnsName(own), None) => {
                !is_uri && !is_mail && own.as_str().eq_ignore_ascii_case(host)
            }
            (GeneralName::IpAddress(own), Some(_)) => ip_address(own.as_bytes()) == address,
            _ => false,
        })
    }

    /// Returns the names as texts.
    pub fn texts(&self) -> Vec<String> {
        let text = |name: &GeneralName| match name {
            GeneralName::DnsName(text)
            | GeneralName::Rfc822Name(text)
            | GeneralName::UniformResourceIdentifier(text) => Some(text.to_string()),
            GeneralName::IpAddress(bytes) => Some(ip_address(bytes.as_bytes())?.to_string()),
            _ => None,
        };
        self.0.iter().filter_map(text).collect()
    }
}

fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, SanType};

    use super::*;

    #[test]
    fn a_name_counts_only_in_its_own_kind() {
        let texts = [
            "spiffe://corp.test/ns/shop",
            "reader@corp.test",
            "shop.corp.test",
        ];
        for (kind, wanted) in [SanType::URI, SanType::Rfc822Name, SanType::DnsName]
            .into_iter()
            .zip(texts)
        {
            let mut params = CertificateParams::default();
            params.subject_alt_names = texts.map(|text| kind(text.try_into().unwrap())).into();
            let names = ClientNames::of(
                params
                    .self_signed(&KeyPair::generate().unwrap())
                    .unwrap()
                    .der(),
            );
            assert_eq!(names.texts(), texts);
            let tried = texts.into_iter().chain([
                "spiffe://corp.test/ns",
                "spiffe://corp.test/ns/Shop",
                "Reader@corp.test",
            ]);
            assert_eq!(
                Vec::from_iter(tried.filter(|text| names.contains(text))),
                [wanted]
            );
        }
    }
}
