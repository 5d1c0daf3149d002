//! Stations: jobs without rules, each with one mock target, in which everything about scraping changes.
use std::{fmt::Write as _, net::SocketAddr, time::Duration};

use fastrand::Rng;
use serde_json::{Value, json};

pub(super) const N_STATIONS: usize = 6;

/// The labels with which a page meets those of its target.
const CLASHES: [&str; 5] = [
    "",
    r#",instance="other""#,
    r#",instance="",zone="""#,
    r#",job="own",exported_job="older""#,
    r#",zone="page",note="a value beyond the limit of thirty bytes""#,
];

/// What the target of a station serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Page {
    /// The values of its series, which may be absent.
    values: [Option<u32>; 3],
    /// One of [`CLASHES`].
    labels: &'static str,
    stamps: Stamps,
    pub(super) reply: Reply,
}

/// The timestamps on a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stamps {
    None,
    Recent,
    /// Two samples of each series.
    Several,
    /// Ten minutes ago, so that they are out of order.
    Old,
}

/// How a target answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    Whole,
    Slow,
    Hanging,
    Unavailable,
    /// A line in the middle does not parse.
    Broken,
    /// Each series comes again with another value.
    Doubled,
}

impl Reply {
    pub(super) fn delay(self) -> Duration {
        let n_intervals = match self {
            Self::Slow => 0.3,
            Self::Hanging => 3.0,
            _ => 0.0,
        };
        Duration::from_secs_f64(n_intervals * super::INTERVAL)
    }
}

