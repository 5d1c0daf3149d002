//! Situations in which a true series suggests a false sentence. The alerts become active in minute 70, unless a test fires them itself.
use model::Labels;

use crate::{
    facts::{MISMATCH, cluster, describe, facts, fire, short},
    world::{World, minute},
};

const SEARCH: &str = "namespace='shop',deployment='search'";
const POD: &str = "namespace='shop',pod='search-1'";

/// Adds an alert that fires from the minute `start` until `end`.
fn fire_until(world: &mut World, expr: &str, own: &str, (start, end): (i64, i64)) {
    let n = end - start;
    world.rule("A", expr, "");
    let state = format!("{{alertname='A',{own}}} {}x{n} _", start * 60);
    world.load_from(start, &format!("ALERTS_FOR_STATE{state}"));
    let firing = format!("ALERTS{{alertname='A',alertstate='firing',{own}}} 1x{n} _");
    world.load_from(start, &firing);
}

/// Returns a cluster whose deployment lacks a replica.
fn lacking() -> World {
    let world = cluster();
    world.step("kube_deployment_spec_replicas", SEARCH, 2, 2);
    world.step("kube_deployment_status_replicas_available", SEARCH, 2, 1);
    world
}

#[test]
fn the_cause_stays_after_the_recovery() {
    let mut world = cluster();
    let ready = "kube_node_status_condition{node='n1',condition='Ready',status='true'}";
    world.load_from(0, &format!("{ready} 1x49 0x9 1x20"));
    let expr = "max by (node) (min_over_time(kube_node_status_condition[5m])) == 0";
    fire_until(&mut world, expr, "node='n1'", (50, 70));
    assert_eq!(
        short(&describe(&world, "A", 80).headline.to_string()),
        "As of 00:52: The node n1 has not been ready since 00:50."
    );
}

#[test]
fn the_search_leaves_out_the_recovery_also_while_the_alert_keeps_firing() {
    let marked_until = |values: &str, end: i64| {
        let mut world = World::new();
        world.load_from(0, &format!("queue{{name='q'}} 10x39 {values}"));
        fire_until(&mut world, "queue > 100", "name='q'", (40, end));
        let choice = why::AlertChoice {
            name: "A".to_owned(),
            labels: Labels::empty(),
            id: None,
            at: minute(80),
        };
        let alert = choice.find(&world, &world.rules).unwrap();
        alert.question(minute(80), None).marked.end()
    };
    assert_eq!(marked_until("400x20 10x20", 70), minute(55));
    assert_eq!(marked_until("400x20 10x20", 90), minute(55));
    assert_eq!(marked_until("400x3 10x37", 70), minute(42));
    assert_eq!(marked_until("400x41", 90), minute(80));
}

#[test]
fn the_values_are_those_at_which_the_condition_was_false_and_true() {
    // An earlier peak is half an hour before the alert, which keeps firing after its own peak of one minute.
    let mut world = World::new();
    world.load_from(0, "queue{name='q'} 10x19 400x9 10x24 180 20x24");
    fire_until(&mut world, "queue > 100", "name='q'", (55, 70));
    assert_eq!(
        short(&describe(&world, "A", 80).headline.to_string()),
        "As of 00:55: The value of the alert went from 10 to 180."
    );
}

#[test]
fn a_workload_is_compared_only_with_itself() {
    let world = cluster();
    let (own, other) = (
        format!("{POD},container='app'"),
        "namespace='shop',pod='mail-1',container='app'",
    );
    world.step(
        "kube_pod_container_info",
        &format!("{other},image='mail'"),
        1,
        1,
    );
    world.step(
        "kube_pod_container_info",
        &format!("{own},image='search'"),
        "_",
        1,
    );
    let limits = "kube_pod_container_resource_limits";
    world.step(limits, &format!("{other},resource='memory'"), 900, 900);
    world.step(limits, &format!("{own},resource='memory'"), "_", 100);
    world.step("kube_pod_container_status_restarts_total", &own, 0, 1);
    world.step("errors", POD, 0, 1);
    assert_eq!(
        short(&facts(world, "errors > 0", POD).headline.to_string()),
        "The container app of search-1 has restarted once since 01:10."
    );
}

#[test]
fn a_sidecar_has_its_new_image_and_an_old_crash_loop_no_beginning() {
    let (world, own) = (cluster(), format!("{POD},container='proxy'"));
    let info = "kube_pod_init_container_info";
    world.step(info, &format!("{own},image='v1'"), 1, "_");
    world.step(info, &format!("{own},image='v2'"), "_", 1);
    let restarts = format!("kube_pod_init_container_status_restarts_total{{{own}}} 0+1x80");
    world.load_from(0, &restarts);
    world.step("errors", POD, 0, 1);
    assert_eq!(
        short(&facts(world, "errors > 0", POD).headline.to_string()),
        "The container proxy of search-1 has been restarting at least since 00:12. The image of proxy changed to v2 at 01:10."
    );
}

