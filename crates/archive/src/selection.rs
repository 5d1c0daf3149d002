//! Reads one selector from some packs: downloads what [`PackRead`] lacks, so that no thread waits for the network.
use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use futures::{StreamExt as _, stream};
use model::{GroupKey, GroupSlice, Labels};
use parking_lot::{Mutex, RwLock};
use runtime::{Offload, RequestMemory};
use tokio::sync::Semaphore;
use tsdb::pack::{Obstacle, Obstacles, PackRead};

use crate::{Bucket, Cache, Error, PackName};

/// The most requests of all queries at once, and of one selection.
const MAX_REQUESTS: usize = 256;
const MAX_REQUESTS_OF_SELECTION: usize = 64;

/// The way of queries to the bytes of packs.
#[derive(Debug)]
pub struct Downloads {
    /// Where the packs are.
    pub bucket: Bucket,
    /// `None` for a directory, or if the disk cannot have one.
    pub cache: Option<Cache>,
    /// The number of requests since someone has last taken it.
    pub n_requests: AtomicU64,
    /// The bytes that they have brought.
    pub n_downloaded: AtomicU64,
    /// The bytes that the cache had.
    pub n_cached: AtomicU64,
    requests: Semaphore,
    offload: Offload,
}

/// Why a selection cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SelectionError {
    /// The bytes do not fit into the memory of the query.
    #[error("the packs would take too much memory")]
    TooMuchMemory,
    /// The cache had wrong bytes, which it has forgotten.
    #[error("the cache was damaged")]
    DamagedCache,
    /// These packs cannot be read. There is at least one.
    #[error("{}", .0[0].1)]
    Packs(Vec<(PackName, Error)>),
}

/// The series that a selector has in some packs.
#[derive(Debug)]
pub struct Selection {
    downloads: Arc<Downloads>,
    memory: Arc<RequestMemory>,
    packs: Vec<PackName>,
    read: RwLock<PackRead>,
    /// The number of selected series of each group, counted once for each block.
    groups: RwLock<BTreeMap<GroupKey, u64>>,
    /// What has kept the last failed [`Self::read`] from its result.
    obstacles: Mutex<Obstacles>,
    /// Locked during a download.
    n_repairs: tokio::sync::Mutex<u64>,
    n_downloaded: AtomicU64,
}

impl Downloads {
    /// Returns the downloads from `bucket`.
    pub fn new(bucket: Bucket, cache: Option<Cache>, offload: Offload) -> Self {
        Self {
            bucket,
            cache,
            n_requests: AtomicU64::new(0),
            n_downloaded: AtomicU64::new(0),
            n_cached: AtomicU64::new(0),
            requests: Semaphore::new(MAX_REQUESTS),
            offload,
        }
    }

    async fn download(
        self: Arc<Self>,
        pack: PackName,
        range: Range<u64>,
    ) -> Result<Vec<u8>, Error> {
        let permit = self.requests.acquire().await;
        self.n_requests.fetch_add(1, Relaxed);
        let bytes = self.bucket.read_range(pack, range.clone()).await?;
        self.n_downloaded.fetch_add(bytes.len() as u64, Relaxed);
        drop(permit);
        let offload = self.offload.unless(self.cache.is_none());
        let keep = move || {
            (self.cache.iter()).for_each(|cache| cache.put(pack, range.start, &bytes));
            bytes
        };
        Ok(offload.run(keep).await)
    }
}

