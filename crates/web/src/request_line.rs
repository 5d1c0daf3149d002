//! Accepts the URLs that people type. `curl -g` sends `up{job="a"}` as it is, which Go's servers accept and hyper refuses.
use std::io::{self, Cursor};

use runtime::Connection;
use tokio::io::AsyncReadExt as _;

/// The most bytes of a request line that are looked at.
const MAX_BYTES: usize = 8 << 10;

/// Returns `connection` with `"`, `<` and `>` escaped in its first line. Only hyper knows where later requests begin.
pub(crate) async fn escape_first(mut connection: Connection) -> io::Result<Connection> {
    let mut received = Vec::with_capacity(MAX_BYTES);
    connection.read_buf(&mut received).await?;
    let n_line = received.iter().take_while(|byte| **byte != b'\n').count();
    let mut escaped = Vec::with_capacity(received.len());
    for (index, byte) in received.into_iter().enumerate() {
        match byte {
            b'"' | b'<' | b'>' if index < n_line => escaped.extend(format!("%{byte:X}").bytes()),
            _ => escaped.push(byte),
        }
    }
    let (reader, writer) = tokio::io::split(connection);
    Ok(Connection::new(tokio::io::join(
        Cursor::new(escaped).chain(reader),
        writer,
    )))
}
