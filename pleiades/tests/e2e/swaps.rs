//! Two members take each other's addresses while DNS is stale. A relay stands for the name of each member.
use std::{fs, net::SocketAddr, time::Duration};

use anyhow::ensure;
use harness::{Cluster, Member, command, equal, free_address, until, write_request};
use model::Labels;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinSet,
};

use crate::support::{binary, now};

const CONFIG: &str = "global: {evaluation_interval: 1s}\nrule_files: [rules.yml]\n";
const RULES: &str = "groups: [{name: clock, rules: [{record: evaluated_at, expr: time()}]}]\n";

/// Where a name leads.
#[derive(Clone, Copy)]
enum Record {
    /// The member has moved, which ends its connections, and another one listens at this address.
    Stale(SocketAddr),
    /// New connections reach the member. Those to the other member stay open.
    Right(SocketAddr),
}

async fn relay(listener: TcpListener, mut record: watch::Receiver<Record>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            Ok(()) = record.changed() => if let Record::Stale(_) = *record.borrow() {
                connections.abort_all();
            },
            Ok((mut caller, _)) = listener.accept() => {
                let (Record::Stale(address) | Record::Right(address)) = *record.borrow();
                connections.spawn(async move {
                    let mut member = TcpStream::connect(address).await?;
                    caller.set_nodelay(true)?;
                    member.set_nodelay(true)?;
                    copy_bidirectional(&mut caller, &mut member).await
                });
            }
        }
    }
}

/// Returns the only member of `role`, and the record of its name.
async fn behind_relay(role: &str) -> (Member, watch::Sender<Record>) {
    let listener = TcpListener::bind(free_address()).await.unwrap();
    let member = Member {
        role: role.to_owned(),
        id: format!("{role}-0"),
        pid: 0,
        http: free_address(),
        grpc: free_address(),
        advertise: listener.local_addr().ok(),
        state: "down".to_owned(),
    };
    let record = watch::Sender::new(Record::Right(member.grpc));
    tokio::spawn(relay(listener, record.subscribe()));
    (member, record)
}

/// Succeeds if calls have reached each role after the time `since`.
async fn works(cluster: &Cluster, since: f64) -> anyhow::Result<()> {
    let api = cluster.api().with_timeout(Duration::from_secs(5));
    let labels = Labels::from_pairs([("__name__", "pushed")]);
    let request = write_request([(labels, [((now() * 1000.0) as i64, 1.0)])]);
    equal(api.write(request).await?, 204)?;
    ensure!(api.value("evaluated_at").await? > since, "no rule has run");

    for path in ["rules", "targets", "query?query=pushed"] {
        let answer = api.get(&format!("/api/v1/{path}")).await?;
        ensure!(answer["warnings"].is_null(), "{answer}");
    }
    Ok(())
}

fn logged(cluster: &Cluster, id: &str, text: &str) -> anyhow::Result<()> {
    let log = fs::read_to_string(cluster.log(id))?;
    ensure!(log.contains(text), "{id} has not logged {text:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn any_two_roles_that_swap_addresses_are_reached_when_their_names_are_right() {
    let mut all = Vec::new();
    for role in ["discoverer", "ingester", "querier", "ruler"] {
        all.push(behind_relay(role).await);
    }
    let dir = tempfile::tempdir().unwrap();
    let roster =
        serde_json::to_string(&Vec::from_iter(all.iter().map(|(member, _)| member))).unwrap();
    fs::create_dir(dir.path().join("data")).unwrap();
    for (file, text) in [
        ("data/cluster.json", &*roster),
        ("prometheus.yml", CONFIG),
        ("rules.yml", RULES),
    ] {
        fs::write(dir.path().join(file), text).unwrap();
    }
    let flags = [
        "--discoverers=1",
        "--ingesters=1",
        "--replication-factor=1",
        "--querier-arg=--web.enable-remote-write-receiver",
    ];
    let cluster = Cluster::start(command(binary()), dir.path(), &flags)
        .await
        .unwrap();
    until("the cluster works", async || works(&cluster, 0.0).await).await;

    for (i, (a, name_of_a)) in all.iter().enumerate() {
        for (b, name_of_b) in &all[..i] {
            name_of_a.send_replace(Record::Stale(b.grpc));
            name_of_b.send_replace(Record::Stale(a.grpc));
            let swapped_at = now();
            until("the swap disturbs the cluster", async || {
                equal(works(&cluster, 0.0).await.is_ok(), false)?;
                // Calls that the swap has cut off must have been repeated.
                ensure!(now() > swapped_at + 3.0, "it has just begun");
                logged(&cluster, "ingester-0", "this member has no lease")
            })
            .await;

            name_of_a.send_replace(Record::Right(a.grpc));
            name_of_b.send_replace(Record::Right(b.grpc));
            let since = now();
            let healed = format!("the swap of {} and {} has healed", a.id, b.id);
            until(&healed, async || works(&cluster, since).await).await;
        }
    }

    let cause = "leads to the ingester ingester-0, not to one of the discoverers";
    logged(&cluster, "ruler-0", cause).unwrap();
    logged(&cluster, "ingester-0", "has a lease again").unwrap();
}
