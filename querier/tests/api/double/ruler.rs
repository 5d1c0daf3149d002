//! A test double of a ruler with fixed groups.
use proto::v1::{
    self,
    ruler_server::{Ruler, RulerServer},
};
use tonic::{Request, Response, Status, service::Routes};

pub(super) fn routes(groups: Vec<v1::RuleGroup>) -> Routes {
    Routes::new(RulerServer::new(Double(groups)))
}

struct Double(Vec<v1::RuleGroup>);

#[tonic::async_trait]
impl Ruler for Double {
    type FollowStream = futures::stream::Empty<Result<v1::RulerUpdate, Status>>;

    async fn follow(
        &self,
        _: Request<v1::FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        Err(Status::unimplemented("no querier follows a ruler"))
    }

    async fn rules(
        &self,
        _: Request<v1::RulesRequest>,
    ) -> Result<Response<v1::RulesResponse>, Status> {
        let groups = self.0.clone();
        Ok(Response::new(v1::RulesResponse {
            groups,
            config_version: 1,
        }))
    }

    async fn routing(
        &self,
        _: Request<v1::RoutingRequest>,
    ) -> Result<Response<v1::RoutingResponse>, Status> {
        Ok(Response::new(v1::RoutingResponse {
            alerts: Vec::new(),
            silences: [("a".to_owned(), r#"{"id":"a"}"#.to_owned())].into(),
            errors: vec!["connection refused".to_owned()],
        }))
    }
}
