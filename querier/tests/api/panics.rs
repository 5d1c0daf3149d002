//! A bug in the storage of `pleiades all` fails only the request that meets it.
use std::sync::Arc;

use cluster::{LocalIngester, Pin, ReadBatches, SummaryRequest};
use coverage::Coverage;
use model::{Changes, DataVersion, Labels, SeriesQuery};
use proto::v1;
use tonic::Status;

use crate::double::{Behaviour, Setup};

struct BuggyIngester;

#[tonic::async_trait]
impl LocalIngester for BuggyIngester {
    fn coverage(&self) -> Arc<Coverage> {
        Arc::default()
    }

    fn state_version(&self) -> u64 {
        1
    }

    fn changes_since(&self, _: DataVersion) -> Changes {
        panic!("a secret label")
    }

    async fn wait_for_deletion(&self, _: u64) -> Result<(), Status> {
        Ok(())
    }

    async fn write(&self, _: v1::WriteRequest) -> Result<v1::WriteResponse, Status> {
        panic!("a secret label")
    }

    async fn summarize(
        &self,
        _: Arc<SummaryRequest>,
    ) -> Result<(ReadBatches, Arc<dyn Pin>), Status> {
        panic!("a secret label")
    }

    async fn labels(&self, _: Option<String>, _: SeriesQuery) -> Result<Vec<String>, Status> {
        Ok(Vec::new())
    }

    async fn series(&self, _: SeriesQuery) -> Result<Vec<Labels>, Status> {
        panic!("a secret label")
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_is_counted_and_answered_in_the_format_of_the_api() {
    let cluster = Setup::default()
        .ingester(Behaviour::Healthy, Vec::new())
        .start()
        .await;
    let buggy: Arc<dyn LocalIngester> = Arc::new(BuggyIngester);
    let registration = cluster
        .components
        .local
        .register("ingester-1.inside:81".to_owned(), buggy);

    for (path, status, error_type) in [
        ("/api/v1/query?query=a", 422, "execution"),
        (
            "/api/v1/query_range?query=a&start=0&end=60&step=1",
            422,
            "execution",
        ),
        ("/api/v1/series?match[]=a", 500, "internal"),
    ] {
        let before = cluster.metric("pleiades_panics_total").await.unwrap();
        let error = runtime::Panicked;
        let body = format!(r#"{{"status":"error","errorType":"{error_type}","error":"{error}"}}"#);
        assert_eq!(cluster.get(path).await, (status, body));
        assert!(cluster.metric("pleiades_panics_total").await.unwrap() > before);
    }

    drop(registration);
    assert_eq!(cluster.get("/api/v1/query?query=a").await.0, 200);
    assert_eq!(
        cluster.metric("pleiades_querier_queries_active").await,
        Some(0)
    );
}
