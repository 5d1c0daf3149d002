//! The response to `LeaseCatalog`.
use cluster::CATALOG_LEASE;
use model::Catalog;
use proto::v1;
use tonic::Status;

use super::decline;
use crate::{error::status, shared::Shared};

/// Grants or renews a lease, and responds when the catalog or the cluster's state changes, or the next renewal is due.
pub(super) async fn lease(
    shared: &Shared,
    request: v1::LeaseCatalogRequest,
) -> Result<v1::LeaseCatalogResponse, Status> {
    let (leases, mut cluster) = (&shared.catalog_leases, shared.cluster.clone());
    cluster.mark_unchanged();
    // Pushes must not wait for the holder of a lease on a catalog that cannot be read, or that is still being loaded.
    read(shared).await?;
    let lease = leases.renew(request.lease, request.version);
    if lease == request.lease {
        tokio::select! {
            biased;
            () = leases.wait_for_change(request.version) => {}
            // A querier that is cut off from the discoverers learns from the response that its state is outdated.
            Ok(()) = cluster.changed() => {}
            () = tokio::time::sleep(CATALOG_LEASE / 3) => {}
        }
    }
    let (version, catalog) = read(shared).await?;
    let is_known = (lease, version) == (request.lease, request.version);
    Ok(v1::LeaseCatalogResponse {
        lease,
        version,
        catalog: if is_known {
            Vec::new()
        } else {
            catalog.as_bytes().to_vec()
        },
    })
}

async fn read(shared: &Shared) -> Result<(u64, Catalog), Status> {
    let db = shared.db.clone();
    let catalog = shared.offload().run(move || db.catalog()).await;
    catalog
        .map_err(|error| status(&error))?
        .ok_or_else(|| decline("data is damaged"))
}
