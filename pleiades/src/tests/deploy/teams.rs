//! The component for teams, and the overlays for many clusters.
use std::path::Path;

use config::Teams;

use super::{configuration, load, named, render, render_overlay};

#[test]
fn the_teams_files_are_valid() {
    let text = "resources:\n- deploy/overlays/default\ncomponents:\n- deploy/components/teams\n";
    for objects in [render_overlay(text, &[]), render("central")] {
        let file = &named(&objects, "ConfigMap", "pleiades-teams")["data"]["teams.yml"];
        Teams::parse(file.as_str().unwrap(), Path::new("/teams.yml")).unwrap();
    }
}

#[test]
fn the_edge_has_the_jobs_and_rules_of_the_base() {
    let (edge, base) = (load(&render("edge")), configuration("base/prometheus.yml"));
    assert_eq!(edge.jobs.len(), base.jobs.len());
    assert_eq!(edge.rule_groups.len(), base.rule_groups.len());
}

/// The other rules would mix the series of all clusters.
#[test]
fn the_central_overlay_has_only_the_rules_about_pleiades() {
    let groups = load(&render("central")).rule_groups;
    assert_eq!(groups.len(), 1);
    assert!(groups[0].file.ends_with("pleiades.rules.yml"));
}
