//! The targets and rules that both systems have, and the events that change them.
//!
//! They form lanes, each with one target and the rules about it. Lanes share groups and the names of rules, but no data. A lane changes once
//! in a step at most, so that its course does not depend on the phases of scrapes and evaluations.
use std::fmt::{self, Write as _};

use serde_json::{Value, json};

use super::{
    intervals,
    station::{Job, N_STATIONS, Page, Reply, Station},
};

pub(super) const N_LANES: usize = 4;
/// The values of `for` and `keep_firing_for`, in intervals. None ends near the end of a step.
pub(super) const DURATIONS: [u32; 4] = [0, 3, 10, 3600];

/// The state of everything.
#[derive(Clone, Debug)]
pub(super) struct Installation {
    pub(super) lanes: [Lane; N_LANES],
    pub(super) stations: [Station; N_STATIONS],
    /// How the site answers that the blackbox exporter probes.
    pub(super) site: Reply,
    /// A bit for each host that the inventory lists. Its job has a second source, which always fails.
    pub(super) hosts: u8,
    pub(super) n_hiccups: u32,
    /// The names of the two groups in Pleiades.
    group_names: [u32; 2],
    has_extra_group: bool,
    /// Makes its alerting rule a new one each time, since Pleiades continues the alerts of a rule that returns.
    n_removals: u32,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Lane {
    /// The values of its two series, which may be absent.
    values: [Option<u32>; 2],
    pub(super) is_down: bool,
    /// The label `team` of its recording rule, if that exists.
    record: Option<u32>,
    /// The warning for each series, and the critical alert for their recorded sum.
    pub(super) alerts: [Option<AlertRule>; 2],
    /// The index of its group in Pleiades.
    group: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AlertRule {
    pub(super) threshold: u32,
    pub(super) hold: u32,
    pub(super) keep_firing_for: u32,
    pub(super) team: u32,
    /// A number in an annotation.
    pub(super) revision: u32,
}

/// Something that happens in operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Value {
        lane: usize,
        series: usize,
        value: Option<u32>,
    },
    Target {
        lane: usize,
        is_down: bool,
    },
    Record {
        lane: usize,
        team: Option<u32>,
    },
    Alert {
        lane: usize,
        index: usize,
        rule: Option<AlertRule>,
    },
    ExtraGroup {
        exists: bool,
    },
    Reload,
    Page {
        station: usize,
        page: Page,
    },
    Job {
        station: usize,
        job: Job,
    },
    Site(Reply),
    Inventory {
        hosts: u8,
    },
    /// One collection of the serial exporter takes longer than its interval.
    Hiccup,
    /// Only in Pleiades, since Prometheus does not reload by itself. The file is empty for half a step.
    HalfWritten {
        file: &'static str,
    },
    /// Without a value, the group is deleted from the Pushgateway.
    Push {
        group: &'static str,
        value: Option<u32>,
    },
    /// Only in Pleiades.
    Rename {
        group: usize,
        name: u32,
    },
    /// Only in Pleiades.
    Move {
        lane: usize,
        group: usize,
    },
    /// Only in Pleiades. One member starts again in the next step, and several at once.
    Kill {
        members: Vec<String>,
        is_graceful: bool,
    },
}

impl Event {
    pub(super) fn needs_reload(&self) -> bool {
        !matches!(
            self,
            Self::Value { .. }
                | Self::Target { .. }
                | Self::Kill { .. }
                | Self::Page { .. }
                | Self::Site(_)
                | Self::Inventory { .. }
                | Self::Hiccup
                | Self::HalfWritten { .. }
                | Self::Push { .. }
        )
    }
}

