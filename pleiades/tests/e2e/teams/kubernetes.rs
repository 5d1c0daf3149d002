//! Tokens and permissions of a real API server.
use std::{fs, time::Duration};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use harness::{Wait, equal, until};
use serde_json::Value;

use super::{as_team, login, oidc::Key, push, seen, start, with_token};
use crate::support::{ApiServer, now};

#[tokio::test(flavor = "multi_thread")]
async fn a_role_binding_grants_a_namespace_and_its_removal_ends_that_within_a_minute() {
    let dir = tempfile::tempdir().unwrap();
    let server = ApiServer::start(dir.path()).await;
    let url = format!("https://{}", server.address);
    let kubectl = async |args: &str| server.kubectl(args).await;
    let shipped = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../deploy/components/teams/rbac.yaml"
    );
    fs::copy(shipped, dir.path().join("rbac.yaml")).unwrap();
    for args in [
        "create namespace pleiades",
        "create --validate=false -f rbac.yaml",
        "create namespace shop",
        "create serviceaccount querier",
        "create serviceaccount grafana",
        "create serviceaccount app -n shop",
        "create serviceaccount other -n shop",
        "create clusterrolebinding querier --clusterrole=system:auth-delegator --serviceaccount=default:querier",
        "create clusterrolebinding grafana --clusterrole=pleiades-reader --serviceaccount=default:grafana",
        "create rolebinding app -n shop --clusterrole=pleiades-reader --serviceaccount=shop:app --group=developers",
    ] {
        kubectl(args).await.unwrap();
    }
    let token = async |account: &str| {
        kubectl(&format!("create token {account}"))
            .await
            .unwrap()
            .trim()
            .to_owned()
    };
    fs::write(dir.path().join("token"), token("querier").await).unwrap();
    let teams = format!(
        "admins: [user:root]\nkubernetes: {{api_server: '{url}', authorization: {{credentials_file: token}}, tls_config: {{ca_file: apiserver.crt}}}}\n\
         oidc: {{issuer: '{url}', audience: grafana}}\n\
         teams: {{shop: {{labels: {{cluster: shop}}, read: [user:shop]}}, bank: {{labels: {{namespace: bank}}, read: [kubernetes-group:developers]}}}}"
    );
    let (_server, api) = start(dir.path(), &teams, &[]).await;
    let of_app = token("app -n shop").await;
    let [app, ann] = [&*of_app, "ann"].map(|token| with_token(&api, token));
    let grafana = with_token(&api, &token("grafana").await);
    let other = with_token(&api, &token("other -n shop").await);
    for (caller, wanted) in [
        (&app, "shop"),
        (&ann, "bank"),
        (&as_team(&ann, "shop|bank"), "bank shop"),
        (&grafana, "bank shop web"),
        (&as_team(&grafana, "web"), "web"),
        (
            &as_team(&app, "web"),
            r#"403 kubernetes:system:serviceaccount:shop:app may not read the team "web""#,
        ),
        (
            &other,
            "403 kubernetes:system:serviceaccount:shop:other may read no team; name a namespace in X-Scope-OrgID",
        ),
    ] {
        assert_eq!(seen(caller, "namespace").await, wanted);
    }
    // The team `shop` of the file has only the name of that namespace.
    let namesake = login(&api, "shop");
    namesake.query("kestrel", None).await.unwrap();
    for (caller, is_seen) in [(&namesake, true), (&app, false)] {
        let top = caller
            .data("/api/v1/status/top_queries")
            .await
            .unwrap()
            .to_string();
        assert_eq!(top.contains("kestrel"), is_seen, "{top}");
    }
    assert_eq!(push(&grafana, &["m"]).await.0, 403);
    assert_eq!(
        grafana.get("/api/v1/status/config").await.unwrap()["errorType"],
        "forbidden"
    );

    let claims = BASE64.decode(of_app.split('.').nth(1).unwrap()).unwrap();
    let claims: Value = serde_json::from_slice(&claims).unwrap();
    let mut expired = claims.clone();
    expired["exp"] = (now() as u64 - 1).into();
    assert_eq!(
        seen(
            &with_token(&api, &Key::rsa().token(None, &claims)),
            "namespace"
        )
        .await,
        "shop"
    );
    for invalid in [
        Key::rsa().token(None, &expired),
        Key::None("none").token(None, &claims),
        Key::elliptic().token(None, &claims),
        token("app -n shop --audience=other").await,
        "unknown".to_owned(),
    ] {
        let refusal = seen(&with_token(&api, &invalid), "namespace").await;
        assert!(refusal.starts_with("401 "), "{refusal}");
    }

    kubectl("delete rolebinding app -n shop").await.unwrap();
    let minute = Wait::at_most(Duration::from_secs(60)).every(Duration::from_millis(500));
    let is_refused = async || equal(&seen(&app, "namespace").await[..3], "403");
    minute
        .until("the permission has ended", is_refused)
        .await
        .unwrap();

    assert_eq!(seen(&grafana, "namespace").await, "bank shop web");
    drop(server);
    until("the API server is down", async || {
        let unknown = with_token(&api, &now().to_string());
        equal(&seen(&unknown, "namespace").await[..3], "503")
    })
    .await;
    for caller in [&grafana, &login(&api, "root")] {
        assert_eq!(seen(caller, "namespace").await, "bank shop web");
    }
}
