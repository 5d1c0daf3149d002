//! What ARCHITECTURE.md says of the code: its walks, and the order of the modules within a role and within `tsdb`.
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// Returns the parts of `text` that are code in Markdown.
fn code(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

#[test]
fn the_files_of_the_walks_define_their_functions() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let (_, walks) = page.split_once("## Five walks").unwrap();
    let mut n_steps = 0;
    for step in walks.lines().filter(|line| line.ends_with(".rs` |")) {
        let (files, names): (Vec<_>, Vec<_>) = code(step).partition(|code| code.ends_with(".rs"));
        let read = |file: &&str| fs::read_to_string(root().join(file)).expect(file);
        let source: String = files.iter().map(read).collect();
        for name in names {
            let function = name.rsplit("::").next().unwrap();
            let is_defined = |next| source.contains(&format!("fn {function}{next}"));
            assert!(is_defined('(') || is_defined('<'), "{files:?} lack {name}");
        }
        n_steps += 1;
    }
    assert!(n_steps > 20, "only {n_steps} steps were found");
}

/// Returns the source files in or at `path`.
pub(crate) fn sources(path: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|e| sources(e.unwrap().path())).collect(),
        Err(_) => vec![path],
    }
}

/// Returns the lines of `file` without comments and tests.
pub(crate) fn product_code(file: &Path) -> String {
    let source = fs::read_to_string(file).unwrap();
    let source = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    source
        .split_inclusive('\n')
        .filter(|line| !line.trim().starts_with("//"))
        .collect()
}

/// Returns the first segments of the paths that follow `crate::` in `source`.
fn imports(source: &str) -> BTreeSet<String> {
    let name = |text: &str| {
        let mut words = text
            .trim_start()
            .split(|c: char| !c.is_alphanumeric() && c != '_');
        words.next().unwrap_or_default().to_owned()
    };
    let mut names = BTreeSet::new();
    for path in source.split("crate::").skip(1) {
        names.insert(name(path));
        let mut depth = 0;
        for (at, c) in path.char_indices() {
            depth += i32::from(c == '{') - i32::from(c == '}');
            match (depth, c) {
                (..=0, _) => break,
                (1, '{' | ',') => drop(names.insert(name(&path[at + 1..]))),
                _ => {}
            }
        }
    }
    names
}

#[test]
fn the_modules_of_ingester_and_querier_import_each_other_without_circles() {
    for role in ["ingester", "querier"] {
        let dir = root().join(role).join("src");
        let mut modules: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for file in sources(dir.clone()) {
            let path = file.strip_prefix(&dir).unwrap().to_str().unwrap();
            if path.contains("tests") {
                continue;
            }
            let module = path.split(['/', '.']).next().unwrap();
            let mut used = imports(&product_code(&file));
            used.remove(module);
            modules.entry(module.to_owned()).or_default().extend(used);
        }
        assert!(modules["lib"].len() > 2, "no imports were found");
        // A module without imports of the remaining ones is in no circle.
        while let Some(free) = modules
            .keys()
            .find(|module| {
                !modules[*module]
                    .iter()
                    .any(|used| modules.contains_key(used))
            })
            .cloned()
        {
            modules.remove(&free);
        }
        assert!(modules.is_empty(), "{role} has a circle among {modules:#?}");
    }
}

#[test]
fn each_wing_of_tsdb_uses_only_those_before_it() {
    let wings = ["state", "read", "write", "upkeep", "transfer"];
    let files = |wing| sources(root().join("crates/tsdb/src/db").join(wing));
    for (index, wing) in wings.into_iter().enumerate().skip(1) {
        // A method of `Tsdb` needs no import.
        let code: String = files(wing).iter().map(|file| product_code(file)).collect();
        let blocks = code
            .split("\nimpl Tsdb {")
            .skip(1)
            .filter_map(|rest| rest.split("\n}").next());
        let methods = blocks.flat_map(|block| block.split(" fn ").skip(1));
        let methods: Vec<_> = methods
            .filter_map(|rest| rest.split(['(', '<']).next())
            .collect();
        assert!(methods.len() > 5, "no methods of {wing} were found");
        for file in wings[..index].iter().copied().flat_map(files) {
            let code: String = product_code(&file).split_whitespace().collect();
            assert!(
                !code.contains(&format!("{wing}::")),
                "{file:?} imports from {wing}"
            );
            for method in &methods {
                let calls = |receiver| code.contains(&format!("{receiver}.{method}("));
                let is_called = calls("db") || (code.contains("implTsdb{") && calls("self"));
                assert!(!is_called, "{file:?} calls {method} of {wing}");
            }
        }
    }
}
