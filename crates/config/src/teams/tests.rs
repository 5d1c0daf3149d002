use expect_test::expect;

use super::*;

const FILE: &str = r#"
admins: [group:platform, user:grafana]
kubernetes: {labels: {cluster: ""}}
oidc: {issuer: "https://id.example.com", audience: grafana}
org_id_label: tenant
shared_metrics: ["node_.*", "kube_node_.*"]
limits: {series: 500000, running_queries: 8}
teams:
  shop:
    labels: {namespace: [shop, "shop-.*"]}
    read: [group:shop, user:grafana-shop]
    limits: {series: 0, query_memory: 1Gi}
  east:
    labels: {cluster: east}
    write: [cert:east.example.com]
  bank: {labels: {namespace: [bank, "(?i)safe"]}}
"#;

fn parse(text: &str) -> Result<Teams, Error> {
    Teams::parse(text, Path::new("/etc/teams.yml"))
}

#[test]
fn a_team_has_its_own_limits_or_the_defaults() {
    let teams = parse(FILE).unwrap();
    let limits = |name| {
        let limits = teams.limits_of(name);
        [limits.series, limits.running_queries, limits.query_memory]
    };
    assert_eq!(limits("shop"), [None, Some(8), Some(1 << 30)]);
    assert_eq!(limits("east"), [Some(500_000), Some(8), None]);
    assert_eq!(limits("a-namespace"), limits("east"));
}

#[test]
fn the_first_team_of_a_series_pays() {
    let teams = parse(FILE).unwrap();
    for (pairs, payer) in [
        (
            &[("cluster", "east"), ("namespace", "shop-2")][..],
            Some("shop"),
        ),
        (&[("cluster", "east"), ("namespace", "web")], Some("east")),
        (&[("namespace", "east")], Some("namespace=east")),
        (&[("namespace", "web"), ("tenant", "t")], Some("web")),
        (
            &[("cluster", "west"), ("namespace", "web"), ("tenant", "t")],
            Some("tenant=t"),
        ),
        (&[("cluster", "west"), ("namespace", "web")], None),
    ] {
        let labels = Labels::from_pairs(pairs.iter().copied());
        assert_eq!(teams.payer(&labels).as_deref(), payer, "{labels}");
    }
}

#[test]
fn teams_share_a_selector_if_they_differ_in_one_label() {
    let teams = parse(FILE).unwrap();
    let union = TeamLabels::union(&[0, 1, 2].map(|i| &teams.teams[i].labels));
    assert_eq!(
        format!("{:?}", union.unwrap()),
        r#"[[namespace=~"(?:(?i)safe)|bank|shop|shop-.*"], [cluster="east"]]"#
    );
}

#[test]
fn the_union_of_any_teams_has_exactly_their_series() {
    let places = Vec::from_iter(
        ["a", "b", "c"]
            .into_iter()
            .flat_map(|cluster| ["x", "y", ".*"].map(|namespace| (cluster, namespace))),
    );
    let teams = Vec::from_iter(places.iter().map(|(cluster, namespace)| {
        TeamLabels::default()
            .with("cluster", cluster)
            .unwrap()
            .with("namespace", namespace)
            .unwrap()
    }));
    for chosen in 1..1 << places.len() {
        let is_chosen = |index: &usize| chosen >> index & 1 == 1;
        let union = TeamLabels::union(&Vec::from_iter(
            (0..places.len())
                .filter(is_chosen)
                .map(|index| &teams[index]),
        ))
        .unwrap();
        for (index, (cluster, namespace)) in places.iter().enumerate() {
            let labels = Labels::from_pairs([("cluster", cluster), ("namespace", namespace)]);
            assert_eq!(
                union
                    .iter()
                    .any(|selector| Matcher::all_match(selector, &labels)),
                is_chosen(&index),
                "{labels} in {union:?}"
            );
        }
    }
}

