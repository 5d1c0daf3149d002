//! Which labels are named.
use why::Reference;

use crate::world::{World, labels, question};

const RATIO: &str = "sum(bad) / sum(total)";

/// `after` gets the pod and its value before, which is 90 for `/cart` and 10 for `/pay`.
fn gauges(after: fn(usize, u32) -> u32) -> World {
    World::service(|world, pod, labels| {
        let before = if labels.contains("/cart") { 90 } else { 10 };
        world.step("bad", labels, before, after(pod, before));
        world.step("total", labels, 1000, 1000);
    })
}

#[test]
fn the_coarsest_label_is_named_without_its_busiest_route() {
    let world = gauges(|pod, value| if pod < 2 { 3 * value } else { value });
    assert_eq!(world.ask("sum(bad)"), "{zone=a} Changed 100% 200 to 600");
    assert_eq!(world.ask(RATIO), "{zone=a} Changed 100% 0.05 to 0.15");
    let ranks = world
        .answer(&question(RATIO))
        .labels
        .into_iter()
        .map(|label| format!("{} {:.1}", label.name, label.share));
    assert_eq!(
        Vec::from_iter(ranks),
        ["zone 1.0", "instance 1.0", "route 0.0"]
    );
}

#[test]
fn a_cause_may_have_two_labels_and_a_change_two_causes() {
    let world = gauges(|pod, value| if pod < 2 && value == 10 { 0 } else { value });
    assert_eq!(
        world.ask("sum(bad)"),
        "{route=/pay, zone=a} Changed 100% 20 to 0"
    );
    let world = gauges(|pod, value| value + [30, 30, 20, 20, 0, 0][pod]);
    assert_eq!(
        world.ask("sum(bad)"),
        "{zone=a} Changed 60% 200 to 320; {zone=b} Changed 40% 200 to 280"
    );
}

#[test]
fn a_change_of_all_series_by_one_amount_or_factor_has_no_cause() {
    for expr in ["sum(bad)", RATIO] {
        assert_eq!(gauges(|_, value| value + 50).ask(expr), "Unexplained");
        assert_eq!(gauges(|_, value| value * 5).ask(expr), "Unexplained");
        assert_eq!(gauges(|_, value| value).ask(expr), "Unchanged");
    }
}

#[test]
fn a_shift_of_traffic_at_equal_rates_is_a_mix() {
    let world = World::service(|world, _, labels| {
        let [bad, total] = if labels.contains("/pay") {
            [[50, 90], [500, 900]]
        } else {
            [[5, 1], [500, 100]]
        };
        world.step("bad", labels, bad[0], bad[1]);
        world.step("total", labels, total[0], total[1]);
    });
    assert_eq!(world.ask(RATIO), "{route=/pay} Mix 100% 0.5 to 0.9");
}

/// Replaces every `nth` pod. `after` gets whether the pod is new, and whether the route is `/pay`.
fn rollout(nth: usize, after: fn(bool, bool) -> u32) -> World {
    World::service(|world, pod, labels| {
        let is_new = pod % nth == 0;
        for (name, before, after) in [
            ("bad", 10, after(is_new, labels.contains("/pay"))),
            ("total", 100, 100),
        ] {
            let old = format!("{labels},version='1'");
            if is_new {
                world.step(name, &old, before, "_");
                world.step(
                    name,
                    &format!("{labels},version='2'").replace("instance='", "instance='new"),
                    "_",
                    after,
                );
            } else {
                world.step(name, &old, before, after);
            }
        }
    })
}

