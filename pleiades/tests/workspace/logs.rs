//! Log lines are for users, so that none prints a value with `Debug`.
use crate::architecture::{product_code, root, sources};

const MACROS: [&str; 6] = [
    "error!(", "warn!(", "info!(", "debug!(", "trace!(", "span!(",
];

/// Returns whether the arguments with which `call` begins have a field such as `?value`, or a placeholder such as `{:?}`.
fn uses_debug(call: &str) -> bool {
    let (mut depth, mut is_text, mut previous) = (1, false, '(');
    for c in call.chars().filter(|c| !c.is_whitespace()) {
        match (is_text, previous, c) {
            (true, '?', '}') | (false, '(' | ',' | '=', '?') => return true,
            (_, _, '"') if previous != '\\' => is_text = !is_text,
            (false, _, '(') => depth += 1,
            (false, _, ')') if depth == 1 => break,
            (false, _, ')') => depth -= 1,
            _ => {}
        }
        previous = c;
    }
    false
}

#[test]
fn no_log_line_has_debug_output() {
    for call in ["?a)", "a = f(), b = ?c)", r#""a) {b:?}")"#] {
        assert!(uses_debug(call), "{call}");
    }
    let folders = [
        "crates",
        "discoverer/src",
        "ingester/src",
        "pleiades/src",
        "querier/src",
        "ruler/src",
    ];
    let files = folders
        .iter()
        .flat_map(|folder| sources(root().join(folder)));
    let mut n_calls = 0;
    for file in files.filter(|file| file.extension().is_some_and(|end| end == "rs")) {
        let code = product_code(&file);
        for call in MACROS.iter().flat_map(|name| code.split(name).skip(1)) {
            assert!(!uses_debug(call), "{}: {call:.120}", file.display());
            n_calls += 1;
        }
    }
    assert!(n_calls > 100, "only {n_calls} log lines were found");
}
