//! The status page of a discoverer, as JSON.
use std::sync::Arc;

use axum::{Json, Router, extract::State, routing::get};
use config::UnsupportedDiscovery;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::{raft::Group, targets::Targets};

/// The sources of the status page.
#[derive(Clone)]
pub(crate) struct StatusPage {
    pub(crate) id: String,
    pub(crate) group: Group,
    pub(crate) targets: watch::Receiver<Arc<Targets>>,
    /// Discovery mechanisms of the committed configuration that are skipped.
    pub(crate) skipped: watch::Receiver<Vec<UnsupportedDiscovery>>,
}

/// Returns the routes `/` and `/status`.
pub(crate) fn router(page: StatusPage) -> Router {
    Router::new()
        .route("/", get(status))
        .route("/status", get(status))
        .with_state(page)
}

async fn status(State(page): State<StatusPage>) -> Json<Value> {
    let (leader, cluster_state) = (page.group.leader_id(&page.id), page.group.current());
    // Only the leader discovers targets.
    let leads = leader == page.id;
    let n_targets = leads.then(|| page.targets.borrow().n_active());
    let skipped: Vec<Value> = page.skipped.borrow().iter().map(skipped).collect();
    Json(json!({
        "role": "discoverer",
        "id": page.id,
        "leader": leader,
        "epoch": cluster_state.epoch(),
        "nMembers": cluster_state.members.len(),
        "configVersion": cluster_state.config_version(),
        "nTargets": n_targets,
        "skippedDiscovery": skipped,
    }))
}

fn skipped(mechanism: &UnsupportedDiscovery) -> Value {
    json!({"whose": mechanism.owner, "mechanism": mechanism.field, "line": mechanism.line})
}
