//! Instant and range queries.
use super::*;

#[tokio::test(start_paused = true)]
async fn instant_queries() {
    let cluster = pair().await;
    let get = async |query: &str| cluster.get(&format!("/api/v1/query?query={query}")).await;
    check(
        get("up").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{"__name__":"up","instance":"a:1","job":"a"},"value":[1700000000,"1"]},{"metric":{"__name__":"up","instance":"b:1","job":"a"},"value":[1700000000,"0"]}]}}"#
        ]],
    );
    check(
        get("gone").await,
        expect![[r#"200 {"status":"success","data":{"resultType":"vector","result":[]}}"#]],
    );
    check(
        get("gone[1m]").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"matrix","result":[{"metric":{"__name__":"gone","instance":"a:1","job":"a"},"values":[[1699999955,"0.25"]]}]}}"#
        ]],
    );
    check(
        get("sum(rate(n_total[1m]))").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1700000000,"0.06666666666666665"]}]}}"#
        ]],
    );
    check(
        get("%7B%22http.n%22%7D").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{"__name__":"http.n","instance":"b:1","job":"a","é":"\"\n"},"value":[1700000000,"NaN"]}]}}"#
        ]],
    );
    check(
        get("1%2B1&time=4").await,
        expect![[r#"200 {"status":"success","data":{"resultType":"scalar","result":[4,"2"]}}"#]],
    );
    check(
        get("%22text%22&time=4.5").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"string","result":[4.500,"text"]}}"#
        ]],
    );
    check(
        get("up&limit=1").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{"__name__":"up","instance":"a:1","job":"a"},"value":[1700000000,"1"]}]},"warnings":["results truncated due to limit"]}"#
        ]],
    );
    check(
        get("rate(up[1m])").await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{"instance":"a:1","job":"a"},"value":[1700000000,"0"]},{"metric":{"instance":"b:1","job":"a"},"value":[1700000000,"0"]}]},"infos":["PromQL info: metric might not be a counter, name does not end in _total/_sum/_count/_bucket: \"up\" (1:6)"]}"#
        ]],
    );
}

#[tokio::test(start_paused = true)]
async fn statistics_are_returned_if_requested() {
    let cluster = pair().await;
    let path = "/api/v1/query?query=count(n_total)&stats=true";
    check(
        cluster.get(path).await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1700000000,"1"]}],"stats":{"timings":{"evalTotalTime":0,"resultSortTime":0,"queryPreparationTime":0,"innerEvalTime":0,"execQueueTime":0,"execTotalTime":0},"samples":{"totalQueryableSamples":1,"peakSamples":1}}}}"#
        ]],
    );
    let path = "/api/v1/query_range?query=count_over_time(n_total[1m])&start=NOW&end=NOW&step=30&stats=true";
    let (_, answer) = cluster.get(&at(path)).await;
    assert!(
        answer.contains(r#""samples":{"totalQueryableSamples":4,"peakSamples":4}"#),
        "{answer}"
    );
    let (_, odd) = cluster.get("/api/v1/query?query=1&stats=x").await;
    assert!(
        odd.contains("value \\\"x\\\" for parameter \\\"stats\\\" is deprecated"),
        "{odd}"
    );
}

#[tokio::test(start_paused = true)]
async fn samples_per_step_are_returned_if_enabled() {
    let settings = querier::QuerySettings {
        per_step_stats: true,
        ..querier::QuerySettings::default()
    };
    let setup = Setup::default().query(settings);
    let setup = setup.ingester(Behaviour::Healthy, slices(0));
    let cluster = setup.ingester(Behaviour::Healthy, slices(0)).start().await;
    let ask = async |stats: &str| {
        let path = "/api/v1/query_range?query=count_over_time(n_total[1m])&start=1699999970&end=NOW&step=30&stats=";
        let (_, answer) = cluster.get(&at(&format!("{path}{stats}"))).await;
        let (_, samples) = answer.split_once(r#""samples":"#).unwrap();
        samples.split_inclusive('}').next().unwrap().to_owned()
    };
    assert_eq!(
        ask("all").await,
        r#"{"totalQueryableSamplesPerStep":[[1699999970,3],[1700000000,4]],"totalQueryableSamples":7,"peakSamples":4}"#
    );
    assert_eq!(
        ask("true").await,
        r#"{"totalQueryableSamples":7,"peakSamples":4}"#
    );
}

#[tokio::test(start_paused = true)]
async fn range_queries() {
    let cluster = pair().await;
    // The default step of a subquery is the configured evaluation interval.
    let path = at("/api/v1/query?query=count_over_time(n_total[30s:])&time=NOW");
    check(
        cluster.get(&path).await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"vector","result":[{"metric":{"instance":"a:1","job":"a"},"value":[1700000000,"2"]}]}}"#
        ]],
    );
    check(
        cluster.get("/api/v1/alertmanagers").await,
        expect![[
            r#"200 {"status":"success","data":{"activeAlertmanagers":[{"url":"http://alertmanager:9093/api/v2/alerts"}],"droppedAlertmanagers":[{"url":"http://old:9093/api/v2/alerts"}]}}"#
        ]],
    );
    let path = at("/api/v1/query_range?query=n_total&start=NOW.5&end=NOW.5&step=15");
    check(
        cluster.get(&path).await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"matrix","result":[{"metric":{"__name__":"n_total","instance":"a:1","job":"a"},"values":[[1700000000.500,"14"]]}]}}"#
        ]],
    );
    let form = at("query=sum(up)&start=HOUR_AGO&end=NOW&step=30m");
    check(
        cluster.post("/api/v1/query_range", &form).await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[[1700000000,"1"]]}]}}"#
        ]],
    );
    let form = "query=gone&start=2023-11-14T22:12:20Z&end=2023-11-14T22:13:20Z&step=15s";
    check(
        cluster.post("/api/v1/query_range", form).await,
        expect![[
            r#"200 {"status":"success","data":{"resultType":"matrix","result":[{"metric":{"__name__":"gone","instance":"a:1","job":"a"},"values":[[1699999940,"7"],[1699999955,"0.25"]]}]}}"#
        ]],
    );
}