#[test]
fn a_rollout_is_named_only_if_the_new_pods_differ() {
    let worse = |is_new, _| if is_new { 13 } else { 10 };
    assert_eq!(
        rollout(3, worse).ask("sum(bad)"),
        "{version=2} Appeared 100% - to 52"
    );
    assert_eq!(
        rollout(1, worse).ask("sum(bad)"),
        "{version=2} Appeared 100% - to 156"
    );
    for nth in [1, 2, 3] {
        assert_eq!(
            rollout(nth, worse).ask(RATIO),
            "{version=2} Appeared 100% - to 0.13"
        );
        assert_eq!(
            rollout(nth, |_, is_pay| if is_pay { 20 } else { 10 }).ask("sum(bad)"),
            "{route=/pay} Changed 100% 60 to 120"
        );
        assert_eq!(rollout(nth, |_, _| 10).ask(RATIO), "Unchanged");
    }
    assert_eq!(
        rollout(2, |is_new, is_pay| if is_new && is_pay { 20 } else { 10 }).ask(RATIO),
        "{route=/pay, version=2} Appeared 100% - to 0.2"
    );
    for expr in ["sum(bad)", RATIO] {
        assert_eq!(rollout(2, |_, _| 20).ask(expr), "Unexplained");
    }
}

#[test]
fn series_that_vanish_or_multiply_are_named() {
    let world = World::service(|world, pod, labels| {
        world.step("m", labels, 5, if pod < 2 { "_" } else { "5" })
    });
    assert_eq!(world.ask("sum(m)"), "{zone=a} Vanished 100% 20 to -");
    let world = gauges(|_, value| value);
    world.step("bad", "job='web',instance='w',route='/'", 1, 1);
    (0..50).for_each(|id| {
        world.step(
            "bad",
            &format!("job='web',instance='w',route='/{id}'"),
            "_",
            1,
        )
    });
    assert_eq!(world.ask("count(bad)"), "{job=web} Changed 100% 1 to 51");
    let ranks = world.answer(&question("count(bad)")).labels;
    assert_eq!(
        ranks
            .iter()
            .find(|label| label.name == "route")
            .unwrap()
            .n_new_values,
        50
    );
}

#[test]
fn a_short_spike_is_found_in_a_wide_mark_and_after_an_earlier_one() {
    let world = World::service(|world, pod, labels| {
        let values = ["1x74 9 1x4", "1x30 50x3 1x45", "1x80"][pod / 2];
        world.load_from(0, &format!("m{{{labels}}} {values}"));
    });
    assert_eq!(world.ask("sum(m)"), "{zone=a} Changed 100% 4 to 36");
}

#[test]
fn a_label_of_an_info_metric_is_named_in_place_of_its_targets() {
    let upgraded = |world: World, nth| {
        for pod in 0..6 {
            let target = format!("job='api',instance='{pod}'");
            let [old, new] = if pod % nth == 0 {
                ["_", "1"]
            } else {
                ["1", "_"]
            };
            world.step("go_info", &format!("{target},version='go1'"), 1, 1);
            world.step(
                "shop_build_info",
                &format!("{target},version='1',revision='a'"),
                1,
                old,
            );
            world.step(
                "shop_build_info",
                &format!("{target},version='2',revision='b'"),
                "_",
                new,
            );
        }
        world.ask("sum(bad)")
    };
    assert_eq!(
        upgraded(
            gauges(|pod, value| if pod % 2 == 0 { 2 * value } else { value }),
            2
        ),
        "{version=2} Changed 100% 300 to 600"
    );
    assert_eq!(
        upgraded(gauges(|_, value| 2 * value), 1),
        "{version=2} Changed 100% 600 to 1200"
    );
}

#[test]
fn the_node_of_a_pod_comes_from_kube_state_metrics() {
    let world = World::new();
    for pod in 0..9 {
        let own = format!("namespace='shop',pod='p{pod}'");
        world.step("m", &own, 1, if pod % 3 == 1 { 4 } else { 1 });
        for replica in 0..2 {
            world.step(
                "kube_pod_info",
                &format!(
                    "{own},job='ksm',instance='{replica}',host_ip='{0}',node='n{0}'",
                    pod % 3
                ),
                1,
                1,
            );
        }
    }
    assert_eq!(world.ask("avg(m)"), "{node=n1} Changed 100% 1 to 4");
}

