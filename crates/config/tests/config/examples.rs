//! The examples of the documentation are valid, use only supported features, and are mentioned in the text.
use std::{fs, path::PathBuf};

use config::{CheckDepth, CheckOptions, ParseContext, check_config};

fn docs() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs"))
}

#[test]
fn each_example_is_valid_and_documented() {
    let page = fs::read_to_string(docs().join("guides/monitoring.md")).unwrap();
    let mut n_examples = 0;
    // The files that the examples refer to do not exist here.
    let options = CheckOptions {
        depth: CheckDepth::Syntax,
        ..CheckOptions::default()
    };
    for file in fs::read_dir(docs().join("examples")).unwrap() {
        let path = file.unwrap().path();
        let report = check_config(&[&path], &options, &ParseContext::default(), &|_| Ok(()));
        assert_eq!(report.exit_code, 0, "{:?}", report.lines);
        let mut lines = report.lines.iter();
        assert!(
            !lines.any(|line| line.text().contains("WARNING")),
            "{lines:?}"
        );
        let name = path.file_name().unwrap().to_string_lossy();
        assert!(page.contains(&format!("examples/{name}")), "{name}");
        n_examples += 1;
    }
    assert_eq!(n_examples, 3);
}
