//! The files and commands of the tutorial give the output and the log that it shows.
use std::{collections::BTreeSet, fs, path::Path};

use harness::{Process, command, equal, free_address, run, until};
use tokio::process::Command;

use crate::support::binary;

fn shell(dir: &Path, line: &str) -> Command {
    let path = std::env::var("PATH").unwrap();
    let mut shell = command("sh");
    shell.current_dir(dir).args(["-c", &format!("exec {line}")]);
    shell.env(
        "PATH",
        format!("{}:{path}", binary().parent().unwrap().display()),
    );
    shell
}

fn without_times(output: &str) -> Vec<&str> {
    let lines = output.trim().lines();
    lines.filter_map(|line| line.split(" @[").next()).collect()
}

fn messages(log: &str) -> BTreeSet<&str> {
    let starts = log.split("msg=\"").skip(1);
    starts.filter_map(|rest| rest.split('"').next()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tutorial_leads_to_a_firing_alert() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/getting-started/tutorial.md");
    let page = fs::read_to_string(path)
        .unwrap()
        .replace("127.0.0.1:9090", &free_address().to_string())
        .replace("127.0.0.1:9100", &free_address().to_string());
    let (mut servers, mut last_output) = (Vec::new(), "");
    for part in page.split("```") {
        match part.split_once('\n').unwrap() {
            ("yaml", file) => {
                let name = file.lines().next().unwrap().strip_prefix("# ").unwrap();
                fs::write(dir.join(name), file).unwrap();
            }
            ("sh", line) => {
                let log = dir.join(format!("{}.log", servers.len()));
                servers.push(Process::start(&mut shell(dir, line), &log).unwrap());
            }
            ("text", shown) => {
                let log = servers.last().unwrap().log();
                until("the log has the lines of the page", async || {
                    let log = fs::read_to_string(log)?;
                    let (found, shown) = (messages(&log), messages(shown));
                    // A busy machine may add a line or two, such as "process was paused".
                    anyhow::ensure!(
                        found.is_superset(&shown) && found.len() <= shown.len() + 2,
                        "{log}"
                    );
                    Ok(())
                })
                .await;
            }
            ("console", session) => {
                let (line, shown) = session
                    .strip_prefix("$ ")
                    .unwrap()
                    .split_once('\n')
                    .unwrap();
                until(line, async || {
                    let printed = run(&mut shell(dir, line)).await?;
                    equal(without_times(&printed), without_times(shown))
                })
                .await;
                last_output = shown;
            }
            (_, prose) if prose.contains("Stop the exporter") => {
                servers.remove(0).kill().await.unwrap()
            }
            _ => {}
        }
    }
    assert!(last_output.contains("firing"), "{last_output}");
    servers.pop().unwrap().stop().await.unwrap();
}
