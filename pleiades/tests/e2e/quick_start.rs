//! The commands of the README's quick start do what it says, also without pauses between them.
use std::{
    fs,
    net::SocketAddr,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use harness::{Api, Cluster, Process, Wait, command, equal, free_address, run};
use tempfile::TempDir;
use tokio::process::Command;

use crate::support::{binary, output};

/// The address in the README. The tests replace it, since a developer's own cluster may be there.
const ADDRESS: &str = "127.0.0.1:9090";
const N_MEMBERS: usize = 8;

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the lines of the code blocks between `heading` and the next heading.
fn commands_below(heading: &str) -> Vec<String> {
    let readme = fs::read_to_string(repository().join("README.md")).unwrap();
    let (_, rest) = readme.split_once(&format!("# {heading}\n")).unwrap();
    let (section, _) = rest.split_once("\n##").unwrap();
    let blocks = section
        .split("```")
        .filter_map(|part| part.strip_prefix("sh\n"));
    blocks.flat_map(str::lines).map(str::to_owned).collect()
}

/// Stands for a checkout in which `make build` has run.
struct Checkout {
    dir: TempDir,
    address: SocketAddr,
}

impl Checkout {
    /// Copies `files` from the repository.
    fn with(files: &[&str]) -> Self {
        let checkout = Self {
            dir: tempfile::tempdir().unwrap(),
            address: free_address(),
        };
        let create = |file: &str| {
            let path = checkout.dir.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            path
        };
        symlink(binary(), create("bin/pleiades")).unwrap();
        for file in files {
            let text = fs::read_to_string(repository().join(file)).unwrap();
            fs::write(create(file), checkout.with_own_address(&text)).unwrap();
        }
        checkout
    }

    fn with_own_address(&self, text: &str) -> String {
        text.replace(ADDRESS, &self.address.to_string())
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = command("sh");
        shell
            .current_dir(&self.dir)
            .args(["-c", &self.with_own_address(script)]);
        // `make test` passes its own variables on.
        shell
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap());
        shell
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_are_complete_after_each_command_for_the_cluster() {
    let checkout = Checkout::with(&["Makefile", "Cargo.toml"]);
    let commands = commands_below("Quick start");
    let (make, commands) = commands.split_first().unwrap();
    let print_recipe = format!("{make} --dry-run --assume-old=build");
    let recipe = run(&mut checkout.shell(&print_recipe)).await.unwrap();
    let start = async || {
        let up = checkout.shell(&recipe);
        let cluster = Cluster::supervised_by(up, binary(), checkout.dir.path(), checkout.address);
        cluster.await.unwrap()
    };
    let cluster = start().await;

    let mut n_queries_without_a_member = 0;
    for line in commands {
        let output = output(checkout.shell(line), &[]).await;
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{line}: {output:?}"
        );
        if line.contains(" query ") {
            let printed = String::from_utf8(output.stdout).unwrap();
            assert_eq!(printed.matches("member=").count(), N_MEMBERS, "{printed}");
            let members = cluster.members().unwrap();
            n_queries_without_a_member += usize::from(members.iter().any(|m| !m.is_running()));
        }
        assert_complete(&cluster).await;
    }
    assert!(n_queries_without_a_member > 0);

    // What holds after `ready` also holds after scaling.
    assert_eq!(cluster.ring(&[]).await.unwrap().ingesters(), ["active"; 5]);
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    assert_complete(&cluster).await;
    cluster.stop().await.unwrap();

    // The next start has all ingesters, and a job that the user has added.
    let config = checkout.dir.path().join("data/prometheus.yml");
    let job = "  - job_name: mine\n    static_configs:\n      - targets: [\"127.0.0.1:9090\"]\n";
    let edited = fs::read_to_string(&config).unwrap() + &checkout.with_own_address(job);
    fs::write(&config, &edited).unwrap();
    let cluster = start().await;
    assert_eq!(cluster.members_of("ingester").unwrap().len(), 5);
    harness::until("the added job is scraped", async || {
        equal(cluster.api().value("up{job='mine'}").await?, 1.0)
    })
    .await;
    let flags = cluster.api().data("/api/v1/status/flags").await.unwrap();
    assert!(Path::new(flags["config.file"].as_str().unwrap()).ends_with("data/prometheus.yml"));
    assert_eq!(fs::read_to_string(&config).unwrap(), edited);
    cluster.stop().await.unwrap();
}

async fn assert_complete(cluster: &Cluster) {
    let n_members = cluster.api().value("count(up{member!=''})").await;
    assert!(n_members.unwrap() >= N_MEMBERS as f64);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_process_scrapes_itself_and_has_its_samples_when_it_is_ready_again() {
    let [line] = commands_below("One process").try_into().unwrap();
    let config = line
        .split(' ')
        .find_map(|word| word.strip_prefix("--config.file="));
    let checkout = Checkout::with(&[config.unwrap()]);
    let start = async || {
        let log = checkout.dir.path().join("log");
        let mut process =
            Process::start(&mut checkout.shell(&format!("exec {line}")), &log).unwrap();
        let api = Api::new(checkout.address);
        let wait = Wait::default().every(std::time::Duration::from_millis(1));
        let ready = process.wait_until(wait, "it is ready", async || api.body("/-/ready").await);
        ready.await.unwrap();
        (process, api)
    };

    let (process, api) = start().await;
    harness::until("it has scraped itself", async || {
        equal(api.value("up").await?, 1.0)
    })
    .await;
    let log = fs::read_to_string(process.log()).unwrap();
    for part in [
        env!("CARGO_PKG_VERSION"),
        "data_dir=data-all",
        "ready to receive web requests",
        "time=15d",
    ] {
        assert!(log.contains(part), "{part}: {log}");
    }
    process.stop().await.unwrap();

    let (process, api) = start().await;
    let config = api.data("/api/v1/status/config").await.unwrap();
    assert!(
        config["yaml"]
            .as_str()
            .unwrap()
            .contains("job_name: pleiades"),
        "{config}"
    );
    assert_eq!(api.value("max_over_time(up[1h])").await.unwrap(), 1.0);
    process.stop().await.unwrap();
}
