//! What the teams file and Kubernetes grant to a login.
use std::sync::Arc;

use axum::http::HeaderMap;
use config::{Principal, Team, TeamLabels, Teams};
use model::quote::quote;

use super::{Access, ChosenTeams, Class, Refusal, TEAM_HEADER, login::Login};

/// The most teams in one header. Each may need a call to Kubernetes.
const MAX_CHOSEN: usize = 50;
/// The length of the longest name of a team in a header.
const MAX_NAME_BYTES: usize = 253;

/// A login under a file.
pub(super) struct Grants {
    pub(super) file: Arc<Teams>,
    pub(super) login: Login,
}

/// The teams among which a caller may choose.
pub(crate) struct Choices {
    pub(crate) is_admin: bool,
    pub(crate) reads_all: bool,
    /// Whether the name of any namespace or tenant is worth a try.
    pub(crate) may_name_others: bool,
    pub(crate) readable: Vec<(String, TeamLabels)>,
    pub(crate) writable: Vec<(String, TeamLabels)>,
}

impl Grants {
    /// Returns what a request with `headers` may do with a route of `class`.
    pub(super) async fn access(self, class: Class, headers: &HeaderMap) -> Result<Access, Refusal> {
        let teams = match class {
            Class::Read | Class::Write => self.choose(class, &named(headers)?).await?,
            Class::Login if !matches!(self.login, Login::Anonymous) || self.has_any_grant() => None,
            Class::Metrics if self.login.is_among(&self.file.metrics_readers) => None,
            _ if !self.is_admin() => return Err(self.refusal("is not among the admins")),
            Class::Admin if !named(headers)?.is_empty() => {
                let why = "this call acts on the series of all teams; leave out X-Scope-OrgID";
                return Err(Refusal::Choice(why.to_owned()));
            }
            _ => None,
        };
        Ok(Access {
            login: self.login.name(&self.file),
            is_admin: self.is_admin(),
            file: Some(self.file),
            teams,
        })
    }

    pub(super) async fn choices(&self) -> Result<Choices, Refusal> {
        let (is_admin, reads_all) = (self.is_admin(), self.has_all(Class::Read).await?);
        let all = || Vec::from_iter(self.file.teams.iter().map(entry));
        let has_token = matches!(self.login, Login::Kubernetes(_));
        Ok(Choices {
            is_admin,
            reads_all,
            may_name_others: has_token || is_admin && self.file.team_labels().next().is_some(),
            readable: if reads_all {
                all()
            } else {
                self.own(Class::Read).await?
            },
            writable: if is_admin {
                all()
            } else {
                self.own(Class::Write).await?
            },
        })
    }

    /// Returns the teams of a request that has named some, or none. `None` stands for all series.
    async fn choose(&self, class: Class, names: &[&str]) -> Result<Option<ChosenTeams>, Refusal> {
        let mut teams = Vec::new();
        if names.is_empty() {
            if self.has_all(class).await? {
                return Ok(None);
            }
            teams = self.own(class).await?;
        }
        for name in names {
            let refusal =
                || self.refusal(&format!("may not {} the team {}", verb(class), quote(name)));
            let labels = self.labels_of(class, name).await?.ok_or_else(refusal)?;
            teams.push(((*name).to_owned(), labels));
        }
        let Some((first, _)) = teams.first() else {
            let hint = match (&self.login, class) {
                (Login::Kubernetes(_), Class::Read) => "; name a namespace in X-Scope-OrgID",
                _ => "",
            };
            return Err(self.refusal(&format!("may {} no team{hint}", verb(class))));
        };
        let limits = self.file.limits_of(first);
        let labels = TeamLabels::union(&Vec::from_iter(teams.iter().map(|(_, labels)| labels)));
        let names = Vec::from_iter(teams.into_iter().map(|(name, _)| name));
        let labels = labels.ok_or_else(|| {
            Refusal::Choice(format!(
                "these teams differ in more than one label; name one of them in X-Scope-OrgID: {}",
                names.join(", ")
            ))
        })?;
        Ok(Some(ChosenTeams {
            names,
            labels,
            limits,
        }))
    }

    fn is_admin(&self) -> bool {
        self.login.is_among(&self.file.admins)
    }

