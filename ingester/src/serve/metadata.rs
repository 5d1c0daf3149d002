//! The response to `Metadata`.
use std::sync::Arc;

use foldhash::HashSet;
use prost::Message as _;
use proto::v1;

use crate::batches::{self, BATCH_BYTES, Messages};
use crate::{
    storage::metadata::{MetricMetadata, to_message},
    targets::Targets,
};

/// Returns the metadata of `targets` and the pushed metadata. An entry that is larger than a batch is skipped.
pub(super) fn messages(
    targets: &Targets,
    request: &v1::MetadataRequest,
) -> Messages<v1::MetadataResponse> {
    let is_wanted = |entry: &MetricMetadata| request.metric.is_empty() || entry.0 == request.metric;
    let (mut scraped, mut seen) = (Vec::new(), HashSet::default());
    for state in targets.all() {
        for entry in state.metadata().iter().filter(|entry| is_wanted(entry)) {
            if !request.without_targets {
                scraped.push((Some(Arc::clone(&state)), Arc::clone(entry)));
            } else if seen.insert(Arc::as_ptr(entry)) {
                // Targets share equal entries.
                scraped.push((None, Arc::clone(entry)));
            }
        }
    }
    let scraped = scraped
        .into_iter()
        .map(|(state, entry)| v1::MetricMetadata {
            target: state.map(|state| (&state.target.labels).into()),
            ..to_message(&entry)
        });
    let mut pushed = targets.metadata_store().pushed();
    pushed.retain(is_wanted);
    let entries = scraped.chain(pushed.into_iter().map(|entry| to_message(&entry)));
    let entries = entries.filter(|entry| entry.encoded_len() <= BATCH_BYTES);
    batches::messages(entries, |metrics| v1::MetadataResponse { metrics })
}
