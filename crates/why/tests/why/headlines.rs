//! What heads the answer about an alert, beside healthy decoys. The alerts become active in minute 70.
use model::Labels;
use why::Server;

use crate::{
    facts::{cluster, facts, short},
    world::{World, question},
};

const POD: &str = "namespace='shop',pod='search-1'";

fn headline(world: World, metric: &str, own: &str) -> String {
    world.step(metric, own, 0, 1);
    short(
        &facts(world, &format!("{metric} > 0"), own)
            .headline
            .to_string(),
    )
}

/// Returns the headline of an alert on `expr` after the search.
fn searched(build: impl Fn() -> World, expr: &str) -> String {
    let (world, question) = (build(), question(expr));
    let mut headline = facts(build(), &format!("{expr} > 0"), "job='api'").headline;
    let server = Server {
        history: &world,
        rules: &[],
        external_labels: &Labels::empty(),
        scrape_errors: &|| Ok(Vec::new()),
    };
    let search = world.answer(&question);
    headline.lead_with(server, &question, &search).unwrap();
    short(&headline.to_string())
}

#[test]
fn a_recent_change_goes_before_a_release_that_ran_well() {
    let world = cluster();
    let info = format!("kube_pod_container_info{{{POD},container='app',image=");
    world.load_from(0, &format!("{info}'app:1'}} 1x29 stale"));
    world.load_from(30, &format!("{info}'app:2'}} 1x50"));
    let version = "kube_configmap_metadata_resource_version{namespace='shop',configmap=";
    world.load_from(0, &format!("{version}'policy'}} 1x68 2x11"));
    world.load_from(0, &format!("{version}'leader'}} 1+1x80"));
    let text = headline(world, "errors", POD);
    let change = ". In the same namespace, the ConfigMap policy was changed at 01:09.";
    assert!(text.ends_with(change), "{text}");
}

#[test]
fn the_node_of_a_ready_pod_is_not_blamed_beside_a_dead_one() {
    let world = cluster();
    let node = "kube_node_status_condition{status='true',node=";
    world.load_from(0, &format!("{node}'n1',condition='Ready'}} 1x68 0x11"));
    world.load_from(
        0,
        &format!("{node}'n2',condition='DiskPressure'}} 0x68 1x11"),
    );
    let ready = format!("kube_pod_status_ready{{{POD},condition='true'}} 1x68 0x11");
    world.load_from(0, &ready);
    let search = "namespace='shop',deployment='search'";
    assert_eq!(
        headline(world, "kube_deployment_status_replicas_unavailable", search),
        "The node n1 has not been ready since 01:09."
    );
}

#[test]
fn a_young_container_uses_what_it_uses() {
    let world = cluster();
    let limit = format!("{POD},container='app',resource='cpu'");
    world.step("kube_pod_container_resource_limits", &limit, 1, 1);
    let usage = format!("container_cpu_usage_seconds_total{{{POD},container='app'}} 0+54x2");
    world.load_from(78, &usage);
    world.step("errors", POD, 0, 1);
    let known = facts(world, "errors > 0", POD).known;
    let text = "The container app uses 90% of its CPU limit.";
    assert!(known.iter().any(|fact| fact.text == text), "{known:?}");
}

#[test]
fn an_expired_certificate_explains_a_failed_probe() {
    let (world, target) = (World::new(), "job='probes',instance='a.example'");
    let expiry = format!("probe_ssl_earliest_cert_expiry{{{target}}} 4140x68 stale");
    world.load_from(0, &expiry);
    assert_eq!(
        headline(world, "probe_failed_due_to_regex", target),
        "The last certificate that a.example has shown expired at 01:09."
    );
}

