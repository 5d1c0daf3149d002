//! Sends rule files to a querier, which takes them through its history.
pub(crate) mod history;
mod prometheus;

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, ensure};
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt as _;
use model::{Millis, Timestamp, parse_duration};
use querier::answers::{Missing, Rule, Troubles};
use runtime::{Clock as _, SystemClock};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;

use crate::{
    api::{self, Api},
    client::ClientArgs,
    progress::Progress,
    time::{date, timestamp},
};

/// How long the querier may be silent, also behind a proxy that holds its progress back.
const TIMEOUT: Duration = Duration::from_secs(3600);
/// The text has so many times of missing data for each rule.
const MAX_NOTES: usize = 5;

/// The parameters of a request.
pub(crate) type Form = Vec<(&'static str, String)>;

/// The arguments of `backtest` and `backfill`.
#[derive(Debug, clap::Args)]
pub(crate) struct HistoryArgs {
    /// A querier or `pleiades all`. A backtest also works against Prometheus.
    #[arg(long)]
    url: String,
    /// How far to go back from the end, such as 30d.
    #[arg(long, default_value = "7d", value_parser = parse_duration)]
    since: Millis,
    /// The end, if it is not now: 2026-11-23, 2026-11-23T10:00:00Z, or seconds since 1970.
    #[arg(long, value_parser = timestamp)]
    end: Option<Timestamp>,
    /// Print the answer of the API.
    #[arg(long)]
    pub(crate) json: bool,
    /// Rule files, or `PrometheusRule` objects.
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,
    #[command(flatten)]
    client: ClientArgs,
}

impl HistoryArgs {
    /// Returns the API, and the parameters for the time range.
    pub(crate) fn open(&self) -> anyhow::Result<(Api, Form)> {
        let end = self.end.unwrap_or_else(|| SystemClock.now());
        let range = [("start", end - self.since), ("end", end)]
            .map(|(name, at)| (name, at.as_seconds().to_string()));
        Ok((Api::new(&self.client, &self.url)?, range.into()))
    }
}

/// Returns `form` with the names and the texts of `files`.
pub(crate) fn with_files(mut form: Form, files: &[PathBuf]) -> anyhow::Result<Form> {
    for path in files {
        let name = path.display().to_string();
        form.extend([
            (
                "rules[]",
                config::read_text(path).with_context(|| format!("cannot read {name}"))?,
            ),
            ("file[]", name),
        ]);
    }
    Ok(form)
}

/// Shows the progress of the call at `path`, and returns its data.
pub(crate) async fn send(api: &Api, path: &str, form: &Form) -> anyhow::Result<Value> {
    let target = api.request(&format!("{path}?progress=true"));
    let mut request = http::Request::post(&target.url)
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(api::form(form).into())?;
    request.headers_mut().extend(target.headers);
    let response = timeout(TIMEOUT, api.client.send(request)).await??;
    if [404, 405].contains(&response.status().as_u16()) {
        return prometheus::answer(api, path, form).await;
    }
    let (mut body, mut received, progress, mut shown) =
        (response.into_body(), Vec::new(), Progress::default(), 0);
    progress.begin(1000);
    while let Some(frame) = timeout(TIMEOUT, body.frame()).await? {
        received.extend(
            frame
                .context("the connection to the querier has ended")?
                .into_data()
                .unwrap_or_default(),
        );
        while received.starts_with(b"{\"progress\"")
            && let Some(end) = received.iter().position(|byte| *byte == b'\n')
        {
            let line: Value = serde_json::from_slice(received.drain(..=end).as_slice())?;
            let done = (line["progress"].as_f64().unwrap_or_default() * 1000.0) as u64;
            progress.advance(done.saturating_sub(std::mem::replace(&mut shown, done)));
        }
    }
    progress.finish();
    Ok(api::success(&received)?["data"].take())
}

/// Reads what [`send`] has returned.
pub(crate) fn parse<'v, T: Deserialize<'v>>(data: &'v Value) -> anyhow::Result<T> {
    T::deserialize(data).context("the answer is not that of a Pleiades of this release")
}

/// Returns a line for the error of a rule, and for the times at which it lacks data.
pub(crate) fn troubles(troubles: &Troubles) -> Vec<String> {
    let notes = troubles.missing.as_deref().unwrap_or_default();
    let describe = |note: &Missing| {
        format!(
            "  missing: {} to {}: {}",
            date(note.period.start.time()),
            date(note.period.end.time()),
            note.reason
        )
    };
    let more = (notes.len() > MAX_NOTES).then(|| {
        format!(
            "  missing: {} more times, which --json lists",
            notes.len() - MAX_NOTES
        )
    });
    notes
        .iter()
        .take(MAX_NOTES)
        .map(describe)
        .chain(more)
        .chain(
            troubles
                .error
                .as_ref()
                .map(|error| format!("  error: {error}")),
        )
        .collect()
}

/// Fails if there are no `rules` of this `kind`, or one has an error.
pub(crate) fn check_outcomes<'v>(
    rules: impl IntoIterator<Item = (&'v Rule, &'v Troubles)>,
    kind: &str,
) -> anyhow::Result<()> {
    let mut rules = rules.into_iter().peekable();
    ensure!(rules.peek().is_some(), "the files have no {kind} rules");
    let failed = Vec::from_iter(
        rules
            .filter(|(_, troubles)| troubles.error.is_some())
            .map(|(rule, _)| &rule.name),
    );
    ensure!(failed.is_empty(), "these rules have errors: {failed:?}");
    Ok(())
}

/// Prints lines that may have the text of users.
pub(crate) fn print_lines(lines: impl IntoIterator<Item = String>) {
    lines
        .into_iter()
        .for_each(|line| crate::print(&line.replace(char::is_control, " ")));
}
