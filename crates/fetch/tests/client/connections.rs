use std::{convert::Infallible, time::Duration};

use http_body_util::Full;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::time::{sleep, timeout};

use crate::support::{Network, accept, echo, get, head, respond, write};

#[tokio::test(start_paused = true)]
async fn only_a_connection_that_has_worked_gets_another_try() {
    let network = Network::new();
    network
        .serve("a.inside:80", async |mut connection, number| {
            head(&mut connection).await?;
            if number != 2 {
                respond(&mut connection, &number.to_string()).await?;
                head(&mut connection).await?;
            }
            None
        })
        .await;
    let client = network.client("");
    for expected in ["0", "1", "Get \"http://a.inside/\": EOF", "3"] {
        assert_eq!(get(&client, "http://a.inside").await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_of_http2_is_replaced() {
    let network = Network::new();
    network
        .serve("a.inside:443", async |connection, number| {
            let page = hyper::service::service_fn(move |_| async move {
                Ok::<_, Infallible>(http::Response::new(Full::<bytes::Bytes>::from(
                    number.to_string(),
                )))
            });
            let io = TokioIo::new(accept(connection, &["h2"]).await?);
            let mut serving = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
                .serve_connection(io, page);
            timeout(Duration::from_secs(10), &mut serving)
                .await
                .unwrap_err();
            std::future::pending().await
        })
        .await;
    let client = network.client("tls_config: {ca_file: ca.pem}");
    assert_eq!(get(&client, "https://a.inside").await, "0");
    sleep(Duration::from_secs(15)).await;
    assert!(
        get(&client, "https://a.inside")
            .await
            .ends_with("context deadline exceeded")
    );
    sleep(Duration::from_secs(60)).await;
    assert_eq!(get(&client, "https://a.inside").await, "1");
}

#[tokio::test(start_paused = true)]
async fn odd_headers_and_a_body_that_ends_with_the_connection_are_accepted() {
    let network = Network::new();
    network
        .serve("a.inside:443", async |connection, _| {
            let mut connection = accept(connection, &[]).await?;
            head(&mut connection).await?;
            let many = "X-Many: a\r\n".repeat(200);
            write(
                &mut connection,
                format!(
                    "HTTP/1.0 200 OK\nServer : a\r\nX Y: b\r\nFolded: c\r\n d\r\n{many}\r\nm 1"
                ),
            )
            .await
        })
        .await;
    assert_eq!(
        get(
            &network.client("tls_config: {ca_file: ca.pem}"),
            "https://a.inside"
        )
        .await,
        "m 1"
    );
}

#[tokio::test(start_paused = true)]
async fn logins_are_sent_as_they_are_written() {
    let network = Network::new();
    network
        .serve("a.inside:80", |connection, _| {
            echo(connection, String::new())
        })
        .await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, b"p\xe4\r\n").unwrap();
    let client = network.client(&format!(
        "basic_auth: {{username: u, password_file: {}}}",
        file.path().display()
    ));
    let page =
        |login| format!("GET /x/../y HTTP/1.1; Authorization: Basic {login}; Host: a.inside");
    assert_eq!(
        get(&client, "http://a.inside/x/../y").await,
        page("dTpw5A==")
    );
    assert_eq!(
        get(&client, "http://me:p%40@a.inside/x/../y").await,
        page("bWU6cEA=")
    );
}

#[tokio::test(start_paused = true)]
async fn secrets_do_not_return_after_a_redirect_to_another_host() {
    let network = Network::new();
    let redirect = |to: &'static str| {
        move |mut connection, _| async move {
            head(&mut connection).await?;
            write(
                &mut connection,
                format!("HTTP/1.1 302 Found\r\nLocation: http://{to}\r\nContent-Length: 0\r\n\r\n"),
            )
            .await
        }
    };
    network.serve("a.inside:80", redirect("b.inside")).await;
    network.serve("b.inside:80", redirect("a.inside:81")).await;
    network
        .serve("a.inside:81", |connection, _| {
            echo(connection, String::new())
        })
        .await;
    let client = network.client("bearer_token: t, http_headers: {x: {values: [open], secrets: [closed]}, cookie: {values: [c]}}");
    assert_eq!(
        get(&client, "http://a.inside").await,
        "GET / HTTP/1.1; X: open; Host: a.inside:81"
    );
}