#[test]
fn labels_go_before_the_value() {
    let in_one_zone = || {
        World::service(|world, pod, labels| {
            world.step("bad", labels, 10, if pod < 2 { 90 } else { 10 });
        })
    };
    let text = searched(in_one_zone, "sum by (job) (bad)");
    let start = r#"The series with zone="a" explain the change. The "#;
    assert!(text.starts_with(start), "{text}");

    let by_a_dependency = || {
        World::service(|world, _, labels| {
            world.step("bad", labels, 10, 90);
            for (name, after) in [("db", 500), ("cache", 5)] {
                world.step("waiting", &format!("{labels},peer='{name}'"), 5, after);
            }
        })
    };
    let text = searched(by_a_dependency, "sum by (job) (bad)");
    let start = r#"On the targets of the alert together, waiting rose from 60 to a mean of about 6k for peer="db"."#;
    assert!(text.starts_with(start), "{text}");
}

#[test]
fn a_pod_with_many_sockets_explains_a_full_table_of_connections() {
    let world = cluster();
    world.step("container_sockets", POD, 40, 240_040);
    assert_eq!(
        headline(
            world,
            "node_nf_conntrack_entries",
            "instance='10.0.0.1:9100'"
        ),
        "The number of sockets of the pod shop/search-1 has grown by 240k."
    );
}

