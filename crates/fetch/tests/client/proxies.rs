use runtime::Connection;
use tokio::io::AsyncReadExt as _;

use crate::support::{Network, accept, echo, get, head, respond, write};

/// A proxy that plays the server, too. Its pages show what it was asked.
async fn proxy(mut connection: Connection) -> Option<()> {
    let head = head(&mut connection).await?;
    if !head.starts_with("CONNECT") {
        return respond(&mut connection, &head).await;
    }
    write(&mut connection, "HTTP/1.1 200 OK\r\n\r\n").await?;
    echo(accept(connection, &[]).await?, format!("{head} | ")).await
}

#[tokio::test(start_paused = true)]
async fn proxies_get_their_logins_and_headers() {
    let network = Network::new();
    network
        .serve("a.inside:80", |connection, _| proxy(connection))
        .await;
    network
        .serve("a.inside:443", async |connection, _| {
            proxy(accept(connection, &["h2", "http/1.1"]).await?).await
        })
        .await;
    for scheme in ["http", "https"] {
        let client = network.client(&format!(
            "proxy_url: '{scheme}://u:p@a.inside', proxy_connect_header: {{X-Team: [one]}}, tls_config: {{ca_file: ca.pem}}"
        ));
        assert_eq!(
            get(&client, "http://b:1/m").await,
            "GET http://b:1/m HTTP/1.1; Proxy-Authorization: Basic dTpw; Host: b:1"
        );
        assert_eq!(
            get(&client, "https://a.inside:2/m").await,
            "CONNECT a.inside:2 HTTP/1.1; Host: a.inside:2; X-Team: one; Proxy-Authorization: Basic dTpw | GET /m HTTP/1.1; Host: a.inside:2"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_mistyped_proxy_is_not_bypassed() {
    let network = Network::new();
    network
        .serve("a.inside:80", |connection, _| proxy(connection))
        .await;
    for url in ["http://proxy:99999", "http://pro xy", "http://"] {
        let client = network.client(&format!("proxy_url: '{url}'"));
        let answer = get(&client, "http://a.inside/m").await;
        assert!(answer.contains("proxy_url is not a valid URL"), "{answer}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_socks_proxy_gets_its_login_and_the_name() {
    let network = Network::new();
    network
        .serve("socks.inside:1080", async |mut connection, _| {
            let mut asked = String::new();
            for answer in [
                &b"\x05\x02"[..],
                b"\x01\x00",
                b"\x05\x00\x00\x01\0\0\0\0\0\0",
            ] {
                let mut message = Vec::with_capacity(64);
                connection.read_buf(&mut message).await.ok()?;
                asked += &format!("{} | ", message.escape_ascii());
                write(&mut connection, answer).await?;
            }
            echo(connection, asked).await
        })
        .await;
    assert_eq!(
        get(
            &network.client("proxy_url: 'socks5://u:p@socks.inside'"),
            "http://b/m"
        )
        .await,
        r"\x05\x01\x02 | \x01\x01u\x01p | \x05\x01\x00\x03\x01b\x00P | GET /m HTTP/1.1; Host: b"
    );
}
