//! Templates in the labels and annotations of alerts: Go's `text/template` with the functions of Prometheus.
//!
//! ```text
//! "{{ $labels.job }} is down" -> lex -> parse -> nodes -> execute(data, context) -> "node is down"
//! ```
//!
//! Source: Go's `text/template` documentation; Prometheus, `template/template.go`.

mod budget;
mod execute;
mod functions;
mod humanize;
mod lex;
mod parse;
mod patterns;
mod printf;
mod time;
mod value;

pub use budget::Budget;
use model::{Labels, Sample, Timestamp};
pub use value::Value;

/// An error in a template or in its execution.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    /// The template does not parse.
    #[error("template: {name}:{line}: {what}")]
    Parse {
        /// The name of the template.
        name: String,
        /// The line, from 1.
        line: usize,
        /// The error.
        what: String,
    },
    /// The execution failed.
    #[error("error executing template {name}: {what}")]
    Execute {
        /// The name of the template.
        name: String,
        /// The error.
        what: String,
    },
}

/// The result of an instant query: labels and a sample for each series.
pub type QueryResult = Vec<(Labels, Sample)>;

/// The environment of a template: the time, the URL of the server, and queries.
pub struct Context<'a> {
    /// The time of the evaluation.
    pub now: Timestamp,
    /// The external URL of the querier, without a trailing slash.
    pub external_url: &'a str,
    /// Runs an instant query at `now`.
    pub query: &'a dyn Fn(&str) -> Result<QueryResult, String>,
    /// Counts the steps and the memory of the execution.
    pub budget: &'a Budget,
}

/// A parsed template.
#[derive(Clone, Debug)]
pub struct Template {
    name: String,
    source: String,
    nodes: Vec<parse::Node>,
}

impl Template {
    /// Parses the template `text`. Its name appears in errors.
    ///
    /// # Errors
    /// [`TemplateError::Parse`] if the syntax is invalid, or if a function or variable is not defined.
    pub fn parse(name: &str, text: &str) -> Result<Self, TemplateError> {
        let nodes =
            lex::lex(text)
                .and_then(parse::parse)
                .map_err(|error| TemplateError::Parse {
                    name: name.to_owned(),
                    line: error.line,
                    what: error.what,
                })?;
        Ok(Self {
            name: name.to_owned(),
            source: text.to_owned(),
            nodes,
        })
    }

    /// Returns the text of the template without [`ALERT_DEFINITIONS`].
    pub fn source(&self) -> &str {
        self.source
            .strip_prefix(ALERT_DEFINITIONS)
            .unwrap_or(&self.source)
    }

    /// Executes the template with `data` as `.` and returns the resulting text.
    ///
    /// # Errors
    /// [`TemplateError::Execute`] if a function or query fails, or the budget is exceeded.
    pub fn execute(&self, data: &Value, context: &Context<'_>) -> Result<String, TemplateError> {
        execute::execute(&self.nodes, data, context).map_err(|what| TemplateError::Execute {
            name: self.name.clone(),
            what,
        })
    }
}

/// The variable definitions that Prometheus prepends to every template of an alert.
pub const ALERT_DEFINITIONS: &str = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}\
                                     {{$externalURL := .ExternalURL}}{{$value := .Value}}";

#[cfg(test)]
mod tests {
    use super::*;

    /// Executes `text` like the annotation of an alert.
    #[track_caller]
    fn check(text: &str, expected: Result<&str, &str>) {
        let labels = |pairs: &[(&str, &str)]| {
            Value::map(
                pairs
                    .iter()
                    .map(|(n, v)| (*n, Value::Text((*v).to_owned()))),
            )
        };
        let data = Value::map([
            (
                "Labels",
                labels(&[("job", "node"), ("instance", "10.0.0.1:9100")]),
            ),
            ("ExternalLabels", labels(&[("cluster", "a")])),
            ("ExternalURL", Value::Text("http://pleiades".to_owned())),
            ("Value", Value::Float(1234.5)),
        ]);
        let query = |text: &str| match text {
            "two" => Ok(["b", "a"]
                .map(|job| {
                    let at = Timestamp::from_millis(0);
                    let sample = Sample { at, value: 2.0 };
                    (
                        Labels::from_pairs([("__name__", "up"), ("job", job)]),
                        sample,
                    )
                })
                .to_vec()),
            "none" => Ok(Vec::new()),
            other => Err(format!("bad query {other}")),
        };
        let context = Context {
            now: Timestamp::from_millis(1_435_065_584_128),
            external_url: "http://pleiades",
            query: &query,
            budget: &Budget::default(),
        };
        let result = Template::parse("t", &format!("{ALERT_DEFINITIONS}{text}"))
            .and_then(|template| template.execute(&data, &context));
        match expected {
            Ok(expected) => assert_eq!(result.as_deref(), Ok(expected), "{text}"),
            Err(part) => {
                let error = result.expect_err(text).to_string();
                assert!(error.contains(part), "{text}: {error}");
            }
        }
    }

