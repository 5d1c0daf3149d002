//! Judges what the receiver was offered by the five points of the promise. Times are milliseconds since the start of the run.
use std::{ops::Range, time::Duration};

use model::is_stale_nan;
use remote::Version;

use super::{
    pushes::{RETRY, SHUFFLED},
    receiver::Offer,
    targets::{CLOCK, Job, LONGEST_TIMEOUT, MIXED, SHARED},
    world::{DEADLINE, Findings, State},
};
use crate::{
    Verdict,
    client::Series,
    faults::{Fault, Kind, Victim},
    user::millis,
};

/// How long the cluster takes to recover from a fault: a lease, a handover and a repair.
const RECOVERY: i64 = 25_000;
/// What "about the deadline" allows: the second in which all samples wait, the clocks, and a round of calls that take up to 40 ms each.
const ABOUT: i64 = 3500;
/// "A few seconds": the age of a watermark, and the move of a shard to the holder of its bundle.
const FEW_SECONDS: i64 = 6000;
/// The cluster has formed by then.
const FORMED: i64 = 8000;

/// The times for which the promise makes exceptions.
pub(super) struct Excuses {
    /// Crashes and partitions of ingesters, which may repeat samples and change their order.
    crashes: Vec<Range<i64>>,
    /// The faults and changes of ingesters, which move shards.
    moves: Vec<Range<i64>>,
    /// All faults of members, and all changes of them.
    faults: Vec<Range<i64>>,
    outage: Option<Range<i64>>,
    /// When the last disk was lost, which may have had the only copy of a sent sample.
    last_loss: Option<i64>,
    /// Whether a size limit drops the day before the run.
    has_size_limit: bool,
}

impl Excuses {
    pub(super) fn new(all: &[Fault], cut_stops: &[Duration], state: &State) -> Self {
        let time = |fault: &Fault| millis(fault.from)..millis(fault.to) + RECOVERY;
        let faults = all.iter().filter(|fault| match fault.kind {
            Kind::SlowTargets => false,
            Kind::Join | Kind::Leave | Kind::LostDiscoverers => true,
            _ => fault.victim != Victim::Cluster,
        });
        // An ingester that joins discoverers without disks is a cluster of its own until they are restored.
        let has_lost_state = all.iter().any(|one| one.kind == Kind::LostDiscoverers);
        let is_crash = |one: &&Fault| match one.victim {
            Victim::Ingester(_) => !one.kind.is_graceful(),
            _ => has_lost_state && one.kind == Kind::Join,
        };
        let is_move = |one: &&Fault| {
            matches!(one.victim, Victim::Ingester(_))
                || matches!(one.kind, Kind::Join | Kind::Leave)
        };
        let cut = cut_stops
            .iter()
            .map(|at| millis(*at)..millis(*at) + RECOVERY);
        Self {
            crashes: faults
                .clone()
                .filter(is_crash)
                .map(time)
                .chain(cut)
                .collect(),
            moves: faults.clone().filter(is_move).map(time).collect(),
            has_size_limit: all.iter().any(|one| one.kind == Kind::SizeLimit),
            last_loss: all
                .iter()
                .filter(|one| one.kind == Kind::LostDisk)
                .map(|one| millis(one.from))
                .max(),
            faults: faults.map(time).collect(),
            outage: state
                .outage
                .clone()
                .map(|time| time.start..time.end + 2 * DEADLINE),
        }
    }
}

fn any_in(times: &[Range<i64>], from: i64, to: i64) -> bool {
    times.iter().any(|time| time.start <= to && from < time.end)
}

pub(super) fn verdicts(state: &State, findings: &Findings, excuses: &Excuses) -> Vec<Verdict> {
    let judge = Judge {
        state,
        findings,
        excuses,
    };
    let mut counted = Verdict::new("counters of refused samples", 1);
    let n = findings.n_counted;
    counted.judge((n != 1).then(|| format!("one refused sample was counted {n} times")));
    vec![
        judge.losses(),
        judge.values(),
        judge.exemplars(),
        judge.kept_exemplars(),
        judge.types(),
        judge.repeats(),
        judge.order(),
        judge.delays(),
        judge.ends(),
        counted,
    ]
}

