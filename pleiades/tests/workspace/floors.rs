//! The architecture of the workspace: dependencies point downwards, and each heavy dependency is used by few crates.
use cargo_metadata::{Dependency, DependencyKind, Metadata, MetadataCommand, Package};

/// The layers of the workspace, lowest first. A crate depends only on crates of lower layers.
const LAYERS: &[&[&str]] = &[
    &["allocator", "column", "outlier", "pki", "store", "testdata"],
    &["model"],
    &[
        "blocks",
        "exposition",
        "remote",
        "tsdb",
        "promql",
        "hashring",
        "coverage",
        "template",
    ],
    &["proto", "config", "kv", "merge"],
    &["otlp", "runtime", "rules"],
    &["harness", "web", "why"],
    &["cluster", "fetch", "operator"],
    &["archive"],
    &["discoverer", "ingester", "querier", "ruler"],
    &["pleiades", "loadtest", "sim"],
];

/// The crates that may depend on each heavy dependency, and on the harness, which must stay out of the release.
const HEAVY: &[(&str, &[&str])] = &[
    ("rocksdb", &["kv"]),
    ("kube", &["discoverer"]),
    ("k8s-openapi", &["discoverer"]),
    ("openraft", &["discoverer"]),
    ("consistent_hash", &["hashring"]),
    (
        "serde-saphyr",
        &["archive", "config", "loadtest", "operator"],
    ),
    ("object_store", &["archive", "sim"]),
    ("rcgen", &["pki"]),
    ("reqsign-aws-v4", &["fetch"]),
    ("opentelemetry", &["runtime"]),
    ("harness", &["loadtest"]),
];

/// The dependencies that `rules`, `why` and the crates of the three lowest layers, which do no I/O, must not have.
const IO_DEPENDENCIES: &[&str] = &["tokio", "hyper", "tonic", "axum", "serde"];

fn metadata() -> Metadata {
    MetadataCommand::new()
        .no_deps()
        .exec()
        .expect("cargo metadata")
}

/// Returns the dependencies of `package` without those of tests and build scripts.
fn normal_dependencies(package: &Package) -> impl Iterator<Item = &Dependency> {
    let is_normal = |dependency: &&Dependency| dependency.kind == DependencyKind::Normal;
    package.dependencies.iter().filter(is_normal)
}

fn layer(name: &str) -> Option<usize> {
    LAYERS.iter().position(|crates| crates.contains(&name))
}

#[test]
fn dependencies_point_to_lower_layers() {
    for package in metadata().workspace_packages() {
        let above = layer(&package.name).unwrap_or_else(|| panic!("{} has no layer", package.name));
        for dependency in normal_dependencies(package) {
            if let Some(below) = layer(&dependency.name) {
                assert!(
                    below < above,
                    "{} must not depend on {}",
                    package.name,
                    dependency.name
                );
            }
        }
    }
}

#[test]
fn heavy_dependencies_are_used_only_where_allowed() {
    for package in metadata().workspace_packages() {
        for (heavy, users) in HEAVY {
            let is_used = normal_dependencies(package).any(|dependency| dependency.name == *heavy);
            let is_allowed = users.contains(&package.name.as_str());
            assert!(
                !is_used || is_allowed,
                "{} must not depend on {heavy}",
                package.name
            );
        }
    }
}

#[test]
fn the_lowest_layers_do_no_io() {
    for package in metadata().workspace_packages() {
        if !["rules", "why"].contains(&package.name.as_str())
            && layer(&package.name).is_none_or(|layer| layer > 2)
        {
            continue;
        }
        for dependency in normal_dependencies(package) {
            let name = dependency.name.as_str();
            assert!(
                !IO_DEPENDENCIES.contains(&name),
                "{} must not depend on {name}",
                package.name
            );
        }
        let lints = package.manifest_path.with_file_name("clippy.toml");
        let lints = lints
            .canonicalize()
            .unwrap_or_else(|e| panic!("{lints}: {e}"));
        assert!(
            lints.ends_with("clippy-pure.toml"),
            "{} does not use clippy-pure.toml",
            package.name
        );
    }
}