#[test]
fn what_is_probably_not_meant_is_pointed_out_with_its_line() {
    assert_eq!(Teams::doubts(FILE, None), [""; 0]);
    let text = r"kubernetes:
admins: [user:nobody, 'cert:*.corp.test']
shared_metrics: [node_*]
teams:
  read:
    labels:
      cluster: [prod.eu, 'prod\.us', 'prod[.,]*as', 'a.{1,2}', '(ab)*\d*c']
      namespace: shop, bank
---
limits: {series: 1}";
    expect![[r#"
        line 1: an empty section kubernetes has no effect; write `kubernetes: {}` to make each namespace a team
        line 2: "cert:*.corp.test" is compared as it stands, and * is no wildcard here
        line 2: "user:nobody" is not among basic_auth_users of the web configuration
        line 3: "node_*" is a regular expression, in which * repeats the character before it; write .* for any text
        line 7: "prod.eu" is a regular expression, in which the dot matches any character; write [.] for a dot
        line 8: "shop, bank" is a regular expression, in which the comma is a part of the value; write a|b for either
        line 10: only the first YAML document counts, and this line is not a part of it"#]]
    .assert_eq(&Teams::doubts(text, Some(&crate::WebConfig::default())).join("\n"));
}

#[test]
fn an_invalid_file_names_its_line() {
    let files = [
        "",
        "limits: {series: 1}",
        "admins: [user:a]\nteam: {}",
        "admins:\n- user: a",
        "admins:\n- alice",
        "admins: [user:a,\n  group:b]",
        "oidc: {issuer: id.example.com, audience: a}",
        "oidc: {issuer: 'https://id.example.com'}",
        "kubernetes: {bearer_token: a}",
        "teams:\n  a:\n    read: [user:a]",
        "teams:\n  a: {labels: {cluster: ''}}",
        "teams:\n  a:\n    labels:\n      namespace: [a, '.*']",
        "teams:\n  a:\n    labels:\n      namespace:",
        "teams:\n  a: {labels: {namespace: 'a('}}",
        "teams:\n  a|b: {labels: {namespace: a}}",
        "teams:\n  a: {labels: {namespace: a}}\n  a: {labels: {namespace: b}}",
        "teams:\n  a:\n    labels: {namespace: a}\n    limits: {query_memory: much}",
        "admins: [user:a]\nshared_metrics: ['.*']",
        "oidc:\n- {issuer: 'https://a', audience: a}\n- {issuer: 'https://b', audience: a}",
        "oidc: {issuer: 'https://a', audience: a}\nadmins: [group/partner:ops]",
    ];
    let error = |text: &str| {
        let error = parse(text).unwrap_err();
        format!(
            "{}: {}\n",
            error.line(),
            error.to_string().replace('\n', "")
        )
    };
    expect![[r#"
        1: the file grants nothing: name admins or teams, or add kubernetes
        1: the file grants nothing: name admins or teams, or add kubernetes
        2: yaml: unmarshal errors:  line 2: field team not found in type teams.File
        2: write user:NAME, cert:NAME, oidc:NAME, group:NAME, kubernetes:NAME or kubernetes-group:NAME without a space, or anonymous
        2: "alice": write user:NAME, cert:NAME, oidc:NAME, group:NAME, kubernetes:NAME or kubernetes-group:NAME without a space, or anonymous
        2: group:b needs the section oidc
        1: "id.example.com" must begin with https://
        1: oidc needs an audience, such as the client ID of Grafana
        1: the settings of an HTTP client need api_server
        2: team "a": labels must name a value, such as {namespace: [shop]}
        2: team "a": labels must name a value, such as {namespace: [shop]}
        4: ".*": this also matches series without the label; write .+ for any value
        4: a label needs at least one value
        2: "a(": missing closing ): `a(`
        2: team "a|b": a name must fit into X-Scope-OrgID: use ASCII without spaces and without |
        3: yaml: unmarshal errors:  line 3: field a already set in type teams.Teams
        4: units: invalid much
        2: ".*": this also matches series without the label; write .+ for any value
        3: a further issuer needs a name, or its users would pass for those of the first: with `name: partner`, write oidc/partner:NAME and group/partner:NAME
        2: group/partner:ops needs an issuer with the name "partner"
    "#]].assert_eq(&String::from_iter(files.map(error)));
}
