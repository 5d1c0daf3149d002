//! The gRPC service `Scrapes`.
use std::{sync::Arc, time::Duration};

use coverage::ShardSet;
use model::{GroupKey, NodeId, Timestamp};
use proto::{
    WireError,
    v1::{self, Role, scrapes_server::Scrapes},
};
use tonic::{Request, Response, Status};
use tsdb::Tsdb;

use super::{service::Service, time_range};
use crate::{
    error::status,
    replication::{ends, exemplar_repair, exemplars, last_page, last_rows, ship, successes},
};

/// How often a call checks the targets that it waits for.
const POLL: Duration = Duration::from_millis(20);

impl Service {
    /// Returns the member with the number that a request names as its own.
    fn caller(&self, node: u32) -> Result<v1::Member, Status> {
        let caller = self.0.node.cluster.borrow().member(NodeId(node)).cloned();
        caller.ok_or_else(|| Status::unavailable("the caller is no known member"))
    }
}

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

    async fn opinions(
        &self,
        request: Request<v1::OpinionsRequest>,
    ) -> Result<Response<v1::OpinionsResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let v1::OpinionsRequest {
            groups,
            slots_millis,
        } = request.into_inner();
        let opinion = |(group, slot)| {
            let target = self
                .0
                .targets
                .get(group)
                .or_else(|| self.0.targets.moved(group));
            target.map_or_else(Default::default, |state| {
                state.slots().opinion(Timestamp::from_millis(slot))
            })
        };
        let opinions = groups
            .into_iter()
            .map(GroupKey)
            .zip(slots_millis)
            .map(opinion)
            .collect();
        Ok(Response::new(v1::OpinionsResponse { opinions }))
    }

    async fn last_slot(
        &self,
        request: Request<v1::LastSlotRequest>,
    ) -> Result<Response<v1::LastSlotResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let v1::LastSlotRequest { group, slots } = request.into_inner();
        let (group, slots) = (GroupKey(group), time_range(slots)?);
        // Before the rows, so that none is stored in between.
        let target = (self.0.targets.get(group)).or_else(|| self.0.targets.moved(group));
        let next_slot = target.as_ref().and_then(|state| state.slots().next);
        let last = (self.0.storage).with_db(move |db| last_rows::last_slot(db, group, slots));
        let last = last.await.map_err(|error| status(&error))?;
        Ok(Response::new(v1::LastSlotResponse {
            slot_millis: last.map(Timestamp::as_millis),
            has_target: target.is_some(),
            next_slot_millis: next_slot.map(Timestamp::as_millis),
        }))
    }

    async fn last_page(
        &self,
        request: Request<v1::LastPageRequest>,
    ) -> Result<Response<v1::LastPageResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let page = last_page::own(&self.0.replica, GroupKey(request.into_inner().group)).await;
        page.map(Response::new).map_err(|error| status(&error))
    }

    async fn copy_rows(
        &self,
        request: Request<v1::CopyRowsRequest>,
    ) -> Result<Response<v1::CopyRowsResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let v1::CopyRowsRequest { group, slots, node } = request.into_inner();
        last_rows::take(
            &self.0.replica,
            &self.caller(node)?,
            GroupKey(group),
            time_range(slots)?,
        )
        .await?;
        Ok(Response::new(v1::CopyRowsResponse {}))
    }

    async fn copy_end(
        &self,
        request: Request<v1::CopyEndRequest>,
    ) -> Result<Response<v1::CopyEndResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let request = request.into_inner();
        let end = ends::EndRow {
            group: GroupKey(request.group),
            slot: Timestamp::from_millis(request.slot_millis),
        };
        end.take(&self.0.replica, &self.caller(request.node)?)
            .await?;
        Ok(Response::new(v1::CopyEndResponse {}))
    }

    async fn successes(
        &self,
        request: Request<v1::SuccessesRequest>,
    ) -> Result<Response<v1::SuccessesResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let offer = successes::offer(&self.0.replica, request.into_inner());
        offer.await.map(Response::new)
    }

    async fn take_successes(
        &self,
        request: Request<v1::TakeSuccessesRequest>,
    ) -> Result<Response<v1::TakeSuccessesResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let request = request.into_inner();
        let (leaver, slots) = (self.caller(request.node)?, time_range(request.slots)?);
        let groups = Vec::from_iter(request.groups.into_iter().map(GroupKey));
        successes::take(&self.0.replica, &leaver, &groups, slots).await?;
        Ok(Response::new(v1::TakeSuccessesResponse {}))
    }

    async fn adopt_exemplars(
        &self,
        request: Request<v1::AdoptExemplarsRequest>,
    ) -> Result<Response<v1::AdoptExemplarsResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        exemplars::adopt(&self.0.replica, request.into_inner()).await?;
        Ok(Response::new(v1::AdoptExemplarsResponse {}))
    }

    async fn export_exemplars(
        &self,
        request: Request<v1::ExportExemplarsRequest>,
    ) -> Result<Response<v1::ExportExemplarsResponse>, Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let request = request.into_inner();
        let shards = ShardSet::decode(&request.shards).map_err(WireError::from)?;
        let (arrived, storage) = (time_range(request.arrived)?, Arc::clone(&self.0.storage));

        let export = move |db: &Tsdb| match &storage.exemplars {
            Some(exemplars) => {
                exemplar_repair::export(db, exemplars, &shards, arrived, request.first)
            }
            None => Ok(v1::ExportExemplarsResponse::default()),
        };
        let page = self.0.storage.with_db(export).await;
        page.map(Response::new).map_err(|error| status(&error))
    }
}
