//! Puts one server through the benchmark.
use std::{
    num::NonZeroUsize,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use serde_json::Value;

use super::{panels::Panel, server::start, workload::Workload};
use crate::{
    bench::{
        receiver::{Receiver, stored_bytes},
        server::Server,
        system::System,
    },
    table::Costs,
};

/// The number of concurrent remote write requests.
const N_CONNECTIONS: usize = 4;

/// The work that each server does.
pub(super) struct Trial<'a> {
    pub(super) workload: &'a Workload,
    pub(super) panels: &'a [Panel],
    /// The parent of the data directories.
    pub(super) work: &'a Path,
    pub(super) settle: Duration,
    pub(super) repeat: NonZeroUsize,
}

/// What was measured of one server.
pub(super) struct Outcome {
    pub(super) name: String,
    pub(super) system: System,
    pub(super) costs: Costs,
    /// The answer to the first panel right after the restart.
    pub(super) first_answer: Answer,
    /// The answer to each panel.
    pub(super) answers: Vec<Answer>,
}

/// The response to a query, which may report an error.
pub(super) struct Answer {
    pub(super) body: Value,
    /// The median latency.
    pub(super) millis: f64,
}

impl Answer {
    pub(super) fn is_refusal(&self) -> bool {
        self.body["status"] != "success"
    }
}

impl Trial<'_> {
    pub(super) async fn run(&self, server: &Server) -> anyhow::Result<Outcome> {
        let receiver = start(server, self.work).await?;
        let mut costs = self.fill(server.system(), &receiver).await?;
        let data = receiver.stop().await?;
        let bytes = stored_bytes(server.system(), &data)? as f64;
        costs.push(("bytes / sample", bytes / self.workload.n_samples() as f64));

        let started = Instant::now();
        let receiver = start(server, self.work).await?;
        costs.push(("ready after a restart, ms", millis(started.elapsed())));
        let outcome = self.query(server, &receiver, costs).await?;
        receiver.stop().await?;
        Ok(outcome)
    }

    /// Pushes the history, and waits until it is stored for good. Returns the CPU time.
    async fn fill(&self, system: System, receiver: &Receiver) -> anyhow::Result<Costs> {
        for round in self.workload.rounds() {
            let sent = stream::iter(round).map(|request| receiver.send(request));
            let sent = sent.buffer_unordered(N_CONNECTIONS);
            sent.try_collect::<()>().await?;
        }
        let pushed = receiver.cpu_seconds()?;
        if system == System::VictoriaMetrics {
            receiver.force_merge().await?;
        }
        receiver.wait_until_settled(self.settle).await?;
        if system == System::Prometheus {
            receiver.snapshot().await?;
        }
        Ok(vec![
            ("CPU s until the last push", pushed),
            ("CPU s to push and settle", receiver.cpu_seconds()?),
        ])
    }

    /// Measures a server that has just started, and checks that it has the whole history.
    async fn query(
        &self,
        server: &Server,
        receiver: &Receiver,
        mut costs: Costs,
    ) -> anyhow::Result<Outcome> {
        receiver.wait_until_idle().await?;
        let mebibytes = receiver.total(|usage| usage.rss_bytes as f64 / f64::from(1 << 20))?;
        costs.push(("idle memory, MiB", mebibytes));
        let first_answer = ask(receiver, &self.panels[0]).await?;
        let mut answers = Vec::new();
        for panel in self.panels {
            answers.push(self.ask_repeatedly(receiver, panel).await?);
        }
        let (text, n_scrapes) = self.workload.census();
        let end = self.workload.end;
        receiver.wait_for_value(&text, end, n_scrapes).await?;
        Ok(Outcome {
            name: server.to_string(),
            system: server.system(),
            costs,
            first_answer,
            answers,
        })
    }

    pub(super) async fn ask_repeatedly(
        &self,
        receiver: &Receiver,
        panel: &Panel,
    ) -> anyhow::Result<Answer> {
        let mut answers = Vec::new();
        for _ in 0..self.repeat.get() {
            let answer = ask(receiver, panel).await?;
            if answer.is_refusal() {
                return Ok(answer);
            }
            answers.push(answer);
        }
        answers.sort_by(|a, b| a.millis.total_cmp(&b.millis));
        Ok(answers.swap_remove(answers.len() / 2))
    }
}

/// Sends a query once. The time excludes the parsing of the response.
pub(super) async fn ask(receiver: &Receiver, panel: &Panel) -> anyhow::Result<Answer> {
    let path = panel.query.path_and_query();
    let started = Instant::now();
    let response = receiver
        .client
        .exchange(Method::GET, &path, &[], Bytes::new())
        .await;
    let millis = millis(started.elapsed());
    let body = response.and_then(|(_, body)| Ok(serde_json::from_slice(&body)?));
    let body = body.with_context(|| format!("query {}", panel.query))?;
    Ok(Answer { body, millis })
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
