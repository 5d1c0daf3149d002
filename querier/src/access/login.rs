//! Finds out who the caller is.
use std::sync::Arc;

use axum::http::{HeaderMap, header};
use config::{OidcLogins, Principal, Teams};
use runtime::Components;
use web::Caller;

use super::{
    Refusal,
    claims::{Claims, Person},
    kubernetes::{ApiServer, ReviewedToken},
    oidc::Issuer,
    refusals::listed,
};

/// Grafana forwards the ID token in this header, beside an access token that may be opaque.
const ID_TOKEN_HEADER: &str = "x-id-token";
/// Longer tokens are refused without asking anybody.
const MAX_TOKEN_BYTES: usize = 64 << 10;

/// Who checks tokens. They remember keys and answers.
#[derive(Clone, Default)]
pub(super) struct Verifiers {
    issuers: Vec<Arc<Issuer>>,
    api_server: Option<Arc<ApiServer>>,
}

/// A verified caller. Of several credentials only the most personal one counts, so that a proxy lends nobody its own rights.
pub(super) enum Login {
    Oidc(Person),
    Kubernetes(ReviewedToken),
    Password(String),
    Certificate(Caller),
    Anonymous,
}

impl Verifiers {
    /// Replaces those whose settings `file` has changed, and returns a copy.
    pub(super) fn follow(&mut self, file: &Teams, components: &Components) -> Self {
        let kept_or_new = |settings: &OidcLogins| {
            let kept = self.issuers.iter().find(|own| own.settings == *settings);
            kept.map_or_else(
                || Arc::new(Issuer::new(settings.clone(), components)),
                Arc::clone,
            )
        };
        self.issuers = file.oidc.iter().map(kept_or_new).collect();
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
        let claims = Claims::of(token);
        if let Some(issuer) = self.issuers.iter().find(|issuer| {
            claims
                .as_ref()
                .is_some_and(|claims| claims.are_for(&issuer.settings))
        }) {
            return issuer.verify(token).await.map(Login::Oidc);
        }
        // Kubernetes may have the same issuer, with an audience of its own.
        let of_kubernetes = match &self.api_server {
            Some(server) => match server.review(token, claims.as_ref()).await {
                Err(Refusal::Unauthenticated(why)) => Some(why),
                reviewed => return reviewed.map(Login::Kubernetes),
            },
            None => None,
        };
        let issuers = Vec::from_iter(self.issuers.iter().map(|issuer| &issuer.settings));
        // The token of a service account is meant for no other verifier.
        let of_issuers = claims
            .filter(|claims| claims.0.get("kubernetes.io").is_none())
            .map(|claims| claims.mismatch(&issuers));
        Err(Refusal::Unauthenticated(match (of_kubernetes, of_issuers) {
            (Some(first), Some(second)) => format!("{first}. For OIDC, {second}"),
            (Some(why), None) | (None, Some(why)) => why,
            (None, None) if issuers.is_empty() => "tokens need the section kubernetes or oidc in the teams file".to_owned(),
            (None, None) => "the token is no JWT of an issuer; send the ID token, or add the section kubernetes to the teams file".to_owned(),
        }))
    }
}

impl Login {
    pub(super) async fn of(
        caller: &Caller,
        headers: &HeaderMap,
        verifiers: &Verifiers,
    ) -> Result<Self, Refusal> {
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let id_token = text(ID_TOKEN_HEADER);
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
            (Self::Oidc(own), Principal::Oidc { issuer, name }) => {
                own.issuer == *issuer && own.name == *name
            }
            (Self::Oidc(own), Principal::Group { issuer, name }) => {
                own.issuer == *issuer && own.groups.contains(name)
            }
            (Self::Kubernetes(token), _) => token.is(wanted),
            (Self::Password(own), Principal::User(name)) => own == name,
            (Self::Certificate(own), Principal::Certificate(name)) => own.is_certified_as(name),
            _ => false,
        })
    }

    /// Returns the groups that the token of the caller has.
    pub(super) fn groups(&self) -> &[String] {
        match self {
            Self::Oidc(own) => &own.groups,
            Self::Kubernetes(token) => token.groups(),
            _ => &[],
        }
    }

    /// Returns the end of a refusal: what the teams file was compared with, beyond the name.
    pub(super) fn evidence(&self) -> String {
        match self {
            Self::Oidc(Person {
                lack: Some(lack), ..
            }) => format!("; the token {lack}"),
            Self::Oidc(own) => format!("; the groups of the token are {}", listed(&own.groups)),
            Self::Certificate(own) => format!(
                "; the subject alternative names of the certificate are {}",
                listed(&own.certified_names())
            ),
            _ => String::new(),
        }
    }

    /// Returns the name of the caller. That of a certificate is the first one that `file` has for it, or else its own first one.
    pub(super) fn name(&self, file: &Teams) -> Option<String> {
        match self {
            Self::Oidc(own) => Some(
                Principal::Oidc {
                    issuer: own.issuer.clone(),
                    name: own.name.clone(),
                }
                .to_string(),
            ),
            Self::Kubernetes(token) => Some(format!("kubernetes:{}", token.username())),
            Self::Password(user) => Some(format!("user:{user}")),
            Self::Certificate(own) => {
                let members = file.teams.iter().flat_map(|team| [&team.read, &team.write]);
                let mut all = members
                    .chain([&file.admins, &file.metrics_readers])
                    .flatten();
                let is_own = |one: &&Principal| {
                    **one != Principal::Anonymous && self.is_among(std::slice::from_ref(one))
                };
                let unnamed = || {
                    format!(
                        "cert:{}",
                        own.certified_names().first().map_or("", String::as_str)
                    )
                };
                Some(all.find(is_own).map_or_else(unnamed, Principal::to_string))
            }
            Self::Anonymous => None,
        }
    }
}
