//! Golden tests of the changes that an ingester is sent.
use std::num::NonZeroU16;

use config::ResolvedTargets;
use expect_test::{Expect, expect};
use hashring::{Health, Member, ShardMap, Topology, place};
use model::{Labels, Millis, ReplicationFactor, TargetSettings};

use super::*;
use crate::targets::ResolvedJobs;

/// The section that has not reported if a job is incomplete.
const FAILING: u32 = 2;

fn targets(complete: bool, instances: &[(&str, &str)]) -> Targets {
    targets_of(&[("j", complete, instances)])
}

/// The name of a job, whether all its providers have reported, and its instances with their addresses.
type Job<'a> = (&'a str, bool, &'a [(&'a str, &'a str)]);

fn targets_of(jobs: &[Job<'_>]) -> Targets {
    Targets::default().updated(resolved(jobs), Timestamp::default())
}

fn resolved(jobs: &[Job<'_>]) -> ResolvedJobs {
    let pending = jobs.iter().filter(|(_, settled, _)| !settled);
    let pending = pending
        .map(|(job, ..)| ((*job).to_owned(), vec![FAILING]))
        .collect();
    let resolved = jobs.iter().map(|(job, _, instances)| {
        let active = instances.iter().map(|(instance, address)| Target {
            section: 0,
            labels: Labels::from_pairs([("job", *job), ("instance", instance)]),
            discovered: Labels::empty(),
            job: (*job).to_owned(),
            settings: TargetSettings {
                scheme: "http".to_owned(),
                address: (*address).to_owned(),
                metrics_path: "/metrics".to_owned(),
                params: Vec::new(),
                interval: Millis::from_seconds(15),
                timeout: Millis::from_seconds(10),
                overrides: None,
            },
        });
        let resolved = ResolvedTargets {
            active: active.map(Arc::new).collect(),
            ..ResolvedTargets::default()
        };
        ((*job).to_owned(), Arc::new(resolved))
    });
    ResolvedJobs {
        config_version: 1,
        pending,
        jobs: resolved.collect(),
        zones: Arc::default(),
    }
}

fn map(n_nodes: u32) -> Arc<Replicas> {
    map_without(n_nodes, 0)
}

/// The replicas for the map of `n_nodes` nodes while `away` has no lease.
fn map_without(n_nodes: u32, away: u32) -> Arc<Replicas> {
    let member = |node| Member {
        node: NodeId(node),
        weight: NonZeroU16::MIN,
        zone: String::new(),
        health: Health::Active,
    };
    let mut members: Vec<Member> = (1..=n_nodes).map(member).collect();
    let topology = Topology::new(ReplicationFactor::new(1).unwrap(), members.clone());
    let map = Arc::new(place(&topology, &ShardMap::empty()));
    let away = members.iter_mut().filter(|m| m.node == NodeId(away));
    away.for_each(|member| member.health = Health::Unhealthy);
    Arc::new(Replicas::new(map, members))
}

/// Compares the next change of node 1: addresses of upserts and reasons of removes.
#[track_caller]
fn check(sent: &mut SentAssignments, targets: &Targets, map: &Arc<Replicas>, expected: Expect) {
    let text = match sent.delta(targets, map) {
        None => "nothing".to_owned(),
        Some(delta) => {
            let mut upserts: Vec<&str> = delta
                .upserts
                .iter()
                .map(|(_, assigned)| &*assigned.target.settings.address)
                .collect();
            upserts.sort_unstable();
            let removes: Vec<Reason> = delta.removes.iter().map(|(_, reason)| *reason).collect();
            let whole = match delta.whole_jobs.as_slice() {
                [] => String::new(),
                jobs => format!("whole {jobs:?} of {:?}, ", delta.all_jobs),
            };
            format!(
                "full {}, {whole}upserts {upserts:?}, removes {removes:?}",
                delta.full
            )
        }
    };
    expected.assert_eq(&text);
}

#[test]
fn the_full_set_is_sent_first_and_changes_afterwards() {
    let (one, mut sent) = (map(1), SentAssignments::new(NodeId(1)));
    let both = targets(true, &[("a", "a:1"), ("b", "b:1")]);
    check(
        &mut sent,
        &both,
        &one,
        expect![[r#"full true, upserts ["a:1", "b:1"], removes []"#]],
    );
    check(&mut sent, &both, &one, expect!["nothing"]);
    let changed = targets(true, &[("a", "a:2"), ("c", "c:1")]);
    check(
        &mut sent,
        &changed,
        &one,
        expect![[r#"full false, upserts ["a:2", "c:1"], removes [Removed]"#]],
    );
    check(
        &mut sent,
        &targets(true, &[]),
        &one,
        expect!["full false, upserts [], removes [Removed, Removed]"],
    );
}

#[test]
fn an_ingester_without_targets_is_sent_an_empty_set() {
    let mut sent = SentAssignments::new(NodeId(1));
    check(
        &mut sent,
        &targets(true, &[]),
        &map(1),
        expect!["full true, upserts [], removes []"],
    );
}

#[test]
fn targets_come_and_go_while_another_provider_of_their_job_has_not_reported() {
    let (one, mut sent) = (map(1), SentAssignments::new(NodeId(1)));
    check(&mut sent, &targets(false, &[]), &one, expect!["nothing"]);
    check(
        &mut sent,
        &targets(false, &[("a", "a:1")]),
        &one,
        expect![[r#"full false, upserts ["a:1"], removes []"#]],
    );
    check(
        &mut sent,
        &targets(false, &[("b", "b:1")]),
        &one,
        expect![[r#"full false, upserts ["b:1"], removes [Removed]"#]],
    );
    check(
        &mut sent,
        &targets(true, &[("b", "b:1")]),
        &one,
        expect![[r#"full true, upserts ["b:1"], removes []"#]],
    );
}

#[test]
fn targets_move_with_their_shards() {
    let names: Vec<String> = (0..8).map(|i| format!("t{i}")).collect();
    let all: Vec<(&str, &str)> = names.iter().map(|n| (&**n, &**n)).collect();
    let all = targets(true, &all);
    let mut sent = SentAssignments::new(NodeId(1));
    check(
        &mut sent,
        &all,
        &map(1),
        expect![[
            r#"full true, upserts ["t0", "t1", "t2", "t3", "t4", "t5", "t6", "t7"], removes []"#
        ]],
    );
    check(
        &mut sent,
        &all,
        &map(2),
        expect!["full false, upserts [], removes [Moved, Moved, Moved, Moved, Moved]"],
    );
    check(
        &mut sent,
        &all,
        &map(1),
        expect![[r#"full false, upserts ["t0", "t1", "t3", "t4", "t5"], removes []"#]],
    );
}

#[test]
fn a_job_does_not_wait_for_the_providers_of_others() {
    let (one, mut sent) = (map(1), SentAssignments::new(NodeId(1)));
    let mut check_jobs =
        |a: (bool, &[(&str, &str)]), b: (bool, &[(&str, &str)]), expected: Expect| {
            let targets = targets_of(&[("a", a.0, a.1), ("b", b.0, b.1)]);
            check(&mut sent, &targets, &one, expected);
        };
    let some = &[("a", "a:1"), ("c", "c:1")][..];
    check_jobs(
        (true, some),
        (false, &[("b", "b:1")]),
        expect![[
            r#"full false, whole ["a"] of ["a", "b"], upserts ["a:1", "b:1", "c:1"], removes []"#
        ]],
    );
    check_jobs(
        (true, &some[..1]),
        (false, &[("b", "b:1")]),
        expect!["full false, upserts [], removes [Removed]"],
    );
    check_jobs(
        (true, &some[..1]),
        (true, &[]),
        expect![[r#"full true, upserts ["a:1"], removes [Removed]"#]],
    );
    check_jobs((false, &some[..1]), (true, &[]), expect!["nothing"]);
    check_jobs(
        (true, &[]),
        (true, &[]),
        expect!["full false, upserts [], removes [Removed]"],
    );
}

#[test]
fn a_stand_in_has_the_targets_of_an_ingester_without_a_lease() {
    let names: Vec<String> = (0..8).map(|i| format!("t{i}")).collect();
    let all: Vec<(&str, &str)> = names.iter().map(|n| (&**n, &**n)).collect();
    let all = targets(true, &all);
    let mut sent = SentAssignments::new(NodeId(1));
    sent.delta(&all, &map(2));
    let delta = sent.delta(&all, &map_without(2, 2)).unwrap();
    assert_eq!(delta.upserts.len(), 5);
    assert!(delta.upserts.iter().all(|(_, assigned)| assigned.rank == 1));
    check(
        &mut sent,
        &all,
        &map(2),
        expect!["full false, upserts [], removes [Moved, Moved, Moved, Moved, Moved]"],
    );
}

#[test]
fn the_shards_are_sent_with_the_full_set_and_whenever_they_change() {
    let mut sent = SentAssignments::new(NodeId(1));
    let mut n_shards = |complete, replicas: &Arc<Replicas>| {
        let instances = [("a", "a:1")];
        let delta = sent.delta(&targets(complete, &instances), replicas)?;
        let shards = delta.shards?;
        Some(shards.len())
    };
    assert_eq!(n_shards(false, &map(2)), None);
    assert_eq!(n_shards(true, &map(2)), Some(32_768));
    assert_eq!(n_shards(true, &map(2)), None);
    assert_eq!(n_shards(true, &map_without(2, 2)), Some(65_536));
    assert_eq!(n_shards(true, &map(2)), Some(32_768));
}

#[test]
fn new_targets_are_scraped_from_two_seconds_after_their_discovery() {
    let from = |targets: &Targets| -> Vec<i64> {
        let mut delta = SentAssignments::new(NodeId(1))
            .delta(targets, &map(1))
            .unwrap();
        delta
            .upserts
            .sort_by_key(|(_, assigned)| assigned.target.labels.clone());
        let message = delta.into_messages(1, 1).next().unwrap();
        message.upserts.iter().map(|a| a.from_millis).collect()
    };
    let at = Timestamp::from_millis;
    let (a, b, c) = (("a", "a:1"), ("b", "b:1"), ("c", "c:1"));
    // An earlier leader may know the targets of jobs whose providers have not reported to this one.
    let first = Targets::default().updated(resolved(&[("j", false, &[a])]), at(1000));
    assert_eq!(from(&first), [0]);
    let complete = first.updated(resolved(&[("j", true, &[a, b])]), at(2000));
    assert_eq!(from(&complete), [0, 0]);
    let later = complete.updated(resolved(&[("j", true, &[a, b, c])]), at(3000));
    assert_eq!(from(&later), [0, 0, 5000]);
    // After a change of the configuration, the providers of the job start again. The other job is new.
    let (j, k): (Job<'_>, Job<'_>) = (("j", false, &[b]), ("k", false, &[a]));
    let changed = later.updated(resolved(&[j, k]), at(4000));
    assert_eq!(from(&changed), [6000, 0]);
    let all = later.updated(resolved(&[("j", true, &[a, b, c])]), at(5000));
    assert_eq!(from(&all), [0, 0, 5000]);
    // A target that was removed is new when it comes back.
    let without = all.updated(resolved(&[("j", true, &[a, b])]), at(6000));
    let again = without.updated(resolved(&[("j", true, &[a, b, c])]), at(7000));
    assert_eq!(from(&again), [0, 0, 9000]);
}

#[test]
fn unchanged_shards_are_shared_with_the_previous_targets() {
    let before = targets(true, &[("a", "a:1"), ("b", "b:1")]);
    let after = resolved(&[("j", true, &[("a", "a:1"), ("b", "b:2")])]);
    let after = before.updated(after, Timestamp::from_millis(1));
    let is_shared = |i: usize| {
        let shard = before.jobs()[0].1.active[i].key().shard();
        Arc::ptr_eq(before.shard(shard).unwrap(), after.shard(shard).unwrap())
    };
    assert_eq!([0, 1].map(is_shared), [true, false]);
}

#[test]
fn updated_targets_equal_those_that_are_indexed_anew() {
    // The jobs have targets with the same keys.
    let mut jobs = resolved(&[
        ("j", true, &[("a", "a:1"), ("a", "a:2"), ("b", "b:1")]),
        ("j", true, &[("a", "a:2"), ("a", "a:1")]),
        ("j", true, &[("b", "b:2"), ("c", "c:1")]),
    ])
    .jobs;
    let on_node = Arc::make_mut(&mut Arc::make_mut(&mut jobs[2].1).active[1]);
    on_node.discovered = Labels::from_pairs([("__meta_kubernetes_pod_node_name", "n")]);
    let all = jobs.iter().flat_map(|(_, job)| &job.active);
    let keys: Vec<_> = all.map(|target| target.key()).collect();
    let orders: [&[usize]; 6] = [&[], &[0], &[1], &[0, 2], &[2, 0], &[1, 2]];
    let update = |before: &Targets, case: usize| {
        let resolved = ResolvedJobs {
            jobs: orders[case / 2].iter().map(|i| jobs[*i].clone()).collect(),
            zones: Arc::new([("n".to_owned(), ["x", "y"][case % 2].into())].into()),
            ..ResolvedJobs::default()
        };
        before.updated(resolved, Timestamp::default())
    };
    let fresh = |case| update(&Targets::default(), case);
    for before in 0..2 * orders.len() {
        for after in 0..2 * orders.len() {
            let (updated, expected) = (update(&fresh(before), after), fresh(after));
            for key in &keys {
                assert_eq!(updated.get(*key), expected.get(*key), "{before} to {after}");
            }
        }
    }
}

#[test]
fn targets_with_equal_labels_get_keys_of_their_own() {
    let (a, b, alone) = (("box", "a:1"), ("box", "b:1"), ("other", "c:1"));
    let step = |before: &Targets, instances: &[(&str, &str)]| {
        before.updated(resolved(&[("j", true, instances)]), Timestamp::default())
    };
    let keys = |targets: &Targets| -> Vec<&str> {
        let of = |target: &Arc<Target>| {
            let has = |key| {
                targets
                    .get(key)
                    .is_some_and(|active| active.target == *target)
            };
            match (has(target.key()), has(target.distinct_key())) {
                (true, false) => "usual",
                (false, true) => "distinct",
                _ => "wrong",
            }
        };
        assert_eq!(targets.n_active(), targets.jobs()[0].1.active.len());
        targets.jobs()[0].1.active.iter().map(of).collect()
    };
    let one = step(&Targets::default(), &[a, alone]);
    let both = step(&one, &[a, b, alone]);
    assert_eq!(keys(&one), ["usual", "usual"]);
    assert_eq!(keys(&both), ["distinct", "distinct", "usual"]);
    assert_eq!(keys(&step(&both, &[b, alone])), ["usual", "usual"]);
}

#[test]
fn an_ingester_learns_which_of_its_earlier_targets_were_removed_although_it_owns_nothing() {
    let (both, one) = ([("a", "a:1"), ("b", "b:1")], [("a", "a:1")]);
    let first = SentAssignments::new(NodeId(1)).delta(&targets(true, &both), &map(1));
    let mut sent = SentAssignments::new(NodeId(2));
    sent.inherit(
        "j",
        first
            .unwrap()
            .upserts
            .iter()
            .map(|(key, _)| (*key, FAILING)),
    );
    check(
        &mut sent,
        &targets(false, &one),
        &map(1),
        expect!["nothing"],
    );
    check(
        &mut sent,
        &targets(true, &one),
        &map(1),
        expect!["full true, upserts [], removes [Removed]"],
    );
    check(&mut sent, &targets(true, &one), &map(1), expect!["nothing"]);
}

#[test]
fn a_new_stream_names_the_targets_that_were_removed_since_the_last_one() {
    let at = |seconds: i64| Timestamp::from_millis(seconds * 1000);
    let removes = |targets: &Targets, since| {
        let mut sent = SentAssignments::new(NodeId(1));
        sent.resume_at(Some(at(since)));
        sent.delta(targets, &map(1)).unwrap().removes
    };
    let (with, without) = (
        resolved(&[("j", true, &[("a", "a:1")])]),
        resolved(&[("j", true, &[])]),
    );
    let key = with.jobs[0].1.active[0].key();
    let gone = Targets::default()
        .updated(with.clone(), at(0))
        .updated(without.clone(), at(5));
    assert_eq!(removes(&gone, 0), [(key, Reason::Removed)]);
    assert_eq!(removes(&gone, 6), []);
    assert_eq!(removes(&gone.updated(with, at(10)), 0), []);
    assert_eq!(removes(&gone.updated(without, at(3605)), 0), []);
}

#[test]
fn a_former_replica_is_told_once_that_a_moved_target_was_removed() {
    let of = |instances| resolved(&[("j", true, instances)]);
    let with = Targets::default().updated(of(&[("t0", "t0")]), Timestamp::from_millis(1));
    let without = with.updated(of(&[]), Timestamp::from_millis(2));
    let mut sent = SentAssignments::new(NodeId(1));
    let mut reasons = |targets, replicas| {
        let removes = sent.delta(targets, replicas).unwrap_or_default().removes;
        Vec::from_iter(removes.into_iter().map(|(_, reason)| reason))
    };
    let (one, two) = (map(1), map(2));
    assert_eq!(reasons(&with, &one), []);
    assert_eq!(reasons(&with, &two), [Reason::Moved]);
    assert_eq!(reasons(&without, &two), [Reason::Removed]);
    assert_eq!(reasons(&without, &two), []);
}

#[test]
fn a_new_leader_keeps_only_the_targets_that_a_failing_provider_may_have() {
    let mut sent = SentAssignments::new(NodeId(1));
    sent.inherit(
        "j",
        [0, 1, FAILING].map(|section| (GroupKey(section.into()), section)),
    );
    let delta = sent.delta(&targets(false, &[]), &map(1)).unwrap();
    assert_eq!(delta.removes, [(GroupKey(1), Reason::Removed)]);
}