#[test]
fn times_do_not_come_from_the_first_scrape_of_kube_state_metrics() {
    let mut world = World::new();
    let set = "namespace='shop',replicaset='search-7d9'";
    for series in [
        format!("kube_pod_info{{{POD}}} 1x15"),
        format!("kube_replicaset_created{{{set}}} 1800x15"),
        format!("kube_replicaset_owner{{{set},owner_kind='Deployment',owner_name='search'}} 1x15"),
        format!("kube_deployment_spec_replicas{{{SEARCH}}} 2x15"),
        format!("kube_deployment_status_replicas_available{{{SEARCH}}} 1x15"),
    ] {
        world.load_from(65, &series);
    }
    fire(&mut world, "A", MISMATCH, SEARCH, 70);
    assert_eq!(
        short(&describe(&world, "A", 80).headline.to_string()),
        "The workload has lacked replicas at least since 01:05, and now lacks 1. A rollout to search-7d9 began at 00:30."
    );
}

#[test]
fn a_second_cause_goes_before_a_rollout_and_an_old_eviction_is_none() {
    let world = lacking();
    let set = "namespace='shop',replicaset='search-7d9'";
    world.step("kube_replicaset_created", set, "_", 4200);
    world.step(
        "kube_pod_status_phase",
        &format!("{POD},phase='Failed'"),
        1,
        1,
    );
    world.step(
        "kube_pod_status_reason",
        &format!("{POD},reason='Evicted'"),
        1,
        1,
    );
    world.step(
        "kube_pod_status_unschedulable",
        "namespace='shop',pod='search-2'",
        "_",
        1,
    );
    let quota = "namespace='shop',resourcequota='q',resource='cpu'";
    world.step("kube_resourcequota", &format!("{quota},type='used'"), 1, 4);
    world.step("kube_resourcequota", &format!("{quota},type='hard'"), 4, 4);
    assert_eq!(
        short(&facts(world, MISMATCH, SEARCH).headline.to_string()),
        "No node has accepted the pod search-2 since 01:10. The namespace uses 100% of the cpu in its quota q."
    );
}

#[test]
fn a_pod_on_a_lost_node_is_not_said_to_run() {
    for is_node_ready in [true, false] {
        let world = cluster();
        let node = "node='n1',condition='Ready',status='true'";
        world.step(
            "kube_node_status_condition",
            node,
            1,
            u8::from(is_node_ready),
        );
        world.step(
            "kube_pod_container_status_running",
            &format!("{POD},container='app'"),
            1,
            1,
        );
        world.step(
            "kube_pod_status_ready",
            &format!("{POD},condition='true'"),
            1,
            0,
        );
        let known = facts(world, "kube_pod_status_ready == 0", POD).known;
        let runs = known
            .iter()
            .any(|fact| fact.text.to_string().contains("has been running"));
        assert_eq!(runs, is_node_ready);
    }
}

#[test]
fn failing_liveness_probes_explain_a_restart() {
    let (world, own) = (cluster(), format!("{POD},container='app'"));
    world.step("kube_pod_container_status_restarts_total", &own, 0, 1);
    let failed = format!("{own},probe_type='Liveness',result='failed'");
    world.counter("prober_probe_total", &failed, 0, 1);
    world.step("errors", POD, 0, 1);
    let headline = short(&facts(world, "errors > 0", POD).headline.to_string());
    assert!(
        headline.ends_with("Liveness probes of search-1 have been failing since 01:10."),
        "{headline}"
    );
}

#[test]
fn a_node_is_blamed_for_no_healthy_condition_image_or_daemon() {
    let (world, machine) = (cluster(), "instance='10.0.0.1:9100'");
    for (condition, status) in [
        ("EtcdIsVoter", true),
        ("KernelReady", true),
        ("StorageReady", false),
    ] {
        let own = format!("node='n1',condition='{condition}',status='{status}'");
        world.step("kube_node_status_condition", &own, 0, 1);
    }
    let root = format!("{machine},mountpoint='/'");
    world.step("node_filesystem_avail_bytes", &root, 0, 0);
    world.step("node_filesystem_size_bytes", &root, 9, 9);
    world.step("node_filesystem_readonly", &root, 1, 1);
    let daemon = "namespace='system',pod='proxy'";
    world.step(
        "kube_pod_info",
        &format!("{daemon},node='n1',host_network='true'"),
        1,
        1,
    );
    for pod in [daemon, POD] {
        world.counter("container_network_transmit_packets_total", pod, 0, 5000);
    }
    world.step("node_network_and_filesystem_trouble", machine, 0, 1);

    let facts = facts(world, "node_network_and_filesystem_trouble > 0", machine);
    assert_eq!(
        Vec::from_iter(facts.known.iter().map(|fact| short(&fact.text))),
        [
            "The pod shop/search-1 sends 5k packets a second more than before.",
            "StorageReady of the node n1 has been false since 01:10."
        ]
    );
}

