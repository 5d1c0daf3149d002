//! A test double of the service `Pushdown` of a single ingester, which answers `Summarize` with all of its groups.
use futures::stream::{self, BoxStream, StreamExt as _};
use model::{GroupSlice, Omitted, Presence};
use proto::{
    COVERAGE_KEY, STATE_KEY,
    v1::{
        self,
        pushdown_server::{Pushdown, PushdownServer},
    },
};
use tonic::{Request, Response, Status};

pub(super) struct Double(Vec<GroupSlice>);

pub(super) fn server(slices: Vec<GroupSlice>) -> PushdownServer<Double> {
    PushdownServer::new(Double(slices))
}

/// Leaves out all rows but the first and the last one. Each series must be present in all rows.
fn thin(slice: &mut GroupSlice) {
    let n = slice.rows.drain(1..slice.rows.len() - 1).count();
    for series in &mut slice.series {
        let values = series.values.to_numbers();
        series.values = vec![values[0], values[n + 1]].into();
        series.rows = Presence::from_range(0..2);
        series.omitted.push(
            0,
            Omitted {
                n: n as u32,
                ..Omitted::default()
            },
        );
    }
}

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Pushdown for Double {
    type SummarizeStream = BoxStream<'static, Result<v1::SummarizeResponse, Status>>;
    type ReadStream = BoxStream<'static, Result<v1::ReadResponse, Status>>;

    async fn summarize(
        &self,
        request: Request<v1::SummarizeRequest>,
    ) -> Answer<Self::SummarizeStream> {
        let (request, mut slices) = (request.into_inner(), self.0.clone());
        if request.accepts_thinned && request.selections[0].windows.is_some() {
            slices.iter_mut().for_each(thin);
        }
        let message = v1::SummarizeResponse {
            slices: slices.iter().map(Into::into).collect(),
            ..Default::default()
        };
        let mut response = Response::new(stream::iter([Ok(message)]).boxed());
        response.metadata_mut().insert(COVERAGE_KEY, 1.into());
        response.metadata_mut().insert(STATE_KEY, 1.into());
        Ok(response)
    }

    async fn read(&self, _: Request<v1::ReadRequest>) -> Answer<Self::ReadStream> {
        Err(Status::not_found("nothing is pinned"))
    }

    async fn changes(&self, _: Request<v1::DataVersion>) -> Answer<v1::ChangesResponse> {
        Err(Status::aborted("changes are not recorded"))
    }

    async fn catalog(&self, _: Request<v1::CatalogRequest>) -> Answer<v1::CatalogResponse> {
        Err(Status::aborted("there is no catalog"))
    }

    async fn lease_catalog(
        &self,
        _: Request<v1::LeaseCatalogRequest>,
    ) -> Answer<v1::LeaseCatalogResponse> {
        Err(Status::aborted("there is no catalog"))
    }
}
