//! Tokens of an issuer of OpenID Connect.
use std::sync::Arc;

use axum::{Json, Router, extract::State, http::StatusCode, routing::get};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use harness::{equal, until};
use parking_lot::Mutex;
use ring::{
    rand::SystemRandom,
    rsa,
    signature::{
        ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _, RSA_PKCS1_SHA256,
    },
};
use rustls::pki_types::{PrivateKeyDer, pem::PemObject as _};
use serde_json::{Value, json};

use super::{login, seen, start, with_token};
use crate::support::{RSA_KEY, now};

pub(super) enum Key {
    Rsa(rsa::KeyPair),
    Elliptic(EcdsaKeyPair),
    /// Signs with this algorithm and no bytes.
    None(&'static str),
}

impl Key {
    pub(super) fn rsa() -> Self {
        let der = PrivateKeyDer::from_pem_file(RSA_KEY).unwrap();
        Self::Rsa(rsa::KeyPair::from_der(der.secret_der()).unwrap())
    }

    pub(super) fn elliptic() -> Self {
        let der = EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new()).unwrap();
        Self::Elliptic(
            EcdsaKeyPair::from_pkcs8(&ES256, der.as_ref(), &SystemRandom::new()).unwrap(),
        )
    }

    fn published(&self, id: &str) -> Value {
        match self {
            Self::Rsa(pair) => {
                let rsa::PublicKeyComponents::<Vec<u8>> { n, e } = pair.public().into();
                json!({"kty": "RSA", "kid": id, "use": "sig", "n": BASE64.encode(n), "e": BASE64.encode(e)})
            }
            Self::Elliptic(pair) => {
                let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
                json!({"kty": "EC", "kid": id, "crv": "P-256", "x": BASE64.encode(x), "y": BASE64.encode(y)})
            }
            Self::None(_) => json!({"kty": "future", "kid": id}),
        }
    }

    pub(super) fn token(&self, id: Option<&str>, claims: &Value) -> String {
        let algorithm = match self {
            Self::Rsa(_) => "RS256",
            Self::Elliptic(_) => "ES256",
            Self::None(algorithm) => algorithm,
        };
        let parts = [&json!({"alg": algorithm, "kid": id}), claims]
            .map(|part| BASE64.encode(part.to_string()));
        let (message, random) = (parts.join("."), SystemRandom::new());
        let signature = match self {
            Self::Rsa(pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(
                    &RSA_PKCS1_SHA256,
                    &random,
                    message.as_bytes(),
                    &mut signature,
                )
                .unwrap();
                signature
            }
            Self::Elliptic(pair) => pair
                .sign(&random, message.as_bytes())
                .unwrap()
                .as_ref()
                .to_vec(),
            Self::None(_) => Vec::new(),
        };
        format!("{message}.{}", BASE64.encode(signature))
    }
}

/// The keys that the issuer publishes, or `None` while it is down.
type Published = Arc<Mutex<Option<Vec<Value>>>>;