    fn has_any_grant(&self) -> bool {
        let is_member =
            |team: &Team| self.login.is_among(&team.read) || self.login.is_among(&team.write);
        self.is_admin() || self.file.teams.iter().any(is_member)
    }

    /// Returns true if the caller may read or write every series.
    async fn has_all(&self, class: Class) -> Result<bool, Refusal> {
        Ok(self.is_admin() || class == Class::Read && self.may_read_namespace("").await?)
    }

    /// Asks Kubernetes about `namespace`, or about all of them if it is empty.
    async fn may_read_namespace(&self, namespace: &str) -> Result<bool, Refusal> {
        match &self.login {
            Login::Kubernetes(token) => token.may_read(namespace).await,
            _ => Ok(false),
        }
    }

    /// Returns the teams of the file that have the caller, and the namespace of a service account that may read it.
    async fn own(&self, class: Class) -> Result<Vec<(String, TeamLabels)>, Refusal> {
        let has_caller = |team: &&Team| self.login.is_among(members(team, class));
        let mut teams = Vec::from_iter(self.file.teams.iter().filter(has_caller).map(entry));
        if let Login::Kubernetes(token) = &self.login
            && let Some(namespace) = token.namespace()
            && teams.iter().all(|(name, _)| name != namespace)
            && let Some(labels) = self.labels_of(class, namespace).await?
        {
            teams.push((namespace.to_owned(), labels));
        }
        Ok(teams)
    }

    /// Returns the labels for which `name` stands, if the caller may use them.
    async fn labels_of(&self, class: Class, name: &str) -> Result<Option<TeamLabels>, Refusal> {
        if let Some(team) = self.file.named(name)
            && (self.login.is_among(members(team, class)) || self.has_all(class).await?)
        {
            return Ok(Some(team.labels.clone()));
        }
        if let Some(label) = self.file.org_id_label.as_ref().filter(|_| self.is_admin()) {
            return Ok(TeamLabels::default().with(label, name).ok());
        }
        // A permission for a namespace gives only that namespace, also if a team of the file has its name.
        if let Some(kubernetes) = &self.file.kubernetes
            && (self.is_admin() || class == Class::Read && self.may_read_namespace(name).await?)
        {
            return Ok(kubernetes.labels.with(&kubernetes.label, name).ok());
        }
        Ok(None)
    }

    fn refusal(&self, what: &str) -> Refusal {
        match self.login.name(&self.file) {
            Some(name) => Refusal::Forbidden(format!("{} {what}", name.escape_debug())),
            None => Refusal::Unauthenticated(
                "this call needs a password, a client certificate or a token".to_owned(),
            ),
        }
    }
}

fn entry(team: &Team) -> (String, TeamLabels) {
    (team.name.clone(), team.labels.clone())
}

fn members(team: &Team, class: Class) -> &[Principal] {
    if class == Class::Write {
        &team.write
    } else {
        &team.read
    }
}

fn verb(class: Class) -> &'static str {
    if class == Class::Write {
        "write"
    } else {
        "read"
    }
}

/// Returns the teams that the header names, such as `a|b`.
fn named(headers: &HeaderMap) -> Result<Vec<&str>, Refusal> {
    let invalid = |why: &str| Refusal::Choice(format!("X-Scope-OrgID {why}"));
    let mut values = headers.get_all(TEAM_HEADER).iter();
    let text = match (values.next(), values.next()) {
        (None, _) => return Ok(Vec::new()),
        (Some(value), None) => value.to_str().map_err(|_| invalid("must be ASCII"))?,
        // A gateway may have added its own to that of a client.
        _ => return Err(invalid("is given twice; join teams with |")),
    };
    let mut names = Vec::new();
    for name in text.split('|').map(str::trim) {
        if !(1..=MAX_NAME_BYTES).contains(&name.len()) {
            return Err(invalid(&format!(
                "needs names of 1 to {MAX_NAME_BYTES} characters"
            )));
        }
        names.extend(Some(name).filter(|name| !names.contains(name)));
        if names.len() > MAX_CHOSEN {
            return Err(invalid(&format!("names more than {MAX_CHOSEN} teams")));
        }
    }
    Ok(names)
}
