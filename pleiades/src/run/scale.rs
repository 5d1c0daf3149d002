//! `pleiades scale`: changes the number of ingesters or the replication factor of a cluster in Kubernetes.
use anyhow::{Context as _, anyhow};
use clap::Args;
use cluster::Discoverers;
use discoverer::Pods;
use proto::v1::{Role, SetReplicationRequest};
use runtime::ClusterTlsArgs;

use crate::run::drain;

/// Arguments of `scale`.
#[derive(Debug, Args)]
pub(crate) struct Scale {
    #[command(flatten)]
    change: Change,
    /// Comma-separated gRPC addresses of the discoverers. Required; their pods set the variable.
    #[arg(long, env = "PLEIADES_DISCOVERERS", value_delimiter = ',')]
    discoverers: Vec<String>,
    /// Certificates for gRPC.
    #[command(flatten)]
    tls: ClusterTlsArgs,
}

/// What to scale. Exactly one field is set.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Change {
    /// The new number of ingesters.
    #[arg(long)]
    pub(crate) ingesters: Option<usize>,
    /// The new number of copies of each sample. Ingesters make additional copies of stored samples in the background.
    #[arg(long)]
    replication_factor: Option<u32>,
    /// Remove an unhealthy ingester that will not return, so that its shards get new copies now. What it alone had is lost.
    #[arg(long, value_name = "ID")]
    give_up: Option<String>,
}

/// Sets the replication factor, or waits until the ingesters to remove have left the cluster and then sets the number of pods.
pub(crate) async fn run(args: Scale) -> anyhow::Result<()> {
    anyhow::ensure!(
        !args.discoverers.is_empty(),
        "no cluster is named: set --discoverers, or use `pleiades local scale` for a local cluster.\n\
         `pleiades all` always has one ingester and one copy. To grow, start a cluster and copy the history with `pleiades import`."
    );
    let addresses = args.discoverers.iter().map(String::as_str);
    let components = args.tls.components(addresses)?;
    let discoverers = Discoverers::new(args.discoverers, components.channels.clone());
    args.change.apply_to_shards(&discoverers).await?;
    if let Some(n) = args.change.ingesters {
        let pods = Pods::connect(&components).await.context(
            "--ingesters works only in a pod of Kubernetes. Elsewhere, start a new ingester to add it, and remove one with --give-up",
        )?;
        let stateful_set = stateful_set(&discoverers).await?;
        // No ingester should leave if its pod cannot be removed afterwards.
        pods.check_replicas(&stateful_set, n).await?;
        drain::keep_first(&discoverers, n).await?;
        pods.set_replicas(&stateful_set, n).await?;
        crate::print(&format!("scaled to {n} ingesters"));
    }
    Ok(())
}

/// Returns the name of the ingesters' StatefulSet, which a chart may have changed.
async fn stateful_set(discoverers: &Discoverers) -> anyhow::Result<String> {
    let state = discoverers.state().await;
    let members = state
        .map_err(|status| anyhow!("{}", status.message()))?
        .members;
    let mut ingesters = members
        .iter()
        .filter(|member| member.role() == Role::Ingester);
    let found = ingesters.find_map(|member| Pods::stateful_set_of(&member.id));
    Ok(found.map_or("ingester", |(name, _)| name).to_owned())
}

impl Change {
    /// Sets the replication factor or gives an ingester up. The number of ingesters is left to the caller.
    pub(crate) async fn apply_to_shards(&self, discoverers: &Discoverers) -> anyhow::Result<()> {
        if let Some(replication_factor) = self.replication_factor {
            let request = SetReplicationRequest { replication_factor };
            let set = discoverers
                .on_leader(|mut leader| async move { leader.set_replication(request).await });
            set.await
                .map_err(|status| anyhow!("{}", status.message()))?;
            crate::print(&format!("the replication factor is {replication_factor}"));
        }
        if let Some(id) = &self.give_up {
            drain::give_up(discoverers, id).await?;
        }
        Ok(())
    }
}
