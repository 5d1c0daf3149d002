//! Serves the corpus as scrape targets, so that systems collect their samples in real time.
use std::{fmt::Write as _, sync::Arc, time::Instant};

use axum::{Router, extract::Path, routing::get};
use model::{Timestamp, format_duration};
use tokio::net::TcpListener;

use super::{DatasetArgs, Receiver, corpus};
use crate::{now, series::Series};

impl DatasetArgs {
    /// Serves one page for each instance until the program ends. Returns a configuration that scrapes them.
    pub(in crate::bench) async fn serve(&self) -> anyhow::Result<String> {
        let line = |series: Series| {
            let labels = &series.labels;
            (
                format!("{}{}", labels.metric_name(), labels.without_metric_name()),
                series,
            )
        };
        let pages = (0..self.instances).map(|i| corpus::series(i).into_iter().map(line).collect());
        let (pages, started): (Arc<[Vec<_>]>, _) = (pages.collect(), Instant::now());
        let page = move |Path(instance): Path<usize>| {
            let (mut text, seconds) = (String::new(), started.elapsed().as_secs_f64());
            for (name, series) in pages.get(instance).into_iter().flatten() {
                if let Some(value) = series.value(seconds) {
                    let _ = writeln!(text, "{name} {value}");
                }
            }
            std::future::ready(text)
        };
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, interval) = (listener.local_addr()?, format_duration(self.interval));
        tokio::spawn(
            axum::serve(listener, Router::new().route("/{instance}", get(page))).into_future(),
        );
        let mut config = format!(
            "scrape_configs:\n- job_name: corpus\n  scrape_interval: {interval}\n  honor_labels: true\n  static_configs:\n"
        );
        for i in 0..self.instances {
            writeln!(
                config,
                "  - {{targets: ['{address}'], labels: {{instance: '{i}', __metrics_path__: /{i}}}}}"
            )?;
        }
        Ok(config)
    }

    /// Waits until all systems have scraped for the whole span, and returns its end.
    pub(in crate::bench) async fn wait_for_scrapes(
        &self,
        systems: &[Receiver],
    ) -> anyhow::Result<Timestamp> {
        tokio::time::sleep(self.span.to_std()).await;
        let end = now();
        for system in systems {
            system
                .wait_for_value("count(service_info)", end, self.instances as f64)
                .await?;
        }
        tokio::time::sleep(self.interval.to_std()).await;
        Ok(end)
    }
}
