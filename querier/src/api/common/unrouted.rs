//! Answers the requests that no route takes, as the router of Prometheus does.
use std::sync::LazyLock;

use axum::{
    extract::OriginalUri,
    http::{Method, StatusCode},
    response::{IntoResponse as _, Response},
};

use crate::api::routes;

/// The paths of all routes and pages, with their methods. `{name}` stands for any segment.
static PATHS: LazyLock<Vec<(&str, &[&str])>> = LazyLock::new(|| {
    let routes = routes::all()
        .into_iter()
        .map(|route| (route.path, route.methods));
    let others = ["/metrics", "/-/healthy", "/-/ready", "/-/reload", "/-/quit"];
    let pages = crate::page::PATHS.into_iter().chain(others);
    routes
        .chain(pages.map(|path| (path, &["get"][..])))
        .collect()
});

/// The router adds the header `Allow`.
pub(crate) async fn wrong_method(method: Method) -> Response {
    match method {
        Method::OPTIONS => StatusCode::OK.into_response(),
        _ => (StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed\n").into_response(),
    }
}

/// Redirects a known path with a trailing slash to its route. Any other path gets status 404.
pub(crate) async fn wrong_path(method: Method, OriginalUri(uri): OriginalUri) -> Response {
    let meant = uri
        .path()
        .strip_suffix('/')
        .filter(|path| is_known(&method, path));
    let Some((_, last)) = meant.and_then(|path| path.rsplit_once('/')) else {
        return (StatusCode::NOT_FOUND, "404 page not found\n").into_response();
    };
    let status = match method {
        Method::GET => StatusCode::MOVED_PERMANENTLY,
        _ => StatusCode::TEMPORARY_REDIRECT,
    };
    // A relative path keeps the route prefix, and that of a proxy.
    web::redirect(status, &method, &uri, &format!("../{last}"))
}

fn is_known(method: &Method, path: &str) -> bool {
    let is_asked = |name: &&str| name.eq_ignore_ascii_case(method.as_str());
    let mut routes = PATHS
        .iter()
        .filter(|(_, methods)| methods.iter().any(is_asked));
    routes.any(|(known, _)| match known.split_once("{name}") {
        Some((before, after)) => path.starts_with(before) && path.ends_with(after),
        None => path == *known,
    })
}
