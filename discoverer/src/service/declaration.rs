//! Makes the replication factor true that an annotation of the ingesters' StatefulSet declares.
use std::{collections::BTreeSet, time::Duration};

use model::{ReplicationFactor, quote::quote};
use runtime::Chain;
use tonic::{Code, Status};
use tracing::warn;

use super::Service;
use crate::{discovery::kube::Pods, state::Command};

/// It is on the StatefulSet and not on its pods, so that a new value restarts nothing.
const ANNOTATION: &str = "pleiades.io/replication-factor";
/// How often the leader reads it.
const PERIOD: Duration = Duration::from_secs(5);

/// The annotation of a StatefulSet.
struct Declaration {
    stateful_set: String,
    text: String,
}

impl Declaration {
    fn factor(&self) -> Option<ReplicationFactor> {
        self.text
            .trim()
            .parse()
            .ok()
            .and_then(ReplicationFactor::new)
    }

    /// Returns the factor, or 0 if it is invalid.
    fn number(&self) -> u32 {
        self.factor().map_or(0, |factor| factor.get() as u32)
    }

    fn place(&self) -> String {
        format!(
            "the annotation {ANNOTATION} of the StatefulSet {}",
            self.stateful_set
        )
    }
}

impl Service {
    /// Applies the declared factor whenever this discoverer leads. Logs each obstacle once.
    pub(crate) async fn follow_declaration(self) {
        let mut logged = String::new();
        loop {
            let obstacle = self.apply_declaration().await.err();
            let reason = obstacle.as_ref().map_or("", Status::message);
            if !reason.is_empty() && reason != logged {
                warn!(reason, "declared replication factor not applied");
            }
            reason.clone_into(&mut logged);
            tokio::time::sleep(PERIOD).await;
        }
    }

    /// Reads the declaration once, and applies it.
    pub(super) async fn apply_declaration(&self) -> Result<(), Status> {
        if self.check_leader().is_err() {
            self.metrics.declared(None);
            return Ok(());
        }
        let declaration = self.declaration().await?;
        let declared = declaration.as_ref().map(Declaration::number);
        self.metrics.declared(declared);
        let state = self.group.current();
        let Some(factor) = state.replication else {
            return Ok(());
        };
        let differing = declared
            .filter(|declared| *declared as usize != factor.get())
            .unwrap_or(0);
        // An upgrade changes no factor: what the first leader finds may be the default of a chart, which `pleiades scale` has overridden.
        let except = match state.ignored_declaration {
            Some(ignored) if ignored != differing => 0,
            _ => differing,
        };
        if state.ignored_declaration != Some(except) {
            self.execute(
                Command::FollowDeclarations { factor, except },
                Code::Internal,
            )
            .await?;
        }
        let Some(declaration) = declaration else {
            return Ok(());
        };
        let place = declaration.place();
        match declaration.factor() {
            None => Err(Status::invalid_argument(format!(
                "{place} is {}: set it to a whole number from 1 to 255",
                quote(&declaration.text)
            ))),
            Some(_) if except != 0 => Err(Status::failed_precondition(format!(
                "{place} is {except}, but the factor was {} before the upgrade, and stays: \
                 change the annotation, or run `pleiades scale --replication-factor {except}`",
                factor.get()
            ))),
            Some(declared) if declared != factor => self.commit_factor(declared).await,
            Some(_) => Ok(()),
        }
    }

    /// Fails if the leader would replace `factor` by a declared one.
    pub(super) async fn check_declaration(&self, factor: ReplicationFactor) -> Result<(), Status> {
        // A cluster whose role lacks the right to read the StatefulSet follows no declaration.
        match self.declaration().await.ok().flatten() {
            Some(declaration)
                if declaration
                    .factor()
                    .is_some_and(|declared| declared != factor) =>
            {
                Err(Status::invalid_argument(format!(
                    "{} declares the replication factor {}: change it in your overlay, or change the value replicationFactor of the chart",
                    declaration.place(),
                    declaration.number()
                )))
            }
            _ => Ok(()),
        }
    }

    /// Returns the declaration of the first StatefulSet of ingesters that has one.
    async fn declaration(&self) -> Result<Option<Declaration>, Status> {
        let Some(pods) = &self.pods else {
            return Ok(None);
        };
        let state = self.group.current();
        let sets = state
            .ingesters()
            .filter_map(|(_, member)| Pods::stateful_set_of(&member.id));
        let names: BTreeSet<&str> = sets.map(|(name, _)| name).collect();
        for name in names {
            let text = pods.annotation(name, ANNOTATION).await;
            if let Some(text) =
                text.map_err(|error| Status::unavailable(Chain(&error).to_string()))?
            {
                let stateful_set = name.to_owned();
                return Ok(Some(Declaration { stateful_set, text }));
            }
        }
        Ok(None)
    }
}
