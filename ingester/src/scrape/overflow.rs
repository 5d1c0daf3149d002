//! Writes the samples of pages that do not fit into their rows. They are stored like pushed samples, on all their replicas.
use std::{sync::Arc, time::Duration};

use cluster::{Push, PushedSeries};
use runtime::RequestMemory;
use tokio::{
    sync::{Mutex, mpsc},
    time::{Instant, sleep},
};
use tracing::warn;

use crate::scrape::Scraping;

/// The number of pages that may wait.
const MAX_PAGES: usize = 4096;
/// How long a write is repeated. Writers skip a failed replica when its lease has expired.
const MAX_WAIT: Duration = Duration::from_secs(300);
const RETRY: Duration = Duration::from_secs(1);

/// The overflow of one page.
struct Overflow {
    series: Vec<PushedSeries>,
    /// Keeps the samples counted towards the memory of scrapes.
    _memory: RequestMemory,
}

/// The overflow that is not written yet.
pub(crate) struct OverflowQueue {
    sender: mpsc::Sender<Overflow>,
    receiver: Mutex<mpsc::Receiver<Overflow>>,
}

impl Default for OverflowQueue {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(MAX_PAGES);
        let receiver = Mutex::new(receiver);
        Self { sender, receiver }
    }
}

/// Queues the overflow of a page that has reserved `memory`.
pub(super) fn queue(scraping: &Scraping, series: Vec<PushedSeries>, memory: RequestMemory) {
    let n_samples = n_samples(&series);
    let overflow = Overflow {
        series,
        _memory: memory,
    };
    if scraping.overflow.sender.try_send(overflow).is_err() {
        record_loss(scraping, n_samples, "too many pages wait");
    }
}

/// Writes what is queued, in order.
pub(crate) async fn write_overflow(scraping: Arc<Scraping>) {
    let (mut receiver, mut pages) = (scraping.overflow.receiver.lock().await, Vec::new());
    while receiver.recv_many(&mut pages, MAX_PAGES).await > 0 {
        let series = pages.iter_mut().flat_map(|page| page.series.drain(..));
        let push = Push {
            series: series.collect(),
            kind: proto::WriteKind::AnyOrder,
            ..Push::default()
        };
        let deadline = Instant::now() + MAX_WAIT;
        loop {
            match cluster::write(&push, &scraping.node.cluster, &scraping.node.components).await {
                Ok(outcome) if outcome.n_refused == 0 => {}
                Ok(outcome) => record_loss(&scraping, outcome.n_refused, &outcome.reason),
                Err(_) if Instant::now() < deadline => {
                    sleep(RETRY).await;
                    continue;
                }
                Err(error) => record_loss(&scraping, n_samples(&push.series), &error.to_string()),
            }
            break;
        }
        pages.clear();
    }
}

fn n_samples(series: &[PushedSeries]) -> u64 {
    let n_samples = |series: &PushedSeries| series.samples.len() + series.histograms.len();
    series.iter().map(n_samples).sum::<usize>() as u64
}

fn record_loss(scraping: &Scraping, n_samples: u64, error: &str) {
    scraping.metrics.dropped.unwritten.inc_by(n_samples);
    warn!(
        n_samples,
        error, "storing scraped samples with timestamps failed"
    );
}