#[test]
fn a_dependency_that_fails_is_named_although_it_gets_as_many_calls() {
    let world = || {
        World::service(|world, _, labels| {
            world.step("bad", labels, 10, 90);
            for (peer, n_failing) in [("auth", 10), ("cache", 0)] {
                let own = |result: &str| format!("{labels},peer='{peer}',result='{result}'");
                world.counter("calls_total", &own("ok"), 10, 10 - n_failing);
                world.counter("calls_total", &own("error"), 0, n_failing);
            }
        })
    };
    let text = searched(world, "sum by (job) (bad)");
    let start = r#"On the targets of the alert together, the share of result="error" in calls_total rose from 0 to a mean of about 0.9"#;
    assert!(text.starts_with(start), "{text}");
    assert!(text.contains(r#" for peer="auth"."#), "{text}");
}

#[test]
fn a_metric_without_labels_is_named_and_a_constant_of_a_new_target_is_not() {
    let world = || {
        let world = World::service(|world, pod, labels| {
            world.step("bad", labels, 10, 90);
            world.step("idle", labels, 8, 0);
            world.step("shard", labels, pod, pod);
        });
        let new = "job='api',instance='new'";
        world.load_from(72, &format!("bad{{{new}}} 90x8"));
        world.load_from(72, &format!("shard{{{new}}} 900x8"));
        world
    };
    let text = searched(world, "avg by (job) (bad)");
    let start = "On average over 6 of the targets of the alert, idle fell from 16 to 0. The ";
    assert!(text.starts_with(start), "{text}");
}

#[test]
fn a_constant_does_not_move_when_some_of_its_targets_stop_reporting() {
    let world = World::service(|world, pod, labels| {
        world.step("bad", labels, 10, 90);
        world.step("idle", labels, 8, 0);
        match pod {
            0 => world.step("max_fds", labels, 100, 100),
            _ => world.step("max_fds", labels, 9000, "_"),
        }
    });
    let related = world.answer(&question("sum(bad)")).related;
    assert_eq!(
        Vec::from_iter(related.iter().map(|one| &*one.metric)),
        ["idle"]
    );
}

#[test]
fn short_runs_of_a_container_are_neither_idle_nor_added_up() {
    let (world, container) = (World::new(), format!("{POD},container='app'"));
    world.step("bad", POD, 10, 90);
    world.step("idle", POD, 8, 0);
    let series = |metric: &str, run: i64| format!("{metric}{{{container},id='{run}'}}");
    let (cpu, memory) = ("container_cpu_usage_seconds_total", "container_memory_rss");
    let one_core = Vec::from_iter((0..69 * 60).step_by(15).map(|at| (at, at as f64)));
    world.write_at(&series(cpu, 0), &one_core);
    world.load_from(0, &format!("{} 500x69", series(memory, 0)));
    // Each further run has a single sample, which queries repeat for five minutes.
    for minute in 70..=80 {
        world.load_from(minute, &format!("{} 6", series(cpu, minute)));
        world.load_from(minute, &format!("{} 500", series(memory, minute)));
    }
    let related = world.answer(&question("sum(bad)")).related;
    assert_eq!(
        Vec::from_iter(related.iter().map(|one| &*one.metric)),
        ["idle"]
    );
}

#[test]
fn the_last_samples_of_a_deleted_pod_are_no_idle_time() {
    let world = World::new();
    world.step("bad", POD, 10, 90);
    world.step("idle", POD, 8, 0);
    let steady = Vec::from_iter((0..=74 * 60).step_by(5).map(|at| (at, at as f64)));
    for metric in ["container_cpu_usage_seconds_total", "calls_total"] {
        world.write_at(&format!("{metric}{{{POD},container='app'}}"), &steady);
    }
    let related = world.answer(&question("sum(bad)")).related;
    assert_eq!(
        Vec::from_iter(related.iter().map(|one| &*one.metric)),
        ["idle"]
    );
}

#[test]
fn a_state_is_as_old_as_its_last_interruption_of_one_scrape() {
    let (world, target) = (World::new(), "job='api',instance='b:80'");
    world.load_from(0, &format!("up{{{target}}} 1x69 0x10"));
    world.write_at(
        &format!("up{{{target}}}"),
        &[(75 * 60 + 15, 1.0), (75 * 60 + 30, 0.0)],
    );
    assert_eq!(
        short(&facts(world, "up == 0", target).headline.to_string()),
        "The target b:80 of api has been down since 01:15."
    );
}

#[test]
fn the_facts_follow_a_label_that_the_rule_removes() {
    let world = cluster();
    let waiting =
        format!("kube_pod_container_status_waiting_reason{{{POD},container='app',reason=");
    world.load_from(70, &format!("{waiting}'ErrImagePull'}} 1x8 stale"));
    world.load_from(79, &format!("{waiting}'ImagePullBackOff'}} 1 1"));
    let facts = facts(world, "kube_pod_container_status_waiting_reason == 1", POD);
    assert_eq!(
        short(&facts.headline.to_string()),
        "The container app of search-1 has been waiting with ImagePullBackOff since 01:19."
    );
}

#[test]
fn a_workload_uses_the_cpu_time_of_all_its_pods_and_of_no_ended_container() {
    let world = cluster();
    let usage = "container_cpu_usage_seconds_total{namespace='shop',container='app',pod=";
    world.load_from(0, &format!("{usage}'search-1',id='old'}} 0+60x79"));
    world.load_from(78, &format!("{usage}'search-1',id='new'}} 0+300x2"));
    world.load_from(0, &format!("{usage}'search-2',id='old'}} 0+60x80"));
    world.write_at(
        &format!("{usage}'search-1',id='old'}}"),
        &[(79 * 60 + 1, 4741.0)],
    );
    world.step("errors", POD, 0, 1);
    let known = facts(world, "errors > 0", POD).known;
    let text = "The workload uses about 3.0 times as much CPU as an hour before the alert.";
    assert!(known.iter().any(|fact| fact.text == text), "{known:?}");
}

#[test]
fn a_version_that_never_answered_is_not_named() {
    let world = World::new();
    world.step("up", "job='api',instance='a',version='1'", 1, 1);
    world.load_from(70, "up{job='api',instance='b',version='2'} 0x10");
    let text = headline(world, "errors", "job='api'");
    assert!(!text.contains("version"), "{text}");
}

#[test]
fn a_cordoned_node_explains_a_pod_without_one() {
    let (world, new) = (cluster(), "namespace='shop',pod='search-3'");
    let owner = "owner_kind='ReplicaSet',owner_name='search-7d9'";
    world.step("kube_pod_owner", &format!("{new},{owner}"), "_", 1);
    world.step("kube_pod_info", new, "_", 1);
    world.step("kube_node_spec_unschedulable", "node='elsewhere'", 0, 1);
    world.load_from(0, "kube_node_spec_unschedulable{node='n2'} 0x59 1x20");
    assert_eq!(
        headline(world, "kube_pod_status_unschedulable", new),
        "No node has accepted the pod search-3 since 01:10. The node n2, which had pods of this workload, has been cordoned since 01:00."
    );
}

#[test]
fn a_quota_that_is_not_full_explains_pods_that_cannot_be_created() {
    let (world, search) = (cluster(), "namespace='shop',deployment='search'");
    let quota = "namespace='shop',resourcequota='q',resource='limits.cpu',type=";
    world.step("kube_resourcequota", &format!("{quota}'hard'"), 10, 10);
    world.step("kube_resourcequota", &format!("{quota}'used'"), 8, 8);
    let failure = format!("{search},condition='ReplicaFailure',status='true'");
    world.step("kube_deployment_status_condition", &failure, 0, 1);
    assert_eq!(
        headline(world, "kube_deployment_status_replicas_unavailable", search),
        "The deployment is unable to create pods, and the namespace uses 80% of the limits.cpu in its quota q."
    );
}

#[test]
fn a_full_table_of_connections_explains_the_errors_of_a_pod() {
    let (world, machine) = (cluster(), "instance='10.0.0.1:9100'");
    world.step("node_nf_conntrack_entries", machine, 10, 100);
    world.step("node_nf_conntrack_entries_limit", machine, 100, 100);
    assert_eq!(
        headline(world, "errors", POD),
        "The connection tracking table of 10.0.0.1:9100 is 100% full."
    );
}

#[test]
fn a_claim_names_the_gauge_that_has_grown_with_it() {
    let (world, claim) = (cluster(), "namespace='shop',persistentvolumeclaim='data'");
    let mount = format!("{claim},pod='search-1'");
    world.step(
        "kube_pod_spec_volumes_persistentvolumeclaims_info",
        &mount,
        1,
        1,
    );
    world.step(
        "kubelet_volume_stats_available_bytes",
        claim,
        2_u64 << 30,
        1 << 30,
    );
    for (slot, after) in [("idle", 1_u64 << 30), ("busy", 9), ("other", 9 << 30)] {
        world.step("slot_lag", &format!("{POD},slot='{slot}'"), 0, after);
    }
    let text = facts(world, "kubelet_volume_stats_available_bytes < 2^31", claim).headline;
    let start = r#"slot_lag{slot="idle"} of search-1 has grown by 1Gi since"#;
    assert!(text.to_string().starts_with(start), "{text}");
}

#[test]
fn an_expired_certificate_and_a_job_without_a_schedule_are_changes_of_their_namespace() {
    let expiry = "certmanager_certificate_expiration_timestamp_seconds";
    let world = cluster();
    for (name, namespace, at) in [
        ("api", "shop", 4140),
        ("later", "shop", 9000),
        ("other", "bank", 4140),
    ] {
        let own = format!("namespace='certs',exported_namespace='{namespace}',name='{name}'");
        world.step(expiry, &own, at, at);
    }
    let text = headline(world, "errors", POD);
    assert!(
        text.ends_with(" the certificate api expired at 01:09."),
        "{text}"
    );

    let world = cluster();
    for (name, at) in [("migrate", 4140), ("cleanup-1", 4150), ("early", 2000)] {
        let own = format!("namespace='shop',job_name='{name}'");
        world.step("kube_job_status_start_time", &own, at, at);
    }
    let scheduled = "namespace='shop',job_name='cleanup-1',owner_kind='CronJob'";
    world.step("kube_job_owner", scheduled, 1, 1);
    let text = headline(world, "errors", POD);
    assert!(
        text.ends_with(" the job migrate started at 01:09."),
        "{text}"
    );
}

#[test]
fn the_total_of_a_pod_is_not_added_to_its_containers() {
    for target in [POD, "job='kubelet',instance='n1'"] {
        let world = World::new();
        world.step("errors", target, 1, 9);
        for own in [target, &format!("{target},container='app'")] {
            world.step("container_memory_working_set_bytes", own, 10, 80);
        }
        let related = world.answer(&question("sum(errors)")).related;
        assert_eq!(Vec::from_iter(related.iter().map(|one| one.value)), [80.0]);
    }
}
