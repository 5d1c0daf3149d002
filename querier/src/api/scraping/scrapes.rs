//! The last scrape of each target, from all ingesters.
use std::{cmp::Reverse, collections::hash_map::Entry};

use cluster::IngesterClient;
use foldhash::HashMap;
use model::{GroupKey, NodeId, Target, TimeRange, Timestamp};
use proto::v1::{self, target_status::Health, targets_request::Detail};

use crate::{
    api::{Api, ApiError},
    read::Purpose,
};

/// The last scrapes of the targets of all teams.
pub(crate) struct Scrapes {
    /// By key and address, since a pod keeps its key when it restarts elsewhere.
    by_target: HashMap<(GroupKey, String), Scrape>,
    /// Names the ingesters that did not answer.
    pub(crate) warnings: Vec<String>,
}

/// The last scrape of a target.
#[derive(Debug)]
pub(crate) struct Scrape {
    /// As much of the target as was asked for.
    target: v1::Target,
    rank: u32,
    pub(crate) health: Health,
    pub(crate) error: String,
    /// The kind of the error. Empty unless the scrape has failed.
    pub(super) cause: String,
    pub(super) at: Timestamp,
    pub(super) duration_seconds: f64,
    /// The ingesters that scrape the target.
    pub(super) ingesters: Vec<NodeId>,
}

impl Scrape {
    /// Returns true if this scrape is preferred over `other`: it is later, or made by the first replica.
    fn supersedes(&self, other: &Self) -> bool {
        let order = |one: &Self| (one.health != Health::Unknown, one.at, Reverse(one.rank));
        order(self) > order(other)
    }
}

impl Scrapes {
    /// Asks all ingesters for their scrapes, with this `detail` of the targets.
    pub(crate) async fn ask(api: &Api, detail: Detail) -> Result<Self, ApiError> {
        let request = v1::TargetsRequest {
            detail: detail.into(),
        };
        let now = TimeRange::at(api.engine.components.clock.now());
        let ask = |ingester: IngesterClient| ingester.targets(request);
        let asked = api.engine.reader.ask(now, Purpose::State, ask).await?;

        let mut scrapes = Self {
            by_target: HashMap::default(),
            warnings: Vec::from_iter(asked.warning()),
        };
        for (node, statuses) in asked.answers {
            scrapes.by_target.reserve(statuses.len());
            for status in statuses {
                scrapes.add(node, status);
            }
        }
        Ok(scrapes)
    }

    fn add(&mut self, node: NodeId, status: v1::TargetStatus) {
        let mut scrape = Scrape {
            health: status.health(),
            target: status.target.unwrap_or_default(),
            rank: status.rank,
            error: status.last_error,
            cause: status.last_error_cause,
            at: Timestamp::from_millis(status.last_scrape_millis),
            duration_seconds: status.last_duration_seconds,
            ingesters: Vec::new(),
        };
        let key = (GroupKey(status.key), scrape.target.address.clone());
        let last = match self.by_target.entry(key) {
            Entry::Vacant(place) => place.insert(scrape),
            Entry::Occupied(place) => {
                let last = place.into_mut();
                if scrape.supersedes(last) {
                    scrape.ingesters = std::mem::take(&mut last.ingesters);
                    *last = scrape;
                }
                last
            }
        };
        last.ingesters.push(node);
    }

    /// Returns the last scrape of `target`, under whichever of its keys it is scraped.
    pub(super) fn of(&self, target: &Target) -> Option<&Scrape> {
        let find = |key| self.by_target.get(&(key, target.settings.address.clone()));
        find(target.distinct_key()).or_else(|| find(target.key()))
    }

    /// Iterates over the targets with their keys and scrapes. There are none with [`Detail::OnlyAddress`].
    pub(crate) fn targets(&self) -> impl Iterator<Item = (GroupKey, Target, &Scrape)> {
        self.by_target.iter().filter_map(|((key, _), scrape)| {
            Some((*key, Target::try_from(&scrape.target).ok()?, scrape))
        })
    }
}
