use std::{fs, time::SystemTime};

use axum::{Router, body::Bytes, routing::get};
use pki::Identity;
use runtime::{Connection, InProcess, Network as _};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
};
use std::sync::Arc;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::{Duration, sleep},
};
use tokio_util::sync::CancellationToken;

use crate::{Server, Settings};

const ADDRESS: &str = "a.inside:1";
/// The size of the page `/large`.
const LARGE: usize = 8 << 20;
const CHUNKS: &str = "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse";

/// Serves a page at `/` that returns the request's body.
async fn serve(settings: Settings) -> InProcess {
    let network = InProcess::default();
    let listener = network.listen(ADDRESS.to_owned()).await.unwrap();
    let router = Router::new()
        .route("/", get(async || "page").post(async |body: Bytes| body))
        .route(
            "/slow",
            get(async || axum::body::Body::from_stream(futures::stream::unfold(0, slow_line))),
        )
        .route("/busy", get(std::future::pending::<()>))
        .route("/large", get(async || vec![0_u8; LARGE]))
        .route(
            "/chunks",
            get(async || ([("Content-Type", CHUNKS)], vec![0_u8; LARGE])),
        )
        .route("/metrics", get(async || "metrics"))
        .route("/-/healthy", get(async || "healthy"));
    let server = Server::new(listener, settings).unwrap();
    tokio::spawn(server.serve(router, CancellationToken::new()));
    network
}

async fn slow_line(second: u32) -> Option<(std::io::Result<String>, u32)> {
    sleep(Duration::from_secs(1)).await;
    (second < 200).then(|| (Ok(format!("second {second}\n")), second + 1))
}

