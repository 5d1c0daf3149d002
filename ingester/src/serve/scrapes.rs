//! The gRPC service `Scrapes`.
use std::time::Duration;

use model::Timestamp;
use proto::v1::{self, Role, scrapes_server::Scrapes};
use tonic::{Request, Response, Status};

use super::service::Service;
use crate::replication::ship;

/// How often a call checks the targets that it waits for.
const POLL: Duration = Duration::from_millis(20);

#[tonic::async_trait]
impl Scrapes for Service {
    async fn ship(
        &self,
        request: Request<v1::ShipRequest>,
    ) -> Result<Response<v1::ShipResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        ship::receive(&self.0.shipping, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn wait_for_slots(
        &self,
        request: Request<v1::WaitForSlotsRequest>,
    ) -> Result<Response<v1::WaitForSlotsResponse>, Status> {
        let until = Timestamp::from_millis(request.into_inner().until_millis);
        for key in self.0.targets.due(until) {
            while self
                .0
                .targets
                .get(key)
                .is_some_and(|state| state.slots().is_due(until))
            {
                tokio::time::sleep(POLL).await;
            }
        }
        Ok(Response::new(v1::WaitForSlotsResponse {}))
    }
}
