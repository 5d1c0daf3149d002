//! `pleiades query`: queries a Prometheus HTTP API and prints the result as promtool does.
mod analyze;
mod explain;
mod print;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand, ValueEnum};
use model::{Millis, format_duration};
use serde_json::Value;

use crate::{
    api::{self, Api},
    client::ClientArgs,
    time,
};

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Series and values in PromQL syntax.
    #[default]
    Promql,
    /// The JSON result of the API.
    Json,
}

/// The queries of a Prometheus server.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Evaluate an expression at one time.
    Instant(Instant),
    /// Evaluate an expression at each step of a range.
    Range(Range),
    /// Run a query, and show its plan and what each ingester did for it.
    Explain(Explain),
    /// List the series that selectors match.
    Series(Series),
    /// List the values of a label.
    Labels(Labels),
    /// Count how many buckets of histograms are in use.
    Analyze(analyze::Analyze),
}

/// The server to query, and the output format.
#[derive(Debug, Args)]
pub(crate) struct Server {
    /// The URL of a querier or of Prometheus, such as http://127.0.0.1:9090. Give it by position or as --url.
    server: String,
    /// How the result is printed.
    #[arg(short = 'o', long, value_enum, default_value_t)]
    format: Format,
}

/// An instant query.
#[derive(Debug, Args)]
pub(crate) struct Instant {
    #[command(flatten)]
    server: Server,
    /// The expression, in PromQL.
    expr: String,
    /// The time, as 2026-11-23T10:00:00Z or as seconds since 1970. Defaults to now.
    #[arg(long)]
    time: Option<String>,
}

/// A range query.
#[derive(Debug, Args)]
pub(crate) struct Range {
    #[command(flatten)]
    server: Server,
    /// The expression, in PromQL.
    expr: String,
    /// The first step, as 2026-11-23T10:00:00Z or as seconds since 1970. Defaults to five minutes before the end.
    #[arg(long)]
    start: Option<String>,
    /// The end of the range, in the same forms. Defaults to now.
    #[arg(long)]
    end: Option<String>,
    /// The time between two steps, such as 30s.
    #[arg(long, value_parser = model::parse_duration)]
    step: Option<Millis>,
}

/// A query to explain.
#[derive(Debug, Args)]
#[command(mut_arg("start", |arg| arg.help("Start time (RFC3339 or Unix timestamp) of a range query. Without it, the query is an instant query at --end")))]
pub(crate) struct Explain {
    #[command(flatten)]
    query: Range,
    /// How the query gets its data: pushdown, one-copy or all-replicas.
    #[arg(long)]
    strategy: Option<String>,
}

/// A series query.
#[derive(Debug, Args)]
pub(crate) struct Series {
    #[command(flatten)]
    server: Server,
    /// A selector, such as up{job="node"}. May be repeated.
    #[arg(long = "match", required = true)]
    matches: Vec<String>,
    /// The start of the range, as 2026-11-23T10:00:00Z or as seconds since 1970.
    #[arg(long)]
    start: Option<String>,
    /// The end of the range, in the same forms.
    #[arg(long)]
    end: Option<String>,
}

/// A label values query.
#[derive(Debug, Args)]
pub(crate) struct Labels {
    #[command(flatten)]
    server: Server,
    /// The name of the label.
    name: String,
    /// A selector, such as up{job="node"}. May be repeated.
    #[arg(long = "match")]
    matches: Vec<String>,
    /// The start of the range, as 2026-11-23T10:00:00Z or as seconds since 1970.
    #[arg(long)]
    start: Option<String>,
    /// The end of the range, in the same forms.
    #[arg(long)]
    end: Option<String>,
}