/// Sends `request` and returns everything that the server answers until it closes the connection.
async fn exchange(mut connection: Connection, request: &str) -> String {
    connection.write_all(request.as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    // The server may close the connection without a TLS message.
    let _ = connection.read_to_end(&mut answer).await;
    String::from_utf8_lossy(&answer).into_owned()
}

async fn ask(network: &InProcess, request: &str) -> String {
    let connection = network.connect(ADDRESS.to_owned()).await.unwrap();
    exchange(connection, request).await
}

/// Returns a request for `path` with more `headers`.
fn get_page(path: &str, headers: &str) -> String {
    format!("GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n{headers}\r\n")
}

/// Returns what a browser sends before a request for `path` from another origin.
fn preflight(path: &str) -> String {
    get_page(
        path,
        "Origin: http://b\r\nAccess-Control-Request-Method: GET\r\n",
    )
    .replacen("GET", "OPTIONS", 1)
}

/// Opens `n` connections and sends `request` on each.
async fn occupy(network: &InProcess, n: usize, request: &str) -> Vec<Connection> {
    let mut connections = Vec::new();
    for _ in 0..n {
        let mut connection = network.connect(ADDRESS.to_owned()).await.unwrap();
        connection.write_all(request.as_bytes()).await.unwrap();
        connections.push(connection);
        sleep(Duration::from_millis(1)).await;
    }
    connections
}

#[tokio::test(start_paused = true)]
async fn large_answers_are_compressed_except_for_the_chunks_of_remote_read() {
    let network = serve(Settings::default()).await;
    for (path, is_compressed) in [("/large", true), ("/chunks", false), ("/", false)] {
        let answer = ask(&network, &get_page(path, "Accept-Encoding: gzip\r\n")).await;
        assert!(answer.starts_with("HTTP/1.1 200"), "{path}");
        assert_eq!(
            answer.contains("content-encoding: gzip"),
            is_compressed,
            "{path}"
        );
    }
}

#[tokio::test]
async fn quotes_in_a_url_need_no_escaping_and_those_of_the_body_stay() {
    let request = "POST /?query=a{b=\"c\"}>1 HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 3\r\n\r\n\"d\"";
    let answer = ask(&serve(Settings::default()).await, request).await;
    assert!(
        answer.starts_with("HTTP/1.1 200") && answer.ends_with("\"d\""),
        "{answer}"
    );
}

#[tokio::test(start_paused = true)]
async fn health_and_metrics_are_answered_while_the_server_is_busy() {
    let network = serve(Settings {
        max_connections: 2,
        ..Settings::default()
    })
    .await;
    let _busy = occupy(&network, 2, &get_page("/busy", "")).await;
    // A request that takes long does not count as idle.
    sleep(Duration::from_secs(100)).await;
    let _idle = occupy(&network, 100, "").await;
    let page = ask(&network, &get_page("/", "")).await;
    assert!(page.starts_with("HTTP/1.1 503"), "{page}");
    for path in ["/-/healthy", "/metrics"] {
        let page = ask(&network, &get_page(path, "")).await;
        assert!(page.starts_with("HTTP/1.1 200"), "{page}");
    }
}

#[tokio::test(start_paused = true)]
async fn stalled_clients_keep_nobody_out_and_are_disconnected() {
    let body = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc";
    for request in ["", "GET / HT", "GET / HTTP/1.1\r\nHost: a\r\n\r\n", body] {
        let network = serve(Settings::default()).await;
        let stalled = occupy(&network, 1024, request).await;
        let page = ask(&network, &get_page("/", "")).await;
        assert!(page.ends_with("page"), "{request:?}: {page}");
        sleep(Duration::from_secs(61)).await;
        for mut connection in stalled {
            assert!(connection.write_u8(b'x').await.is_err(), "{request:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_client_that_reads_too_slowly_is_disconnected() {
    let network = serve(Settings::default()).await;
    for (bytes_per_second, is_served) in [(1, false), (8192, true)] {
        let mut connection = occupy(&network, 1, &get_page("/large", "")).await.remove(0);
        let mut received = vec![0; 100 * bytes_per_second];
        for part in received.chunks_mut(bytes_per_second) {
            connection.read_exact(part).await.unwrap();
            sleep(Duration::from_secs(1)).await;
        }
        connection.read_to_end(&mut received).await.unwrap();
        assert_eq!(received.len() > LARGE, is_served);
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_that_reports_its_progress_for_minutes_is_not_cut_off() {
    let answer = ask(&serve(Settings::default()).await, &get_page("/slow", "")).await;
    assert!(answer.contains("second 199"), "{answer}");
}

#[tokio::test(start_paused = true)]
async fn a_body_that_stalls_ends_its_request() {
    let network = serve(Settings::default()).await;
    let stalled = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc";
    let answer = tokio::time::timeout(Duration::from_secs(11), ask(&network, stalled)).await;
    assert!(answer.unwrap().starts_with("HTTP/1.1 400"));
}

#[tokio::test]
async fn pages_are_served_below_the_prefix_and_without_it() {
    let network = serve(Settings {
        route_prefix: "/team/prom".to_owned(),
        ..Settings::default()
    })
    .await;
    for path in ["/", "/team/prom/", "/team/prom/?a=b"] {
        let page = ask(&network, &get_page(path, "")).await;
        assert!(page.ends_with("page"), "{page}");
    }
    let redirect = ask(&network, &get_page("/team/prom?a=b", "")).await;
    assert!(redirect.contains("location: /team/prom/?a=b"), "{redirect}");
    let health = ask(&network, &get_page("/team/prom/-/healthy", "")).await;
    assert!(health.ends_with("healthy"), "{health}");
    let other = ask(&network, &get_page("/team/prometheus", "")).await;
    assert!(other.starts_with("HTTP/1.1 404"), "{other}");
}

#[tokio::test(start_paused = true)]
async fn users_have_passwords_and_kubernetes_needs_none() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("web.yml");
    let hash = bcrypt::hash("secret", 4).unwrap();
    let config = format!(
        "basic_auth_users: {{alice: {hash}}}\nhttp_server_config: {{headers: {{X-Frame-Options: deny}}}}"
    );
    fs::write(&file, config).unwrap();
    let network = serve(Settings {
        config_file: Some(file.clone()),
        ..Settings::default()
    })
    .await;
    let alice = "Authorization: Basic YWxpY2U6c2VjcmV0\r\n";
    let wrong = "Authorization: Basic YWxpY2U6c2VjcmV1\r\n";
    let page = ask(&network, &get_page("/", "")).await;
    assert!(page.starts_with("HTTP/1.1 401") && page.contains("www-authenticate: Basic"));
    assert!(page.contains("x-frame-options: deny"), "{page}");
    let page = ask(&network, &get_page("/", wrong)).await;
    assert!(page.starts_with("HTTP/1.1 401"), "{page}");
    for _ in 0..2 {
        let page = ask(&network, &get_page("/", alice)).await;
        assert!(page.ends_with("page"), "{page}");
    }
    let health = ask(&network, &get_page("/-/healthy", "")).await;
    assert!(health.ends_with("healthy"), "{health}");

    for path in ["/", "/metrics", "/-/healthy", "/unknown"] {
        let answer = ask(&network, &preflight(path)).await;
        assert!(
            answer.starts_with("HTTP/1.1 204") && answer.ends_with("\r\n\r\n"),
            "{answer}"
        );
    }
    let no_preflight = ask(&network, &preflight("/").replace("OPTIONS", "GET")).await;
    assert!(no_preflight.starts_with("HTTP/1.1 401"), "{no_preflight}");

    // The file is read again, and an invalid one is ignored.
    fs::write(&file, "basic_auth_users: {bob: x}").unwrap();
    sleep(Duration::from_millis(1100)).await;
    let page = ask(&network, &get_page("/", alice)).await;
    assert!(page.starts_with("HTTP/1.1 401"), "{page}");
    fs::write(&file, "users: {}").unwrap();
    sleep(Duration::from_millis(1100)).await;
    let page = ask(&network, &get_page("/", alice)).await;
    assert!(page.starts_with("HTTP/1.1 401"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn clients_need_a_certificate_except_for_their_health_checks() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), Identity::authority().unwrap());
    let issued = authority.issue(&["a.inside"], SystemTime::now()).unwrap();
    let write = |name: &str, text: &str| fs::write(dir.path().join(name), text).unwrap();
    write("ca.crt", &authority.certificate);
    write("tls.crt", &issued.certificate);
    write("tls.key", &issued.key);
    write(
        "web.yml",
        "tls_server_config:\n  cert_file: tls.crt\n  key_file: tls.key\n  client_ca_file: ca.crt\n  \
         client_auth_type: RequireAndVerifyClientCert\n",
    );
    let network = serve(Settings {
        config_file: Some(dir.path().join("web.yml")),
        ..Settings::default()
    })
    .await;
    let ask = async |with_certificate: bool, request: &str| {
        let certificate = |text: &str| CertificateDer::from_pem_slice(text.as_bytes()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(certificate(&authority.certificate)).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
        let client = if with_certificate {
            let chain = vec![certificate(&issued.certificate)];
            client.with_client_auth_cert(chain, key).unwrap()
        } else {
            client.with_no_client_auth()
        };
        let connector = tokio_rustls::TlsConnector::from(Arc::new(client));
        let connection = network.connect(ADDRESS.to_owned()).await.unwrap();
        let name = ServerName::try_from("a.inside").unwrap();
        let stream = connector.connect(name, connection).await.unwrap();
        exchange(Connection::new(stream), request).await
    };
    let page = get_page("/", "");
    assert!(ask(true, &page).await.ends_with("page"));
    assert!(ask(false, &page).await.starts_with("HTTP/1.1 403"));
    assert!(
        ask(false, &get_page("/-/healthy", ""))
            .await
            .ends_with("healthy")
    );
    assert!(
        ask(false, &preflight("/"))
            .await
            .starts_with("HTTP/1.1 204")
    );

    // A certificate needs one of the allowed names.
    let config = fs::read_to_string(dir.path().join("web.yml")).unwrap();
    write("web.yml", &(config + "  client_allowed_sans: [b.inside]\n"));
    sleep(Duration::from_millis(1100)).await;
    assert!(ask(true, &page).await.starts_with("HTTP/1.1 403"));
}

#[tokio::test]
async fn http2_takes_the_header_of_a_token_with_many_groups() {
    use hyper_util::rt::{TokioExecutor, TokioIo};
    let network = serve(Settings::default()).await;
    let io = TokioIo::new(network.connect(ADDRESS.to_owned()).await.unwrap());
    let (mut sender, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), io)
        .await
        .unwrap();
    tokio::spawn(connection);
    let request = http::Request::get("http://a/").header("x-id-token", "a".repeat(60_000));
    let response = sender.send_request(request.body(axum::body::Body::empty()).unwrap());
    assert_eq!(response.await.unwrap().status(), 200);
}
