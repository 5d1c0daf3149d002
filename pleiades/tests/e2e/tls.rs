//! gRPC within a cluster is encrypted, and every member has to prove its role.
use std::fs;

use cluster::Discoverers;
use harness::{TIMEOUT, equal, until};
use proto::v1::{DrainRequest, Role, WatchRequest};
use tonic::Code;

use crate::support::{pleiades, start_cluster};

const SMALL: [&str; 4] = [
    "--discoverers=1",
    "--ingesters=1",
    "--replication-factor=1",
    "--rulers=0",
];

#[tokio::test(flavor = "multi_thread")]
async fn strangers_are_refused_and_certificates_are_replaced_while_the_cluster_runs() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("prometheus.yml"), "").unwrap();
    let cluster = start_cluster(dir.path(), &SMALL).await;
    let grpc = cluster.member("discoverer-0").unwrap().grpc.to_string();
    let discoverers = format!("--discoverers={grpc}");
    let wait_for_log = async |text: &str| {
        until(&format!("{text:?} is logged"), async || {
            let log = fs::read_to_string(cluster.log("discoverer-0"))?;
            equal(log.contains(text), true)
        })
        .await;
    };

    // Without TLS.
    let plain = pleiades(&["ring", &discoverers]).await;
    assert_eq!(plain.status.code(), Some(1));
    let error = String::from_utf8_lossy(&plain.stderr).into_owned();
    assert!(error.contains("set --cluster.tls-cert-file"), "{error}");
    wait_for_log("the peer does not use TLS").await;

    // With certificates of another authority.
    let other = dir.path().join("other");
    let directory = format!("--directory={}", other.display());
    assert!(
        pleiades(&["certificates", &directory])
            .await
            .status
            .success()
    );
    let mut args = vec!["ring".to_owned(), discoverers];
    for (flag, file) in [("cert", "tls.crt"), ("key", "tls.key"), ("ca", "ca.crt")] {
        let path = other.join("querier").join(file);
        args.push(format!("--cluster.tls-{flag}-file={}", path.display()));
    }
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let stranger = pleiades(&args).await;
    assert_eq!(stranger.status.code(), Some(1));
    let error = String::from_utf8_lossy(&stranger.stderr).into_owned();
    assert!(error.contains("signed by another authority"), "{error}");

    // A querier does not receive the configuration of ingesters, which contains secrets.
    let channels = cluster.tls("querier").components([]).unwrap().channels;
    let watch = async |role: Role| {
        let mut client = Discoverers::new([], channels.clone())
            .client(&grpc)
            .unwrap();
        let request = WatchRequest {
            leader_only: false,
            with_earlier_maps: false,
            role: role.into(),
        };
        client
            .watch(request)
            .await
            .map(drop)
            .map_err(|status| status.code())
    };
    assert_eq!(watch(Role::Querier).await, Ok(()));
    assert_eq!(watch(Role::Ingester).await, Err(Code::PermissionDenied));

    // Only discoverers may remove ingesters. Ingesters may ask whether Kubernetes removes them.
    let drain = async |role: &str, only_unwanted: bool| {
        let channels = cluster.tls(role).components([]).unwrap().channels;
        let mut client = Discoverers::new([], channels).client(&grpc).unwrap();
        let request = DrainRequest {
            only_unwanted,
            ..DrainRequest::default()
        };
        let drained = client.drain(request).await;
        drained.map(drop).map_err(|status| status.code())
    };
    assert_eq!(drain("querier", false).await, Err(Code::PermissionDenied));
    assert_eq!(drain("ingester", false).await, Err(Code::PermissionDenied));
    assert_eq!(drain("ingester", true).await, Ok(()));
    assert_eq!(drain("discoverer", false).await, Ok(()));

    // Every member gets a certificate of a new authority.
    let tls = dir.path().join("data/tls");
    fs::remove_dir_all(&tls).unwrap();
    fs::rename(&other, &tls).unwrap();
    cluster.local(&["kill", "ingester-0"]).await.unwrap();
    cluster.start_member("ingester-0", TIMEOUT).await.unwrap();
    until("the ingester is back", async || {
        equal(cluster.ring(&[]).await?.ingesters(), vec!["active"])
    })
    .await;
    wait_for_log("certificates reloaded").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_certificates_a_role_listens_only_on_loopback() {
    let dir = tempfile::tempdir().unwrap();
    let data = format!("--data-dir={}", dir.path().join("data").display());
    let args = [
        "ingester",
        "--id=ingester-0",
        "--discoverers=127.0.0.1:1",
        "--grpc.listen-address=0.0.0.0:0",
        &data,
    ];
    let output = pleiades(&args).await;
    assert_eq!(output.status.code(), Some(1));
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    for part in ["0.0.0.0:0", "--cluster.tls-cert-file", "--cluster.insecure"] {
        assert!(error.contains(part), "{error}");
    }
}