impl Selection {
    /// Downloads what `read`, which has `packs` in this order, is expected to need. The bytes count in `memory`.
    ///
    /// # Errors
    /// [`SelectionError`]
    pub async fn open(
        downloads: &Arc<Downloads>,
        packs: Vec<PackName>,
        read: PackRead,
        memory: &Arc<RequestMemory>,
    ) -> Result<Arc<Self>, SelectionError> {
        let selection = Arc::new(Self {
            downloads: Arc::clone(downloads),
            memory: Arc::clone(memory),
            packs,
            read: RwLock::new(read),
            groups: RwLock::default(),
            obstacles: Mutex::default(),
            n_repairs: tokio::sync::Mutex::default(),
            n_downloaded: AtomicU64::new(0),
        });
        loop {
            let searching = Arc::clone(&selection);
            match downloads.offload.run(move || searching.search()).await? {
                obstacles if obstacles.is_empty() => return Ok(selection),
                obstacles => selection.overcome(obstacles).await?,
            }
        }
    }

    /// Finds the groups as far as the cache allows, and returns what is still in the way. Blocks.
    fn search(&self) -> Result<Obstacles, SelectionError> {
        let mut read = self.read.write();
        loop {
            let obstacles = match read.groups() {
                Err(obstacles) => self.take_cached(&mut read, obstacles)?,
                Ok(keys) => {
                    let n_bytes = keys
                        .iter()
                        .flat_map(|key| read.series(*key))
                        .map(Labels::n_bytes);
                    self.reserve(n_bytes.sum::<usize>() as u64)?;
                    let counted = keys
                        .into_iter()
                        .map(|key| (key, read.series(key).count() as u64));
                    *self.groups.write() = counted.collect();
                    return Ok(Vec::new());
                }
            };
            if !obstacles.is_empty() {
                return Ok(obstacles);
            }
        }
    }

    /// Reserves memory for all that is lacking, adds what the cache has, and returns the rest. Blocks.
    fn take_cached(
        &self,
        read: &mut PackRead,
        mut obstacles: Obstacles,
    ) -> Result<Obstacles, SelectionError> {
        for (index, obstacle) in &mut obstacles {
            let Obstacle::Lacks(ranges) = obstacle else {
                continue;
            };
            self.reserve(ranges.iter().map(|range| range.end - range.start).sum())?;
            let cache = self.downloads.cache.as_ref();
            ranges.retain(|range| {
                let Some(bytes) = cache.and_then(|cache| cache.get(self.packs[*index], range))
                else {
                    return true;
                };
                self.downloads
                    .n_cached
                    .fetch_add(bytes.len() as u64, Relaxed);
                read.add(*index, range.start, bytes);
                false
            });
        }
        obstacles.retain(|(_, obstacle)| *obstacle != Obstacle::Lacks(Vec::new()));
        Ok(obstacles)
    }

    fn reserve(&self, n_bytes: u64) -> Result<(), SelectionError> {
        let reserved = self.memory.reserve(n_bytes as usize);
        reserved.map_err(|_| SelectionError::TooMuchMemory)
    }

    /// Downloads the ranges that are lacking, unless a pack is damaged.
    async fn overcome(self: &Arc<Self>, obstacles: Obstacles) -> Result<(), SelectionError> {
        let (mut requests, mut failures) = (Vec::new(), Vec::new());
        for (index, obstacle) in obstacles {
            let pack = self.packs[index];
            match obstacle {
                Obstacle::Lacks(ranges) => {
                    requests.extend(ranges.into_iter().map(|range| (index, range)))
                }
                obstacle => failures.push((pack, Error::of_obstacle(pack, &obstacle))),
            }
        }
        if !failures.is_empty() {
            return Err(self.forget_damaged(failures).await);
        }
        let request = |(index, range): (usize, Range<u64>)| {
            let download = Arc::clone(&self.downloads).download(self.packs[index], range.clone());
            async move { (index, range.start, download.await) }
        };
        let requests = Vec::from_iter(requests.into_iter().map(request));
        let (mut answers, mut parts) = (
            stream::iter(requests).buffer_unordered(MAX_REQUESTS_OF_SELECTION),
            Vec::new(),
        );
        while let Some((index, start, answer)) = answers.next().await {
            match answer {
                Ok(bytes) => parts.push((index, start, bytes)),
                Err(error @ Error::Request { .. }) => {
                    return Err(SelectionError::Packs(vec![(self.packs[index], error)]));
                }
                Err(error) => failures.push((self.packs[index], error)),
            }
        }
        if !failures.is_empty() {
            return Err(SelectionError::Packs(failures));
        }
        let selection = Arc::clone(self);
        let add = move || {
            let mut read = selection.read.write();
            for (index, start, bytes) in parts {
                selection
                    .n_downloaded
                    .fetch_add(bytes.len() as u64, Relaxed);
                read.add(index, start, bytes);
            }
        };
        self.downloads.offload.run(add).await;
        Ok(())
    }

