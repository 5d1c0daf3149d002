//! The metrics of rows that are scraped once for all replicas.
use prometheus_client::{metrics::counter::Counter, registry::Registry};

#[derive(Clone, Debug, Default)]
pub(crate) struct ShippingMetrics {
    pub(crate) received_rows: Counter,
    pub(crate) dropped_rows: Counter,
    pub(crate) takeovers: Counter,
    pub(crate) shipped_bytes: Counter,
    pub(crate) cross_zone_shipped_bytes: Counter,
    pub(crate) cross_zone_scraped_bytes: Counter,
}

impl ShippingMetrics {
    pub(super) fn register(self, registry: &mut Registry) {
        registry.register(
            "received_rows",
            "Rows stored that another ingester scraped",
            self.received_rows,
        );
        registry.register(
            "unshipped_rows",
            "Rows not sent to a replica because it was slow or unreachable",
            self.dropped_rows,
        );
        registry.register(
            "takeovers",
            "Scrapes made although another ingester comes first for the target",
            self.takeovers,
        );
        registry.register(
            "shipped_bytes",
            "Compressed size of the rows sent to replicas",
            self.shipped_bytes,
        );
        registry.register(
            "cross_zone_shipped_bytes",
            "Compressed size of the rows sent to replicas in other zones",
            self.cross_zone_shipped_bytes,
        );
        registry.register(
            "cross_zone_scraped_bytes",
            "Size of the pages fetched from other zones after decompression",
            self.cross_zone_scraped_bytes,
        );
    }
}
