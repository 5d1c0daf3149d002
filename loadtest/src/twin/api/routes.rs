//! The routes of Prometheus 3.12, except for those of its web UI and of Go's profiler, and values for their parameters.

/// A route. In its texts, `3:` marks what Prometheus 2.42 lacks or treats otherwise.
#[derive(Clone, Copy)]
pub(super) struct Route {
    pub(super) path: &'static str,
    pub(super) methods: &'static str,
    /// Required ones end with `!`.
    pub(super) parameters: &'static str,
}

/// Each route with its methods and parameters. Those with more parameters are drawn more often.
const ROUTES: &str = "\
/api/v1/query | GET POST | query! time timeout 3:limit 3:lookback_delta stats
/api/v1/query_range | GET POST | query! start! end! step! timeout 3:limit 3:lookback_delta stats
/api/v1/query_exemplars | GET POST | query! start end
/api/v1/format_query | GET POST | query!
3:/api/v1/parse_query | GET POST | query!
/api/v1/labels | GET POST | match[] start end 3:limit
/api/v1/label/job/values | GET | match[] start end 3:limit
/api/v1/label/__name__/values | GET | match[]
/api/v1/label/none/values | GET |
3:/api/v1/label/U__a_2e_b/values | GET |
3:/api/v1/label/a%20b/values | GET |
/api/v1/label/%ff/values | GET |
/api/v1/series | GET POST | match[]! start end 3:limit
/api/v1/scrape_pools | GET |
/api/v1/targets | GET | state scrapePool
/api/v1/targets/metadata | GET | match_target metric limit
3:/api/v1/targets/relabel_steps | GET | scrapePool! labels!
/api/v1/metadata | GET | metric limit 3:limit_per_metric
/api/v1/alertmanagers | GET |
/api/v1/alerts | GET |
/api/v1/rules | GET | 3:type 3:rule_name[] 3:rule_group[] 3:file[] 3:match[] 3:exclude_alerts 3:group_limit 3:group_next_token
/api/v1/status/config | GET |
/api/v1/status/runtimeinfo | GET |
/api/v1/status/buildinfo | GET |
/api/v1/status/flags | GET |
/api/v1/status/tsdb | GET | 3:limit
3:/api/v1/status/tsdb/blocks | GET |
3:/api/v1/status/self_metrics | GET | metric_name_pattern!
/api/v1/status/walreplay | GET |
3:/api/v1/features | GET |
3:/api/v1/notifications | GET |
3:/api/v1/notifications/live | GET |
3:/api/v1/openapi.yaml | GET |
/api/v1/read | POST |
/api/v1/write | POST |
3:/api/v1/otlp/v1/metrics | POST |
/api/v1/admin/tsdb/delete_series | POST PUT | match[]! start end
/api/v1/admin/tsdb/clean_tombstones | POST PUT |
/api/v1/admin/tsdb/snapshot | POST PUT | skip_head
/api/v1/none | GET POST |
/none | GET POST |
/federate | GET | match[]!
/metrics | GET |
/version | GET |
/-/healthy | GET HEAD |
/-/ready | GET HEAD |
3:/-/reload | POST PUT |
/-/quit | GET |";

/// Returns `text` without its mark, unless it is marked and Prometheus `is_old`.
pub(super) fn supported(text: &str, is_old: bool) -> Option<&str> {
    text.strip_prefix("3:")
        .map_or(Some(text), |rest| (!is_old).then_some(rest))
}

impl Route {
    pub(super) fn draw(rng: &mut fastrand::Rng, is_old: bool) -> Self {
        let lines = ROUTES.lines().filter_map(|line| supported(line, is_old));
        let weighted = Vec::from_iter(lines.flat_map(|line| {
            let mut parts = line.split('|').map(str::trim);
            let [path, methods, parameters] = [(); 3].map(|()| parts.next().unwrap_or_default());
            let weight = if methods == "POST" {
                4
            } else {
                1 + parameters.split_whitespace().count()
            };
            std::iter::repeat_n(
                Self {
                    path,
                    methods,
                    parameters,
                },
                weight,
            )
        }));
        weighted[rng.usize(..weighted.len())]
    }

    /// Returns the usual values of the parameter `name`, and the odd ones. Capitals stand for times and for lists of pods.
    pub(super) fn values(self, name: &str) -> (&'static [&'static str], &'static [&'static str]) {
        match name {
            "query" => (
                &[
                    "up",
                    "1+1",
                    "sum by (city) (rate(orders_total[1m]))",
                    "orders_total{city=\"Köln\"}",
                    "stock > 1 # a&b=c\n",
                    "none",
                    "stock[1m]",
                    "\"text\"",
                    "rate(stock[1m])",
                    "up{pod!~\"PODS\"}",
                    "stock % 2",
                    "max_over_time(stock[1m:1s] offset 1s)",
                ],
                &[
                    "",
                    "sum(",
                    "orders_total + on () stock",
                    "{}",
                    "orders_total{city=\"a;b\"}",
                    "up{pod!~\"MANY_PODS\"}",
                    "3:{\"a.b\"}",
                    "histogram_quantile(2, stock)",
                ],
            ),
            // The other requests need the series.
            "match[]" if self.path.ends_with("delete_series") => {
                (&["none", "{job=\"none\"}"], &["", "sum(none)"])
            }
            "match[]" => (
                &[
                    "up",
                    "{job=\"shop\"}",
                    "{team=\"b\"}",
                    "none",
                    "up{pod!~\"PODS\"}",
                ],
                &["", "{a=\"\"}", "sum(up)", "up{"],
            ),
            "start" => (
                &["BEFORE", "BEFORE.0", "BEFORE_DATE"],
                &["", "0", "yesterday", "2020-01-01", "-1"],
            ),
            "time" | "end" => (
                &["NOW", "NOW.5", "NOW_DATE"],
                &["", "0", "now", "NOW000", "2020-01-01T00:00:00+01:00"],
            ),
            "step" => (&["15", "1m", "0.5"], &["", "0", "-1", "1.5m", "1ms"]),
            "timeout" => (&["30s", "60"], &["", "3:0", "3:-1", "soon"]),
            "lookback_delta" => (&["1m", "300"], &["", "0", "-1", "x"]),
            "limit" | "limit_per_metric" | "group_limit" => (
                &["1", "100"],
                &["", "0", "-1", "x", "1.5", "99999999999999999999"],
            ),
            "stats" => (&["true", "all"], &[""]),
            "state" => (&["active", "dropped", "any"], &["", "Active", "none"]),
            "scrapePool" => (&["shop", "dropped"], &["", "none"]),
            "match_target" => (&["{job=\"shop\"}"], &["", "{job=\"none\"}", "{"]),
            "metric" => (&["stock", "orders_total"], &["", "none"]),
            "labels" => (&["{\"job\":\"a\"}"], &["", "{", "{}", "[]"]),
            "type" => (&["alert", "record"], &["", "Alert", "none"]),
            "rule_name[]" => (&["Stock", "job:stock"], &["", "none"]),
            "rule_group[]" => (&["a", "b"], &["", "none"]),
            "exclude_alerts" | "skip_head" => (&["true", "false"], &["", "1", "True", "yes"]),
            "metric_name_pattern" => (
                &["prometheus_ready", "prometheus_http_requests_total", "none"],
                &["("],
            ),
            _ => (&[""], &["none"]),
        }
    }
}