/// The settings of the job of a station.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Job {
    honor_labels: bool,
    timestamps: Timestamps,
    /// A field of the job with its value.
    limit: Option<(&'static str, u32)>,
    metric_relabeling: MetricRelabeling,
    /// A label of the target.
    zone: &'static str,
    /// A part of the path, which is no label.
    path: &'static str,
    targets: Targets,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Timestamps {
    Ignored,
    Honored,
    Tracked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MetricRelabeling {
    None,
    DropSeries,
    Rename,
    /// Makes all series equal.
    DropLabel,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Targets {
    Dropped,
    One,
    /// A second one has the same labels and other series.
    Two,
}

/// The state of a station.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Station {
    pub(super) page: Page,
    pub(super) job: Job,
}

const LIMITS: [Option<(&str, u32)>; 5] = [
    None,
    None,
    Some(("sample_limit", 2)),
    Some(("label_limit", 6)),
    Some(("label_value_length_limit", 30)),
];
const TIMESTAMPS: [Timestamps; 3] = [
    Timestamps::Ignored,
    Timestamps::Honored,
    Timestamps::Tracked,
];

impl Station {
    /// Returns true if a series ends when it leaves the page.
    fn is_tracked(&self) -> bool {
        self.page.stamps == Stamps::None || self.job.timestamps != Timestamps::Honored
    }

    /// Returns true if `next` would make Prometheus track the staleness of series that it only sees on a rejected page.
    pub(super) fn begins_tracking_while_rejected(&self, next: &Self) -> bool {
        let is_too_long = matches!(next.job.limit, Some(("sample_limit", limit)) if next.page.text("m", 0).lines().count() > limit as usize);
        (is_too_long || next.page.reply == Reply::Broken) && next.is_tracked() && !self.is_tracked()
    }

    /// Returns the station `number` at the start. Stations differ, so that a few events reach many combinations.
    pub(super) const fn new(number: usize) -> Self {
        Self {
            page: Page {
                values: [Some(1), Some(2), None],
                labels: CLASHES[number % 4],
                stamps: if number < 3 {
                    Stamps::None
                } else {
                    Stamps::Recent
                },
                reply: Reply::Whole,
            },
            job: Job {
                honor_labels: number.is_multiple_of(2),
                timestamps: TIMESTAMPS[if number < 4 { 1 } else { 2 }],
                limit: LIMITS[number % 3 + 1],
                metric_relabeling: MetricRelabeling::None,
                zone: "a",
                path: "x",
                targets: Targets::One,
            },
        }
    }
}

impl Page {
    /// Returns the page with one change.
    pub(super) fn changed(mut self, rng: &mut Rng) -> Self {
        use Reply::{Broken, Doubled, Hanging, Slow, Unavailable, Whole};
        match rng.usize(..8) {
            0..5 if self.reply != Whole => self.reply = Whole,
            0..3 => {
                let value = &mut self.values[rng.usize(..3)];
                *value = pick_other(rng, *value, &[None, None, Some(1), Some(5)]);
            }
            3 => self.labels = pick_other(rng, self.labels, &CLASHES),
            4 | 5 => {
                let all = [Stamps::None, Stamps::Recent, Stamps::Several, Stamps::Old];
                self.stamps = pick_other(rng, self.stamps, &all);
            }
            _ => {
                self.reply = pick_other(
                    rng,
                    self.reply,
                    &[Slow, Hanging, Unavailable, Broken, Doubled],
                )
            }
        }
        self
    }

    /// Returns the text with the series of `metric` at the Unix time `now`, in milliseconds.
    pub(super) fn text(&self, metric: &str, now: i64) -> String {
        let mut text = String::new();
        let values = self.values.iter().enumerate();
        for (series, value) in values.filter_map(|(series, value)| Some((series, (*value)?))) {
            let mut line = |value: u32, age: Option<i64>| {
                let at = age.map(|age| format!(" {}", now - age)).unwrap_or_default();
                let _ = writeln!(
                    text,
                    "{metric}{{series=\"{series}\"{}}} {value}{at}",
                    self.labels
                );
            };
            let age = match self.stamps {
                Stamps::None => None,
                Stamps::Recent => Some(100),
                Stamps::Several => {
                    line(0, Some(500));
                    Some(100)
                }
                Stamps::Old => Some(600_000),
            };
            line(value, age);
            match self.reply {
                Reply::Doubled => line(value + 100, age),
                Reply::Broken => text.push_str("not a sample\n"),
                _ => {}
            }
        }
        text
    }
}

impl Job {
    /// Returns the job with one change.
    pub(super) fn changed(mut self, rng: &mut Rng) -> Self {
        use MetricRelabeling::{DropLabel, DropSeries, Rename};
        match rng.usize(..8) {
            0..6 if self.targets == Targets::Dropped => self.targets = Targets::One,
            0 => self.honor_labels = !self.honor_labels,
            1 => self.timestamps = pick_other(rng, self.timestamps, &TIMESTAMPS),
            2 => self.limit = pick_other(rng, self.limit, &LIMITS),
            3 => {
                let all = [MetricRelabeling::None, DropSeries, Rename, DropLabel];
                self.metric_relabeling = pick_other(rng, self.metric_relabeling, &all);
            }
            4 => self.zone = pick_other(rng, self.zone, &["a", "b", ""]),
            5 => self.path = pick_other(rng, self.path, &["x", "y"]),
            _ => {
                self.targets = pick_other(
                    rng,
                    self.targets,
                    &[Targets::Dropped, Targets::One, Targets::Two],
                )
            }
        }
        self
    }

    /// Returns the entry of `scrape_configs` for the station `number` on the mock at `address`.
    pub(super) fn config(&self, number: usize, address: SocketAddr, can_track: bool) -> Value {
        let group = |metric: &str| {
            let path = format!("/stations/{number}/{metric}/{}", self.path);
            let labels = json!({"station": number.to_string(), "__zone": self.zone, "__metrics_path__": path});
            json!({"targets": [address], "labels": labels})
        };
        let metrics: &[&str] = match self.targets {
            Targets::Two => &["level", "other_level"],
            _ => &["level"],
        };
        let mut relabeling = vec![json!({"source_labels": ["__zone"], "target_label": "zone"})];
        if self.targets == Targets::Dropped {
            relabeling.push(json!({"action": "drop", "source_labels": ["station"]}));
        }
        let metric_relabeling = match self.metric_relabeling {
            MetricRelabeling::None => json!([]),
            MetricRelabeling::DropSeries => {
                json!([{"action": "drop", "source_labels": ["series"], "regex": "0"}])
            }
            MetricRelabeling::Rename => {
                json!([{"source_labels": ["__name__"], "target_label": "__name__", "replacement": "new_$1"}])
            }
            MetricRelabeling::DropLabel => json!([{"action": "labeldrop", "regex": "series"}]),
        };
        let mut job = json!({
            "job_name": format!("station {number}"),
            "honor_labels": self.honor_labels,
            "honor_timestamps": self.timestamps != Timestamps::Ignored,
            "static_configs": Vec::from_iter(metrics.iter().copied().map(group)),
            "relabel_configs": relabeling,
            "metric_relabel_configs": metric_relabeling,
        });
        if let Some((field, limit)) = self.limit {
            job[field] = limit.into();
        }
        if can_track {
            job["track_timestamps_staleness"] = (self.timestamps == Timestamps::Tracked).into();
        }
        job
    }
}

/// Picks one of `choices` that is not `current`.
fn pick_other<T: Copy + PartialEq>(rng: &mut Rng, current: T, choices: &[T]) -> T {
    let others: Vec<_> = choices.iter().filter(|other| **other != current).collect();
    *others[rng.usize(..others.len())]
}
