//! Bundles the web UI of `../ui` with Node.js, and lists its files for `src/page.rs` to embed.
//!
//! The work is done in a copy below `OUT_DIR`, since a build script must not change the sources.
use std::{
    env, fs, io,
    path::{Path, PathBuf},
    process::Command,
};

/// The files and directories in `../ui` that the bundle is made of.
const SOURCES: [&str; 6] = [
    ".npmrc",
    "package.json",
    "package-lock.json",
    "src",
    "tools",
    "tsconfig.json",
];
const OLDEST_NODE: u32 = 18;

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    let code = if has_node() {
        let work = out.join("ui");
        if let Err(error) = bundle(&work) {
            println!("cargo::error=cannot build the web UI: {error}");
            return Ok(());
        }
        embed(&work.join("dist"))?
    } else {
        println!(
            "cargo::warning=Pleiades is built WITHOUT its web UI: install Node.js {OLDEST_NODE} or later with npm, and build again"
        );
        // Installing Node.js changes PATH or one of its directories.
        println!("cargo::rerun-if-env-changed=PATH");
        let path = env::var_os("PATH").unwrap_or_default();
        for directory in env::split_paths(&path).filter(|d| d.is_absolute() && d.is_dir()) {
            println!("cargo::rerun-if-changed={}", directory.display());
        }
        let page = fs::read_to_string("src/page/not_built.html")?;
        format!("Ui {{ page: {page:?}, assets: &[] }}")
    };
    fs::write(out.join("ui.rs"), code)
}

/// Returns true if `PATH` has npm and a recent Node.js.
fn has_node() -> bool {
    let major_version = |program| {
        let output = Command::new(program).arg("--version").output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        text.trim_start_matches('v')
            .split('.')
            .next()?
            .parse::<u32>()
            .ok()
    };
    major_version("node") >= Some(OLDEST_NODE) && major_version("npm").is_some()
}

/// Copies the sources to `work`, and bundles them into its directory `dist`.
fn bundle(work: &Path) -> io::Result<()> {
    if work.exists() {
        fs::remove_dir_all(work)?;
    }
    fs::create_dir(work)?;
    for name in SOURCES {
        println!("cargo::rerun-if-changed=../ui/{name}");
        copy(&Path::new("../ui").join(name), &work.join(name))?;
    }
    run(work, "npm", &["ci", "--omit=dev", "--prefer-offline"])?;
    run(work, "node", &["tools/build.mjs"])
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return fs::write(to, fs::read(from)?);
    }
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}

/// Runs `program` in `work`. If it fails, the error has its output on one line, as cargo needs it.
fn run(work: &Path, program: &str, arguments: &[&str]) -> io::Result<()> {
    let output = Command::new(program)
        .args(arguments)
        .current_dir(work)
        .output()?;
    if output.status.success() {
        return Ok(());
    }
    let command = arguments.join(" ");
    let reason = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
    Err(io::Error::other(format!(
        "`{program} {command}` failed: {reason}"
    )))
}

/// Returns the expression of the type `Ui` for the bundle in `dist`.
fn embed(dist: &Path) -> io::Result<String> {
    let mut assets = Vec::new();
    for entry in fs::read_dir(dist.join("assets"))? {
        let file = entry?.file_name().display().to_string();
        let name = file.trim_end_matches(".gz");
        let path = format!("concat!(env!(\"OUT_DIR\"), \"/ui/dist/assets/{file}\")");
        assets.push(format!("({name:?}, include_bytes!({path}))"));
    }
    assets.sort();
    let (page, assets) = (
        fs::read_to_string(dist.join("index.html"))?,
        assets.join(", "),
    );
    Ok(format!("Ui {{ page: {page:?}, assets: &[{assets}] }}"))
}
