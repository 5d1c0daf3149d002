//! The gRPC service `Forwarding`.
use std::sync::Arc;

use coverage::ShardSet;
use futures::stream::{self, BoxStream, StreamExt as _};
use model::GroupKey;
use proto::v1::{self, Role, forwarding_server};
use tonic::{Request, Response, Status};

use super::{Forwarding, position::Position, queue::Queue};
use crate::error::status;

/// Answers the calls of other ingesters.
pub(crate) struct Service(pub(crate) Arc<Forwarding>);

impl Service {
    /// Returns the message of `request` with the queue that it names.
    fn open<T>(
        &self,
        request: Request<T>,
        name: fn(&T) -> &str,
    ) -> Result<(T, Arc<Queue>), Status> {
        cluster::check_role(&request, Role::Ingester)?;
        let message = request.into_inner();
        let queue = self.0.queues.read().get(name(&message)).cloned();
        let queue = queue.ok_or_else(|| Status::not_found("this ingester has no such queue"))?;
        Ok((message, queue))
    }
}

#[tonic::async_trait]
impl forwarding_server::Forwarding for Service {
    type LendRowsStream = BoxStream<'static, Result<v1::LoanResponse, Status>>;

    async fn exchange(
        &self,
        request: Request<v1::QueuePosition>,
    ) -> Result<Response<v1::ExchangeResponse>, Status> {
        let (message, queue) = self.open(request, |message| &message.name)?;
        let theirs = Position::of_message(&message)
            .ok_or_else(|| Status::invalid_argument("invalid position"))?;
        queue.position.lock().merge(&theirs, self.0.node.now());
        let report = self.0.report(&queue);
        Ok(Response::new(v1::ExchangeResponse {
            position: Some(report.position.message(&queue.name)),
            coverage: Some((&report.coverage).into()),
            unconfirmed: report.unconfirmed.as_ref().map(Into::into),
            version: report.version,
        }))
    }

    async fn get_page(
        &self,
        request: Request<v1::GetPageRequest>,
    ) -> Result<Response<v1::GetPageResponse>, Status> {
        let (message, queue) = self.open(request, |message| &message.name)?;
        let shards = ShardSet::decode(&message.shards)
            .map_err(|_| Status::invalid_argument("invalid shards"))?;
        let (held, start) = (queue.busy_shards(), message.start.unwrap_or_default());
        // The marks of a shard are complete once it is no longer held.
        let shards = if start.has_marks {
            shards.difference(&held)
        } else {
            shards
        };
        let page = self.0.page(&queue, shards, start);
        Ok(Response::new(v1::GetPageResponse {
            page: Some(page.await?),
            held: held.encode(),
        }))
    }

    async fn put_page(
        &self,
        request: Request<v1::PutPageRequest>,
    ) -> Result<Response<v1::PutPageResponse>, Status> {
        let (message, queue) = self.open(request, |message| &message.name)?;
        let page = message.page.unwrap_or_default();
        let is_last = page.next.is_none();
        self.0.add_page(&queue, page).await;
        if is_last && self.0.stopping.is_cancelled() {
            self.0.save_for_restart(&queue).await;
        }
        Ok(Response::new(v1::PutPageResponse {}))
    }

    async fn find_relatives(
        &self,
        request: Request<v1::RelativesRequest>,
    ) -> Result<Response<v1::RelativesResponse>, Status> {
        let (message, queue) = self.open(request, |message| &message.name)?;
        let forwarding = Arc::clone(&self.0);
        let answer = move || {
            let shared = queue.shared.lock().compare(&message.new_series);
            let time_of =
                |time: v1::TargetTime| Some((GroupKey(time.group), time.slots?.try_into().ok()?));
            let earlier = (message.before_first_row.and_then(time_of))
                .map(|(group, slots)| forwarding.storage.db.headers(group, slots));
            let continued = (message.after_end.and_then(time_of))
                .map(|(group, slots)| forwarding.continued(&queue, group, slots));
            Ok(v1::RelativesResponse {
                shared,
                introduced: queue.introduced().encode(),
                has_earlier_row: earlier.transpose()?.is_some_and(|rows| !rows.is_empty()),
                continued: continued.transpose()?.unwrap_or_default(),
            })
        };
        let answer = self.0.node.offload().run(answer).await;
        answer
            .map(Response::new)
            .map_err(|error: tsdb::TsdbError| status(&error))
    }

    async fn survey_family(
        &self,
        request: Request<v1::SurveyRequest>,
    ) -> Result<Response<v1::SurveyResponse>, Status> {
        let (message, queue) = self.open(request, |message| &message.name)?;
        let forwarding = Arc::clone(&self.0);
        let answer = move || forwarding.answer_survey(&queue, message);
        let answer = self.0.node.offload().run(answer).await;
        answer.map(Response::new).map_err(|error| status(&error))
    }

    async fn lend_rows(
        &self,
        request: Request<v1::LoanRequest>,
    ) -> Result<Response<Self::LendRowsStream>, Status> {
        let (message, queue) = self.open(request, |message| &message.name)?;
        let relations = queue.relations();
        let relations = relations.ok_or_else(|| Status::unavailable("the queue has no sender"))?;
        let messages = relations
            .lend(message)
            .await
            .map_err(|error| status(&error))?;
        Ok(Response::new(stream::iter(messages).map(Ok).boxed()))
    }
}
