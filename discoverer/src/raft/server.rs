//! The server side of calls between discoverers.
use openraft::{
    Raft,
    raft::{AppendEntriesRequest, VoteRequest},
};
use proto::v1::{RaftMessage, Role, raft_server};
use serde::{Serialize, de::DeserializeOwned};
use tonic::{Request, Response, Status};

use super::{
    codec::{decode, encode},
    newcomer::Newcomer,
    types::TypeConfig,
};

/// Passes the calls of other discoverers to openraft.
pub(super) struct Server {
    pub(super) raft: Raft<TypeConfig>,
    pub(super) newcomer: Newcomer,
}

impl Server {
    /// Returns an error instead of a vote if this discoverer lacks data that it once had.
    fn check_vote(&self, request: &VoteRequest<u64>) -> Result<(), Status> {
        let last = request.last_log_id.map(|id| id.index);
        if self.newcomer.may_vote_for(last) {
            Ok(())
        } else {
            let why = "this discoverer began with an empty disk and votes once it has all data";
            Err(Status::unavailable(why))
        }
    }
}

fn read<Q: DeserializeOwned>(message: Request<RaftMessage>) -> Result<Q, Status> {
    cluster::check_role(&message, Role::Discoverer)?;
    let request = decode(&message.into_inner().payload);
    request.map_err(|e| Status::invalid_argument(e.to_string()))
}

fn respond(response: &impl Serialize) -> Result<Response<RaftMessage>, Status> {
    let payload = encode(response).map_err(|e| Status::internal(e.to_string()))?;
    Ok(Response::new(RaftMessage { payload }))
}

#[tonic::async_trait]
impl raft_server::Raft for Server {
    async fn append_entries(
        &self,
        message: Request<RaftMessage>,
    ) -> Result<Response<RaftMessage>, Status> {
        let request: AppendEntriesRequest<TypeConfig> = read(message)?;
        let committed = request.leader_commit.map(|id| id.index);
        let response = self.raft.append_entries(request).await;
        let applied = (self.raft.metrics().borrow().last_applied).map(|id| id.index);
        let saved = self.newcomer.follow(committed, applied).await;
        saved.map_err(|e| Status::internal(e.to_string()))?;
        respond(&response)
    }

    async fn vote(&self, message: Request<RaftMessage>) -> Result<Response<RaftMessage>, Status> {
        let request = read(message)?;
        self.check_vote(&request)?;
        respond(&self.raft.vote(request).await)
    }

    async fn install_snapshot(
        &self,
        message: Request<RaftMessage>,
    ) -> Result<Response<RaftMessage>, Status> {
        respond(&self.raft.install_snapshot(read(message)?).await)
    }
}
