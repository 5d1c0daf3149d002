//! The limits of series that teams have in the whole cluster.
//!
//! Each ingester counts the series of the shards of which it is the first healthy replica, and learns the counts of the others from the leader.
//! Until the next count, it admits as many series as the team had room for. So all ingesters together may take that room once each.
use std::{collections::HashMap, sync::Arc};

use config::Teams;
use model::{Labels, Shard};
use parking_lot::Mutex;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
};
use tsdb::Tsdb;

use crate::metrics::Registrar;

/// Numbers of series by team.
pub(crate) type TeamSeries = HashMap<String, u64>;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct TeamLabel {
    team: String,
}

/// Decides whether a team has room for a new series.
#[derive(Debug)]
pub(crate) struct TeamLimiter {
    counts: Mutex<Counts>,
    active: Family<TeamLabel, Gauge>,
    limits: Family<TeamLabel, Gauge>,
    n_refused: Family<TeamLabel, Counter>,
}

#[derive(Debug, Default)]
struct Counts {
    teams: Option<Arc<Teams>>,
    /// The series of this ingester at the last count, and those that it has admitted since.
    own: TeamSeries,
    others: TeamSeries,
}

impl TeamLimiter {
    pub(super) fn new(r: &mut Registrar) -> Self {
        Self {
            counts: Mutex::default(),
            active: r.add_as(
                "pleiades_team_active_series",
                "Active series of a team in the shards of which this ingester is the first replica",
                Family::default(),
            ),
            limits: r.add_as(
                "pleiades_team_series_limit",
                "The most active series that a team may have in the cluster",
                Family::default(),
            ),
            n_refused: r.add_as(
                "pleiades_team_refused_series",
                "Attempts to create a series that were rejected by the limit of its team",
                Family::default(),
            ),
        }
    }

    /// Returns true if there is a teams file.
    pub(crate) fn is_enabled(&self) -> bool {
        self.counts.lock().teams.is_some()
    }

    /// Admits and counts a new series of the team that `labels` belong to. The error is the limit.
    pub(super) fn admit(&self, labels: &Labels) -> Result<(), u64> {
        let Counts { teams, own, others } = &mut *self.counts.lock();
        let Some(teams) = teams else {
            return Ok(());
        };
        let Some(team) = teams.payer(labels) else {
            return Ok(());
        };
        let n_own = own.entry(team.to_owned()).or_default();
        let n_series = *n_own + others.get(team).copied().unwrap_or(0);
        if let Some(limit) = (teams.limits_of(team).series).filter(|limit| n_series >= *limit) {
            let team = team.to_owned();
            self.n_refused.get_or_create(&TeamLabel { team }).inc();
            return Err(limit);
        }
        *n_own += 1;
        Ok(())
    }

    pub(crate) fn set_teams(&self, teams: Option<Arc<Teams>>) {
        self.counts.lock().teams = teams;
    }

    /// Sets the series of the other ingesters.
    pub(crate) fn set_others(&self, others: TeamSeries) {
        self.counts.lock().others = others;
    }

    /// Counts and returns the series in the shards that `is_first` accepts: pushed ones by their own labels, and scraped ones by those
    /// of their `targets`, so that a team at its limit cannot blind an exporter for the whole cluster. Blocks.
    pub(crate) fn recount<'a>(
        &self,
        db: &Tsdb,
        is_first: impl Fn(Shard) -> bool,
        targets: impl Iterator<Item = (Shard, &'a Labels, u64)>,
    ) -> TeamSeries {
        let (teams, mut own) = (self.counts.lock().teams.clone(), TeamSeries::new());
        if let Some(teams) = &teams {
            let named = teams
                .teams
                .iter()
                .map(|team| (team.labels.matchers(), None));
            let by_label = (teams.team_labels()).map(|(label, matchers)| (matchers, Some(label)));
            let pushed = db.divide_pushed(&is_first, &Vec::from_iter(named.chain(by_label)));
            for (index, counts) in pushed.into_iter().enumerate() {
                for (value, n_series) in counts {
                    let team = teams
                        .teams
                        .get(index)
                        .map_or(value, |team| team.name.clone());
                    *own.entry(team).or_default() += n_series;
                }
            }
            for (_, labels, n_series) in targets.filter(|(shard, ..)| is_first(*shard)) {
                if let Some(team) = teams.payer(labels) {
                    *own.entry(team.to_owned()).or_default() += n_series;
                }
            }
        }
        self.active.clear();
        self.limits.clear();
        for (team, n_series) in &own {
            let label = TeamLabel { team: team.clone() };
            self.active.get_or_create(&label).set(*n_series as i64);
            if let Some(limit) = teams.as_ref().and_then(|all| all.limits_of(team).series) {
                self.limits.get_or_create(&label).set(limit as i64);
                // An alert sees the first refusal only if the counter was 0 before.
                self.n_refused.get_or_create(&label).inc_by(0);
            }
        }
        self.counts.lock().own.clone_from(&own);
        own
    }
}
