//! `pleiades why`: prints the facts about an alert, and the labels that explain a change.
use anyhow::bail;
use model::{Matcher, Millis, Timestamp, format_duration, parse_duration};
use querier::answers::{self, Cause, CauseKind, Number, Reference, RelatedMetric, Verdict};
use runtime::{Clock as _, SystemClock};

use super::{rule_files, why_facts};
use crate::{
    api::{Api, selector_of},
    client::ClientArgs,
    table::{Align, table},
    time::{date, timestamp},
};

/// The text has so many labels of the ranking.
const MAX_LABELS: usize = 8;

/// The arguments of `why`.
#[derive(Debug, clap::Args)]
pub(crate) struct Why {
    /// A querier, `pleiades all` or a Prometheus.
    #[arg(long)]
    url: String,
    /// When the change began: 2026-11-23T10:00:00Z, or seconds since 1970. For an alert, the default is when it became active.
    #[arg(long, value_parser = timestamp, required_unless_present_any = ["alert", "since"])]
    start: Option<Timestamp>,
    /// In place of --start: how long ago the change began, such as 15m.
    #[arg(long, value_parser = parse_duration, conflicts_with = "start")]
    since: Option<Millis>,
    /// The end of the marked time, if it is not now.
    #[arg(long, value_parser = timestamp, requires = "start")]
    end: Option<Timestamp>,
    /// How much time before the start shows what is usual. The default is the length of the marked time, and at least 1h.
    #[arg(long, value_parser = parse_duration)]
    baseline: Option<Millis>,
    /// The name of an alert, in place of an expression.
    #[arg(long, value_name = "NAME", conflicts_with = "expr")]
    alert: Option<String>,
    /// Chooses one alert, or some results of the expression, such as {job="api"}.
    #[arg(long = "match", value_name = "LABELS")]
    labels: Option<String>,
    /// Print the answer of the API.
    #[arg(long)]
    json: bool,
    /// The PromQL expression whose value has changed.
    #[arg(required_unless_present = "alert")]
    expr: Option<String>,
    #[command(flatten)]
    client: ClientArgs,
}

pub(crate) async fn run(args: Why) -> anyhow::Result<()> {
    let seconds = |at: Timestamp| at.as_seconds().to_string();
    let start = args
        .start
        .or(args.since.map(|since| SystemClock.now() - since));
    let given = [
        ("query", args.expr),
        ("alert", args.alert),
        ("match", args.labels),
        ("start", start.map(seconds)),
        ("end", args.end.map(seconds)),
        ("baseline", args.baseline.map(format_duration)),
    ];
    let form = given
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .collect();
    let api = Api::new(&args.client, &args.url)?.only_looking();
    let data = rule_files::send(&api, "why", &form).await?;
    if args.json {
        crate::print(&data.to_string());
        return Ok(());
    }
    let answer: answers::Why = rule_files::parse(&data)?;
    let Some(alert) = &answer.alert else {
        warn(&answer.warnings);
        rule_files::print_lines(lines(&answer)?);
        return Ok(());
    };

    warn(&alert.warnings);
    rule_files::print_lines(why_facts::lines(alert, &args.url));
    // An alert is news by itself, so a search that has found no change adds nothing.
    if matches!(answer.verdict, Verdict::Explained | Verdict::Unexplained) {
        rule_files::print_lines([String::new(), "The search for labels:".to_owned()]);
        warn(
            answer
                .warnings
                .iter()
                .filter(|text| !alert.warnings.contains(text)),
        );
        rule_files::print_lines(lines(&answer)?);
    }
    Ok(())
}

fn warn<'w>(warnings: impl IntoIterator<Item = &'w String>) {
    for warning in warnings {
        let line = warning.replace(char::is_control, " ");
        crate::print_error(&format!("warning: {line}"));
    }
}

fn lines(answer: &answers::Why) -> anyhow::Result<Vec<String>> {
    let reason = answer.reason.as_deref().unwrap_or_default();
    let findings = match answer.verdict {
        Verdict::Explained => answer.causes.iter().flat_map(cause).collect(),
        Verdict::Unexplained => vec!["No label was found that explains this.".to_owned()],
        Verdict::Unchanged => vec!["Nothing changed beyond the usual noise.".to_owned()],
        Verdict::NoData => bail!("there is nothing to compare: {reason}"),
        Verdict::Unsupported => bail!("cannot take the expression apart: {reason}"),
    };
    let level = |value: Option<Number>, what: &str, period: &answers::Period| {
        format!(
            "  {} {what} between {} and {}",
            number(value),
            date(period.start.time()),
            date(period.end.time())
        )
    };
    let mut lines = vec![
        answer.query.clone(),
        level(answer.before, "as usual", &answer.baseline),
        level(
            answer.after,
            "on average where it shows at least half of its largest change,",
            &answer.marked,
        ),
        String::new(),
    ];
    lines.extend(findings);
    if !answer.causes.is_empty() {
        let ranks = answer
            .labels
            .iter()
            .take(MAX_LABELS)
            .map(|label| format!("{} {}", label.name, percent(label.share)));
        lines.extend([
            String::new(),
            format!("By label: {}", Vec::from_iter(ranks).join(", ")),
        ]);
    }
    if !answer.related.is_empty() {
        let columns = [
            ("ALSO DIFFERS THERE", Align::Left),
            ("VALUE", Align::Right),
            ("USUAL", Align::Right),
            ("", Align::Left),
        ];
        lines.push(String::new());
        lines.extend(
            table(columns, &Vec::from_iter(answer.related.iter().map(row)))
                .lines()
                .map(str::to_owned),
        );
    }
    Ok(lines)
}

fn cause(cause: &Cause) -> [String; 2] {
    let [before, after] = [cause.before, cause.after].map(number);
    let matchers = Vec::from_iter(
        cause
            .labels
            .iter()
            .map(|(name, value)| Matcher::equal(name, value)),
    );
    let what = match cause.kind {
        CauseKind::Changed => format!("it went from {before} to {after}"),
        CauseKind::Appeared => format!("it has appeared, and its value is {after}"),
        CauseKind::Vanished => format!("it had {before}, and is gone"),
        CauseKind::Mix => format!("its share of the traffic went from {before} to {after}"),
    };
    [
        format!(
            "{} explains {} of the change: {what}.",
            selector_of(&matchers),
            percent(cause.share)
        ),
        format!("  {}", cause.query),
    ]
}

fn row(related: &RelatedMetric) -> [String; 4] {
    let reference = match related.reference {
        Reference::OtherTargets => "on other targets",
        Reference::Yesterday => "yesterday",
        Reference::Before => "before",
    };
    [
        related.metric.replace(char::is_control, " "),
        number(Some(related.value)),
        number(Some(related.usual)),
        reference.to_owned(),
    ]
}

fn percent(share: Number) -> String {
    format!("{:.0} %", share.0 * 100.0)
}

/// Rounds to four significant digits, which tell an availability of 0.9995 from 1.
pub(super) fn number(value: Option<Number>) -> String {
    let rounded = value.and_then(|Number(value)| format!("{value:.3e}").parse::<f64>().ok());
    rounded.map_or_else(|| "no value".to_owned(), |value| value.to_string())
}
