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
    expect![[r#"
        {"results":[{"name":"n_total","score":1}]}
        {"results":[{"name":"gone","score":0.374625}]}
        {"status":"success","has_more":true}
        {"results":[{"name":"instance"}]}
        {"status":"success","has_more":false}
        {"results":[{"value":"b:1"},{"value":"a:1"}]}
        {"status":"success","has_more":false}
        {"status":"error","errorType":"bad_data","error":"missing required parameter \"label\""}{"status":"error","errorType":"bad_data","error":"limit 10001 exceeds the configured maximum (10000, see --web.search.max-limit)"}"#]].assert_eq(&all);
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
                .call(&format!("{} {path} HTTP/1.1\r\n", line.to_uppercase()), "")
                .await;
            assert!(
                status != 405 && !body.is_empty() && !body.contains("page not found")
                    || path.ends_with("/federate"),
                "{line} {path}: {status} {body}"
            );
            n_operations += 1;
        }
    }
    assert!(n_operations > 50, "{document}");
    for field in [
        "endedWithin5m",
        "beyondRetention",
        "problems",
        "aloneShards",
    ] {
        assert!(document.contains(&format!("\"{field}\":{{")), "{field}");
    }
}

#[tokio::test(start_paused = true)]
async fn own_metrics_scalars_and_federation() {
    let cluster = pair().await;
    check(
        cluster.get("/api/v1/query?query=1e22").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"scalar","result":[1700000000,"10000000000000000000000"]}}"#
        ]],
    );
    check(
        cluster
            .get("/api/v1/status/self_metrics?metric_name_pattern=pleiades_querier_queries_total")
            .await,
        expect![[
            r#"200 {"status":"success","data":[{"help":"Queries by outcome.","metric":[{"counter":{"value":1.0},"label":[{"name":"outcome","value":"Success"}]}],"name":"pleiades_querier_queries_total","type":"COUNTER"}]}"#
        ]],
    );
    check(
        cluster
            .get("/federate?match[]=gone&match[]=%7B%22http.n%22%7D")
            .await,
        expect![[r#"
            200 # TYPE http_n untyped
            http_n{instance="b:1",job="a",_="\"\n"} NaN 1700000000000
        "#]],
    );
}
