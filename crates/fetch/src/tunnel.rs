//! Tunnels through proxies: CONNECT and SOCKS 5.
use std::{convert::Infallible, future::ready, io};

use config::Secret;
use http::Uri;
use hyper_util::{client::legacy::connect::proxy::SocksV5, rt::TokioIo};
use runtime::{Chain, Connection};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tower::{ServiceExt as _, service_fn};

use super::location::{basic, login};

/// The maximum size of a proxy's response to CONNECT, in bytes.
const MAX_RESPONSE_BYTES: usize = 8 << 10;

/// Asks the HTTP proxy at the other end of `connection` for a tunnel to `address`.
pub(crate) async fn connect(
    connection: &mut Connection,
    proxy: &Uri,
    address: &str,
    headers: &[(String, Secret)],
) -> io::Result<()> {
    let mut request = format!("CONNECT {address} HTTP/1.1\r\nHost: {address}\r\n");
    let mut add = |name: &str, value: &str| {
        request += &format!("{name}: {value}").replace(['\r', '\n'], " ");
        request += "\r\n";
    };
    let login = login(proxy).map(|[user, password]| basic(&user, &password));
    for (name, value) in headers {
        if login.is_none() || !name.eq_ignore_ascii_case("proxy-authorization") {
            add(name, value.reveal());
        }
    }
    if let Some(login) = login {
        add("Proxy-Authorization", login.to_str().unwrap_or_default());
    }
    connection.write_all((request + "\r\n").as_bytes()).await?;
    connection.flush().await?;
    let mut response = Vec::new();
    // Read byte by byte, since the bytes after the empty line belong to TLS.
    while !response.ends_with(b"\n\r\n") && !response.ends_with(b"\n\n") {
        if response.len() >= MAX_RESPONSE_BYTES {
            return Err(io::Error::other("the proxy's response is too long"));
        }
        response.push(connection.read_u8().await?);
    }
    let line = String::from_utf8_lossy(&response);
    let line = line.lines().next().unwrap_or_default();
    match line.split(' ').nth(1) {
        Some("200") => Ok(()),
        _ => Err(io::Error::other(line.to_owned())),
    }
}

/// Asks the SOCKS proxy at the other end of `connection` for a tunnel to `address`. The proxy resolves the name.
pub(crate) async fn socks(
    connection: Connection,
    proxy: &Uri,
    address: &str,
) -> io::Result<Connection> {
    let mut connection = Some(TokioIo::new(connection));
    let open = service_fn(move |_| {
        ready(Ok::<_, Infallible>(
            connection.take().expect("one tunnel is opened"),
        ))
    });
    let mut socks = SocksV5::new(proxy.clone(), open);
    if let Some(login) = login(proxy) {
        let [user, password] = login.map(|part| String::from_utf8_lossy(&part).into_owned());
        socks = socks.with_auth(user, password);
    }
    let tunnel = socks
        .oneshot(address.parse().map_err(io::Error::other)?)
        .await;
    let tunnel = tunnel.map_err(|error| io::Error::other(Chain(&error).to_string()))?;
    Ok(tunnel.into_inner())
}
