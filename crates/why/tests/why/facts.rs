//! The facts about alerts of a small cluster. The alerts become active in minute 70.
use model::Labels;
use why::{AlertChoice, Facts, Server};

use crate::world::{World, labels, minute};

/// Returns two pods of the deployment `search` on the nodes n1 and n2.
pub(crate) fn cluster() -> World {
    let world = World::new();
    let set =
        "namespace='shop',replicaset='search-7d9',owner_kind='Deployment',owner_name='search'";
    world.step("kube_replicaset_owner", set, 1, 1);
    for n in 1..=2 {
        let pod = format!("namespace='shop',pod='search-{n}'");
        world.step("kube_pod_info", &format!("{pod},node='n{n}'"), 1, 1);
        world.step(
            "kube_pod_owner",
            &format!("{pod},owner_kind='ReplicaSet',owner_name='search-7d9'"),
            1,
            1,
        );
        world.step(
            "kube_node_info",
            &format!("node='n{n}',internal_ip='10.0.0.{n}'"),
            1,
            1,
        );
    }
    world
}

pub(crate) fn fire(world: &mut World, name: &str, expr: &str, own: &str, start: i64) {
    world.rule(name, expr, "");
    let values = format!("{}x{}", start * 60, 80 - start);
    world.load_from(
        start,
        &format!("ALERTS_FOR_STATE{{alertname='{name}',{own}}} {values}"),
    );
}

pub(crate) fn describe(world: &World, name: &str, at: i64) -> Facts {
    let choice = AlertChoice {
        name: name.to_owned(),
        labels: Labels::empty(),
        id: None,
        at: minute(at),
    };
    let server = Server {
        history: world,
        rules: &world.rules,
        external_labels: &labels("cluster='eu'"),
        scrape_errors: &|| {
            Ok(vec![(
                labels("job='api',instance='a:80'"),
                "connection refused".to_owned(),
            )])
        },
    };
    why::describe(server, &choice.find(world, &world.rules).unwrap()).unwrap()
}

pub(crate) fn facts(mut world: World, expr: &str, own: &str) -> Facts {
    fire(&mut world, "A", expr, own, 70);
    let facts = describe(&world, "A", 80);
    assert_eq!(facts.warnings, [""; 0]);
    facts
}

/// Shortens the times in a text to their minute.
pub(crate) fn short(text: &str) -> String {
    text.replace("1970-01-01T", "").replace(":00Z", "")
}

#[test]
fn the_subject_is_what_the_metric_describes_and_not_its_exporter() {
    let exporter = "job='x',instance='10.0.0.1:9100',namespace='ns',pod='exporter-1'";
    for (expr, own, expected) in [
        ("kube_pod_status_ready == 0", "", "Pod ns exporter-1"),
        (
            "kube_deployment_spec_replicas > 0",
            "deployment='d'",
            "Workload ns d",
        ),
        (
            "kube_job_failed > 0",
            "job_name='backup'",
            "Workload ns backup",
        ),
        ("kube_node_status_condition == 0", "node='n1'", "Node  n1"),
        ("kube_resourcequota > 1", "", ""),
        ("node_load1 > 9", "", "Node  10.0.0.1:9100"),
        ("instance:node_load1:ratio > 9", "node='n1'", "Node  n1"),
        (
            "kubelet_volume_stats_inodes < 1",
            "persistentvolumeclaim='c',node='n1'",
            "Volume ns c",
        ),
        ("up == 0", "", "Target ns exporter-1"),
        (
            "errors > 0",
            "deployment='d',node='n1'",
            "Pod ns exporter-1",
        ),
        ("sum(errors{job='api'}) > 0", "-", "Job  api"),
        ("absent(up{job='api'})", "-", "Job  api"),
        (
            "kube_pod_status_ready == 0",
            "exported_namespace='shop',exported_pod='p'",
            "Pod shop p",
        ),
        ("vector(1)", "-", ""),
    ] {
        let own = match own {
            "-" => Labels::empty(),
            own => labels(own).with_defaults(&labels(exporter)),
        };
        let (mut subjects, _) = why::subjects(&cluster(), &[(expr, own)]).unwrap();
        let text = |one: why::Subject| {
            format!(
                "{:?} {} {}",
                one.kind,
                one.namespace.unwrap_or_default(),
                one.name
            )
        };
        assert_eq!(
            subjects.remove(0).map(text).unwrap_or_default(),
            expected,
            "{expr}"
        );
    }

    let pod = labels("namespace='shop',pod='search-2'");
    let (subjects, _) = why::subjects(&cluster(), &[("kube_pod_info", pod)]).unwrap();
    assert_eq!(
        subjects[0].as_ref().unwrap().workload.as_deref(),
        Some("search")
    );
}