#[tokio::test(start_paused = true)]
async fn errors_have_the_messages_and_codes_of_prometheus() {
    let cluster = pair().await;
    let get = async |path: &str| cluster.get(&at(&format!("/api/v1/{path}"))).await;
    check(
        get("query?query=up%7B").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"query\": 1:4: parse error: unexpected end of input inside braces"}"#
        ]],
    );
    check(
        get("query?query=").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"query\": unknown position: parse error: no expression found in input"}"#
        ]],
    );
    check(
        get("query?query=up&time=x").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"time\": invalid time value for 'time': cannot parse \"x\" to a valid timestamp"}"#
        ]],
    );
    check(
        get("query?query=up&timeout=x").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"timeout\": cannot parse \"x\" to a valid duration"}"#
        ]],
    );
    check(
        get("query?query=up&limit=x").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"limit\": strconv.Atoi: parsing \"x\": invalid syntax"}"#
        ]],
    );
    check(
        get("query?query=up%2Bon(job)n_total%2Bon(job)up").await,
        expect![[
            r#"422 {"status":"error","errorType":"execution","error":"multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)"}"#
        ]],
    );
    check(
        get("query_range?query=up&end=1&step=1").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"start\": cannot parse \"\" to a valid timestamp"}"#
        ]],
    );
    check(
        get("query_range?query=up&start=2&end=1&step=1").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"end\": end timestamp must not be before start time"}"#
        ]],
    );
    check(
        get("query_range?query=up&start=1&end=2&step=0").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"step\": zero or negative query resolution step widths are not accepted. Try a positive integer"}"#
        ]],
    );
    check(
        get("query_range?query=up&start=0&end=11001&step=1").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"exceeded maximum resolution of 11,000 points per timeseries. Try decreasing the query resolution (?step=XX)"}"#
        ]],
    );
    check(
        get("query_range?query=up[1m]&start=0&end=1&step=1").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"query\": invalid expression type \"range vector\" for range query, must be Scalar or instant Vector"}"#
        ]],
    );
    check(
        get("series").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"no match[] parameter provided"}"#
        ]],
    );
    check(
        get("series?match[]=%7B%7D").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"invalid parameter \"match[]\": match[] must contain at least one non-empty matcher"}"#
        ]],
    );
    check(
        get("labels?match[]=%7B").await,
        expect![[
            r#"400 {"status":"error","errorType":"bad_data","error":"1:2: parse error: unexpected end of input inside braces"}"#
        ]],
    );
    check(
        get("nothing").await,
        expect![[r#"
        404 404 page not found
    "#]],
    );
}

#[tokio::test(start_paused = true)]
async fn thinned_series_are_read_again_if_they_must_be_merged() {
    let count = async |instances: [&str; 2], parameters: &str| {
        let slice = |(key, instance)| {
            let labels = [("__name__", "x"), ("instance", instance)];
            group(key, 0, &[(&labels, &[Some(1.0); 5])])
        };
        let slices = (1..).zip(instances).map(slice).collect();
        let cluster = Setup::default()
            .ingester(Behaviour::Thinning, slices)
            .start()
            .await;
        let path =
            format!("/api/v1/query?query=sum(count_over_time(x[5m]))&explain=true{parameters}");
        let (_, body) = cluster.get(&path).await;
        let body: serde_json::Value = serde_json::from_str(&body).unwrap();
        let summarized = &body["data"]["explanation"]["ingesters"][0]["summarizedSamples"];
        format!("{} {summarized}", body["data"]["result"][0]["value"][1])
    };
    assert_eq!(count(["a", "b"], "").await, r#""10" 6"#);
    assert_eq!(count(["a", "a"], "").await, r#""5" 0"#);
    assert_eq!(
        count(["a", "b"], "&strategy=all-replicas").await,
        r#""10" 0"#
    );
}
