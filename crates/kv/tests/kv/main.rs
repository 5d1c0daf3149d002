//! The time series database on RocksDB and a real disk.
mod damage;
mod estimate;
mod full;
mod recovery;