pub(crate) fn crashing() -> World {
    let world = cluster();
    for n in 1..=2 {
        let container = format!("namespace='shop',pod='search-{n}',container='app'");
        world.load_from(
            0,
            &format!("kube_pod_container_info{{{container},image='v1'}} 1x59 _"),
        );
        world.load_from(
            60,
            &format!("kube_pod_container_info{{{container},image='v2'}} 1x20"),
        );
        world.load_from(
            0,
            &format!("kube_pod_container_status_restarts_total{{{container}}} 3x64 4x4 5x4 6x5"),
        );
        world.load_from(65, &format!("kube_pod_container_status_last_terminated_reason{{{container},reason='OOMKilled'}} 1x15"));
        world.step(
            "kube_pod_container_status_waiting_reason",
            &format!("{container},reason='CrashLoopBackOff'"),
            "_",
            1,
        );
    }
    world.step(
        "kube_deployment_spec_replicas",
        "namespace='shop',deployment='search'",
        2,
        2,
    );
    world.step(
        "kube_deployment_status_replicas_available",
        "namespace='shop',deployment='search'",
        2,
        0,
    );
    // An old trouble of a node is listed, but is not the news.
    world.step(
        "kube_node_status_condition",
        "node='n1',condition='DiskPressure',status='true'",
        1,
        1,
    );
    world
}

pub(crate) const MISMATCH: &str =
    "kube_deployment_spec_replicas > kube_deployment_status_replicas_available";

#[test]
fn a_crash_loop_has_its_reason_and_the_change_before_it() {
    let killed = "The container app of search-1 was killed for memory (OOMKilled), and has restarted 3 times since 01:05.";
    let image = "The image of app changed to v2 at 01:00.";

    let of_pod = facts(
        crashing(),
        "max by (namespace, pod) (kube_pod_container_status_waiting_reason) == 1",
        "namespace='shop',pod='search-1'",
    );
    assert_eq!(
        short(&of_pod.headline.to_string()),
        format!("{killed} {image}")
    );
    let rest = Vec::from_iter(of_pod.known[2..].iter().map(|fact| short(&fact.text)));
    assert_eq!(
        rest,
        [
            "The container app of search-1 is waiting with CrashLoopBackOff.",
            "The workload has lacked replicas since 01:10, and now lacks 2.",
            "The node n1 has had DiskPressure at least since 00:10.",
            "The pod is on the node n1."
        ]
    );

    let of_workload = facts(crashing(), MISMATCH, "namespace='shop',deployment='search'");
    assert_eq!(
        short(&of_workload.headline.to_string()),
        format!("{killed} One more pod is affected. {image}")
    );
}

#[test]
fn a_pod_gets_no_facts_of_its_namesake_in_another_cluster_or_of_the_pods_that_it_reports() {
    for (own, other) in [
        ("cluster='west'", "cluster='east'"),
        ("site='west'", "site='east'"),
        ("cluster='west'", "exported_pod='reported'"),
    ] {
        let (mut world, pod) = (World::new(), "namespace='shop',pod='web-0'");
        for (site, node) in [(own, "w1"), (other, "e1")] {
            world.step("kube_node_info", &format!("{site},node='{node}'"), 1, 1);
            world.step(
                "kube_pod_info",
                &format!("{site},{pod},node='{node}'"),
                1,
                1,
            );
        }
        world.step(
            "kube_pod_container_status_restarts_total",
            &format!("{other},{pod}"),
            0,
            5,
        );
        world.step("errors", &format!("{own},{pod}"), 0, 1);
        if !other.starts_with("exported") {
            fire(
                &mut world,
                "Other",
                "errors > 0",
                &format!("{other},{pod}"),
                69,
            );
        }

        let facts = facts(world, "errors > 0", &format!("{own},{pod}"));
        let texts = Vec::from_iter(facts.known.iter().map(|fact| &*fact.text));
        assert_eq!(
            (texts, facts.companions.len()),
            (vec!["The pod is on the node w1."], 0),
            "{other}"
        );
    }
}

