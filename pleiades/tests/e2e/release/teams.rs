//! The teams file that a release has committed still applies.
//!
//! A fixture lacks the file that `--teams.file` names, so the teams can only come from the state of the discoverers.
use harness::Api;
use http::Method;

use crate::teams::login;

/// Asserts the permissions that `scripts/record-cluster.py` grants, on the samples before the Unix time `end`.
pub(super) async fn assert_enforced(anonymous: &Api, end: i64) {
    let [root, shop, bank] = ["root", "shop", "bank"].map(|user| login(anonymous, user));
    for (caller, path, expected) in [
        (anonymous, "/api/v1/query?query=up", 401),
        // Only an earlier version of the file has a team for this user.
        (&bank, "/api/v1/query?query=up", 403),
        (&shop, "/api/v1/status/config", 403),
    ] {
        let (status, body) = caller.send(Method::GET, path).await.unwrap();
        assert_eq!(status, expected, "{path}: {body}");
    }
    for (caller, metric, expected) in [
        (&root, "sales_total", "0 1 2 3 4 5"),
        (&shop, "sales_total", "1 2 3"),
        // This metric is shared.
        (&shop, "celsius", "0 1 2 3 4 5"),
    ] {
        let query = format!("{metric}[3d]");
        let series = caller.query(&query, Some(end as f64)).await.unwrap();
        let mut tills: Vec<_> = series
            .iter()
            .map(|one| one.labels["till"].as_str().unwrap())
            .collect();
        tills.sort_unstable();
        assert_eq!(tills.join(" "), expected, "{query}");
    }
}