    #[test]
    fn fields_and_variables_are_evaluated() {
        check("plain", Ok("plain"));
        check(
            "{{ $labels.job }} at {{ .Labels.instance }}",
            Ok("node at 10.0.0.1:9100"),
        );
        check(
            "{{ $labels.absent }}|{{ index $labels \"job\" }}",
            Ok("|node"),
        );
        check(
            "{{ $value }} {{ .Value }} {{ $externalLabels.cluster }}",
            Ok("1234.5 1234.5 a"),
        );
        check("{{ $x := 1 }}{{ $x = 2 }}{{ $x }}", Ok("2"));
        check("{{ $nobody }}", Err("undefined variable \"$nobody\""));
        check("{{ .Labels.job", Err("unclosed action"));
        check("{{ nofunc 1 }}", Err("function \"nofunc\" not defined"));
    }

    #[test]
    fn undefined_variables_are_parse_errors() {
        let parse_result =
            |text: &str| match Template::parse("t", &format!("{ALERT_DEFINITIONS}{text}")) {
                Ok(_) => "ok".to_owned(),
                Err(error) => error.to_string(),
            };
        assert_eq!(
            parse_result("{{ $label.foo }}"),
            "template: t:1: undefined variable \"$label\""
        );
        for invalid in [
            "{{ if $x := 1 }}{{ end }}{{ $x }}",
            "{{ if false }}{{ $x }}{{ end }}",
            "{{ range $x, $y := .Labels }}{{ else }}{{ $z }}{{ end }}",
            "{{ define \"d\" }}{{ $labels }}{{ end }}",
            "{{ (printf \"%v\" $x) }}",
        ] {
            assert!(
                parse_result(invalid).contains("undefined variable"),
                "{invalid}"
            );
        }
        for valid in [
            "{{ $ }}{{ $x := $labels }}{{ $x.job }}",
            "{{ if $x := 1 }}{{ $y := $x }}{{ else if $z := 2 }}{{ $x }}{{ $y }}{{ $z }}{{ end }}",
            "{{ range $i, $x := .Labels }}{{ $i }}{{ $x }}{{ end }}",
            "{{ define \"d\" }}{{ $x := . }}{{ $ }}{{ $x }}{{ end }}{{ $value }}",
        ] {
            assert_eq!(parse_result(valid), "ok", "{valid}");
        }
    }

    #[test]
    fn a_dash_trims_white_space() {
        check("a  {{- 1 -}}  b", Ok("a1b"));
        check("a {{/* nothing */}} b", Ok("a  b"));
        check("a {{- /* nothing */ -}} b", Ok("ab"));
    }

    #[test]
    fn conditions_loops_and_nested_templates_are_executed() {
        check(
            "{{ if eq $labels.job \"node\" }}yes{{ else }}no{{ end }}",
            Ok("yes"),
        );
        check(
            "{{ if gt $value 2000.0 }}a{{ else if gt $value 1000.0 }}b{{ else }}c{{ end }}",
            Ok("b"),
        );
        check(
            "{{ range $i, $s := query \"two\" }}{{ $i }}={{ $s.Labels.job }}:{{ $s.Value }} {{ end }}",
            Ok("0=b:2 1=a:2 "),
        );
        check(
            "{{ range query \"two\" | sortByLabel \"job\" }}{{ .Labels.job }}{{ end }}",
            Ok("ab"),
        );
        check(
            "{{ range query \"none\" }}x{{ else }}empty{{ end }}",
            Ok("empty"),
        );
        check(
            "{{ with query \"two\" }}{{ . | first | value | humanize }}{{ end }}",
            Ok("2"),
        );
        check(
            "{{ with query \"two\" }}{{ . | first | label \"job\" }}{{ end }}",
            Ok("b"),
        );
        check("{{ query \"two\" | first | strvalue }}", Ok(""));
        check(
            "{{ query \"none\" | first }}",
            Err("first() called on vector with no elements"),
        );
        check("{{ query \"bad\" }}", Err("bad query bad"));
        check("{{ if and true (not false) (or 0 1) }}y{{ end }}", Ok("y"));
        check("{{ if 1 }}x", Err("unexpected EOF"));
        check("{{ end }}", Err("unexpected {{end}}"));
        check(
            "{{ define \"x\" }}[{{ . }}]{{ end }}{{ template \"x\" 5 }}",
            Ok("[5]"),
        );
    }

