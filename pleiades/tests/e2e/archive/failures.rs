//! A server that answers some requests badly.
use std::{fs, net::SocketAddr};

use axum::{
    Router,
    http::{HeaderMap, StatusCode, Uri},
};
use harness::ServerCommand;
use tokio::net::TcpListener;

use super::{Site, procedures::until_error, s3::pleiades};
use crate::support::output;

const PACKS: [&str; 2] = [
    "2020-01-01/day_0000-ffff_0000000000000001",
    "2020-01-02/day_0000-ffff_0000000000000002",
];

/// Returns what `archive verify` prints about a bucket whose server gives `answer`.
async fn verify(answer: fn(&str) -> (StatusCode, String)) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address: SocketAddr = listener.local_addr().unwrap();
    let router = Router::new().fallback(move |uri: Uri| async move { answer(&uri.to_string()) });
    let server = tokio::spawn(axum::serve(listener, router).into_future());
    let output = output(
        pleiades(address, "reader"),
        &["archive", "verify", "s3://history"],
    )
    .await;
    server.abort();
    assert!(!output.status.success());
    String::from_utf8([output.stdout, output.stderr].concat())
        .unwrap()
        .replace(&address.to_string(), "server")
}

#[tokio::test]
async fn the_page_of_a_proxy_is_no_empty_bucket() {
    let printed = verify(|_| {
        (
            StatusCode::OK,
            "<html><body>Sign in</body></html>".to_owned(),
        )
    })
    .await;
    assert!(
        printed.contains("cannot list receipts/: server: the answer is no listing"),
        "{printed}"
    );
}

#[tokio::test]
async fn verify_names_each_object_that_is_refused() {
    let printed = verify(|uri| {
        if !uri.contains("list-type") {
            let code = if uri.contains(PACKS[0]) { "InvalidObjectState" } else { "AccessDenied" };
            return (StatusCode::FORBIDDEN, format!("<Error>\n<Code>{code}</Code><Message>No.</Message></Error>"));
        }
        let entry = |name| format!("<Contents><Key>packs/{name}</Key><Size>9</Size><LastModified>2020-01-03T00:00:00Z</LastModified></Contents>");
        let entries = PACKS.into_iter().filter(|_| uri.contains("prefix=packs")).map(entry);
        (StatusCode::OK, format!("<ListBucketResult>{}</ListBucketResult>", String::from_iter(entries)))
    })
    .await;
    for part in [
        format!("packs/{} is in cold storage", PACKS[0]),
        format!(
            "cannot read packs/{}: server: 403 Forbidden: AccessDenied: No; check the credentials",
            PACKS[1]
        ),
    ] {
        assert!(printed.contains(&part), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_that_an_agent_replaces_are_read_again() {
    let (site, listener) = (
        Site::at(0).await,
        TcpListener::bind("127.0.0.1:0").await.unwrap(),
    );
    let mut command = pleiades(listener.local_addr().unwrap(), "");
    let echo = |headers: HeaderMap| async move {
        (
            StatusCode::FORBIDDEN,
            headers["authorization"].to_str().unwrap().to_owned(),
        )
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(echo)).into_future());
    let issue = |key| {
        fs::write(
            site.path("new"),
            format!("[default]\naws_access_key_id = {key}\naws_secret_access_key = secret\n"),
        )
        .unwrap();
        fs::rename(site.path("new"), site.path("keys")).unwrap();
    };
    issue("first");
    command
        .env_remove("AWS_ACCESS_KEY_ID")
        .env_remove("AWS_SECRET_ACCESS_KEY")
        .env_remove("AWS_PROFILE");
    command
        .env("AWS_SHARED_CREDENTIALS_FILE", site.path("keys"))
        .env("AWS_EC2_METADATA_DISABLED", "true");
    let all = ServerCommand::pleiades(command, &site.path("prometheus.yml"), &site.path("data"));
    let (_process, api) = all
        .flags(["--archive.url=s3://history", "--archive.sync-interval=1s"])
        .start()
        .await
        .unwrap();
    until_error(&api, "Credential=first/").await;
    issue("second");
    until_error(&api, "Credential=second/").await;
}
