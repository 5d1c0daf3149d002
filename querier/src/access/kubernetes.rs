//! Asks the API server of Kubernetes whose token a caller has, and which namespaces that may read.
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, SystemTime},
};

use config::{Auth, HttpClient, KubernetesLogins, Pem, Principal, SecretSource};
use fetch::{Client, Request};
use quick_cache::sync::Cache;
use ring::digest::{SHA256, digest};
use runtime::Components;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tokio::{
    sync::{Mutex, Semaphore},
    time::{Instant, timeout},
};

use super::Refusal;

const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// An answer is used for this long, so that a withdrawn permission ends within a minute.
const FRESH: Duration = Duration::from_secs(30);
/// While the API server fails, its last answer is used for this long.
const STALE: Duration = Duration::from_secs(15 * 60);
/// The pause after a failure before the same question is asked again.
const RETRY: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(5);
/// The most calls to the API server at once.
const MAX_CALLS: usize = 16;
/// The most answers of each kind that are remembered.
const MAX_ANSWERS: usize = 10_000;
const MAX_RESPONSE_BYTES: u64 = 1 << 20;

/// The SHA-256 of a token.
type TokenHash = [u8; 32];
/// The owner of a token, or why it is invalid.
type Verdict = Result<Arc<User>, String>;

/// The API server with its latest answers.
pub(super) struct ApiServer {
    pub(super) settings: KubernetesLogins,
    /// `None` outside of a cluster, unless the settings name one.
    url: Option<String>,
    client: Client,
    calls: Semaphore,
    users: Cache<TokenHash, Arc<Remembered<Verdict>>>,
    permissions: Cache<(TokenHash, String), Arc<Remembered<bool>>>,
}

/// A token that the API server has accepted.
pub(super) struct ReviewedToken {
    server: Arc<ApiServer>,
    hash: TokenHash,
    user: Arc<User>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct User {
    username: String,
    uid: String,
    groups: Vec<String>,
    extra: BTreeMap<String, Vec<String>>,
}

/// The `status` of a TokenReview.
#[derive(Default, Deserialize)]
#[serde(default)]
struct TokenStatus {
    authenticated: bool,
    user: User,
    audiences: Vec<String>,
    error: String,
}

/// The `status` of a SubjectAccessReview.
#[derive(Deserialize)]
struct AccessStatus {
    allowed: bool,
}

/// The answer to one question. Requests that need it at the same time wait for one call.
struct Remembered<T>(Mutex<Attempts<T>>);

struct Attempts<T> {
    answer: Option<(Instant, T)>,
    failure: Option<(Instant, String)>,
}

impl<T> Default for Remembered<T> {
    fn default() -> Self {
        Self(Mutex::new(Attempts {
            answer: None,
            failure: None,
        }))
    }
}

impl<T: Clone> Remembered<T> {
    async fn get(&self, ask: impl Future<Output = Result<T, String>>) -> Result<T, Refusal> {
        let Attempts { answer, failure } = &mut *self.0.lock().await;
        answer.take_if(|(at, _)| at.elapsed() >= STALE);
        failure.take_if(|(at, _)| at.elapsed() >= RETRY);
        if failure.is_none() && answer.as_ref().is_none_or(|(at, _)| at.elapsed() >= FRESH) {
            let asked_at = Instant::now();
            match ask.await {
                Ok(new) => *answer = Some((asked_at, new)),
                Err(why) => *failure = Some((Instant::now(), why)),
            }
        }
        let why = failure.as_ref().map_or("", |(_, why)| why);
        let known = answer.as_ref().map(|(_, known)| known.clone());
        known.ok_or_else(|| {
            Refusal::Unavailable(format!("cannot ask Kubernetes about the token: {why}"))
        })
    }
}

impl ApiServer {
    pub(super) fn new(settings: KubernetesLogins, components: &Components) -> Self {
        let (url, http) = match &settings.api_server {
            Some(url) => (Some(url.clone()), settings.http.clone()),
            None => in_cluster(),
        };
        Self {
            settings,
            url,
            client: Client::new(http, components),
            calls: Semaphore::new(MAX_CALLS),
            users: Cache::new(MAX_ANSWERS),
            permissions: Cache::new(MAX_ANSWERS),
        }
    }

    pub(super) async fn review(self: &Arc<Self>, token: &str) -> Result<ReviewedToken, Refusal> {
        if has_expired(token) {
            return Err(Refusal::Unauthenticated("the token has expired".to_owned()));
        }
        let hash = digest(&SHA256, token.as_bytes());
        let hash: TokenHash = hash.as_ref().try_into().expect("it has 256 bits");
        let ask = async {
            let wanted = &self.settings.audiences;
            let spec = json!({"token": token, "audiences": wanted});
            let status: TokenStatus = self.create("authentication", "TokenReview", spec).await?;
            let is_for_us =
                wanted.is_empty() || status.audiences.iter().any(|one| wanted.contains(one));
            let is_valid = status.authenticated && is_for_us;
            Ok(is_valid.then(|| Arc::new(status.user)).ok_or(status.error))
        };
        let Ok(remembered) = self.users.get_or_insert_with(&hash, empty);
        let user = remembered.get(ask).await?.map_err(|why| {
            let refusal = format!("Kubernetes does not accept the token: {why}");
            Refusal::Unauthenticated(refusal.trim_end_matches([':', ' ']).to_owned())
        })?;
        Ok(ReviewedToken {
            server: Arc::clone(self),
            hash,
            user,
        })
    }

