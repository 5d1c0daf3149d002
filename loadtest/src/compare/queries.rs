//! The queries to compare. Each expression is evaluated as an instant query and as a range query.
use harness::Query;
use model::Millis;

/// Queries for the series of a fleet that use all kinds of operators.
pub const BUILT_IN: &str = r#"
up
count by (job) ({__name__=~"app_.+"})
app_http_requests_total
rate(app_http_requests_total[1m])
sum by (handler) (rate(app_http_requests_total{code="200"}[2m]))
increase(app_http_request_duration_seconds_count[2m])
histogram_quantile(0.9, sum by (le) (rate(app_http_request_duration_seconds_bucket[2m])))
histogram_quantile(0.5, rate(app_http_request_duration_seconds_bucket[2m]))
avg without (shard) (app_http_entries)
topk(3, app_http_entries)
quantile by (state) (0.75, app_http_entries)
stddev(app_grpc_load_ratio)
max_over_time(app_grpc_load_ratio[90s])
avg_over_time(app_queue_temperature_celsius[90s])
deriv(app_http_entries[2m])
delta(app_grpc_load_ratio[1m] offset 30s)
app_http_entries / on (instance, shard) group_left () sum by (instance, shard) (app_http_entries)
app_http_entries > bool 100 and app_http_entries < 5000
sum_over_time((app_http_entries > 50)[2m:20s])
label_replace(app_db_limit, "node", "$1", "zone", "eu-central-(.*)")
absent(app_nothing_at_all)
count_values("value", app_db_limit)
sort_desc(sum by (instance) (app_http_entries))
resets(app_cache_busy_seconds_total[2m])
"#;

/// Parses one expression per line into an instant and a range query each.
pub(super) fn parse(
    texts: &str,
    end: f64,
    span: Millis,
    step: Millis,
) -> impl Iterator<Item = Query> {
    let texts = texts
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    texts.flat_map(move |text| {
        [None, Some((span, step))].map(|range| Query {
            text: text.to_owned(),
            end,
            range,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fleet::{Churn, Fleet, Shape};

    #[test]
    fn built_in_queries_select_series_of_a_fleet() {
        let fleet = Fleet::new(Shape {
            seed: 0,
            targets: 1,
            series: 300,
            churn: Churn {
                fraction: 0.0,
                every: Millis::from_seconds(60),
            },
            explicit_grid: None,
        });
        let mut page = Vec::new();
        fleet.write_page(
            0,
            model::Timestamp::from_millis(1_795_000_000_000),
            &mut page,
        );
        let page = String::from_utf8(page).unwrap();
        let no_name = |c: char| !c.is_ascii_alphanumeric() && c != '_';
        let words = BUILT_IN.split(no_name);
        for name in words.filter(|word| word.len() > 4 && word.starts_with("app_")) {
            let absent = name == "app_nothing_at_all";
            assert_eq!(page.contains(&format!("\n{name}{{")), !absent, "{name}");
        }
    }

    #[test]
    fn each_line_becomes_an_instant_and_a_range_query() {
        let queries = parse(
            "# why\n\n up{a=\"b c\"} \n",
            1_700_000_000.5,
            Millis::from_seconds(60),
            Millis::new(1500),
        );
        let paths: Vec<String> = queries.map(|query| query.path_and_query()).collect();
        assert_eq!(
            paths,
            [
                "/api/v1/query?query=up%7Ba%3D%22b+c%22%7D&time=1700000000.5",
                "/api/v1/query_range?query=up%7Ba%3D%22b+c%22%7D&start=1699999940.5&end=1700000000.5&step=1.5",
            ]
        );
    }
}