impl Default for Installation {
    fn default() -> Self {
        let lane = |number: usize| {
            let rule = AlertRule {
                threshold: 5,
                hold: DURATIONS[number],
                keep_firing_for: 0,
                team: 0,
                revision: 0,
            };
            let critical = AlertRule {
                threshold: 15,
                hold: 3,
                keep_firing_for: DURATIONS[number % 3],
                ..rule
            };
            Lane {
                values: [Some(1), Some(1)],
                is_down: false,
                record: Some(0),
                alerts: [Some(rule), Some(critical)],
                group: number % 2,
            }
        };
        Self {
            lanes: std::array::from_fn(lane),
            stations: std::array::from_fn(Station::new),
            site: Reply::Whole,
            hosts: 0b011,
            n_hiccups: 0,
            group_names: [0, 1],
            has_extra_group: false,
            n_removals: 0,
        }
    }
}

impl Installation {
    pub(super) fn apply(&mut self, event: &Event) {
        match *event {
            Event::Value {
                lane,
                series,
                value,
            } => self.lanes[lane].values[series] = value,
            Event::Target { lane, is_down } => self.lanes[lane].is_down = is_down,
            Event::Record { lane, team } => self.lanes[lane].record = team,
            Event::Alert { lane, index, rule } => {
                // Releases of Prometheus differ in what a longer `for` does to a firing alert.
                let known = &mut self.lanes[lane].alerts[index];
                let hold = |new: AlertRule| known.map_or(new.hold, |old| old.hold.min(new.hold));
                *known = rule.map(|new| AlertRule {
                    hold: hold(new),
                    ..new
                });
            }
            Event::ExtraGroup { exists } => {
                self.has_extra_group = exists;
                self.n_removals += u32::from(!exists);
            }
            Event::Rename { group, name } => self.group_names[group] = name,
            Event::Move { lane, group } => self.lanes[lane].group = group,
            Event::Page { station, page } => self.stations[station].page = page,
            Event::Job { station, job } => self.stations[station].job = job,
            Event::Site(reply) => self.site = reply,
            Event::Inventory { hosts } => self.hosts = hosts,
            Event::Hiccup => self.n_hiccups += 1,
            Event::Reload | Event::HalfWritten { .. } | Event::Kill { .. } | Event::Push { .. } => {
            }
        }
    }

    /// Returns the page of the target of a lane, or `None` if it is down.
    pub(super) fn page(&self, lane: usize) -> Option<String> {
        let (lane, mut page) = (self.lanes.get(lane)?, String::new());
        for (series, value) in lane.values.iter().enumerate() {
            if let Some(value) = value {
                let _ = writeln!(page, "load{{series=\"{series}\"}} {value}");
            }
        }
        (!lane.is_down).then_some(page)
    }

    /// Returns the rule file. That of Prometheus keeps the names of its groups and their lanes.
    pub(super) fn rule_file(&self, is_prometheus: bool) -> String {
        let layout = if is_prometheus {
            &Self::default()
        } else {
            self
        };
        let group = |index: usize| {
            let lanes = (0..N_LANES).filter(|lane| layout.lanes[*lane].group == index);
            let rules: Vec<_> = lanes
                .flat_map(|lane| self.lanes[lane].rules(lane))
                .collect();
            json!({"name": format!("group {}", layout.group_names[index]), "rules": rules})
        };
        let labels = json!({"lane": "extra"});
        let extra = json!({"name": "extra", "rules": [
            {"record": "lane:load", "expr": "vector(1)", "labels": labels},
            {"alert": "Extra", "expr": format!("vector({})", self.n_removals), "labels": labels, "annotations": {"summary": "on"}},
        ]});
        let groups = [group(0), group(1)].into_iter();
        let groups: Vec<_> = groups
            .chain(self.has_extra_group.then_some(extra))
            .chain((!is_prometheus).then(|| super::backtest::group(0)))
            .collect();
        json!({"groups": groups}).to_string()
    }
}