#[test]
fn a_dead_node_leads_the_alerts_of_its_pods() {
    let mut world = cluster();
    let ready = "kube_node_status_condition{node='n2',condition='Ready',status='true'} 1x70 0x9";
    world.load_from(0, ready);
    world.step(
        "kube_pod_status_ready",
        "namespace='shop',pod='search-2',condition='true'",
        1,
        0,
    );
    fire(
        &mut world,
        "Node",
        "kube_node_status_condition == 0",
        "node='n2'",
        71,
    );
    fire(
        &mut world,
        "Node",
        "kube_node_status_condition == 0",
        "node='other'",
        60,
    );
    fire(
        &mut world,
        "Replicas",
        MISMATCH,
        "namespace='shop',deployment='search'",
        69,
    );
    fire(
        &mut world,
        "Replicas",
        MISMATCH,
        "namespace='bank',deployment='search'",
        68,
    );
    fire(
        &mut world,
        "Load",
        "node_load1 > 9",
        "instance='10.0.0.2:9100'",
        5,
    );

    world.rule("Pending", "kube_pod_status_phase == 1", "");
    world.load_from(
        60,
        "ALERTS_FOR_STATE{alertname='Pending',namespace='shop',pod='search-2'} 3600 _",
    );

    let facts = facts(
        world,
        "max by (namespace, pod) (kube_pod_status_ready) == 0",
        "namespace='shop',pod='search-2'",
    );
    assert_eq!(
        short(&facts.headline.to_string()),
        "The node n2 has not been ready since 01:11."
    );
    let companions = facts
        .companions
        .iter()
        .map(|one| (one.labels.value("alertname"), one.start, one.count));
    assert_eq!(
        Vec::from_iter(companions),
        [("Node", minute(71), 1), ("Replicas", minute(69), 1)]
    );
}

#[test]
fn a_node_names_the_pod_that_grew_only_for_an_alert_about_memory() {
    let headline = |expr: &str| {
        let world = cluster();
        let container = "namespace='shop',pod='search-1',container='app'";
        world.step(
            "container_memory_working_set_bytes",
            container,
            1_u64 << 30,
            7_u64 << 30,
        );
        world.step(
            "node_memory_MemAvailable_bytes",
            "instance='10.0.0.1:9100'",
            8,
            2,
        );
        world.step(
            "node_timex_offset_seconds",
            "instance='10.0.0.1:9100'",
            0,
            2,
        );
        facts(world, expr, "instance='10.0.0.1:9100'")
            .headline
            .to_string()
    };
    assert_eq!(
        headline("node_memory_MemAvailable_bytes < 3"),
        "At its last scrape, the pod shop/search-1 took 6GiB of memory that it did not take an hour before the alert."
    );
    assert_eq!(
        headline("node_timex_offset_seconds > 1"),
        "The value for 10.0.0.1:9100 went from 0 to 2."
    );
}

#[test]
fn a_claim_says_who_mounts_it_and_when_it_is_full() {
    let (world, claim) = (cluster(), "namespace='shop',persistentvolumeclaim='data'");
    world.step(
        "kube_pod_spec_volumes_persistentvolumeclaims_info",
        &format!("{claim},pod='search-1'"),
        1,
        1,
    );
    world.step("kubelet_volume_stats_capacity_bytes", claim, 1000, 1000);
    world.load_from(
        0,
        &format!("kubelet_volume_stats_available_bytes{{{claim}}} 170-1x80"),
    );
    assert_eq!(
        facts(world, "kubelet_volume_stats_available_bytes < 101", claim)
            .headline
            .to_string(),
        "The claim data of search-1 is 91% full. If data grows as in the last hour, it is full in about 1h 30m."
    );
}

