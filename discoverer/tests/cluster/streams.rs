//! The contents of the streams of states, assignments and targets.
use prost::Message as _;

use super::*;

/// Watches discoverer-0.
async fn states(member: &Membership) -> tonic::Streaming<v1::ClusterState> {
    let mut client = member
        .discoverers()
        .client("discoverer-0.inside:1")
        .unwrap();
    let request = v1::WatchRequest {
        leader_only: false,
        with_earlier_maps: false,
        role: v1::Role::Ingester.into(),
    };
    client.watch(request).await.unwrap().into_inner()
}

#[tokio::test(start_paused = true)]
async fn members_are_sent_as_changes() {
    let running = TestCluster::with_nodes(1, &config(&[]));
    let (members, _) = three_ingesters(&running).await;
    let mut states = states(&members[0].0).await;
    assert_eq!(states.message().await.unwrap().unwrap().members.len(), 4);
    members[2].1.cancel();
    let changes = states.message().await.unwrap().unwrap();
    let ids: Vec<&str> = changes.members.iter().map(|m| &*m.id).collect();
    assert_eq!((changes.member_changes, ids), (true, vec!["ingester-2"]));
}

#[tokio::test(start_paused = true)]
async fn a_discoverer_that_is_cut_off_says_so() {
    let mut running = TestCluster::with_nodes(3, &config(&[]));
    let (member, _stop) = running.ingester(0);
    cluster_when(&member, |c| c.epoch > 0 && !c.leader.is_empty()).await;
    running.kill("discoverer-1").await;
    running.kill("discoverer-2").await;
    cluster_when(&member, |c| c.leader.is_empty()).await;
    let mut states = states(&member).await;
    let last = states.message().await.unwrap().unwrap();
    assert!(last.leader.is_empty() && !last.members.is_empty());
    let ended = tokio::time::timeout(Duration::from_secs(60), states.message()).await;
    let expected = "discoverer-0 is cut off from the majority of discoverers";
    assert_eq!(ended.unwrap().unwrap_err().message(), expected);
}

#[tokio::test(start_paused = true)]
async fn many_targets_are_sent_in_chunks() {
    let addresses = (0..300).flat_map(|i| [format!("active:{i}"), format!("dropped:{i}")]);
    let (addresses, padding) = (addresses.collect::<Vec<_>>(), "x".repeat(10_000));
    let config = format!(
        "scrape_configs: [{{job_name: node, static_configs: [{{targets: {addresses:?}, labels: {{__meta_a: {padding}}}}}], \
         relabel_configs: [{{action: keep, source_labels: [__address__], regex: 'active.*'}}]}}]"
    );
    let running = TestCluster::with_nodes(1, &config);
    let (member, _stop) = running.ingester(0);
    let (mut stream, mut n_targets) = (assignments(&member).await, 0);
    for is_last in [false, false, true] {
        let chunk = stream.message().await.unwrap().unwrap();
        assert!(chunk.encoded_len() < 1_100_000);
        assert_eq!(
            [!chunk.has_more, chunk.full, chunk.shards.is_some()],
            [is_last; 3]
        );
        n_targets += chunk.upserts.len();
    }
    assert_eq!(n_targets, 300);

    let all = member.discoverers().targets().await.unwrap();
    assert_eq!(
        (all.active.len(), all.dropped.len(), all.n_dropped["node"]),
        (300, 300, 300)
    );
    let mut client = member
        .discoverers()
        .client("discoverer-0.inside:1")
        .unwrap();
    let chunks = client
        .discovered_targets(v1::DiscoveredTargetsRequest {})
        .await;
    let first = chunks.unwrap().into_inner().message().await.unwrap();
    assert!(first.unwrap().encoded_len() < all.encoded_len() / 2);
}

#[tokio::test(start_paused = true)]
async fn a_broken_provider_delays_the_shards_only_while_unknown_targets_may_be_scraped() {
    let config = "scrape_configs: [{job_name: node, static_configs: [{targets: ['a:1']}], \
                  kubernetes_sd_configs: [{role: pod, kubeconfig_file: /nowhere}]}]";
    let running = TestCluster::with_nodes(1, config);
    let [(first, _first_stop), (second, _second_stop)] = [0, 1].map(|i| running.ingester(i));
    let mut stream = assignments(&first).await;
    let delta = stream.message().await.unwrap().unwrap();
    assert_eq!(delta.shards, None);
    let known = delta.upserts[0].key;
    let mut next = async || tokio::time::timeout(Duration::from_secs(60), stream.message()).await;

    let _with_unknown = assignments_with(&second, &[known, 7]).await;
    assert!(next().await.is_err());
    let _without = assignments_with(&second, &[known]).await;
    let delta = next().await.unwrap().unwrap().unwrap();
    assert!(delta.shards.is_some() && !delta.full);
}