async fn start_issuer(keys: &Published) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let description = Json(json!({"issuer": url, "jwks_uri": format!("{url}/keys")}));
    let list = async |State(keys): State<Published>| {
        let keys = keys.lock().clone().ok_or(StatusCode::BAD_GATEWAY);
        keys.map(|keys| Json(json!({"keys": keys})))
    };
    let routes = Router::new()
        .route("/.well-known/openid-configuration", get(description))
        .route("/keys", get(list));
    tokio::spawn(axum::serve(listener, routes.with_state(Arc::clone(keys))).into_future());
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_current_token_of_the_issuer_counts_also_while_that_is_down() {
    let dir = tempfile::tempdir().unwrap();
    let (rsa, elliptic, later) = (Key::rsa(), Key::elliptic(), Key::elliptic());
    let keys =
        [(&Key::None(""), "0"), (&rsa, "1"), (&elliptic, "2")].map(|(key, id)| key.published(id));
    let keys = Arc::new(Mutex::new(Some(keys.to_vec())));
    let (issuer, partner) = (start_issuer(&keys).await, start_issuer(&keys).await);
    let teams = format!(
        "admins: [user:root]\noidc:\n- {{issuer: '{issuer}', audience: [grafana]}}\n\
         - {{issuer: '{partner}', audience: [grafana], name: partner, groups_claim: realm.roles}}\nteams:\n  \
         web: {{labels: {{namespace: web}}, read: [group/partner:shop]}}\n  \
         shop: {{labels: {{namespace: shop}}, read: [group:shop]}}\n  bank: {{labels: {{namespace: bank}}, read: [oidc:ann]}}"
    );
    let (_server, api) = start(dir.path(), &teams, &[]).await;
    let claims = |changes: Value| {
        let mut all = json!({"iss": issuer, "aud": "grafana", "exp": now() as u64 + 3600, "sub": "bob", "groups": ["shop"]});
        all.as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        all
    };
    let seen_with = async |key: &Key, id, changes| {
        seen(
            &with_token(&api, &key.token(id, &claims(changes))),
            "namespace",
        )
        .await
    };
    for (key, id, changes, wanted) in [
        (&rsa, Some("1"), json!({}), "shop"),
        (
            &elliptic,
            Some("2"),
            json!({"sub": "ann", "aud": ["other", "grafana"]}),
            "bank shop",
        ),
        (&elliptic, None, json!({"groups": "shop"}), "shop"),
        (
            &rsa,
            Some("1"),
            json!({"sub": "root", "groups": []}),
            "403 oidc:root may read no team; the groups of the token are none",
        ),
        (
            &rsa,
            Some("1"),
            json!({"iss": partner, "sub": "ann", "realm": {"roles": ["shop"]}}),
            "web",
        ),
        (&rsa, Some("1"), json!({"nbf": now() as u64 + 20}), "shop"),
        (
            &rsa,
            Some("1"),
            json!({"exp": now() as u64 - 60}),
            "401 the token has expired",
        ),
        (
            &rsa,
            Some("1"),
            json!({"exp": null}),
            "401 the token is invalid: Missing required claim: exp",
        ),
        (
            &rsa,
            Some("1"),
            json!({"nbf": now() as u64 + 600}),
            "401 the token is not valid yet",
        ),
        (
            &rsa,
            Some("1"),
            json!({"aud": "other"}),
            &format!(
                r#"401 the token is for another audience, "other"; the teams file must have that under `audience` of the issuer "{issuer}""#
            ),
        ),
        (
            &rsa,
            Some("1"),
            json!({"iss": "https://other.invalid"}),
            r#"401 the token is from another issuer, "https://other.invalid", for the audience "grafana"; the teams file must have exactly these in `oidc`"#,
        ),
        (
            &later,
            Some("2"),
            json!({}),
            "401 the token has no signature of the issuer",
        ),
        (
            &later,
            Some("1"),
            json!({}),
            "401 the token has no signature of the issuer",
        ),
        (
            &Key::None("RS256"),
            Some("1"),
            json!({}),
            "401 the token has no signature of the issuer",
        ),
        (
            &Key::None("none"),
            Some("1"),
            json!({}),
            "401 the token is no JWT that is signed with RS256 or ES256",
        ),
        (
            &Key::None("HS256"),
            Some("1"),
            json!({}),
            "401 the token is no JWT that is signed with RS256 or ES256",
        ),
    ] {
        assert_eq!(
            seen_with(key, id, changes.clone()).await,
            wanted,
            "{changes}"
        );
    }
    let refusal = seen_with(&rsa, Some("1"), json!({"iss": partner})).await;
    assert!(
        refusal.starts_with(
            r#"403 oidc/partner:bob may read no team; the token lacks the claim "realm.roles""#
        ),
        "{refusal}"
    );
    // A key that was replaced just now counts at once, even under an old ID.
    keys.lock().as_mut().unwrap()[2] = later.published("2");
    assert_eq!(seen_with(&later, Some("2"), json!({})).await, "shop");

    // The token of a person counts, and not the password of the Grafana that forwards it.
    let forwarded =
        login(&api, "root").with_header("x-id-token", &rsa.token(Some("1"), &claims(json!({}))));
    assert_eq!(seen(&forwarded, "namespace").await, "shop");

    *keys.lock() = None;
    until("a new key cannot be fetched", async || {
        equal(&seen_with(&later, Some("3"), json!({})).await[..3], "503")
    })
    .await;
    assert_eq!(seen_with(&rsa, Some("1"), json!({})).await, "shop");
    *keys.lock() = Some(vec![later.published("3")]);
    until("the new key counts", async || {
        equal(&*seen_with(&later, Some("3"), json!({})).await, "shop")
    })
    .await;
    assert_eq!(&seen_with(&rsa, Some("1"), json!({})).await[..3], "401");
}
