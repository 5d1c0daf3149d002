//! Errors of an ingester, and their gRPC statuses.
use runtime::ListenError;
use store::{StoreError, StoreErrorKind};
use tonic::Status;
use tsdb::{ErrorKind, TsdbError};

/// Why an ingester ended.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An address cannot be listened on.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The database cannot be opened.
    #[error("open the database")]
    Open(#[source] TsdbError),
    /// The state that the previous process saved cannot be read.
    #[error("read the saved state")]
    SavedState(#[source] StoreError),
    /// The last rows could not be made durable.
    #[error("sync the database")]
    Sync(#[source] TsdbError),
    /// The discoverers belong to another cluster than the disk.
    #[error(
        "it belongs to another cluster than the discoverers: correct --discoverers, name an empty directory, or set --cluster.adopt-disk to bring its samples into this cluster"
    )]
    ForeignDisk,
    /// The ingester must be started again, with its store opened anew, for this reason.
    #[error("{0}")]
    Restart(&'static str),
    /// A task failed.
    #[error("run the ingester")]
    Task(#[from] runtime::TaskError),
}

impl Error {
    /// Returns true if the storage could not be opened because the disk is full.
    pub(crate) fn is_full_disk(&self) -> bool {
        match self {
            Self::Open(error) => error.kind() == ErrorKind::Limit,
            Self::SavedState(error) => error.kind() == StoreErrorKind::Full,
            _ => false,
        }
    }
}

/// Returns the gRPC status of a failed call to the database.
pub(crate) fn status(error: &TsdbError) -> Status {
    let text = runtime::Chain(error).to_string();
    match error.kind() {
        ErrorKind::Invalid => Status::invalid_argument(text),
        ErrorKind::Unavailable => Status::unavailable(text),
        ErrorKind::Limit => Status::resource_exhausted(text),
        ErrorKind::Corrupt => Status::data_loss(text),
    }
}
