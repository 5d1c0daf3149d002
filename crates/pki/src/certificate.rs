//! Certificates of any X.509 version.
use std::time::Duration;

use rustls::{
    CertificateError, Error,
    pki_types::{
        CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
        pem::PemObject as _,
    },
};
use x509_cert::{
    certificate::{CertificateInner, Raw, TbsCertificateInner, Version},
    der::{
        Any, Decode as _, Encode as _,
        oid::{AssociatedOid as _, db::rfc5280},
    },
    ext::pkix::{
        BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints, SubjectAltName,
        name::GeneralName,
    },
    spki::AlgorithmIdentifierOwned,
};

pub(crate) type Algorithms = [&'static dyn SignatureVerificationAlgorithm];

/// Returns the subject of each certificate in `pem`, and the time since 1970 at which it expires. Invalid ones are left out.
pub fn expiries(pem: &[u8]) -> Vec<(String, Duration)> {
    let all = CertificateDer::pem_slice_iter(pem).map_while(Result::ok);
    let parsed = all.filter_map(|der| Certificate::parse(&der).ok());
    parsed
        .map(|one| {
            (
                one.fields().subject().to_string(),
                one.fields().validity().not_after.to_unix_duration(),
            )
        })
        .collect()
}

/// A parsed certificate.
#[derive(Debug)]
pub(crate) struct Certificate(CertificateInner<Raw>);

impl Certificate {
    pub(crate) fn parse(der: &[u8]) -> Result<Self, Error> {
        let parsed = CertificateInner::from_der(der);
        Ok(Self(parsed.map_err(|_| CertificateError::BadEncoding)?))
    }

    fn fields(&self) -> &TbsCertificateInner<Raw> {
        self.0.tbs_certificate()
    }

    pub(crate) fn public_key(&self) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
        let der = self.fields().subject_public_key_info().to_der();
        Ok(der.map_err(|_| CertificateError::BadEncoding)?.into())
    }

    /// Returns true if the key of this certificate has signed `message` by one of `algorithms`.
    pub(crate) fn has_signed(
        &self,
        message: &[u8],
        signature: &[u8],
        algorithms: &Algorithms,
    ) -> bool {
        let key = self.fields().subject_public_key_info();
        let (id, key) = (
            identifier(&key.algorithm),
            key.subject_public_key.raw_bytes(),
        );
        let mut for_key = algorithms.iter().filter(|a| *a.public_key_alg_id() == *id);
        for_key.any(|algorithm| algorithm.verify_signature(key, message, signature).is_ok())
    }

    /// Returns true if this certificate has signed `other`, and sets no limits for its names.
    pub(crate) fn has_issued(&self, other: &Self, algorithms: &Algorithms) -> bool {
        let id = identifier(other.0.signature_algorithm());
        let algorithms = algorithms.iter().filter(|a| *a.signature_alg_id() == *id);
        let algorithms: Vec<_> = algorithms.copied().collect();
        let signature = other.0.signature().raw_bytes();
        let signed = other.fields().to_der();
        self.fields().subject() == other.fields().issuer()
            && matches!(self.fields().get_extension::<NameConstraints>(), Ok(None))
            && signed.is_ok_and(|signed| self.has_signed(&signed, signature, &algorithms))
    }

    /// Returns true if the key may sign certificates.
    pub(crate) fn is_authority(&self) -> bool {
        let is_ca = match self.fields().get_extension::<BasicConstraints>() {
            Ok(Some((_, constraints))) => constraints.ca,
            _ => self.fields().version() != Version::V3,
        };
        let usage = self.fields().get_extension::<KeyUsage>().ok().flatten();
        is_ca && usage.is_none_or(|(_, usage)| usage.0.is_empty() || usage.key_cert_sign())
    }

    pub(crate) fn check_validity(&self, now: UnixTime) -> Result<(), CertificateError> {
        let (validity, now) = (self.fields().validity(), Duration::from_secs(now.as_secs()));
        if now < validity.not_before.to_unix_duration() {
            Err(CertificateError::NotValidYet)
        } else if now > validity.not_after.to_unix_duration() {
            Err(CertificateError::Expired)
        } else {
            Ok(())
        }
    }

    /// Checks that the extensions allow the certificate to be that of a server.
    pub(crate) fn check_server_usage(&self) -> Result<(), CertificateError> {
        let known = [
            BasicConstraints::OID,
            ExtendedKeyUsage::OID,
            KeyUsage::OID,
            SubjectAltName::OID,
        ];
        let mut extensions = self.fields().extensions().into_iter().flatten();
        if extensions.any(|extension| extension.critical && !known.contains(&extension.extn_id)) {
            return Err(CertificateError::UnhandledCriticalExtension);
        }
        let allowed = [rfc5280::ID_KP_SERVER_AUTH, rfc5280::ANY_EXTENDED_KEY_USAGE];
        match self.fields().get_extension::<ExtendedKeyUsage>() {
            Ok(None) => Ok(()),
            Ok(Some((_, usage))) if usage.0.iter().any(|usage| allowed.contains(usage)) => Ok(()),
            _ => Err(CertificateError::InvalidPurpose),
        }
    }

    pub(crate) fn alternative_names(&self) -> Vec<GeneralName> {
        match self.fields().get_extension::<SubjectAltName>() {
            Ok(Some((_, names))) => names.0,
            _ => Vec::new(),
        }
    }

    /// Returns true if the certificate names its server only in its common name, which Go ignores.
    pub(crate) fn lacks_names(&self) -> bool {
        matches!(self.fields().get_extension::<SubjectAltName>(), Ok(None))
    }
}

/// Returns the identifier as rustls has it: without the header of its sequence.
fn identifier(algorithm: &AlgorithmIdentifierOwned) -> Vec<u8> {
    let sequence = Any::encode_from(algorithm);
    sequence.map(|any| any.value().to_vec()).unwrap_or_default()
}