    /// Removes damaged packs from the cache. They count as damaged only if this selection has downloaded something.
    async fn forget_damaged(&self, failures: Vec<(PackName, Error)>) -> SelectionError {
        let (downloads, packs) = (
            Arc::clone(&self.downloads),
            Vec::from_iter(failures.iter().map(|(pack, _)| *pack)),
        );
        let forget = move || {
            let forgotten = packs
                .into_iter()
                .filter(|pack| downloads.cache.iter().any(|cache| cache.forget(*pack)));
            forgotten.count() > 0
        };
        if self.downloads.offload.run(forget).await && self.n_downloaded() == 0 {
            SelectionError::DamagedCache
        } else {
            SelectionError::Packs(failures)
        }
    }

    /// Returns the bytes that it has taken from the bucket.
    pub fn n_downloaded(&self) -> u64 {
        self.n_downloaded.load(Relaxed)
    }

    /// Returns the groups with selected series.
    pub fn groups(&self) -> Vec<GroupKey> {
        self.groups.read().keys().copied().collect()
    }

    /// Returns the approximate number of selected series of a group.
    pub fn n_series(&self, key: GroupKey) -> u64 {
        let n_columns = self.groups.read().get(&key).copied().unwrap_or(0);
        n_columns.div_ceil(self.packs.len().max(1) as u64)
    }

    /// Calls `visit` with the labels of the selected series of a group, some of them several times.
    pub fn visit_series(&self, key: GroupKey, visit: impl FnMut(&Labels)) {
        self.read.read().series(key).for_each(visit);
    }

    /// Returns the names of all metrics in its packs.
    pub fn metrics(&self) -> Vec<String> {
        let read = self.read.read();
        let directories = (0..self.packs.len()).filter_map(|index| read.directory(index));
        let names =
            directories.flat_map(|directory| directory.metrics().map(|(name, _)| name.to_owned()));
        names.collect()
    }

    /// Returns the slices of a group, which may be thinned if it `may_thin`. After `None`, [`Self::repair`] must be called. Blocks.
    pub fn read(&self, key: GroupKey, may_thin: bool) -> Option<Vec<GroupSlice>> {
        let read = self.read.read().read(key, may_thin);
        read.map_err(|obstacles| *self.obstacles.lock() = obstacles)
            .ok()
    }

    /// Returns a number that grows with each [`Self::repair`] that had something to do.
    pub async fn n_repairs(&self) -> u64 {
        *self.n_repairs.lock().await
    }

    /// Downloads what a failed [`Self::read`] has lacked: the samples, where summaries did not serve.
    ///
    /// # Errors
    /// [`SelectionError`]
    pub async fn repair(self: &Arc<Self>) -> Result<(), SelectionError> {
        let mut n_repairs = self.n_repairs.lock().await;
        let obstacles = std::mem::take(&mut *self.obstacles.lock());
        if !obstacles.is_empty() {
            let selection = Arc::clone(self);
            let lacking = move || selection.take_cached(&mut selection.read.write(), obstacles);
            self.overcome(self.downloads.offload.run(lacking).await?)
                .await?;
            // Reads that failed meanwhile have lacked the same.
            self.obstacles
                .lock()
                .retain(|(_, one)| !matches!(one, Obstacle::Lacks(_)));
            *n_repairs += 1;
        }
        Ok(())
    }
}
