//! Starts a system with the settings that a long history needs.
use std::path::Path;

use crate::bench::{
    receiver::{NO_TARGETS, Receiver},
    server::Server,
};

/// The retention of all systems.
pub(super) const RETENTION_DAYS: u16 = 3650;

/// Starts the server on its data in `work`, and waits until it is ready.
pub(in crate::bench) async fn start(server: &Server, work: &Path) -> anyhow::Result<Receiver> {
    let retention = server.system().retention_flag(RETENTION_DAYS.into());
    let mut query_flags = server.system().raised_limits().to_vec();
    query_flags.extend(server.system().flag_against_cache());
    match server {
        Server::Single(installed) => {
            query_flags.push(&retention);
            Receiver::start_with(installed, work, NO_TARGETS, &query_flags).await
        }
        Server::Cluster(installed) => {
            let mut flags = vec![format!("--ingester-arg={retention}")];
            flags.extend(query_flags.iter().map(|f| format!("--querier-arg={f}")));
            let flags = Vec::from_iter(flags.iter().map(String::as_str));
            Receiver::start_cluster(installed, work, NO_TARGETS, &flags).await
        }
    }
}
