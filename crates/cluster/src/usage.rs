//! What several roles and commands must know of the records of usage.

/// The metric that counts the new reads of each metric by each reader.
pub const USAGE_READS: &str = "pleiades_usage_reads";
/// The metric that shows when a querier has recorded reads. Its value is the number of reads that it had to skip.
pub const USAGE_RECORDING: &str = "pleiades_usage_recording";
/// The resident memory of an ingester for an active series, in bytes.
pub const MEMORY_PER_SERIES: u64 = 781;

/// Returns true if `name` is one of these records, which mean nothing outside of their cluster.
pub fn is_usage_metric(name: &str) -> bool {
    name == USAGE_READS || name == USAGE_RECORDING
}
