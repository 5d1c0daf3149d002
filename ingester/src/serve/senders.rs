//! The gRPC service `Senders`: elects one replica of each HA pair, and adds up deltas.
mod table;
mod totals;

use std::sync::Arc;

use model::{Fingerprint, Millis};
use parking_lot::Mutex;
use proto::v1::{self, Role, senders_server};
use runtime::Components;
use tonic::{Request, Response, Status};

use self::{table::Table, totals::Total};

/// Answers the calls of queriers.
pub(super) struct Senders {
    components: Components,
    elected: Mutex<Table<String>>,
    totals: Arc<Mutex<Table<Total>>>,
}

impl Senders {
    pub(super) fn new(components: Components) -> Self {
        Self {
            components,
            elected: Mutex::default(),
            totals: Arc::default(),
        }
    }
}

#[tonic::async_trait]
impl senders_server::Senders for Senders {
    async fn elect(
        &self,
        request: Request<v1::ElectRequest>,
    ) -> Result<Response<v1::ElectResponse>, Status> {
        cluster::check_role(&request, Role::Querier)?;
        let (request, now, mut elected) = (
            request.into_inner(),
            self.components.clock.now(),
            self.elected.lock(),
        );
        let key = Fingerprint::of(request.cluster.as_bytes());
        let replica = match elected.get(key, now) {
            Some(replica) => replica.clone(),
            None => elected
                .make_room(&self.components, "the names of HA pairs")
                .map(|()| request.replica.clone())?,
        };
        if replica == request.replica {
            elected.set(
                key,
                request.replica,
                now + Millis::new(request.timeout_millis),
                replica.len(),
            );
        }
        Ok(Response::new(v1::ElectResponse { replica }))
    }

    async fn accumulate(
        &self,
        request: Request<v1::EncodedSeries>,
    ) -> Result<Response<v1::EncodedSeries>, Status> {
        cluster::check_role(&request, Role::Querier)?;
        let (totals, components) = (Arc::clone(&self.totals), self.components.clone());
        let add = move || {
            let mut totals = totals.lock();
            totals.make_room(&components, "the totals of deltas")?;
            totals
                .add_all(request.get_ref(), components.clock.now())
                .map_err(|error| Status::invalid_argument(error.to_string()))
        };
        Ok(Response::new(self.components.offload.run(add).await?))
    }
}