#[test]
fn a_rule_may_remove_a_label_of_its_result() {
    let mut world = cluster();
    world.step(
        "kube_pod_status_phase",
        &format!("{POD},phase='Pending'"),
        0,
        1,
    );
    fire(&mut world, "A", "kube_pod_status_phase == 1", POD, 70);
    world.rules[0].annotations = Labels::from_pairs([("summary", "it is {{$labels.phase}}")]);

    let facts = describe(&world, "A", 80);
    assert_eq!(facts.warnings, [""; 0]);
    assert_eq!(facts.annotations.value("summary"), "it is Pending");
}

#[test]
fn a_change_of_a_pod_has_the_time_and_the_extent_of_its_workload() {
    let headline = |pod: &str, minutes: [i64; 2], metric: &str, [old, new]: [(&str, i32); 2]| {
        let world = cluster();
        for (n, minute) in [1, 2].into_iter().zip(minutes) {
            let own = format!("namespace='shop',pod='search-{n}',container='app'");
            let end = if old.0 == new.0 { "" } else { " _" };
            let before = format!("{metric}{{{own},{}}} {}x{}{end}", old.0, old.1, minute - 1);
            world.load_from(0, &before);
            world.load_from(minute, &format!("{metric}{{{own},{}}} {}x20", new.0, new.1));
        }
        let own = format!("namespace='shop',pod='{pod}'");
        world.step("errors", &own, 0, 1);
        let known = facts(world, "errors > 0", &own).known;
        let change = known.iter().find(|fact| fact.text.contains(" of app "));
        change.map(|fact| short(&fact.text)).unwrap_or_default()
    };
    let image = |pod, minutes| {
        let images = [("image='v1'", 1), ("image='v2'", 1)];
        headline(pod, minutes, "kube_pod_container_info", images)
    };

    assert_eq!(
        image("search-2", [60, 65]),
        "The image of app changed to v2 at 01:00."
    );
    assert_eq!(
        image("search-1", [60, 100]),
        "The image of app changed to v2 at 01:00, so far in 50% of the pods."
    );
    assert_eq!(image("search-2", [60, 100]), "");

    let limits = [("resource='cpu'", 4), ("resource='cpu'", 2)];
    let limit = |pod, minutes| headline(pod, minutes, "kube_pod_container_resource_limits", limits);
    assert_eq!(
        limit("search-2", [60, 65]),
        "The cpu limit of app was lowered to 2 at 01:00."
    );
    assert_eq!(limit("search-2", [60, 100]), "");
}

#[test]
fn a_running_container_is_not_waiting_because_its_reason_lacks_an_end() {
    let (world, own) = (cluster(), format!("{POD},container='app'"));
    for reason in ["ContainerCreating", "ErrImagePull"] {
        let waiting =
            format!("kube_pod_container_status_waiting_reason{{{own},reason='{reason}'}} 1");
        world.load_from(69, &waiting);
    }
    world.step("kube_pod_container_status_running", &own, 0, 1);
    world.step("errors", POD, 0, 1);
    let known = facts(world, "errors > 0", POD).known;
    assert!(
        known.iter().all(|fact| !fact.text.contains("waiting")),
        "{known:?}"
    );
}

#[test]
fn a_container_that_has_ended_uses_no_memory() {
    let uses_memory = |n_bytes: i32, is_running: i32| {
        let (world, own) = (cluster(), format!("{POD},container='app'"));
        let limit = format!("{own},resource='memory'");
        world.step("kube_pod_container_resource_limits", &limit, 100, 100);
        world.step("container_memory_working_set_bytes", &own, 10, n_bytes);
        world.step("kube_pod_container_status_running", &own, 1, is_running);
        world.step("errors", POD, 0, 1);
        let known = facts(world, "errors > 0", POD).known;
        known.iter().any(|fact| fact.text.contains("memory limit"))
    };
    assert!(uses_memory(99, 1) && uses_memory(50, 1));
    assert!(!uses_memory(99, 0) && !uses_memory(50, 0));
}
