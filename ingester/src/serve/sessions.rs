//! Answers the calls of [`PushdownService`] in sessions: streams that stay open, and carry one call after the other.
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::NodeId;
use proto::{
    MAX_MESSAGE_BYTES,
    v1::{
        self,
        session_request::Call,
        session_response::Payload,
        sessions_server::{Sessions, SessionsServer},
    },
};
use tonic::{Request, Response, Status, Streaming};

use super::{check_node, pinned::PinnedQuery, pushdown::PushdownService};
use crate::batches::Messages;

pub(super) struct SessionService(Arc<PushdownService>);

/// The state of one session between two calls.
struct Session {
    pushdown: Arc<PushdownService>,
    requests: Streaming<v1::SessionRequest>,
    /// The pin of the last call.
    pinned: Option<Arc<PinnedQuery>>,
}

pub(super) fn server(pushdown: Arc<PushdownService>) -> SessionsServer<SessionService> {
    SessionsServer::new(SessionService(pushdown))
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES)
}

#[tonic::async_trait]
impl Sessions for SessionService {
    type SessionStream = Messages<v1::SessionResponse>;

    async fn session(
        &self,
        requests: Request<Streaming<v1::SessionRequest>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let session = Box::new(Session {
            pushdown: Arc::clone(&self.0),
            requests: requests.into_inner(),
            pinned: None,
        });
        let answers = stream::try_unfold(session, |mut session| async {
            let answer = session.next_answer().await?;
            Ok::<_, Status>(answer.map(|answer| (answer, session)))
        });
        Ok(Response::new(answers.try_flatten().boxed()))
    }
}

impl Session {
    /// Waits for the next call, and returns its answer. Returns `None` if the caller has ended the session.
    async fn next_answer(&mut self) -> Result<Option<Messages<v1::SessionResponse>>, Status> {
        while let Some(request) = self.requests.message().await? {
            self.pinned = None;
            let Some(call) = request.call else { continue };
            let serving = self.pushdown.serving();
            check_node(serving.node.id(), Some(NodeId(request.node)))?;
            serving.wait_for_deletion(request.last_deletion).await?;
            let (versions, parts) = self.answer(call).await?;
            let first = stream::iter([Ok(Payload::Versions(versions))]);
            let parts = first
                .chain(parts)
                .map_ok(Some)
                .chain(stream::iter([Ok(None)]));
            return Ok(Some(
                parts
                    .map_ok(|payload| v1::SessionResponse { payload })
                    .boxed(),
            ));
        }
        Ok(None)
    }

    async fn answer(&mut self, call: Call) -> Result<(v1::Versions, Messages<Payload>), Status> {
        let pushdown = &self.pushdown;
        Ok(match call {
            Call::Summarize(request) => {
                let answer = pushdown.summaries(request).await?;
                self.pinned = answer.pinned;
                let parts = answer.messages.map_ok(Payload::Summarize).boxed();
                (pushdown.service.versions(answer.coverage), parts)
            }
            // The querier ignores these versions, since it has those of the `Summarize` that created the pin.
            Call::Read(request) => {
                let parts = pushdown.groups(request)?.map_ok(Payload::Read).boxed();
                (v1::Versions::default(), parts)
            }
            Call::Changes(version) => {
                let (coverage, changes) = pushdown.changes_since(version);
                let parts = stream::iter([Ok(Payload::Changes(changes))]).boxed();
                (pushdown.service.versions(coverage), parts)
            }
        })
    }
}
