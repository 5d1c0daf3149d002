//! Finds out who the caller is.
use std::sync::Arc;

use axum::http::{HeaderMap, header};
use config::{Principal, Teams};
use runtime::Components;
use web::Caller;

use super::{
    Refusal,
    kubernetes::{ApiServer, ReviewedToken},
    oidc::Issuer,
};

/// Grafana forwards the ID token in this header, beside an access token that may be opaque.
const ID_TOKEN_HEADER: &str = "x-id-token";
/// Longer tokens are refused without asking anybody.
const MAX_TOKEN_BYTES: usize = 64 << 10;

/// Who checks tokens. They remember keys and answers.
#[derive(Clone, Default)]
pub(super) struct Verifiers {
    issuer: Option<Arc<Issuer>>,
    api_server: Option<Arc<ApiServer>>,
}

/// A verified caller. Of several credentials only the most personal one counts, so that a proxy lends nobody its own rights.
pub(super) enum Login {
    Oidc(Vec<Principal>),
    Kubernetes(ReviewedToken),
    Password(String),
    Certificate(Caller),
    Anonymous,
}

impl Verifiers {
    /// Replaces those whose settings `file` has changed, and returns a copy.
    pub(super) fn follow(&mut self, file: &Teams, components: &Components) -> Self {
        if self.issuer.as_ref().map(|own| &own.settings) != file.oidc.as_ref() {
            let new = |settings| Arc::new(Issuer::new(settings, components));
            self.issuer = file.oidc.clone().map(new);
        }
        if self.api_server.as_ref().map(|own| &own.settings) != file.kubernetes.as_ref() {
            let new = |settings| Arc::new(ApiServer::new(settings, components));
            self.api_server = file.kubernetes.clone().map(new);
        }
        self.clone()
    }

    async fn verify(&self, token: &str) -> Result<Login, Refusal> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(Refusal::Unauthenticated("the token is too long".to_owned()));
        }
        match (&self.issuer, &self.api_server) {
            (Some(issuer), others) if others.is_none() || issuer.is_named_by(token) => {
                issuer.verify(token).await.map(Login::Oidc)
            }
            (_, Some(server)) => server.review(token).await.map(Login::Kubernetes),
            _ => Err(Refusal::Unauthenticated(
                "tokens need the section kubernetes or oidc in the teams file".to_owned(),
            )),
        }
    }
}

impl Login {
    pub(super) async fn of(
        caller: &Caller,
        headers: &HeaderMap,
        verifiers: &Verifiers,
    ) -> Result<Self, Refusal> {
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let id_token = text(ID_TOKEN_HEADER).filter(|_| verifiers.issuer.is_some());
        let bearer = (text(header::AUTHORIZATION.as_str()).and_then(|all| all.split_once(' ')))
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        match (id_token.or(bearer.map(|(_, token)| token)), &caller.user) {
            (Some(token), _) => verifiers.verify(token.trim()).await,
            (None, Some(user)) => Ok(Self::Password(user.clone())),
            (None, None) if caller.has_certificate() => Ok(Self::Certificate(caller.clone())),
            (None, None) => Ok(Self::Anonymous),
        }
    }

    /// Returns true if the caller is one of `principals`.
    pub(super) fn is_among(&self, principals: &[Principal]) -> bool {
        principals.iter().any(|wanted| match (self, wanted) {
            (_, Principal::Anonymous) => true,
            (Self::Oidc(own), _) => own.contains(wanted),
            (Self::Kubernetes(token), _) => token.is(wanted),
            (Self::Password(own), Principal::User(name)) => own == name,
            (Self::Certificate(own), Principal::Certificate(name)) => own.is_certified_as(name),
            _ => false,
        })
    }

    /// Returns the name of the caller. That of a certificate is the first one that `file` has for it.
    pub(super) fn name(&self, file: &Teams) -> Option<String> {
        match self {
            Self::Oidc(own) => own.first().map(Principal::to_string),
            Self::Kubernetes(token) => Some(format!("kubernetes:{}", token.username())),
            Self::Password(user) => Some(format!("user:{user}")),
            Self::Certificate(_) => {
                let members = file.teams.iter().flat_map(|team| [&team.read, &team.write]);
                let mut all = members
                    .chain([&file.admins, &file.metrics_readers])
                    .flatten();
                let is_own = |one: &&Principal| {
                    **one != Principal::Anonymous && self.is_among(std::slice::from_ref(one))
                };
                let unnamed = || "a certificate that the teams file does not name".to_owned();
                Some(all.find(is_own).map_or_else(unnamed, Principal::to_string))
            }
            Self::Anonymous => None,
        }
    }
}
