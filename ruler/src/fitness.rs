//! Whether this ruler gets data and reaches Alertmanager as well as the others. If not, it leaves its groups to them.
use std::sync::Arc;

use cluster::{
    Cluster,
    aside::{self, Checkup},
};
use outlier::{Reason, Trial};
use proto::v1::{self, Work, probes_server::Probes};
use runtime::Channels;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::{notify::Notifier, peers::Peers, placement::owns, queriers::Queriers, states::States};

/// The checkups of a ruler. Clones share them.
#[derive(Clone)]
pub(crate) struct Fitness {
    pub(crate) queriers: Arc<Queriers>,
    pub(crate) notifier: Notifier,
    pub(crate) states: Arc<States>,
    pub(crate) presence: watch::Receiver<v1::Presence>,
    pub(crate) peers: watch::Receiver<Peers>,
}

impl Fitness {
    fn checkups(&self) -> [(Work, &Checkup); 2] {
        [
            (Work::Rules, &self.queriers.checkup),
            (Work::Notifications, &self.notifier.checkup),
        ]
    }

    /// Returns true unless other rulers should evaluate the groups of this one. They may hear a ruler that cannot call them.
    pub(crate) fn is_fit(&self) -> bool {
        let is_well =
            |(_, checkup): &(Work, &Checkup)| checkup.aside().is_none() && !checkup.is_cut_off();
        self.queriers.is_reachable() && self.checkups().iter().all(is_well)
    }

    /// Compares the ruler `id` with the others, and the queriers with each other, whenever there is a doubt.
    pub(crate) async fn run(
        self,
        id: String,
        cluster: watch::Receiver<Arc<Cluster>>,
        channels: Channels,
    ) {
        let peers = || {
            Vec::from_iter(
                cluster
                    .borrow()
                    .members_of(v1::Role::Ruler)
                    .filter(|ruler| ruler.id != id)
                    .cloned(),
            )
        };
        tokio::join!(
            biased;
            self.queriers.checkup.run(&channels, peers, || self.trials(Work::Rules)),
            self.notifier.checkup.run(&channels, peers, || self.trials(Work::Notifications)),
            self.queriers.compare(),
        );
    }

    async fn trials(&self, work: Work) -> Vec<Trial> {
        match work {
            Work::Rules => vec![self.queriers.trial().await],
            Work::Notifications => self.notifier.probe().await,
            _ => Vec::new(),
        }
    }

    /// Returns the work from which this ruler is set aside.
    pub(crate) fn report(&self) -> Vec<v1::Aside> {
        let entry = |(work, checkup): (Work, &Checkup)| {
            let reason = checkup.aside()?;
            let symptom = match (work, reason) {
                (Work::Notifications, Reason::Slow) => "reaches Alertmanager slowly",
                (Work::Notifications, Reason::Error) => "cannot reach Alertmanager, or is refused",
                (Work::Notifications, Reason::Timeout) => "cannot reach Alertmanager",
                (_, Reason::Slow) => "gets its data slowly",
                _ => "does not get its data in time",
            };
            Some(aside::report(
                work,
                reason,
                format!("{symptom}; {}", self.heirs()),
            ))
        };
        self.checkups().into_iter().filter_map(entry).collect()
    }

    /// Says who has the groups that this ruler would have.
    fn heirs(&self) -> String {
        let if_fit = v1::Presence {
            can_query: true,
            ..*self.presence.borrow()
        };
        let peers = self.peers.borrow().clone();
        let others = Vec::from_iter(peers.values().flatten().copied());
        let groups = Vec::from_iter(
            self.states
                .rules()
                .groups
                .keys()
                .copied()
                .filter(|group| owns(*group, &if_fit, &others)),
        );

        let inherits =
            |presence: &v1::Presence| groups.iter().any(|group| owns(*group, presence, &others));
        let heirs = peers
            .iter()
            .filter(|(_, presence)| presence.as_ref().is_some_and(inherits));
        let heirs = Vec::from_iter(heirs.map(|(id, _)| id.as_str()));
        match (&heirs[..], groups.len()) {
            ([], _) => "other rulers have all groups".to_owned(),
            ([only], 1) => format!("{only} has its group"),
            ([only], n) => format!("{only} has its {n} groups"),
            ([first @ .., last], n) => {
                format!("{} and {last} have its {n} groups", first.join(", "))
            }
        }
    }
}

#[tonic::async_trait]
impl Probes for Fitness {
    async fn probe(
        &self,
        request: Request<v1::ProbeRequest>,
    ) -> Result<Response<v1::ProbeResponse>, Status> {
        cluster::check_role(&request, v1::Role::Ruler)?;
        let can_substitute = self
            .checkups()
            .iter()
            .all(|(_, checkup)| checkup.can_substitute());
        let trials = if can_substitute {
            self.trials(request.get_ref().work()).await
        } else {
            Vec::new()
        };
        Ok(Response::new(aside::response(
            request.into_inner(),
            &trials,
        )))
    }
}
