//! The gRPC service `Activity`, which other queriers call.
use std::{sync::Arc, time::Duration};

use cluster::check_role;
use proto::v1::{self, Role, activity_server::Activity};
use tonic::{Request, Response, Status};

use crate::query::Engine;

pub(crate) struct Service(pub(crate) Engine);

#[tonic::async_trait]
impl Activity for Service {
    async fn queries(
        &self,
        request: Request<v1::QueriesRequest>,
    ) -> Result<Response<v1::QueriesResponse>, Status> {
        check_role(&request, Role::Querier)?;
        let (request, activity) = (request.into_inner(), Arc::clone(&self.0.activity));
        let list = move || {
            let mut response = v1::QueriesResponse::default();
            match request.ended_within_millis.map(Duration::from_millis) {
                Some(within) => response.ended = activity.ended(&request.teams, within),
                None => response.running = activity.running(&request.teams),
            }
            response
        };
        Ok(Response::new(self.0.components.offload.run(list).await))
    }

    async fn cancel(
        &self,
        request: Request<v1::CancelRequest>,
    ) -> Result<Response<v1::CancelResponse>, Status> {
        check_role(&request, Role::Querier)?;
        let v1::CancelRequest { teams, id } = request.into_inner();
        let is_canceled = self.0.activity.cancel(&id, &teams);
        Ok(Response::new(v1::CancelResponse { is_canceled }))
    }

    async fn unsaved_reads(
        &self,
        request: Request<v1::UnsavedReadsRequest>,
    ) -> Result<Response<v1::UnsavedReadsResponse>, Status> {
        check_role(&request, Role::Querier)?;
        let unsaved = self.0.read_counts.as_ref().map(|counts| counts.unsaved());
        Ok(Response::new(unsaved.unwrap_or_default()))
    }
}
