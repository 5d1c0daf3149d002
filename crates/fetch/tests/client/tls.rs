use std::{fs, sync::Arc, time::Duration};

use runtime::Connection;
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
    server::WebPkiClientVerifier,
};
use tokio_rustls::TlsAcceptor;

use crate::support::{CERTIFICATES, Network, echo, get, server};

#[tokio::test(start_paused = true)]
async fn certificates_of_servers_are_judged_as_in_go() {
    let unknown = "x509: certificate signed by unknown authority";
    let cases = [
        ("good", "ca_file: ca.pem", ""),
        ("self-signed", "ca_file: self-signed.pem", ""),
        ("authority", "ca_file: ca.pem", ""),
        ("p521", "ca_file: p521-ca.pem", ""),
        ("p521", "insecure_skip_verify: true", ""),
        ("v1", "insecure_skip_verify: true", ""),
        (
            "good",
            "ca_file: ca.pem, cert_file: v1.pem, key_file: v1.pem",
            "",
        ),
        ("good", "ca_file: self-signed.pem", unknown),
        ("self-signed", "ca_file: ca.pem", unknown),
        ("authority", "ca_file: impostor.pem", unknown),
        ("signed-by-a-server", "ca_file: good.pem", unknown),
        ("signed-by-expired", "ca_file: expired.pem", unknown),
        ("expired", "ca_file: expired.pem", "certificate has expired"),
        (
            "only-client",
            "ca_file: only-client.pem",
            "incompatible key usage",
        ),
        (
            "self-signed",
            "ca_file: self-signed.pem, server_name: b",
            "not valid for name",
        ),
        ("v1", "ca_file: ca.pem", "use SANs instead"),
        (
            "good",
            "ca_file: README.md",
            "README.md: it has no certificate in PEM format",
        ),
        (
            "good",
            "cert_file: v1.pem, key_file: good.pem",
            "private key does not match public key",
        ),
    ];
    for version in rustls::ALL_VERSIONS {
        for (name, fields, error) in cases {
            let (network, acceptor) = (
                Network::new(),
                TlsAcceptor::from(Arc::new(server(name, version, None))),
            );
            network
                .serve("a.inside:443", move |connection, _| {
                    let accept = acceptor.accept(connection);
                    async { echo(Connection::new(accept.await.ok()?), String::new()).await }
                })
                .await;
            let answer = get(
                &network.client(&format!("tls_config: {{{fields}}}")),
                "https://a.inside",
            )
            .await;
            let is_right = answer.starts_with("GET") == error.is_empty() && answer.contains(error);
            assert!(is_right, "{name}, {fields}, {version:?}: {answer}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_renewed_certificate_replaces_open_connections() {
    let read =
        |name: &str| CertificateDer::from_pem_file(format!("{CERTIFICATES}/{name}.pem")).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(["ca", "p521-ca"].map(read));
    let clients =
        WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::new(pki::provider()));
    let config = server(
        "good",
        &rustls::version::TLS13,
        Some(clients.build().unwrap()),
    );
    let (network, acceptor) = (Network::new(), TlsAcceptor::from(Arc::new(config)));
    network
        .serve("a.inside:443", move |connection, number| {
            let accept = acceptor.accept(connection);
            async move {
                let stream = accept.await.ok()?;
                let is_p521 = stream.get_ref().1.peer_certificates()?[0] == read("p521");
                echo(Connection::new(stream), format!("{number} {is_p521} ")).await
            }
        })
        .await;
    let own = tempfile::NamedTempFile::new().unwrap();
    let path = own.path().display();
    let client = network.client(&format!(
        "tls_config: {{ca_file: ca.pem, cert_file: {path}, key_file: {path}}}"
    ));
    for (name, expected) in [("good", "0 false"), ("good", "0 false"), ("p521", "1 true")] {
        fs::copy(format!("{CERTIFICATES}/{name}.pem"), &own).unwrap();
        tokio::time::sleep(Duration::from_secs(2)).await;
        let answer = get(&client, "https://a.inside").await;
        assert!(answer.starts_with(expected), "{answer}");
    }
}
