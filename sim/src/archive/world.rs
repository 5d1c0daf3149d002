//! The installations of a run with their bucket and clock, and the requests of their users.
use std::{sync::Arc, time::Duration};

use ::archive::{Bucket, Condition, Lister};
use fastrand::Rng;
use futures::{FutureExt as _, future::BoxFuture};
use http::Method;
use model::{Labels, Millis, Sample, Series, Timestamp};
use parking_lot::Mutex;
use querier::answers;
use remote::{Encoder, Version};
use tokio::sync::oneshot;

use super::{
    bucket::MemoryBucket,
    installation::{Installation, PREFIX},
    oracle::{Deletion, SampleKey},
};
use crate::{
    client::{Answer, Client},
    cluster::EPOCH,
    host::Host,
    process::Process,
    trace::Trace,
    user::millis,
};

const TICK: Duration = Duration::from_millis(10);

/// What all installations share.
pub(super) struct Surroundings {
    pub(super) rng: Rng,
    pub(super) trace: Trace,
    pub(super) bucket: MemoryBucket,
    /// The time for which timers have run.
    pub(super) elapsed: Duration,
    /// The sum of the jumps of all clocks.
    pub(super) skipped: Arc<Mutex<Millis>>,
}

/// Each method that lets time pass fails if a process ends.
pub(super) struct World {
    pub(super) around: Surroundings,
    pub(super) installations: Vec<Installation>,
}

impl World {
    pub(super) fn now(&self) -> i64 {
        millis(self.around.elapsed) + self.around.skipped.lock().as_millis()
    }

    pub(super) fn jump_to(&self, time: i64) {
        *self.around.skipped.lock() = Millis::new(time - millis(self.around.elapsed));
    }

    pub(super) fn wait(&mut self, time: Duration) -> Result<(), String> {
        let end = self.around.elapsed + time;
        while self.around.elapsed < end {
            self.around.bucket.set_clock(self.now());
            for installation in &mut self.installations {
                installation.run(TICK, &self.around)?;
            }
            self.around.elapsed += TICK;
        }
        self.around.trace.enter(self.around.elapsed, None);
        Ok(())
    }

    /// Sends `request` to the querier of the installation `index`.
    fn call<T: Send + 'static>(
        &mut self,
        index: usize,
        request: impl FnOnce(Client<'_>) -> BoxFuture<'_, T> + Send + 'static,
    ) -> Result<T, String> {
        let (network, (reply, mut answer)) = (
            self.installations[index].network.of(Host::User),
            oneshot::channel(),
        );
        let mut user = Process::start(0, async move {
            let _ = reply.send(
                request(Client {
                    network: &network,
                    to: Host::Querier(0),
                })
                .await,
            );
            std::future::pending().await
        });
        loop {
            user.run(TICK)?;
            self.wait(TICK)?;
            if let Ok(answer) = answer.try_recv() {
                return Ok(answer);
            }
        }
    }

    pub(super) fn status(&mut self, index: usize) -> Result<Option<answers::Archive>, String> {
        let data = self.call(index, |client| {
            client
                .data(Method::GET, "/api/v1/status/archive", Vec::new())
                .boxed()
        })?;
        Ok(data.and_then(|data| serde_json::from_value(data).ok()))
    }

    /// Returns the time up to which a flush has succeeded.
    pub(super) fn flush(&mut self, index: usize) -> Result<Option<i64>, String> {
        let data = self.call(index, |client| {
            client
                .data(Method::POST, "/api/v1/admin/archive/flush", Vec::new())
                .boxed()
        })?;
        Ok(data.and_then(|data| parse_time(data["until"].as_str()?)))
    }

    /// Does what `pleiades archive verify --write-receipts` does.
    pub(super) fn write_receipts(&mut self) -> Result<(), String> {
        let bucket = Bucket::in_store(Arc::new(self.around.bucket.clone()), PREFIX);
        let write = async move {
            let catalog = Lister::default().list(&bucket, || Timestamp::MAX).await?;
            for pack in Vec::from_iter(catalog.all_current()) {
                if pack.condition == Condition::WithoutReceipt {
                    let receipt = ::archive::verify(&bucket, pack.name, &pack.receipt).await?;
                    bucket.put_receipt(pack.name, &receipt).await?;
                }
            }
            Ok(())
        };
        self.call(0, |_| write.boxed())?
            .map_err(|error: ::archive::Error| error.to_string())
    }

    /// Returns the samples of `selector` after `since`.
    pub(super) fn query(
        &mut self,
        index: usize,
        selector: &'static str,
        since: i64,
    ) -> Result<Result<Answer, String>, String> {
        let now = self.now();
        self.call(index, move |client| {
            client.query(selector, (since, now)).boxed()
        })
    }

    /// Pushes a sample whose value is its time. Returns true if it is acknowledged.
    pub(super) fn push(&mut self, index: usize, (metric, time): SampleKey) -> Result<bool, String> {
        let labels = labels("push", (metric, time));
        let pushed = self.call(index, move |client| {
            async move { client.push(&labels, &[(time, time as f64)]).await }.boxed()
        })?;
        Ok(pushed.is_ok_and(|(status, _)| status.is_success()))
    }

    /// Like [`Self::push`], for history.
    pub(super) fn import(&mut self, index: usize, samples: &[SampleKey]) -> Result<bool, String> {
        let mut encoder = Encoder::new(Version::V2);
        for &key @ (_, time) in samples {
            let sample = Sample {
                at: EPOCH + Millis::new(time),
                value: time as f64,
            };
            encoder.add_series(&Series::from_samples(labels("import", key), vec![sample]));
        }
        let body = encoder.take();
        let data = self.call(index, |client| {
            client
                .data(Method::POST, "/api/v1/admin/tsdb/import", body)
                .boxed()
        })?;
        let answer = data.and_then(|data| serde_json::from_value::<answers::Import>(data).ok());
        Ok(answer.is_some_and(|answer| {
            answer.expired == 0 && answer.stored.samples == samples.len() as u64
        }))
    }

    /// Returns true if the deletion is acknowledged.
    pub(super) fn delete(
        &mut self,
        index: usize,
        Deletion { metric, time }: &Deletion,
    ) -> Result<bool, String> {
        let [start, end] =
            [time.start(), time.end()].map(|time| (EPOCH + Millis::new(*time)).as_seconds());
        let path =
            format!("/api/v1/admin/tsdb/delete_series?match[]={metric}&start={start}&end={end}");
        self.call(index, move |client| {
            async move { client.succeeds(Method::POST, &path).await }.boxed()
        })
    }
}

fn labels(job: &str, (metric, time): SampleKey) -> Labels {
    Labels::from_pairs([
        ("__name__", metric),
        ("instance", &(time % 3).to_string()),
        ("job", job),
    ])
}

pub(super) fn parse_time(text: &str) -> Option<i64> {
    Some(
        chrono::DateTime::parse_from_rfc3339(text)
            .ok()?
            .timestamp_millis()
            - EPOCH.as_millis(),
    )
}
