//! Access to secrets and certificates. Files are read for each use, so that they can be rotated.
use std::io;

use config::{Pem, SecretSource};
use runtime::Offload;

/// Returns the secret that `source` refers to. That of a file need not be text.
pub(crate) async fn read_source(source: &SecretSource, offload: Offload) -> io::Result<Vec<u8>> {
    match source {
        SecretSource::Inline(secret) => Ok(secret.reveal().into()),
        SecretSource::File(path) => {
            let path = path.clone();
            offload.run(move || read_file(&path)).await
        }
        SecretSource::Reference(name) => Err(io::Error::other(format!(
            "unable to read secret {name}: secret managers are not supported"
        ))),
    }
}

/// Returns the certificates or the key in `pem`. Blocks.
pub(crate) fn read_pem(pem: &Pem) -> io::Result<Vec<u8>> {
    let bytes = match pem {
        Pem::Inline(secret) => secret.reveal().into(),
        Pem::File(path) => read_file(path)?,
    };
    Ok(bytes
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(&bytes)
        .to_vec())
}

/// Returns the content of a file without surrounding white space. The error contains the path.
pub(crate) fn read_file(path: &str) -> io::Result<Vec<u8>> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(str::from_utf8(&bytes)
            .map_or(bytes.trim_ascii(), |text| text.trim().as_bytes())
            .to_vec()),
        Err(error) => Err(io::Error::new(
            error.kind(),
            format!("unable to read file {path}: {error}"),
        )),
    }
}
