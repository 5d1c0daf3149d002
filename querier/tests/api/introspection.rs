//! Search, and what the querier says about itself.
use super::*;

#[tokio::test(start_paused = true)]
async fn search() {
    let (cluster, mut all) = (pair().await, String::new());
    for query in [
        "metric_names?search[]=N&case_sensitive=false&sort_by=score&include_score=true&limit=2&batch_size=1",
        "label_names?search[]=instanse&fuzz_alg=jarowinkler&fuzz_threshold=90",
        "label_values?label=instance&sort_by=alpha&sort_dir=dsc",
        "label_values",
        "metric_names?limit=10001",
    ] {
        all += &cluster.get(&format!("/api/v1/search/{query}")).await.1;
    }
    expect![].assert_eq(&all);
}

#[tokio::test(start_paused = true)]
async fn each_operation_of_the_openapi_document_has_a_route() {
    let cluster = pair().await;
    let (document, mut path, mut n_operations) = (
        cluster.get("/api/v1/openapi.yaml").await.1,
        String::new(),
        0,
    );
    for line in document.lines().map(|line| line.trim_matches([' ', ':'])) {
        if line.starts_with('/') {
            path = line.replace("{name}", "job");
        } else if ["get", "post", "put"].contains(&line) && !path.ends_with("/live") {
            let (status, body) = cluster
                .call(&format!("{} {path} HTTP/1.1", line.to_uppercase()), "")
                .await;
            assert!(
                status != 405 && !body.is_empty() && !body.contains("page not found")
                    || path == "/federate",
                "{line} {path}: {status} {body}"
            );
            n_operations += 1;
        }
    }
    assert!(n_operations > 50, "{document}");
}

#[tokio::test(start_paused = true)]
async fn own_metrics_scalars_and_federation() {
    let cluster = pair().await;
    check(cluster.get("/api/v1/query?query=1e22").await, expect![]);
    check(
        cluster
            .get("/api/v1/status/self_metrics?metric_name_pattern=pleiades_querier_queries_total")
            .await,
        expect![],
    );
    check(
        cluster
            .get("/federate?match[]=gone&match[]=%7B%22http.n%22%7D")
            .await,
        expect![],
    );
}
