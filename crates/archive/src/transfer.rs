//! Whole packs on their way into the bucket and out of it, under their checksums.
use std::{io, path::Path};

use runtime::Offload;
use tsdb::pack::{Obstacle, PackRead};
use xxhash_rust::xxh3::Xxh3;

use crate::{Bucket, Error, PackName, Receipt, records::encode};

/// A sink that passes bytes on to another one, and computes their checksum.
pub struct Checksum<W> {
    sink: W,
    hash: Box<Xxh3>,
    n_bytes: u64,
}

impl<W> Checksum<W> {
    /// Begins without bytes.
    pub fn new(sink: W) -> Self {
        Self {
            sink,
            hash: Box::default(),
            n_bytes: 0,
        }
    }

    /// Returns the size and the checksum as a [`Receipt`] has them.
    pub fn finish(&self) -> (u64, String) {
        (self.n_bytes, format!("{:016x}", self.hash.digest()))
    }
}

impl<W: io::Write> io::Write for Checksum<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let n_bytes = self.sink.write(bytes)?;
        self.hash.update(&bytes[..n_bytes]);
        self.n_bytes += n_bytes as u64;
        Ok(n_bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.sink.flush()
    }
}

impl Bucket {
    /// Writes a whole pack to `sink`, and returns its checksum.
    ///
    /// # Errors
    /// Also if the pack does not match its `receipt`.
    pub async fn download_pack(
        &self,
        name: PackName,
        receipt: &Receipt,
        sink: impl io::Write,
    ) -> Result<String, Error> {
        let (object, mut sink) = (name.object(), Checksum::new(sink));
        self.download(&object, None, |part| io::Write::write_all(&mut sink, part))
            .await?;
        io::Write::flush(&mut sink)
            .map_err(|error| Error::of_file(&format!("save {object}"), &error))?;
        let (n_bytes, checksum) = sink.finish();
        if n_bytes != receipt.bytes
            || !(receipt.checksum.is_empty() || checksum == receipt.checksum)
        {
            return Err(Error::damaged(
                &object,
                "its checksum is not that of its receipt",
            ));
        }
        Ok(checksum)
    }

    /// Uploads the pack in `file`, reads it back, and only then writes its `receipt`, by which it counts.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn publish(
        &self,
        name: PackName,
        file: &Path,
        receipt: &Receipt,
        offload: Offload,
    ) -> Result<(), Error> {
        self.upload(&name.object(), file, offload).await?;
        if let Err(error) = self.download_pack(name, receipt, io::sink()).await {
            // Otherwise it becomes an input of a later pack.
            let _ = self.delete(&name.object()).await;
            return Err(error);
        }
        self.put_receipt(name, receipt).await
    }

    /// Writes the `receipt` of a pack that was read back.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn put_receipt(&self, name: PackName, receipt: &Receipt) -> Result<(), Error> {
        self.put(&name.receipt(), encode(receipt)).await
    }
}

/// Checks all bytes of a pack, and that its directory can be read and belongs to `name`. Returns `receipt` with the checksum and the
/// number of samples that were found.
///
/// # Errors
/// What is wrong with it, or a failed request.
pub async fn verify(bucket: &Bucket, name: PackName, receipt: &Receipt) -> Result<Receipt, Error> {
    let checksum = bucket.download_pack(name, receipt, io::sink()).await?;
    let (object, nothing) = (
        name.object(),
        [model::Matcher::equal(model::METRIC_NAME, "")],
    );
    let mut read =
        PackRead::new(&[receipt.bytes], &nothing, name.span.slots(), None).without_samples();
    while let Err(obstacles) = read.groups() {
        for (_, obstacle) in obstacles {
            let Obstacle::Lacks(ranges) = obstacle else {
                return Err(Error::of_obstacle(name, &obstacle));
            };
            for range in ranges {
                read.add(0, range.start, bucket.read_range(name, range).await?);
            }
        }
    }
    let directory = read
        .directory(0)
        .filter(|found| found.scope == name.scope() && found.notes == name.to_string().as_bytes());
    let directory = directory
        .ok_or_else(|| Error::damaged(&object, "it is another pack than its name says"))?;
    Ok(Receipt {
        checksum,
        samples: directory.n_samples,
        ..receipt.clone()
    })
}

impl Bucket {
    /// Returns exactly the bytes in `range` of a pack.
    pub(crate) async fn read_range(
        &self,
        name: PackName,
        range: std::ops::Range<u64>,
    ) -> Result<Vec<u8>, Error> {
        let bytes = self.get(&name.object(), Some(range.clone())).await?;
        if bytes.len() as u64 != range.end - range.start {
            return Err(Error::damaged(
                &name.object(),
                "it is shorter than it was listed",
            ));
        }
        Ok(bytes)
    }
}

impl Error {
    /// Returns the error of a pack that cannot be read.
    pub fn of_obstacle(name: PackName, obstacle: &Obstacle) -> Self {
        match obstacle {
            Obstacle::NewerFormat(_) => Self::NewerFormat(name.object()),
            Obstacle::Damaged(why) => Self::damaged(&name.object(), why),
            Obstacle::Lacks(_) => Self::damaged(&name.object(), obstacle),
        }
    }
}
