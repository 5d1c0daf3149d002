//! The manifests, the chart and the docs name the version of this build.
use std::{collections::BTreeSet, fs};

use super::{VERSION, all_workloads, container, deploy_dir, render_overlay};

#[test]
fn files_that_are_written_by_hand_name_this_version() {
    for (file, before) in [
        ("chart/Chart.yaml", "\nversion: "),
        ("chart/Chart.yaml", "\nappVersion: "),
        ("import/job.yaml", "image: pleiades:"),
        ("../CHANGELOG.md", "\n## "),
        ("../README.md", "pleiades:"),
        ("../docs/getting-started/install.md", "pleiades:"),
        ("../docs/guides/troubleshoot.md", "pleiades:"),
    ] {
        let text = fs::read_to_string(deploy_dir().join(file)).unwrap();
        let expected = format!("{before}{VERSION}");
        assert!(text.contains(&expected), "{file} lacks {expected:?}");
    }
}

#[test]
fn an_overlay_gets_this_version_unless_it_names_its_own_image() {
    for (setting, expected) in [
        ("newName: own", format!("own:{VERSION}").as_str()),
        ("newName: own, newTag: 0.1.0", "own:0.1.0"),
        ("newTag: nightly", "pleiades:nightly"),
        ("newName: own, digest: 'sha256:12ab'", "own@sha256:12ab"),
    ] {
        let overlay = format!(
            "resources:\n- deploy/overlays/default\nimages: [{{name: pleiades, {setting}}}]\n"
        );
        let objects = render_overlay(&overlay, &[]);
        let images: BTreeSet<_> = all_workloads(&objects)
            .map(|workload| container(workload)["image"].as_str().unwrap())
            .collect();
        assert_eq!(images, BTreeSet::from([expected]));
    }
}