    #[test]
    fn numbers_are_printed_as_in_go() {
        check(
            "{{ 1000000.0 }} {{ 123456.0 }} {{ 0.00001 }} {{ 3 }}",
            Ok("1e+06 123456 1e-05 3"),
        );
        check(
            "{{ printf \"%.2f|%5d|%-4s|%s|%q|%v|%x|%%\" 1.005 42 \"a\" \"b\" \"c\" 1.5 255 }}",
            Ok("1.00|   42|a   |b|\"c\"|1.5|ff|%"),
        );
        check("{{ print 1 2 \"a\" }} {{ len \"abc\" }}", Ok("1 2a 3"));
    }

    #[test]
    fn the_functions_of_prometheus_are_available() {
        check(
            "{{ $value | humanize }} {{ humanize 0.0 }} {{ humanize 0.001 }} {{ humanize 1e10 }}",
            Ok("1.234k 0 1m 10G"),
        );
        check(
            "{{ humanize1024 2048.0 }} {{ humanize1024 1.0 }}",
            Ok("2ki 1"),
        );
        check(
            "{{ humanizeDuration 0.0 }} {{ humanizeDuration 3661.0 }} {{ humanizeDuration 86400.0 }} {{ humanizeDuration 0.0123 }} {{ humanizeDuration -60.0 }}",
            Ok("0s 1h 1m 1s 1d 0h 0m 0s 12.3ms -1m 0s"),
        );
        check(
            "{{ humanizePercentage 0.1234567 }} {{ humanizePercentage 1.0 }}",
            Ok("12.35% 100%"),
        );
        check(
            "{{ humanizeTimestamp 1435065584.128 }}",
            Ok("2015-06-23 13:19:44.128 +0000 UTC"),
        );
        check(
            "{{ toUpper \"ab\" }} {{ toLower \"AB\" }} {{ title \"aa bB\" }}",
            Ok("AB ab Aa BB"),
        );
        check(
            "{{ reReplaceAll \"(a)b\" \"$1-\" \"ab ab\" }} {{ match \"a+\" \"aa\" }}",
            Ok("a- a- true"),
        );
        check(
            "{{ stripPort $labels.instance }} {{ stripDomain \"a.b.c:80\" }}",
            Ok("10.0.0.1 a:80"),
        );
        check(
            "{{ parseDuration \"1h\" }} {{ urlQueryEscape \"a b&c\" }} {{ externalURL }} {{ pathPrefix }}",
            Ok("3600 a+b%26c http://pleiades "),
        );
        check("{{ graphLink \"up\" }}", Ok("/graph?g0.expr=up&g0.tab=0"));
        check(
            "{{ tableLink \"up{a=\\\"b\\\"}\" }}",
            Ok("/graph?g0.expr=up%7Ba%3D%22b%22%7D&g0.tab=1"),
        );
    }