    /// Creates a review of the API `group`, and returns its status.
    async fn create<T: DeserializeOwned>(
        &self,
        group: &str,
        kind: &str,
        spec: Value,
    ) -> Result<T, String> {
        #[derive(Deserialize)]
        struct Review<T> {
            status: T,
        }
        let outside = "the querier runs outside of a cluster; set api_server in the teams file";
        let url = self.url.as_deref().ok_or(outside)?.trim_end_matches('/');
        let (version, resource) = (format!("{group}.k8s.io/v1"), kind.to_lowercase());
        let request = Request {
            body_limit: MAX_RESPONSE_BYTES,
            ..Request::new(format!("{url}/apis/{version}/{resource}s"), TIMEOUT)
        };
        let body = json!({"apiVersion": version, "kind": kind, "spec": spec}).to_string();
        let place = timeout(TIMEOUT, self.calls.acquire()).await;
        let _place = place.map_err(|_| "too many reviews are waiting")?;
        let call = (self.client).exchange(&request, Some(("application/json", body.into())), None);
        let response = call.await.map_err(|error| error.to_string())?;
        if !response.status.is_success() {
            return Err(response.error());
        }
        let review = serde_json::from_slice::<Review<T>>(&response.body);
        Ok(review.map_err(|error| error.to_string())?.status)
    }
}

impl ReviewedToken {
    pub(super) fn username(&self) -> &str {
        &self.user.username
    }

    pub(super) fn is(&self, principal: &Principal) -> bool {
        match principal {
            Principal::Kubernetes(name) => self.user.username == *name,
            Principal::KubernetesGroup(name) => self.user.groups.contains(name),
            _ => false,
        }
    }

    /// Returns the namespace of a service account.
    pub(super) fn namespace(&self) -> Option<&str> {
        let account = self.username().strip_prefix("system:serviceaccount:")?;
        let (namespace, _) = account.split_once(':')?;
        Some(namespace).filter(|name| !name.is_empty())
    }

    /// Returns true if `kubectl top pods` is allowed in `namespace`, or in all namespaces if it is empty.
    pub(super) async fn may_read(&self, namespace: &str) -> Result<bool, Refusal> {
        let (server, user) = (&self.server, &self.user);
        let ask = async {
            let attributes = json!({"namespace": namespace, "verb": "get", "group": "metrics.k8s.io", "resource": "pods"});
            let spec = json!({"user": user.username, "uid": user.uid, "groups": user.groups, "extra": user.extra, "resourceAttributes": attributes});
            let status =
                server.create::<AccessStatus>("authorization", "SubjectAccessReview", spec);
            Ok(status.await?.allowed)
        };
        let key = (self.hash, namespace.to_owned());
        let Ok(remembered) = server.permissions.get_or_insert_with(&key, empty);
        remembered.get(ask).await
    }
}

fn empty<T>() -> Result<Arc<Remembered<T>>, std::convert::Infallible> {
    Ok(Arc::default())
}

/// Returns the address of the API server and the credentials that every pod has.
fn in_cluster() -> (Option<String>, HttpClient) {
    let [host, port] =
        ["HOST", "PORT"].map(|part| std::env::var(format!("KUBERNETES_SERVICE_{part}")).ok());
    let mut http = HttpClient {
        auth: Auth::Authorization {
            scheme: "Bearer".to_owned(),
            credentials: SecretSource::File(format!("{SERVICE_ACCOUNT}/token")),
        },
        ..HttpClient::default()
    };
    http.tls.ca = Some(Pem::File(format!("{SERVICE_ACCOUNT}/ca.crt")));
    let url = |(host, port): (String, String)| {
        let brackets = if host.contains(':') {
            ["[", "]"]
        } else {
            ["", ""]
        };
        format!("https://{}:{port}", brackets.join(&host))
    };
    (host.zip(port).map(url), http)
}

/// Returns true if `token` says that it has expired. No remembered answer may outlast that.
fn has_expired(token: &str) -> bool {
    #[derive(Deserialize)]
    struct Claims {
        exp: f64,
    }
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let claims = jsonwebtoken::dangerous::insecure_decode_claims::<Claims>(token);
    claims.is_ok_and(|claims| claims.exp <= now.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_answer_is_renewed_soon_and_outlasts_an_outage_for_a_quarter_of_an_hour() {
        let remembered = Remembered::default();
        let after = async |seconds, answer: Result<bool, &str>| {
            advance(Duration::from_secs(seconds)).await;
            let ask = async { answer.map_err(str::to_owned) };
            remembered.get(ask).await.ok()
        };
        assert_eq!(after(0, Err("down")).await, None);
        assert_eq!(after(9, Ok(true)).await, None);
        assert_eq!(after(1, Ok(true)).await, Some(true));
        assert_eq!(after(29, Ok(false)).await, Some(true));
        assert_eq!(after(1, Ok(false)).await, Some(false));
        assert_eq!(after(30, Ok(true)).await, Some(true));
        assert_eq!(after(899, Err("down")).await, Some(true));
        assert_eq!(after(1, Err("down")).await, None);
    }
}
