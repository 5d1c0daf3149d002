//! The gRPC service `Probes`.
use cluster::aside;
use model::protocol::PUSH_ATTEMPT;
use outlier::Trial;
use proto::v1::{self, Role, Work, probes_server::Probes};
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use super::service::Service;

#[tonic::async_trait]
impl Probes for Service {
    async fn probe(
        &self,
        request: Request<v1::ProbeRequest>,
    ) -> Result<Response<v1::ProbeResponse>, Status> {
        let trials = match request.get_ref().work() {
            Work::Pushes => vec![self.probe_disk().await],
            Work::Sending => {
                cluster::check_role(&request, Role::Ingester)?;
                self.0.forwarding.probe(&request.get_ref().queue).await
            }
            _ => Vec::new(),
        };
        Ok(Response::new(aside::response(
            request.into_inner(),
            &trials,
        )))
    }
}

impl Service {
    /// Syncs the disk, as a push does.
    async fn probe_disk(&self) -> Trial {
        let sync = async {
            // The thread keeps the permit when the caller gives up, so that a hanging disk does not collect threads.
            let permit = Semaphore::acquire_owned(self.0.probe_threads.clone()).await;
            self.0
                .storage
                .with_db(move |db| db.sync().map(|()| drop(permit)))
                .await
                .is_ok()
        };
        aside::trial(PUSH_ATTEMPT, sync).await
    }
}