/// Runs a query and prints the result.
pub(crate) async fn run(command: Command, client: &ClientArgs) -> anyhow::Result<()> {
    match command {
        Command::Analyze(args) => args.run(client).await,
        Command::Instant(args) => {
            let mut form = Form::default();
            form.add("query", &args.expr);
            form.add_some("time", args.time.as_deref());
            let data = form.post(client, &args.server.server, "query").await?;
            print_result(&args.server, &data)
        }
        Command::Range(args) => {
            let form = Form::for_range(&args)?;
            let data = form
                .post(client, &args.server.server, "query_range")
                .await?;
            print_result(&args.server, &data)
        }
        Command::Explain(Explain { query, strategy }) => {
            let mut form = Form::for_range(&query)?;
            form.add("explain", "true");
            form.add_some("time", query.end.as_deref());
            form.add_some("strategy", strategy.as_deref());
            let path = if query.start.is_some() {
                "query_range"
            } else {
                "query"
            };
            let data = form.post(client, &query.server.server, path).await?;
            let explanation = data.get("explanation").context(
                "the response has no explanation: use the address of a Pleiades querier",
            )?;
            crate::print(&match query.server.format {
                Format::Promql => explain::text(&query.expr, explanation),
                Format::Json => explanation.to_string(),
            });
            Ok(())
        }
        Command::Series(args) => {
            let form =
                Form::for_selectors(&args.matches, args.start.as_deref(), args.end.as_deref());
            let data = form.post(client, &args.server.server, "series").await?;
            print_list(&args.server, &data, print::metric)
        }
        Command::Labels(args) => {
            let form =
                Form::for_selectors(&args.matches, args.start.as_deref(), args.end.as_deref());
            let path = format!("label/{}/values", args.name);
            let data = form.get(client, &args.server.server, &path).await?;
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            print_list(&args.server, &data, text)
        }
    }
}

fn print_result(server: &Server, data: &Value) -> anyhow::Result<()> {
    match server.format {
        Format::Promql => crate::print(&print::result(data)?),
        Format::Json => crate::print(&data["result"].to_string()),
    }
    Ok(())
}

fn print_list(
    server: &Server,
    data: &Value,
    line: impl Fn(&Value) -> String,
) -> anyhow::Result<()> {
    let entries = data
        .as_array()
        .context("the response has no list of data")?;
    match server.format {
        Format::Json => crate::print(&data.to_string()),
        Format::Promql => entries.iter().for_each(|entry| crate::print(&line(entry))),
    }
    Ok(())
}

/// The parameters of an API request.
#[derive(Default)]
struct Form(Vec<(&'static str, String)>);

impl Form {
    /// Returns the parameters of a range query.
    fn for_range(args: &Range) -> anyhow::Result<Self> {
        let (start, end) = time::range(args.start.as_deref(), args.end.as_deref())?;
        if end < start {
            bail!("start time is not before end time");
        }
        let step = match args.step {
            Some(step) => format_duration(step),
            None => time::default_step(start, end).to_string(),
        };
        let mut form = Self::default();
        form.add("query", &args.expr);
        form.add("start", &start.to_string());
        form.add("end", &end.to_string());
        form.add("step", &step);
        Ok(form)
    }

    /// Returns the parameters of a request for series or label values.
    fn for_selectors(matches: &[String], start: Option<&str>, end: Option<&str>) -> Self {
        let mut form = Self::default();
        matches.iter().for_each(|m| form.add("match[]", m));
        form.add_some("start", start);
        form.add_some("end", end);
        form
    }

    fn add(&mut self, name: &'static str, value: &str) {
        self.0.push((name, value.to_owned()));
    }

    fn add_some(&mut self, name: &'static str, value: Option<&str>) {
        value.into_iter().for_each(|value| self.add(name, value));
    }

    async fn post(&self, client: &ClientArgs, server: &str, path: &str) -> anyhow::Result<Value> {
        call(client, server, path, Some(api::form(&self.0))).await
    }

    async fn get(&self, client: &ClientArgs, server: &str, path: &str) -> anyhow::Result<Value> {
        call(
            client,
            server,
            &format!("{path}?{}", api::form(&self.0)),
            None,
        )
        .await
    }
}

/// Calls the API, with POST if there is a `form`, and returns the data of the response. Logs its warnings.
async fn call(
    client: &ClientArgs,
    server: &str,
    path: &str,
    form: Option<String>,
) -> anyhow::Result<Value> {
    let mut response = Api::new(client, server)?.call(path, form).await?;
    for kind in ["warnings", "infos"] {
        for note in response[kind].as_array().into_iter().flatten() {
            tracing::warn!("{}", note.as_str().unwrap_or_default());
        }
    }
    Ok(response["data"].take())
}
