//! The files, directories and headings that the documentation refers to exist, and it lists each metric.
use std::{fs, path::Path};

use crate::architecture::{product_code, root, sources};

/// Returns the paths in `text`: targets of relative links, and code spans that look like paths of this repository.
fn paths(text: &str) -> Vec<&str> {
    let links = text.split("](").skip(1).filter_map(|rest| {
        let (target, _) = rest.split_once(')')?;
        (!target.contains("://")).then_some(target)
    });
    let directories = [
        "crates/",
        "discoverer/",
        "ingester/",
        "querier/",
        "ruler/",
        "pleiades/",
        "deploy/",
        "docs/",
        "scripts/",
    ];
    let spans = text.split('`').skip(1).step_by(2);
    let spans = spans.filter(|span| {
        let is_plain = !span.contains([' ', '*', '…', '{']);
        is_plain
            && directories
                .iter()
                .any(|directory| span.starts_with(directory))
    });
    links.chain(spans).collect()
}

/// Returns true if `text` has a heading with this anchor.
fn has_heading(text: &str, anchor: &str) -> bool {
    let headings = text.lines().filter(|line| line.starts_with('#'));
    let mut headings = headings.map(|line| line.trim_start_matches('#').trim().to_lowercase());
    headings.any(|heading| {
        let kept = heading.replace(' ', "-");
        let kept = kept
            .chars()
            .filter(|c| c.is_alphanumeric() || ['-', '_'].contains(c));
        kept.eq(anchor.chars())
    })
}

#[test]
fn documented_paths_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let pages = testdata::files(&root, ".md").into_iter();
    let folders = [
        "getting-started",
        "guides",
        "reference",
        "internals",
        "internals/replication",
    ];
    let pages = pages.chain(
        folders
            .iter()
            .flat_map(|folder| testdata::files(&root.join("docs").join(folder), ".md")),
    );
    let mut missing = Vec::new();
    for page in pages {
        let text = fs::read_to_string(&page).unwrap();
        let folder = page.parent().unwrap();
        for target in paths(&text) {
            let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
            let mut places = [folder.join(path), root.join(path)].into_iter();
            let exists = match (path, anchor) {
                ("", anchor) => has_heading(&text, anchor),
                (_, "") => places.any(|place| place.exists()),
                (_, anchor) => places
                    .any(|place| fs::read_to_string(place).is_ok_and(|t| has_heading(&t, anchor))),
            };
            if !exists {
                missing.push(format!("{}: {target}", page.display()));
            }
        }
    }
    assert_eq!(missing, Vec::<String>::new());
}

/// The page is generated from a running cluster, which does not show a metric with labels before its first event.
#[test]
fn the_reference_lists_each_registered_metric_once() {
    let page = fs::read_to_string(root().join("docs/reference/metrics.md")).unwrap();
    let roles = ["discoverer", "ingester", "querier", "ruler"].iter();
    let files = roles.flat_map(|role| sources(root().join(role).join("src")));
    let files = files.filter(|file| file.extension().is_some_and(|end| end == "rs"));
    let code = String::from_iter(files.map(|file| product_code(&file)));
    let calls = [".add(", ".add_as("]
        .iter()
        .flat_map(|call| code.split(call).skip(1));
    let names = calls.filter_map(|call| {
        call.trim_start()
            .strip_prefix("\"pleiades_")?
            .split('"')
            .next()
    });
    let names = Vec::from_iter(names);
    assert!(names.contains(&"team_queries"), "{names:?}");
    for name in names {
        let n_rows = |suffix| {
            page.matches(&format!("| `pleiades_{name}{suffix}` |"))
                .count()
        };
        assert_eq!(n_rows("") + n_rows("_total"), 1, "pleiades_{name}");
    }
}
