//! A cluster loses its discoverers, gives up an ingester, is restored from copies of its disks, and meets a disk of another one.
use std::{fs, path::Path};

use harness::{Cluster, Process, command, equal, free_address, until};

use crate::support::{Pages, binary, now, pleiades, start_cluster};

async fn scrapes(cluster: &Cluster, n_targets: usize) {
    let expr = format!("count(timestamp(up{{job=\"pages\"}}) >= {})", now());
    until("all targets are scraped", async || {
        equal(cluster.api().value(&expr).await?, n_targets as f64)
    })
    .await;
}

async fn up(dir: &Path, pages: &Pages, args: &[&str]) -> Cluster {
    fs::write(dir.join("prometheus.yml"), pages.config(4, "1s")).unwrap();
    let cluster = start_cluster(dir, args).await;
    scrapes(&cluster, 4).await;
    cluster
}

/// Starts three ingesters, and waits until each sample has two copies.
async fn replicated(dir: &Path, pages: &Pages) -> Cluster {
    let sizes = ["--discoverers=1", "--ingesters=3", "--replication-factor=2"];
    let cluster = up(dir, pages, &sizes).await;
    until("each sample has two copies", async || {
        cluster.is_repaired().await
    })
    .await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_discoverers_are_restored() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let cluster = replicated(dir.path(), &pages).await;
    let before = now();

    cluster.local(&["kill", "discoverer-0"]).await.unwrap();
    fs::remove_dir_all(cluster.data("discoverer-0")).unwrap();
    fs::write(dir.path().join("prometheus.yml"), pages.config(6, "1s")).unwrap();
    cluster.local(&["start", "discoverer-0"]).await.unwrap();
    scrapes(&cluster, 6).await;
    let earlier = until("the earlier answer is complete", async || {
        cluster.api().query("up{job=\"pages\"}", Some(before)).await
    });
    assert_eq!(earlier.await.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_ingester_can_be_given_up() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let cluster = replicated(dir.path(), &pages).await;
    let before = now();

    let give_up = ["scale", "--give-up=ingester-2"];
    assert!(
        cluster
            .local(&give_up)
            .await
            .unwrap_err()
            .to_string()
            .contains("has a lease")
    );
    cluster.local(&["stop", "ingester-2"]).await.unwrap();
    until("the ingester is given up", async || {
        cluster.local(&give_up).await
    })
    .await;
    scrapes(&cluster, 4).await;
    let earlier = cluster.api().query("up{job=\"pages\"}", Some(before)).await;
    assert_eq!(earlier.unwrap().len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn disks_continue_in_a_new_cluster_with_other_addresses_and_targets() {
    let [old_dir, new_dir] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (old_pages, new_pages) = (Pages::start().await, Pages::start().await);
    let sizes = ["--discoverers=1", "--ingesters=3"];
    let old = up(
        old_dir.path(),
        &old_pages,
        &[&sizes[..], &["--replication-factor=1"]].concat(),
    )
    .await;
    let before = now();
    for id in ["ingester-0", "ingester-1", "ingester-2"] {
        old.local(&["stop", id]).await.unwrap();
        let copy = new_dir
            .path()
            .join(old.data(id).strip_prefix(old_dir.path()).unwrap());
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::rename(old.data(id), copy).unwrap();
    }
    drop(old);

    let new = up(new_dir.path(), &new_pages, &sizes).await;
    let earlier = until("the samples are back", async || {
        new.api().query("up{job=\"pages\"}", Some(before)).await
    });
    assert_eq!(earlier.await.len(), 4);
    until("only the new targets are scraped", async || {
        let are_scraped = new_pages.scrapes(0) > 0 && new.n_copies().await? == 4;
        equal(
            (
                are_scraped,
                new.api().value("count(up{job=\"pages\"})").await?,
            ),
            (true, 4.0),
        )
    })
    .await;
    // No job scrapes the members.
    let state = new.api().data("/api/v1/status/cluster").await.unwrap();
    assert_eq!(state["replicationFactor"], 1);
    let members = state["members"].as_array().unwrap();
    let ingester = members.iter().find(|m| m["id"] == "ingester-0").unwrap();
    // An optimized binary adds its commit.
    let version = ingester["version"].as_str().unwrap().split('+').next();
    assert_eq!(version, Some(env!("CARGO_PKG_VERSION")));
    assert!(
        ingester["memoryBytes"].as_u64() > Some(1 << 20),
        "{ingester}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_of_another_cluster_is_refused_unless_it_is_adopted() {
    let [own_dir, other_dir] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (own_pages, other_pages) = (Pages::start().await, Pages::start().await);
    let single = ["--discoverers=1", "--ingesters=1", "--replication-factor=1"];
    let other = up(other_dir.path(), &other_pages, &single).await;
    let (before, disk) = (now(), other.data("ingester-0"));
    other.local(&["stop", "ingester-0"]).await.unwrap();
    drop(other);
    let own = up(own_dir.path(), &own_pages, &single).await;

    let tls = own.tls("ingester");
    let path = |file: Option<std::path::PathBuf>| file.unwrap().display().to_string();
    let flags = [
        format!("--data-dir={}", disk.display()),
        format!("--discoverers={}", own.member("discoverer-0").unwrap().grpc),
        format!("--web.listen-address={}", free_address()),
        format!("--grpc.listen-address={}", free_address()),
        format!("--cluster.tls-cert-file={}", path(tls.tls_cert_file)),
        format!("--cluster.tls-key-file={}", path(tls.tls_key_file)),
        format!("--cluster.tls-ca-file={}", path(tls.tls_ca_file)),
    ];
    let mut args = vec!["ingester", "--id=guest"];
    args.extend(flags.iter().map(String::as_str));
    let refused = pleiades(&args).await;
    let log = String::from_utf8_lossy(&refused.stderr);
    assert!(
        !refused.status.success() && log.contains("--cluster.adopt-disk"),
        "{log}"
    );

    args.push("--cluster.adopt-disk");
    let log = own_dir.path().join("guest.log");
    let _guest = Process::start(command(binary()).args(args), &log).unwrap();
    until("its samples are in the answers", async || {
        equal(
            own.api()
                .query("up{job=\"pages\"}", Some(before))
                .await?
                .len(),
            4,
        )
    })
    .await;
}
