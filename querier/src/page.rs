//! The web UI: a page for each URL that Prometheus has, and the files that it loads.
//!
//! `build.rs` bundles them from `ui/`. If it finds no Node.js, the page says so.
use std::{
    collections::hash_map::RandomState,
    hash::{BuildHasher as _, Hasher as _},
    io::Read as _,
};

use axum::{
    Router,
    extract::Path,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::get,
};
use flate2::read::GzDecoder;

/// The paths that show the page, which chooses the view by the path. Some are Prometheus' names for a view, since links in alerts
/// use them.
pub(crate) const PATHS: [&str; 17] = [
    "/",
    "/alertmanager-discovery",
    "/alerts",
    "/cardinality",
    "/cluster",
    "/config",
    "/explore",
    "/flags",
    "/graph",
    "/licenses",
    "/queries",
    "/query",
    "/rules",
    "/service-discovery",
    "/status",
    "/targets",
    "/tsdb-status",
];

/// The files of the web UI.
struct Ui {
    /// The page, in which `NONCE` stands for the nonce of a response.
    page: &'static str,
    /// The files that the page loads, compressed with gzip. Each name contains a hash of the content.
    assets: &'static [(&'static str, &'static [u8])],
}

static UI: Ui = include!(concat!(env!("OUT_DIR"), "/ui.rs"));

/// Returns the routes of the page and its files.
pub(crate) fn router<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let router = Router::new().route("/assets/{name}", get(asset));
    PATHS
        .into_iter()
        .fold(router, |router, path| router.route(path, get(page)))
}

async fn page() -> Response {
    let nonce = nonce();
    // The editor adds styles at run time, which the nonce allows.
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{nonce}'; img-src 'self' data:; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'self'"
    );
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CACHE_CONTROL, "no-cache"),
        (header::CONTENT_SECURITY_POLICY, &policy),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, UI.page.replace("NONCE", &nonce)).into_response()
}

/// Returns 128 random bits, which the standard library takes from the operating system.
fn nonce() -> String {
    let random = || RandomState::new().build_hasher().finish();
    format!("{:016x}{:016x}", random(), random())
}

async fn asset(Path(name): Path<String>, request: HeaderMap) -> Response {
    let Some(&(_, compressed)) = UI.assets.iter().find(|(known, _)| *known == name) else {
        return (StatusCode::NOT_FOUND, "404 page not found\n").into_response();
    };
    let headers = [
        (header::CONTENT_TYPE, media_type(&name)),
        (header::CACHE_CONTROL, "public, max-age=31536000, immutable"),
        (header::VARY, "accept-encoding"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    if accepts_gzip(&request) {
        return (headers, [(header::CONTENT_ENCODING, "gzip")], compressed).into_response();
    }
    let mut plain = Vec::new();
    let read = GzDecoder::new(compressed).read_to_end(&mut plain);
    read.expect("the build compresses assets with gzip");
    (headers, plain).into_response()
}

/// Returns whether the client accepts gzip without a weight, as browsers do. The server negotiates with all others.
fn accepts_gzip(request: &HeaderMap) -> bool {
    let accepted = request.get(header::ACCEPT_ENCODING);
    let accepted = accepted.and_then(|value| value.to_str().ok());
    accepted.is_some_and(|list| list.split(',').any(|coding| coding.trim() == "gzip"))
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("json") => "application/json",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nonces_differ() {
        assert_ne!(nonce(), nonce());
    }
}