#[test]
fn only_an_active_alert_gets_the_present_error_of_its_target() {
    let (mut world, target) = (World::new(), "job='api',instance='a:80'");
    world.load_from(0, &format!("up{{{target}}} 1x9 0x9 1x19 0x1 1x27 0x10"));
    world.rule("A", "up == 0", "");
    world.load_from(
        10,
        &format!("ALERTS_FOR_STATE{{alertname='A',{target}}} 600x9 _x20 2400x1 _x28 4200x10"),
    );
    // The second alert has ended while it was pending.
    world.load_from(
        15,
        &format!("ALERTS{{alertname='A',alertstate='firing',{target}}} 1x4 _x55 1x5"),
    );

    let down = "The target a:80 of api has been down since";
    assert_eq!(
        short(&describe(&world, "A", 80).headline.to_string()),
        format!("As of 01:15: {down} 01:10: connection refused.")
    );
    assert_eq!(
        short(&describe(&world, "A", 12).headline.to_string()),
        format!("As of 00:15: {down} 00:10.")
    );

    let course = |at| {
        let choice = AlertChoice {
            name: "A".to_owned(),
            labels: Labels::empty(),
            id: None,
            at: minute(at),
        };
        let alert = choice.find(&world, &world.rules).unwrap();
        (
            alert.end,
            alert.n_firings,
            alert.question(minute(80), None).marked.end(),
        )
    };
    assert_eq!(
        [12, 80].map(course),
        [(Some(minute(19)), 2, minute(15)), (None, 2, minute(80))]
    );
}

fn condition(facts: &Facts) -> Vec<String> {
    let line = |part: &why::ConditionPart| {
        let text = |reading: why::Reading| {
            reading
                .value
                .map_or("-".to_owned(), |value| value.to_string())
        };
        let values = part
            .readings
            .map(|readings| readings.map(text).join(" to "));
        let mark = if part.has_changed { "!" } else { "" };
        format!(
            "{} {} {} {}{mark}",
            part.depth,
            part.operator,
            part.query,
            values.unwrap_or_default()
        )
    };
    facts
        .condition
        .iter()
        .map(|part| line(part).replace("{job=\"api\"}", "").trim().to_owned())
        .collect()
}

#[test]
fn the_condition_shows_each_operand_and_marks_the_one_that_changed() {
    let mut world = World::new();
    for (name, before, after) in [
        ("wanted", 4, 4),
        ("ready", 3, 0),
        ("spare", 1, 1),
        ("job:have:sum", 4, 1),
    ] {
        world.step(name, "job='api'", before, after);
        world.step(name, "job='other'", 9, 9);
    }
    world.rule("job:have:sum", "ready + spare", "");
    let facts = facts(
        world,
        "wanted > job:have:sum and wanted > 2 unless paused",
        "job='api'",
    );
    assert_eq!(
        condition(&facts),
        [
            "0  wanted > job:have:sum - to 4",
            "1  wanted 4 to 4",
            "1 > job:have:sum 4 to 1",
            "2 recorded as ready + spare 4 to 1",
            "3  ready 3 to 0!",
            "3 + spare 1 to 1",
            "0 and wanted > 2 4 to 4",
            "1  wanted 4 to 4",
            "1 > 2",
            "0 unless paused - to -"
        ]
    );
    assert_eq!(
        facts.headline.to_string(),
        "The part of the condition with ready went from 3 to 0."
    );
}

#[test]
fn absent_says_what_it_misses() {
    let world = World::new();
    world.step("backups", "job='api'", 1, "_");
    let facts = facts(world, "absent(backups{job='api'})", "job='api'");
    assert_eq!(condition(&facts)[1], "1 absent backups 1 to -!");
    assert_eq!(
        facts.headline.to_string(),
        r#"No series matches backups{job="api"}."#
    );
}

#[test]
fn annotations_are_expanded_and_only_a_web_address_is_a_runbook() {
    for (url, is_link) in [
        ("https://a.example/r", true),
        ("/runbooks/a", true),
        ("//a.example/r", false),
        ("javascript:alert(1)", false),
    ] {
        let mut world = World::new();
        world.step("load", "pod='$nodes\"'", 1, 7);
        fire(&mut world, "A", "load > 5", "pod='$nodes\"'", 70);
        let text = r#"{{$labels.pod}} in {{$externalLabels.cluster}}: {{$value}}, {{query "count(load)" | first | value}}"#;
        world.rules[0].annotations = Labels::from_pairs([("summary", text), ("runbook_url", url)]);

        let facts = describe(&world, "A", 80);
        assert_eq!(facts.annotations.value("summary"), "$nodes\" in eu: 7, 1");
        assert_eq!(facts.runbook.as_deref(), is_link.then_some(url));
    }
}