#[test]
fn one_result_is_explained_if_all_together_are_unchanged() {
    let world = gauges(|pod, value| value + [8, 4, 3, 3, 3, 3][pod] - 4);
    assert_eq!(world.ask("sum(bad)"), "Unchanged");
    assert_eq!(
        world.ask("sum by (zone) (bad)"),
        "{instance=0} Changed 100% 100 to 108"
    );
    assert_eq!(
        world.answer(&question("sum by (zone) (bad)")).scope,
        labels("zone='a'")
    );
}

#[test]
fn related_metrics_differ_from_their_past_and_from_other_targets_or_yesterday() {
    let related = |world: World| {
        for pod in 0..6 {
            let target = format!("job='api',instance='{pod}'");
            let factor = if pod < 2 { 10 } else { 1 };
            world.counter("retries_total", &target, 1, factor);
            world.counter("wait_seconds_sum", &target, 4, 3 + factor);
            world.counter("wait_seconds_count", &target, 2, 2);
            world.step("always_larger", &target, factor, factor);
            world.step("daily", &target, 1, 5);
            world.step("everywhere", &target, 1, 7);
            world.load_from(-1440, &format!("daily{{{target}}} 5x90"));
            world.load_from(-1440, &format!("everywhere{{{target}}} 1x90"));
        }
        let all = world
            .answer(&why::Question {
                marked: model::TimeRange::between(
                    crate::world::minute(72),
                    crate::world::minute(80),
                ),
                ..question("sum(bad)")
            })
            .related;
        Vec::from_iter(all.into_iter().map(|one| {
            (
                format!("{} {:.1} {:.1}", one.metric, one.value, one.usual),
                one.reference,
            )
        }))
    };
    let expected = ["retries_total 10.0 1.0", "wait_seconds 6.5 2.0"]
        .map(|text| (text.to_owned(), Reference::OtherTargets));
    assert_eq!(
        related(gauges(|pod, value| if pod < 2 { 3 * value } else { value })),
        expected
    );
    let everywhere = related(gauges(|_, value| 3 * value));
    assert_eq!(
        everywhere[0],
        ("everywhere 7.0 1.0".to_owned(), Reference::Yesterday)
    );
    assert_eq!(everywhere.len(), 3, "{everywhere:?}");
}

#[test]
fn a_small_cause_keeps_its_second_label_when_retries_multiply_its_traffic() {
    let world = World::new();
    for (route, version) in (0..200).map(|number| (number / 4, number % 4)) {
        let labels = format!("route='{route}',version='{version}'");
        let n_retries = if (route, version) == (7, 1) { 900 } else { 0 };
        world.step("bad", &labels, 1, 1 + n_retries);
        world.step("total", &labels, 100, 100 + n_retries);
    }
    assert_eq!(
        world.ask(RATIO),
        "{route=7, version=1} Changed 100% 0.01 to 0.901"
    );
}

#[test]
fn the_absence_of_a_label_is_named_unless_a_value_says_the_same() {
    for (failing, expected) in [([0, 2], "{track=}"), ([0, 1], "{zone=a}")] {
        let world = World::service(|world, pod, labels| match failing.contains(&pod) {
            true => world.step("m", labels, 1, 5),
            false => world.step("m", &format!("{labels},track='stable'"), 1, 1),
        });
        assert_eq!(
            world.ask("sum(m)"),
            format!("{expected} Changed 100% 4 to 20")
        );
    }
}

#[test]
fn a_total_outage_is_a_change() {
    let world =
        World::service(|world, _, labels| world.load_from(0, &format!("m{{{labels}}} 1x72 _")));
    let answer = why::explain(&world, &[], &question("sum(m) or vector(0)")).unwrap();
    assert_eq!(
        (answer.verdict, answer.before, answer.after),
        (why::Verdict::Unexplained, Some(12.0), Some(0.0))
    );
    assert!(world.ask("avg(m)").contains("has stopped returning values"));
}

#[test]
fn a_change_that_began_in_the_baseline_is_not_its_noise() {
    let world = World::service(|world, pod, labels| {
        world.load_from(0, &format!("up{{{labels}}} 1x45 {}x34", u8::from(pod >= 2)))
    });
    assert_eq!(world.ask("sum(up)"), "{zone=a} Changed 100% 4 to 0");
}
