//! `pleiades archive verify`: reads every pack of a bucket, and names each one that is not intact.
use std::{sync::Arc, time::Duration};

use anyhow::ensure;
use archive::{Access, Bucket, Catalog, Condition, Error, Lister, Pack};
use futures::{StreamExt as _, stream};
use indicatif::{HumanBytes, HumanCount};
use model::Timestamp;

use crate::{print, progress::Progress, time::date};

/// For how long a failed request is repeated.
const PATIENCE: Duration = Duration::from_secs(30);
/// The number of packs that are read at once.
const CONCURRENCY: usize = 4;

pub(super) async fn run(url: &str, writes_receipts: bool) -> anyhow::Result<()> {
    let access = if writes_receipts {
        Access::Write
    } else {
        Access::Read
    };
    let (bucket, mut lister) = (
        &Bucket::open(url, access, PATIENCE).await?,
        Lister::default(),
    );
    let catalog = list(bucket, &mut lister).await?;
    ensure!(
        catalog.start().is_some(),
        "{url} has no archive: name the value of --archive.url"
    );
    let (packs, progress) = (Vec::from_iter(catalog.all_current()), Progress::default());
    let n_bytes = packs.iter().map(|pack| pack.receipt.bytes).sum();
    progress.begin(n_bytes);
    let checks = stream::iter(&packs).map(|pack| check(bucket, pack, writes_receipts, &progress));
    let (mut results, mut n_failed) = (checks.buffered(CONCURRENCY), 0);
    while let Some(result) = results.next().await {
        if let Err(error) = result {
            progress.note(&error.to_string());
            n_failed += 1;
        }
    }
    progress.finish();
    let last = if writes_receipts {
        list(bucket, &mut lister).await?
    } else {
        Arc::clone(&catalog)
    };
    // All time counts, since no disks are known.
    let summary = last.summary(Timestamp::MIN, Timestamp::MAX);
    for (time, shards) in summary.holes.pieces() {
        let (from, until) = (date(time.start), date(time.end));
        print(&format!(
            "The archive lacks {} shards from {from} to {until}.",
            shards.len()
        ));
    }
    ensure!(
        n_failed == 0,
        "{n_failed} of {} packs cannot be read or lack their receipts. Put intact copies in their places. If the disks still have the day of a damaged pack, delete it from packs/ to have it written again",
        packs.len()
    );
    print(&format!(
        "All {} packs are intact: {} samples in {}.",
        packs.len(),
        HumanCount(summary.n_samples),
        HumanBytes(n_bytes)
    ));
    Ok(())
}

/// Lists `bucket` for as long as that brings more receipts.
async fn list(bucket: &Bucket, lister: &mut Lister) -> Result<Arc<Catalog>, Error> {
    let mut n_before = usize::MAX;
    loop {
        let catalog = lister.list(bucket, || Timestamp::MAX).await?;
        let n_unknown = catalog.unknown().count();
        if n_unknown == 0 || n_unknown >= n_before {
            return Ok(catalog);
        }
        n_before = n_unknown;
    }
}

async fn check(
    bucket: &Bucket,
    pack: &Pack,
    writes_receipt: bool,
    progress: &Progress,
) -> Result<(), Error> {
    if pack.is_readable() {
        let found = archive::verify(bucket, pack.name, &pack.receipt).await;
        progress.advance(pack.receipt.bytes);
        let receipt = found?;
        if writes_receipt && pack.condition == Condition::WithoutReceipt {
            bucket.put_receipt(pack.name, &receipt).await?;
            progress.note(&format!("{} was written", pack.name.receipt()));
            return Ok(());
        }
    }
    pack.fault().map_or(Ok(()), Err)
}
