//! Reads the catalog from a bucket, and adds its small objects.
use std::{collections::BTreeMap, sync::Arc};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::{Deletion, Timestamp};

use crate::{
    Bucket, Catalog, DeletionId, Error, Owner, Pack, PackName, Policy, Receipt,
    bucket::Object,
    records::{DeletionRecord, OwnerRecord, decode, encode},
};

/// The number of receipts that are downloaded at once.
const CONCURRENCY: usize = 64;

impl Catalog {
    /// Lists `bucket`. Objects never change, so only those are downloaded that `known` lacks.
    ///
    /// # Errors
    /// A request fails, or an object other than a receipt is damaged.
    pub async fn list(bucket: &Bucket, known: &Self) -> Result<Self, Error> {
        // A pack is written before its receipt, so that it must be listed after it.
        let receipts = bucket.list("receipts").await?;
        let (packs, others) = tokio::try_join!(bucket.list("packs"), bucket.list("meta"))?;
        let times = receipts.iter().chain(&others).map(|object| object.written);
        let mut catalog = Self {
            newest: times.max().unwrap_or(Timestamp::MIN),
            ..Self::default()
        };
        for object in &others {
            catalog.add(bucket, object, known).await?;
        }
        catalog.owners.sort();
        let (mut packs, mut reads) = (by_name(packs), Vec::new());
        for (name, object) in by_name(receipts) {
            let n_bytes = packs.remove(&name).map(|pack| pack.n_bytes);
            reads.push(read_pack(bucket, name, object.written, n_bytes, known));
        }
        let all: Vec<Option<Pack>> = stream::iter(reads)
            .buffer_unordered(CONCURRENCY)
            .try_collect()
            .await?;
        catalog.unverified = packs
            .into_iter()
            .map(|(name, pack)| (name, pack.written))
            .collect();
        Ok(catalog.with_packs(all.into_iter().flatten()))
    }

    /// Adds an object of `meta/`. Those with other names are left alone.
    async fn add(&mut self, bucket: &Bucket, object: &Object, known: &Self) -> Result<(), Error> {
        let name = format!("meta/{}", object.name);
        let parts = Vec::from_iter(object.name.split(['-', '.']));
        let number: Option<u32> = parts.get(1).and_then(|text| text.parse().ok());
        let second: Option<u64> = parts.get(2).and_then(|text| text.parse().ok());
        match (&parts[..], number, second) {
            (["owner", _, _, "json"], Some(number), Some(cluster)) => {
                let cluster = cluster.cast_signed();
                let mut owners = known.owners.iter();
                let since = match owners.find(|one| (one.number, one.cluster) == (number, cluster))
                {
                    Some(owner) => owner.since,
                    None => Timestamp::from_millis(
                        decode::<OwnerRecord>(&name, &bucket.get(&name, None).await?)?.since,
                    ),
                };
                self.owners.push(Owner {
                    number,
                    cluster,
                    since,
                });
            }
            (["deletion", _, _, "json"], Some(owner), Some(number)) => {
                let id = DeletionId { owner, number };
                let deletion = match known.deletions.get(&id) {
                    Some(deletion) => deletion.clone(),
                    None => decode::<DeletionRecord>(&name, &bucket.get(&name, None).await?)?
                        .into_deletion(number)
                        .ok_or_else(|| {
                            Error::damaged(&name, "it has an invalid selector or range")
                        })?,
                };
                self.deletions.insert(id, deletion);
            }
            (["retention", _, "yml"], Some(number), _) => {
                let same = known
                    .policies
                    .get(&number)
                    .filter(|(at, _)| *at == object.written);
                let policy = match same {
                    Some((_, policy)) => Arc::clone(policy),
                    None => {
                        Policy::parse(&String::from_utf8_lossy(&bucket.get(&name, None).await?))
                            .map_err(|why| Error::damaged(&name, why))?
                            .into()
                    }
                };
                self.policies.insert(number, (object.written, policy));
            }
            _ => {}
        }
        Ok(())
    }
}

fn by_name(objects: Vec<Object>) -> BTreeMap<PackName, Object> {
    let named = |object: Object| Some((object.name.parse().ok()?, object));
    objects.into_iter().filter_map(named).collect()
}

/// Returns `None` if the receipt was deleted since the listing. `n_bytes` is the listed size of the pack.
async fn read_pack(
    bucket: &Bucket,
    name: PackName,
    written: Timestamp,
    n_bytes: Option<u64>,
    known: &Catalog,
) -> Result<Option<Pack>, Error> {
    let mut of_day = known.days.get(&name.span.day).into_iter().flatten();
    let receipt = match of_day.find(|pack| pack.name == name && pack.receipt.bytes > 0) {
        Some(pack) => Arc::clone(&pack.receipt),
        None => {
            let bytes = bucket.get(&name.receipt(), None).await;
            match bytes.and_then(|bytes| decode::<Receipt>(&name.receipt(), &bytes)) {
                Err(Error::NotFound(_)) => return Ok(None),
                Err(Error::Damaged { .. }) => Arc::default(),
                receipt => Arc::new(receipt?),
            }
        }
    };
    Ok(Some(Pack {
        name,
        is_present: receipt.bytes > 0 && n_bytes == Some(receipt.bytes),
        receipt,
        written,
        replaced: None,
    }))
}

impl Bucket {
    /// Makes `owner` the cluster that may write.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn put_owner(&self, owner: Owner) -> Result<(), Error> {
        let name = format!("meta/owner-{:06}-{}.json", owner.number, owner.cluster);
        let since = owner.since.as_millis();
        self.put(&name, encode(&OwnerRecord { since })).await
    }

    /// Stores a deletion, which readers apply to all packs that lack it.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn put_deletion(&self, id: DeletionId, deletion: &Deletion) -> Result<(), Error> {
        let name = format!("meta/deletion-{:06}-{:09}.json", id.owner, id.number);
        self.put(&name, encode(&DeletionRecord::of(deletion))).await
    }

    /// Stores the policy of retention with the next `number`.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn put_policy(&self, number: u32, policy: &Policy) -> Result<(), Error> {
        let name = format!("meta/retention-{number:06}.yml");
        self.put(&name, policy.text.clone().into()).await
    }

    /// Writes, reads and deletes an object whose name has `id`, so that a missing permission shows before the first pack is due.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn probe(&self, id: u32) -> Result<(), Error> {
        let name = format!("meta/probe-{id}");
        self.put(&name, b"\n".into()).await?;
        self.get(&name, None).await?;
        self.delete(&name).await
    }
}