struct Judge<'a> {
    state: &'a State,
    findings: &'a Findings,
    excuses: &'a Excuses,
}

/// A sample that the receiver was offered.
struct Offered<'a> {
    series: &'a Series,
    at: i64,
    offer: &'a Offer,
    /// When the cluster got it.
    due: i64,
    /// The job of a scraped sample.
    job: Option<&'static Job>,
}

impl Offered<'_> {
    fn violation(&self, is_wrong: bool, what: &str) -> Option<String> {
        let Offer { value, arrived, .. } = self.offer;
        is_wrong.then(|| {
            format!(
                "{:?} at {} = {value}, offered at {arrived}, {what}",
                self.series, self.at
            )
        })
    }

    fn is_during(&self, times: &[Range<i64>]) -> bool {
        any_in(times, self.due, self.offer.arrived)
    }

    fn is_marker(&self) -> bool {
        is_stale_nan(self.offer.value)
    }
}

impl Judge<'_> {
    fn offered(&self) -> impl Iterator<Item = Offered<'_>> {
        self.state
            .receiver
            .offers
            .iter()
            .flat_map(move |(series, all)| {
                all.iter().map(move |(&at, offer)| {
                    let (due, job) = self.arrival(series, at);
                    Offered {
                        series,
                        at,
                        offer,
                        due,
                        job,
                    }
                })
            })
    }

    /// Returns [`Offered::due`] and [`Offered::job`] of a sample.
    fn arrival(&self, series: &Series, at: i64) -> (i64, Option<&'static Job>) {
        if let Some(push) = self.state.pushes.get(&(series.clone(), at)) {
            return (push.end, None);
        }
        let job = Job::named(&series[1]);
        let age = if series[0] == "reading" { 43_000 } else { 0 };
        (at + age + job.map_or(0, |job| job.duration), job)
    }

    /// Returns the pods that a scraped sample may be of. Only the value tells the pod of a shared series.
    fn pods(&self, series: &Series, value: f64) -> Vec<i64> {
        let pages = self
            .state
            .pages
            .iter()
            .filter(|(job, time, _)| *job == series[1] && *time as f64 == value);
        series[2]
            .parse()
            .map_or_else(|_| pages.map(|page| page.2).collect(), |pod| vec![pod])
    }

    /// Returns true if service discovery has dropped the pod of a sample before `time`.
    fn is_removed(&self, one: &Offered<'_>, time: i64) -> bool {
        let pods = self.pods(one.series, one.offer.value);
        one.job
            .is_some_and(|job| pods.iter().any(|pod| job.lifetime(*pod).end < time))
    }

    /// Returns true if the receiver has another replica's scrape of `pod` for the slot of the stored one at the time `at`.
    fn has_other_scrape(&self, job: &Job, pod: i64, at: i64) -> bool {
        let up = ["up", job.name, &pod.to_string()].map(str::to_owned);
        let stored = self.findings.stored.get(&up).map_or(&[][..], Vec::as_slice);
        let offers = self.state.receiver.offers.get(&up).into_iter();
        let mut near = offers.flat_map(|all| all.range(at - job.interval + 1..at + job.interval));
        near.any(|(time, one)| !is_stale_nan(one.value) && !stored.contains(&(*time, one.value)))
    }

    /// Returns the times of the other pages that `pod` has served for the same slot as the page of `time`.
    fn rival_pages(&self, job: &Job, pod: i64, time: i64) -> impl Iterator<Item = i64> {
        let pages = self
            .state
            .pages
            .iter()
            .filter(move |page| (page.0, page.2) == (job.name, pod));
        pages
            .map(|page| page.1)
            .filter(move |other| (1..job.interval * 7 / 10).contains(&(other - time).abs()))
    }

    /// Returns true if a sample with its own timestamp is of a slot that two replicas have scraped, and perhaps on only one of their pages.
    fn is_contested(&self, series: &Series, at: i64) -> bool {
        self.state.pages.iter().any(|&(name, time, pod)| {
            *series == ["reading", name, &pod.to_string()]
                && (40_000..43_000).contains(&(time - at))
                && Job::named(name).is_some_and(|job| self.rival_pages(job, pod, time).count() > 0)
        })
    }

    /// Points 1, 4 and 5: each stored sample has left, however late it came, unless one Prometheus would not have scraped it.
    fn losses(&self) -> Verdict {
        let mut verdict = Verdict::new("stored samples", 300);
        for (series, samples) in &self.findings.stored {
            let offers = self.state.receiver.offers.get(series);
            for &(at, value) in samples {
                let (due, job) = self.arrival(series, at);
                if Some(due) > self.state.cutoff() {
                    continue;
                }
                let is_lost = offers.is_none_or(|all| !all.contains_key(&at));
                let is_surplus = |job: &Job| {
                    let scraped = due - job.duration;
                    self.pods(series, value).into_iter().any(|pod| {
                        scraped > job.lifetime(pod).end || self.has_other_scrape(job, pod, scraped)
                    })
                };
                let text = is_lost.then(|| format!("{series:?} at {at} = {value} has not left"));
                verdict.judge_unless(
                    is_lost && (job.is_some_and(is_surplus) || self.is_contested(series, at)),
                    text,
                );
            }
        }
        verdict
    }

    /// Point 1: a sample has the stored value, or that of another replica's page for the same slot.
    fn values(&self) -> Verdict {
        let mut verdict = Verdict::new("sent values", 300);
        for one in self.offered().filter(|one| !one.is_marker()) {
            let mut stored = self.findings.stored.get(one.series).into_iter().flatten();
            let stored = stored.find(|(at, _)| *at == one.at).map(|sample| sample.1);
            let is_of_page = |job: &Job| {
                let mut pages = self.state.pages.iter();
                one.series[0] == CLOCK
                    && pages.any(|(name, time, _)| {
                        *name == job.name
                            && *time as f64 == one.offer.value
                            && (time - one.at).abs() < job.interval
                    })
            };
            let is_right = stored
                .is_some_and(|value| value == one.offer.value || one.offer.rivals.contains(&value))
                || one.job.is_some_and(is_of_page);
            // The row may have lost against that of another replica.
            let is_replaced =
                (stored.is_none() || one.series[0] == "up") && one.is_during(&self.excuses.faults);
            let is_dropped = one.at < 0 && self.excuses.has_size_limit;
            let is_gone =
                stored.is_none() && (is_dropped || Some(one.due) < self.excuses.last_loss);
            let is_excused = is_replaced || is_gone || Some(one.due) > self.state.cutoff();
            verdict.judge_unless(
                !is_right && is_excused,
                one.violation(!is_right, &format!("is stored as {stored:?}")),
            );
        }
        verdict
    }

    /// Point 1: the exemplar of each sample of a counter has left once, or that of another replica's page for the same slot.
    fn exemplars(&self) -> Verdict {
        let mut verdict = Verdict::new("exemplars", 100);
        // The cluster refuses the exemplars of a shared series that it gets out of order.
        let has_own = |one: &Offered<'_>| {
            one.series[0].ends_with("_total") && ![SHARED, MIXED].contains(&&*one.series[1])
        };
        for one in self
            .offered()
            .filter(|one| has_own(one) && !one.is_marker() && Some(one.due) < self.state.cutoff())
        {
            let key = (one.series.clone(), one.offer.value as i64);
            let has_left = |time| {
                self.state
                    .receiver
                    .exemplars
                    .contains_key(&(one.series.clone(), time))
            };
            if let Some((job, pod)) = one.job.zip(one.series[2].parse().ok())
                && !has_left(key.1)
                && (one.at > job.lifetime(pod).end
                    || self.rival_pages(job, pod, key.1).any(has_left))
            {
                verdict.excuse();
                continue;
            }
            verdict.judge(
                match self.state.receiver.exemplars.get(&key).map(Vec::as_slice) {
                    None => one.violation(true, "lacks its exemplar"),
                    Some(&[first, .., last]) => one.violation(
                        !any_in(&self.excuses.crashes, first, last),
                        "has its exemplar twice",
                    ),
                    Some(_) => None,
                },
            );
        }
        verdict
    }

    /// Queries find each exemplar that was sent, unless a disk may have lost it.
    fn kept_exemplars(&self) -> Verdict {
        let mut verdict = Verdict::new("stored exemplars", 50);
        for (key, accepted) in &self.state.receiver.exemplars {
            let Some(&sent) = accepted
                .first()
                .filter(|at| Some(**at) < self.state.cutoff())
            else {
                continue;
            };
            let is_lost = !self.findings.exemplars.contains(key);
            let is_excused =
                Some(key.1) < self.excuses.last_loss || any_in(&self.excuses.crashes, key.1, sent);
            verdict.judge_unless(
                is_lost && is_excused,
                is_lost.then(|| format!("the exemplar {key:?} is no longer stored")),
            );
        }
        verdict
    }

    /// Point 1: with version 2, samples have their type. That of a removed target is no longer known, nor that on an ingester which is away.
    fn types(&self) -> Verdict {
        let has_types = self.state.version == Version::V2;
        let mut verdict = Verdict::new("types", 20 * usize::from(has_types));
        for one in self
            .offered()
            .filter(|one| has_types && !one.series[1].is_empty() && !one.is_marker())
        {
            let is_excused = self.is_removed(&one, one.offer.arrived)
                || one.due < FORMED
                || one.is_during(&self.excuses.faults);
            verdict.judge_unless(
                is_excused,
                one.violation(!one.offer.has_type, "has no type"),
            );
        }
        verdict
    }

    /// Point 1: only a crash or a partition repeats a sample, unless it was scraped twice, or pushed again for lack of an answer.
    fn repeats(&self) -> Verdict {
        let mut verdict = Verdict::new("single deliveries", 100);
        for one in self.offered() {
            let again = one.offer.repeated;
            let push = self.state.pushes.get(&(one.series.clone(), one.at));
            let is_retried = push.is_some_and(|time| time.end - time.start > millis(RETRY));
            let is_excused = again.is_some_and(|at| {
                any_in(&self.excuses.crashes, one.offer.arrived, at)
                    || self.is_contested(one.series, one.at)
                    || is_retried
            });
            verdict.judge_unless(
                is_excused,
                one.violation(again.is_some(), &format!("came again at {again:?}")),
            );
        }
        verdict
    }

    /// Points 2 and 3: the receiver refuses only what has come late.
    fn order(&self) -> Verdict {
        let mut verdict = Verdict::new("samples in order", 300);
        for one in self.offered().filter(|one| one.series[0] != SHUFFLED) {
            let is_late_push = one.series[1] == MIXED && one.due > one.at + 500;
            let is_excused =
                one.offer.is_refused && (is_late_push || one.is_during(&self.excuses.crashes));
            verdict.judge_unless(
                is_excused,
                one.violation(one.offer.is_refused, "is out of order"),
            );
        }
        verdict
    }

    /// Points 2 and 3: while cluster and receiver are healthy, only groups that share series may wait for slow targets.
    fn delays(&self) -> Verdict {
        let mut verdict = Verdict::new("delays of samples", 20);
        for one in self.offered().filter(|one| !one.is_marker()) {
            let wait = match &*one.series[1] {
                SHARED | MIXED => LONGEST_TIMEOUT + FEW_SECONDS,
                _ => ABOUT,
            };
            let is_late = one.offer.arrived > one.due.max(FORMED) + DEADLINE + wait;
            let is_excused = one.is_during(&self.excuses.faults)
                || one.is_during(self.excuses.outage.as_slice());
            verdict.judge_unless(
                is_excused || is_late && self.is_removed(&one, one.at),
                one.violation(is_late, "is late"),
            );
        }
        verdict
    }

    /// The series of a removed pod end with a staleness marker, unless its shard may have moved before its replicas wrote the end.
    fn ends(&self) -> Verdict {
        let mut verdict = Verdict::new("ends of series", 0);
        for (series, offers) in &self.state.receiver.offers {
            if let Some(job) = Job::named(&series[1])
                && let Ok(pod) = series[2].parse()
                && let end = job.lifetime(pod).end
                && Some(end.saturating_add(10_000)) < self.state.cutoff()
            {
                let has_ended = offers
                    .values()
                    .next_back()
                    .is_some_and(|last| is_stale_nan(last.value));
                let is_excused = !has_ended && any_in(&self.excuses.moves, end, end + RECOVERY);
                verdict.judge_unless(
                    is_excused,
                    (!has_ended).then(|| format!("{series:?} has no last marker")),
                );
            }
        }
        verdict
    }
}
