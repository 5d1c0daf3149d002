//! Each platform against a mock. All keys are static, and all addresses are on loopback.
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use axum::{
    Router,
    http::{HeaderMap, StatusCode, Uri},
};
use config::{Auth, Bundle, Config, Discovery, ParseContext};
use expect_test::expect;
use parking_lot::Mutex;
use runtime::Chain;

use super::*;
use crate::discovery::testing::{lines, serve};

/// Returns the requests of a listing and its targets. A request gets the first of `pages` whose key it contains.
///
/// The first request is throttled. A second listing must find the same without asking for zones or interfaces again.
async fn listing(section: &str, pages: &'static [(&str, &str)]) -> String {
    let log = Arc::new(Mutex::new(String::new()));
    let (requests, was_throttled) = (Arc::clone(&log), Arc::new(AtomicBool::new(false)));
    let answer = async move |uri: Uri, headers: HeaderMap, body: String| {
        let auth = headers
            .get("authorization")
            .map_or("", |value| value.to_str().unwrap());
        let request = format!("{uri} {body} [{}]\n", auth.split('/').next().unwrap());
        if !request.contains("/token") && !was_throttled.swap(true, Ordering::Relaxed) {
            return (StatusCode::TOO_MANY_REQUESTS, "");
        }
        requests.lock().push_str(&request);
        let page = pages
            .iter()
            .chain(&[("/token", r#"{"access_token": "t", "expires_in": 3600}"#)])
            .find(|(key, _)| request.contains(key));
        page.map_or((StatusCode::NOT_FOUND, "no such page"), |(_, page)| {
            (StatusCode::OK, page)
        })
    };
    let server = format!("http://{}", serve(Router::new().fallback(answer)).await);
    let bundle = Bundle {
        main: format!("scrape_configs: [{{job_name: a, {section}}}]"),
        ..Bundle::default()
    };
    let mut config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
    let Discovery::Polled(mut discovery) = config.jobs.remove(0).discovery.remove(0) else {
        panic!("{section}");
    };
    let account = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &account,
        format!(
            r#"{{"type": "authorized_user", "refresh_token": "r", "token_uri": "{server}/token"}}"#
        ),
    )
    .unwrap();
    match &mut discovery.http.auth {
        Auth::Azure(auth) => auth.cloud.authority = server.clone().leak(),
        Auth::Google(auth) => auth.credentials_file = account.path().display().to_string(),
        _ => {}
    }
    discovery.server = server;
    let api = Api::new(*discovery, Components::system());
    let list = async || {
        api.groups()
            .await
            .map_or_else(|error| Chain(&error).to_string(), |groups| lines(&groups))
    };
    let found = list().await;
    let first = std::mem::take(&mut *log.lock());
    assert_eq!(list().await, found);
    assert!(
        !["Zones", "/nic/1"]
            .iter()
            .any(|cached| log.lock().contains(cached))
    );
    first + &found.replace(&format!("__meta_{}_", api.mechanism()), "")
}

#[tokio::test]
async fn ec2() {
    let pages = &[
        ("Zones", "<R><availabilityZoneInfo><item><zoneName>eu-1a</zoneName><zoneId>e1-az2</zoneId></item></availabilityZoneInfo></R>"),
        ("NextToken=2", "<R><reservationSet><item><instancesSet><item><instanceId>ended</instanceId></item>
          <item><instanceId>i-2</instanceId><vpcId>v</vpcId><dnsName/><networkInterfaceSet><item><subnetId>s</subnetId>
          <attachment><deviceIndex>1</deviceIndex></attachment><ipv6AddressesSet><item><ipv6Address>fd00::1</ipv6Address></item>
          <item><ipv6Address>fd00::2</ipv6Address><isPrimaryIpv6>true</isPrimaryIpv6></item></ipv6AddressesSet></item></networkInterfaceSet>
          </item></instancesSet></item></reservationSet></R>"),
        ("Instances", "<R xmlns='x'><reservationSet><item><ownerId>7</ownerId><groupSet/><instancesSet><item><instanceId>i-1</instanceId>
          <instanceState><code>16</code><name>running</name></instanceState><placement><availabilityZone>eu-1a</availabilityZone></placement>
          <privateIpAddress>10.0.0.1</privateIpAddress><ipAddress>192.0.2.1</ipAddress><dnsName>a.example</dnsName>
          <tagSet><item><key>a:b</key><value>R &amp; D</value></item></tagSet></item></instancesSet></item></reservationSet><nextToken>2</nextToken></R>"),
    ];
    let section = "ec2_sd_configs: [{region: eu-1, access_key: k, secret_key: s, port: 9, filters: [{name: 'tag:a', values: [b, c]}]}]";
    expect![[r#"
        / Action=DescribeAvailabilityZones&Version=2016-11-15 [AWS4-HMAC-SHA256 Credential=k]
        / Action=DescribeInstances&Version=2016-11-15&MaxResults=1000&Filter.1.Name=tag%3Aa&Filter.1.Value.1=b&Filter.1.Value.2=c [AWS4-HMAC-SHA256 Credential=k]
        / Action=DescribeInstances&Version=2016-11-15&MaxResults=1000&NextToken=2&Filter.1.Name=tag%3Aa&Filter.1.Value.1=b&Filter.1.Value.2=c [AWS4-HMAC-SHA256 Credential=k]
        ec2
          __address__=10.0.0.1:9 availability_zone=eu-1a availability_zone_id=e1-az2 instance_id=i-1 instance_state=running owner_id=7 private_ip=10.0.0.1 public_dns_name=a.example public_ip=192.0.2.1 region=eu-1 tag_a_b=R & D
          __address__=[fd00::2]:9 default_ipv6_address=fd00::2 instance_id=i-2 ipv6_addresses=,fd00::1,fd00::2, primary_ipv6_addresses=,,fd00::2, region=eu-1 subnet_id=,s, vpc_id=v
    "#]].assert_eq(&listing(section, pages).await);
    assert!(
        listing(section, &[])
            .await
            .ends_with("404 Not Found: no such page")
    );
}

#[tokio::test]
async fn gce() {
    let pages = &[
        (
            "pageToken=2",
            r#"{"items": [{"id": "12", "name": "a", "status": "RUNNING", "labels": {"a-b": "c"}, "tags": {"items": ["x", "y"]},
          "metadata": {"items": [{"key": "k", "value": "v"}, {"key": "none"}]}, "networkInterfaces": [
          {"name": "nic0", "networkIP": "10.0.0.1", "accessConfigs": [{"type": "ONE_TO_ONE_NAT", "natIP": "192.0.2.1"}]}]}]}"#,
        ),
        (
            "instances",
            r#"{"items": [{"name": "without-interface"}], "nextPageToken": "2"}"#,
        ),
    ];
    expect![[r#"
        /token grant_type=refresh_token&refresh_token=r []
        /compute/v1/projects/p/zones/z/instances?filter=a+%3D+b  [Bearer t]
        /compute/v1/projects/p/zones/z/instances?filter=a+%3D+b&pageToken=2  [Bearer t]
        gce
          __address__=10.0.0.1:80 instance_id=12 instance_name=a instance_status=RUNNING interface_ipv4_nic0=10.0.0.1 label_a_b=c metadata_k=v private_ip=10.0.0.1 project=p public_ip=192.0.2.1 tags=,x,y,
    "#]].assert_eq(
        &listing(
            "gce_sd_configs: [{project: p, zone: z, filter: 'a = b'}]",
            pages,
        )
        .await,
    );
}

#[tokio::test]
async fn azure() {
    let pages = &[
        (
            "/nic/1",
            r#"{"properties": {"primary": true, "ipConfigurations": [{"properties": {"privateIPAddress": "10.0.0.1",
          "publicIPAddress": {"properties": {"ipAddress": "192.0.2.1"}}}}]}}"#,
        ),
        (
            "ScaleSets",
            r#"{"value": [{"id": "/set", "name": "pool"}]}"#,
        ),
        (
            "Compute/virtualMachines",
            r#"{"nextLink": "http://127.0.0.1:1/more/virtualMachines", "value": [
          {"properties": {"networkProfile": {"networkInterfaces": [{"id": "/nic/deleted"}]}}}]}"#,
        ),
        (
            "virtualMachines",
            r#"{"value": [{"id": "/subscriptions/s/resourceGroups/g/a", "name": "a", "tags": {"a.b": "c"},
          "properties": {"hardwareProfile": {"vmSize": "B1"}, "networkProfile": {"networkInterfaces": [{"id": "/nic/1"}]}}}]}"#,
        ),
    ];
    expect![[r#"
        /t/oauth2/v2.0/token grant_type=client_credentials&client_id=c&scope=https%3A%2F%2Fmanagement.azure.com%2F.default&client_secret=x []
        /subscriptions/s/providers/Microsoft.Compute/virtualMachines?api-version=2024-03-01  [Bearer t]
        /nic/deleted?api-version=2023-05-01&%24expand=IPConfigurations%2FPublicIPAddress  [Bearer t]
        /more/virtualMachines  [Bearer t]
        /nic/1?api-version=2023-05-01&%24expand=IPConfigurations%2FPublicIPAddress  [Bearer t]
        /subscriptions/s/providers/Microsoft.Compute/virtualMachineScaleSets?api-version=2024-03-01  [Bearer t]
        /set/virtualMachines?api-version=2024-03-01  [Bearer t]
        /nic/1?api-version=2018-10-01&%24expand=IPConfigurations%2FPublicIPAddress  [Bearer t]
        azure
          __address__=10.0.0.1:80 machine_id=/subscriptions/s/resourceGroups/g/a machine_name=a machine_private_ip=10.0.0.1 machine_public_ip=192.0.2.1 machine_resource_group=g machine_size=B1 machine_tag_a_b=c subscription_id=s tenant_id=t
          __address__=10.0.0.1:80 machine_id=/subscriptions/s/resourceGroups/g/a machine_name=a machine_private_ip=10.0.0.1 machine_public_ip=192.0.2.1 machine_resource_group=g machine_scale_set=pool machine_size=B1 machine_tag_a_b=c subscription_id=s tenant_id=t
    "#]].assert_eq(&listing("azure_sd_configs: [{subscription_id: s, tenant_id: t, client_id: c, client_secret: x}]", pages).await);
}

#[tokio::test]
async fn nomad() {
    let pages = &[
        (
            "services",
            r#"[{"Namespace": "shop", "Services": [{"ServiceName": "web"}]}]"#,
        ),
        (
            "service/web",
            r#"[{"ID": "1", "ServiceName": "web", "Namespace": "shop", "Datacenter": "d", "Tags": ["a"], "Address": "fd00::1", "Port": 81}]"#,
        ),
    ];
    expect![[r#"
        /v1/services?namespace=*&region=global&stale=true  [Bearer t]
        /v1/service/web?namespace=shop&region=global&stale=true  [Bearer t]
        nomad
          __address__=[fd00::1]:81 address=fd00::1 dc=d namespace=shop service=web service_address=fd00::1 service_id=1 service_port=81 tags=,a,
    "#]].assert_eq(
        &listing(
            "nomad_sd_configs: [{namespace: '*', bearer_token: t}]",
            pages,
        )
        .await,
    );
}

#[tokio::test]
async fn swarm() {
    let pages = &[
        (
            "nodes",
            r#"[{"ID": "n", "Status": {"Addr": "10.0.0.1"}, "ManagerStatus": {"Addr": "10.0.0.1:2377"}}]"#,
        ),
        (
            "networks",
            r#"[{"Id": "w", "Name": "front", "Ingress": false, "Labels": null}]"#,
        ),
        (
            "services",
            r#"[{"ID": "s", "Spec": {"Mode": {"Global": {}}, "Labels": {"a.b": "c"}},
          "Endpoint": {"Ports": [{"Protocol": "udp", "PublishedPort": 53}], "VirtualIPs": [{"NetworkID": "w", "Addr": "10.1.0.1/24"}]}}]"#,
        ),
        (
            "tasks",
            r#"[{"ID": "t", "ServiceID": "s", "NodeID": "n", "NetworksAttachments": [{"Network": {"ID": "w"}, "Addresses": ["10.1.0.2/24"]}],
          "Status": {"PortStatus": {"Ports": [{"Protocol": "tcp", "PublishedPort": 81, "PublishMode": "host"}]}}}]"#,
        ),
    ];
    let mut all = String::new();
    for role in ["nodes", "services", "tasks"] {
        all += &listing(&format!("dockerswarm_sd_configs: [{{host: 'tcp://a', role: {role}, filters: [{{name: a, values: [b]}}]}}]"), pages).await;
    }
    expect![[r#"
        /nodes?filters=%7B%22a%22%3A%7B%22b%22%3Atrue%7D%7D  []
        dockerswarm
          __address__=10.0.0.1:80 node_address=10.0.0.1 node_id=n node_manager_address=10.0.0.1:2377 node_manager_leader=false
        /services?filters=%7B%22a%22%3A%7B%22b%22%3Atrue%7D%7D  []
        /networks  []
        dockerswarm
          __address__=10.1.0.1:80 network_id=w network_ingress=false network_name=front service_id=s service_label_a_b=c service_mode=global
        /tasks?filters=%7B%22a%22%3A%7B%22b%22%3Atrue%7D%7D  []
        /services  []
        /nodes  []
        /networks  []
        dockerswarm
          __address__=10.0.0.1:81 node_address=10.0.0.1 node_id=n service_id=s service_label_a_b=c service_mode=global task_id=t task_port_publish_mode=host task_slot=0
          __address__=10.1.0.2:80 network_id=w network_ingress=false network_name=front node_address=10.0.0.1 node_id=n service_id=s service_label_a_b=c service_mode=global task_id=t task_slot=0
    "#]].assert_eq(&all);
}