impl Lane {
    fn rules(&self, number: usize) -> Vec<Value> {
        let lane = number.to_string();
        let of_lane = |metric: &str| format!("{metric}{{lane=\"{lane}\"}}");
        let record = self.record.map(|team| {
            let labels = json!({"lane": lane, "team": team.to_string()});
            json!({"record": "lane:load", "expr": format!("{} * 2", of_lane("load")), "labels": labels})
        });
        let sum = json!({"record": "lane:sum", "expr": format!("sum({})", of_lane("load")), "labels": {"lane": lane}});
        let down = json!({
            "alert": "Down",
            "expr": format!("{} == 0", of_lane("up")),
            "labels": {"lane": lane},
            "annotations": {"summary": "{{ $labels.job }} is down"},
        });
        let kinds = [("warning", "load"), ("critical", "lane:sum")];
        let alerts = self
            .alerts
            .iter()
            .zip(kinds)
            .filter_map(|(rule, (severity, metric))| {
                let rule = rule.as_ref()?;
                Some(json!({
                    "alert": "⚠️ โหลดสูง",
                    "expr": format!("{}>{}", of_lane(metric), rule.threshold),
                    "for": intervals(rule.hold),
                    "keep_firing_for": intervals(rule.keep_firing_for),
                    "labels": {"lane": lane, "severity": severity, "team": rule.team.to_string()},
                    "annotations": {
                        "summary": "{{ printf \"%q\" $labels.lane }} is loaded",
                        "description": format!("{{{{ $value }}}}, revision {}", rule.revision),
                    },
                }))
            });
        record
            .into_iter()
            .chain([sum, down])
            .chain(alerts)
            .collect()
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value {
                lane,
                series,
                value,
            } => match value {
                Some(value) => write!(f, "lane {lane}: series {series} becomes {value}"),
                None => write!(f, "lane {lane}: series {series} vanishes"),
            },
            Self::Target { lane, is_down } => write!(
                f,
                "lane {lane}: the target {}",
                if *is_down { "fails" } else { "returns" }
            ),
            Self::Record {
                lane,
                team: Some(team),
            } => write!(f, "lane {lane}: lane:load is recorded for team {team}"),
            Self::Record { lane, team: None } => write!(f, "lane {lane}: lane:load is removed"),
            Self::Alert { lane, index, rule } => {
                let severity = ["warning", "critical"][*index];
                write!(f, "lane {lane}: the {severity} rule ")?;
                let Some(rule) = rule else {
                    return f.write_str("is removed");
                };
                write!(
                    f,
                    "becomes > {} for {}, kept {}, team {}, revision {}",
                    rule.threshold,
                    intervals(rule.hold),
                    intervals(rule.keep_firing_for),
                    rule.team,
                    rule.revision
                )
            }
            Self::ExtraGroup { exists } => write!(
                f,
                "the extra group is {}",
                if *exists { "added" } else { "removed" }
            ),
            Self::Page { station, page } => write!(f, "station {station}: {page:?}"),
            Self::Job { station, job } => write!(f, "station {station}: {job:?}"),
            Self::Site(reply) => write!(f, "the probed site becomes {reply:?}"),
            Self::Push {
                group,
                value: Some(value),
            } => write!(f, "{value} is pushed to {group}"),
            Self::Push { group, value: None } => write!(f, "{group} is deleted from the gateway"),
            Self::Inventory { hosts } => write!(f, "the inventory lists the hosts {hosts:03b}"),
            Self::Hiccup => write!(f, "the serial exporter has a hiccup"),
            Self::HalfWritten { file } => write!(f, "{file} is being written"),
            Self::Reload => f.write_str("the files are reloaded"),
            Self::Rename { group, name } => write!(f, "group {group} is renamed to {name}"),
            Self::Move { lane, group } => write!(f, "lane {lane}: its rules move to group {group}"),
            Self::Kill {
                members,
                is_graceful,
            } => write!(
                f,
                "{} {}",
                if *is_graceful { "stop" } else { "kill" },
                members.join(" and ")
            ),
        }
    }
}