    #[test]
    fn patterns_numbers_and_functions_are_those_of_go() {
        for (text, expected) in [
            (
                r#"{{ reReplaceAll " {[a-z0-9 ]+}" "" "uplink {rack 4}" }}"#,
                "uplink",
            ),
            (
                r#"{{ reReplaceAll `\Qa.\E(?P<n>\d)` "${n}$1x" "a.1 ab2 a.٣" }}"#,
                "1 ab2 a.٣",
            ),
            (r#"{{ reReplaceAll "x*" "-" "äxb" }}"#, "-ä-b-"),
            (
                r#"{{ match "a.b" "a\nb" }} {{ match `^\w$` "ä" }} {{ match "[a&&b]" "x&" }}"#,
                "false false true",
            ),
            (
                "{{ 0X1F }} {{ -0x10 }} {{ 0b11 }} {{ 0o17 }} {{ 017 }} {{ 0 }} {{ 0.5 }}",
                "31 -16 3 15 15 0 0.5",
            ),
            (r#"{{ slice "abcdef" 1 3 }} {{ slice "abc" 2 }}"#, "bc c"),
            (
                r#"{{ html "<a b='c'>" }} {{ js "a='b'" }}"#,
                r"&lt;a b=&#39;c&#39;&gt; a\u003D\'b\'",
            ),
            (
                r#"{{ title "high CPU on kube-proxy's node_pool" }}"#,
                "High CPU On Kube-Proxy's Node_pool",
            ),
            (
                r#"{{ stripPort "fd00::1" }} {{ stripPort "[fd00::1]:80" }} {{ stripDomain "a.b:1" }}"#,
                "fd00::1 fd00::1 a:1",
            ),
            (
                r#"{{ template "later" 1 }}{{ define "later" }}{{ . }}{{ end }}"#,
                "1",
            ),
        ] {
            check(text, Ok(expected));
        }
    }

    #[test]
    fn each_way_to_take_time_or_memory_meets_a_limit() {
        let large = r#"{{$a := "abcdefgh"}}{{range 16}}{{$a = print $a $a}}{{end}}"#;
        let nested = format!(
            r#"{{{{define "a"}}}}{}{{{{template "a"}}}}{}{{{{template "a"}}}}"#,
            "{{if 1}}".repeat(90),
            "{{end}}".repeat(91)
        );
        for (text, error) in [
            ("{{range 9000}}{{range 9000}}{{end}}{{end}}", "steps"),
            ("{{$a = print $a $a $a}}", "longer than"),
            ("{{range 30}}{{$a = args $a $a}}{{end}}", "MiB"),
            ("{{range 9000}}{{$value = args $value}}{{end}}", "depth"),
            (r#"{{reReplaceAll "a" $a $a}}"#, "longer than"),
            (r#"{{reReplaceAll ".*z|[a-h]" "" $a}}"#, "steps"),
            (&nested, "depth"),
        ] {
            check(&format!("{large}{text}"), Err(error));
        }
        check(
            r#"{{range 5000}}{{range query "two"}}{{reReplaceAll "(.*)" "" .Labels.job}}{{end}}{{end}}"#,
            Ok(""),
        );
    }

    /// The texts are those of promtool 3.12.
    #[test]
    fn times_durations_and_formats_are_those_of_go() {
        for (text, expected) in [
            (
                "{{ toTime 1700000000.5 }}",
                "2023-11-14 22:13:20.5 +0000 UTC",
            ),
            (
                r#"{{ (toTime 1700000000.25).Format "Month Mon Jan _2 3:04:05.000PM 2006-01-02T15Z07:00" }}"#,
                "Month Tue Nov 14 10:13:20.249PM 2023-11-14T22Z",
            ),
            (
                r#"{{ ((toTime 1700000000).Add (parseDuration "-5m" | toDuration)).UnixMilli }}"#,
                "1699999700000",
            ),
            (
                "{{ $t := toTime 1700000000 }}{{ $t.Truncate (toDuration 604800) }} {{ $t.UTC.Weekday }}",
                "2023-11-13 00:00:00 +0000 UTC Tuesday",
            ),
            (
                "{{ (toTime 90).Sub (toTime 0) | humanizeDuration }}",
                "1m 30s",
            ),
            (
                "{{ toDuration 3700.5 }} {{ toDuration -0.0015 }} {{ toDuration 0 }} {{ toDuration 600 }}",
                "1h1m40.5s -1.5ms 0s 10m0s",
            ),
            (
                "{{ (toDuration -90).Round (toDuration 60) }} {{ (toDuration 5400).Hours }}",
                "-2m0s 1.5",
            ),
            (
                r#"{{ printf "%[2]d %[1]d %[3]d" 1 2 }} {{ printf "%*d|%.*f" -4 1 1 2.25 }}"#,
                "2 1 %!d(BADINDEX) 1   |2.2",
            ),
            (
                r#"{{ printf "%x %X % d %#x %5.2v %T" "ab" -255 3 255 1.2345 1.5 }}"#,
                "6162 -FF  3 0xff   1.2 float64",
            ),
            (
                r#"{{ printf "%E %G %U %+.3d %06.1f %+v %03s" 1234.5 0.00001 65 7 -2.5 1.5 "a" }}"#,
                "1.234500E+03 1E-05 U+0041 +007 -002.5 1.5 00a",
            ),
            (
                r#"{{ printf "%s %.2f %d" (args "a") "xyz" 1.5 2 }}"#,
                "map[arg0:a] %!f(string=xy) %!d(float64=1.5)%!(EXTRA int=2)",
            ),
            (
                r#"{{ urlquery "a*b~c d" }} {{ "\x41\u00e4\101" }} {{ index "abc" 1 }} {{ title "1x k8s" }}"#,
                "a%2Ab~c+d AäA 98 1X K8s",
            ),
            (
                r#"{{ block "x" 2 }}{{ . }}{{ end }}{{ with 0 }}a{{ else with 1 }}{{ . }}{{ end }}"#,
                "21",
            ),
        ] {
            check(text, Ok(expected));
        }
    }

    #[test]
    fn long_chains_need_no_stack() {
        let chain = "{{else if 0}}".repeat(50_000);
        check(
            &["{{if 0}}", &chain, "{{else}}last{{end}}"].concat(),
            Ok("last"),
        );
        check(&["{{or", &" (0)".repeat(50_000), "}}"].concat(), Ok("0"));
        let variables = (0..1000).map(|i| format!("{{{{$v{i} := 0}}}}"));
        check(
            &String::from_iter(variables),
            Err("more than 1000 variables"),
        );
    }
}
