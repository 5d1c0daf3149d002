//! A bucket in memory with versioning, which can be slow, fail and throttle.
use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use fastrand::Rng;
use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    Result, memory::InMemory, path::Path,
};
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::cluster::EPOCH;

/// The number of objects for which a listing needs one request.
const PAGE: usize = 50;
/// The number of requests a second that a throttling bucket answers.
const MAX_RATE: u32 = 20;

/// How the bucket answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Service {
    Healthy,
    Slow,
    /// Some requests fail, before or after they have had their effect.
    Failing,
    Throttled,
    Away,
}

/// The bucket of a run. Clones share their state.
#[derive(Clone, Debug)]
pub(super) struct MemoryBucket(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    rng: Rng,
    now: i64,
    service: Service,
    /// The number of requests in the current second.
    n_requests: u32,
    /// Each with the time at which it was written.
    objects: BTreeMap<Path, (Bytes, i64)>,
    deleted: BTreeMap<Path, (Bytes, i64)>,
}

impl State {
    fn delete(&mut self, path: &Path) {
        self.deleted.extend(self.objects.remove_entry(path));
    }

    fn page(&self, prefix: &Path, after: &Path) -> Vec<ObjectMeta> {
        let later = self
            .objects
            .range(after..)
            .skip_while(|(path, _)| *path == after);
        let describe = |(path, (bytes, written)): (&Path, &(Bytes, i64))| ObjectMeta {
            location: path.clone(),
            // S3 has whole seconds.
            last_modified: chrono::DateTime::from_timestamp(
                (EPOCH.as_millis() + written) / 1000,
                0,
            )
            .unwrap_or_default(),
            size: bytes.len() as u64,
            e_tag: None,
            version: None,
        };
        later
            .take_while(|(path, _)| path.as_ref().starts_with(prefix.as_ref()))
            .take(PAGE)
            .map(describe)
            .collect()
    }
}

impl MemoryBucket {
    pub(super) fn new(rng: Rng) -> Self {
        let (objects, deleted) = Default::default();
        Self(Arc::new(Mutex::new(State {
            rng,
            now: 0,
            service: Service::Healthy,
            n_requests: 0,
            objects,
            deleted,
        })))
    }

    pub(super) fn set_clock(&self, now: i64) {
        let mut state = self.0.lock();
        if std::mem::replace(&mut state.now, now) / 1000 != now / 1000 {
            state.n_requests = 0;
        }
    }

    pub(super) fn set_service(&self, service: Service) {
        self.0.lock().service = service;
    }

    pub(super) fn names(&self) -> Vec<Path> {
        self.0.lock().objects.keys().cloned().collect()
    }

    pub(super) fn remove(&self, path: &Path) {
        self.0.lock().delete(path);
    }

    /// Puts back every object that was ever deleted, also by Pleiades itself.
    pub(super) fn undelete_all(&self) {
        let state = &mut *self.0.lock();
        for (path, version) in std::mem::take(&mut state.deleted) {
            state.objects.entry(path).or_insert(version);
        }
    }

    async fn request<T>(&self, effect: impl FnOnce(&mut State) -> T) -> Result<T> {
        let (latency, is_refused, is_answer_lost) = {
            let state = &mut *self.0.lock();
            state.n_requests += 1;
            let is_refused = match state.service {
                Service::Healthy | Service::Slow => false,
                Service::Failing => state.rng.u8(..20) == 0,
                Service::Throttled => state.n_requests > MAX_RATE,
                Service::Away => true,
            };
            let latency = state.rng.u64(
                1..if state.service == Service::Slow {
                    400
                } else {
                    8
                },
            );
            (
                Duration::from_millis(latency),
                is_refused,
                state.service == Service::Failing && state.rng.u8(..20) == 0,
            )
        };
        sleep(latency).await;
        let result = (!is_refused).then(|| effect(&mut self.0.lock()));
        sleep(latency).await;
        result
            .filter(|_| !is_answer_lost)
            .ok_or_else(|| error("503 Service Unavailable"))
    }
}

fn error(text: &str) -> Error {
    Error::Generic {
        store: "memory",
        source: text.into(),
    }
}

impl fmt::Display for MemoryBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("memory")
    }
}

/// An [`InMemory`] of one object builds the answers.
#[tonic::async_trait]
impl ObjectStore for MemoryBucket {
    async fn put_opts(
        &self,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.request(|state| {
            state
                .objects
                .insert(path.clone(), (payload.clone().into(), state.now))
        })
        .await?;
        InMemory::new().put_opts(path, payload, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let store = InMemory::new();
        if let Some((bytes, _)) = self
            .request(|state| state.objects.get(path).cloned())
            .await?
        {
            store.put(path, bytes.into()).await?;
        }
        store.get_opts(path, options).await
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let delete = |(path, bucket): (Result<Path>, Self)| async move {
            let path = path?;
            bucket
                .request(|state| state.delete(&path))
                .await
                .map(|()| path)
        };
        paths.zip(stream::repeat(self.clone())).then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.list_with_offset(prefix, &prefix.cloned().unwrap_or_default())
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let next_page = |position: Option<(Self, Path, Path)>| async move {
            let (bucket, prefix, after) = position?;
            Some(
                match bucket.request(|state| state.page(&prefix, &after)).await {
                    Ok(page) => {
                        let next = page
                            .get(PAGE - 1)
                            .map(|last| (bucket, prefix, last.location.clone()));
                        (page.into_iter().map(Ok).collect(), next)
                    }
                    Err(error) => (vec![Err(error)], None),
                },
            )
        };
        let start = (
            self.clone(),
            prefix.cloned().unwrap_or_default(),
            offset.clone(),
        );
        stream::unfold(Some(start), next_page)
            .flat_map(stream::iter)
            .boxed()
    }

    async fn put_multipart_opts(
        &self,
        _: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Err(error("the packs of a simulation have one part"))
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        Err(error("the archive lists whole folders"))
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        Err(error("the archive copies no object"))
    }
}
