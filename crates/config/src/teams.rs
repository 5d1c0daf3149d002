//! The file of `--teams.file`: which labels make up each team, who belongs to it, and its limits.
mod doubts;
mod labels;
mod logins;
#[cfg(test)]
mod tests;

use std::{collections::HashMap, path::Path};

use model::{Labels, METRIC_NAME, MatchOp, Matcher, quote::quote};

pub use self::{
    doubts::doubt_about_pattern,
    labels::TeamLabels,
    logins::{KubernetesLogins, OidcLogins, Principal},
};
use crate::{
    Error,
    decode::{Decode, Fields},
    parse_size,
    yaml::{self, Node},
};

/// The content of the file.
#[derive(Clone, Debug)]
pub struct Teams {
    /// Who may read, write and administer everything.
    pub admins: Vec<Principal>,
    /// Who else may read `/metrics` of a querier.
    pub metrics_readers: Vec<Principal>,
    /// If this is set, each namespace is a team.
    pub kubernetes: Option<KubernetesLogins>,
    /// The issuers whose tokens are accepted.
    pub oidc: Vec<OidcLogins>,
    /// If this is set, each value of the label is a team that only admins can choose.
    pub org_id_label: Option<String>,
    /// Matches the names of the metrics that every team may read whole.
    pub shared_metrics: Option<Matcher>,
    /// The limits of teams that have none of their own.
    pub limits: TeamLimits,
    /// In the order of the file.
    pub teams: Vec<Team>,
    /// The index of each of them.
    by_name: HashMap<String, usize>,
}

/// A team that the file names.
#[derive(Clone, Debug)]
pub struct Team {
    /// The value of `X-Scope-OrgID` that chooses it.
    pub name: String,
    /// The labels of its series.
    pub labels: TeamLabels,
    /// Who may read these series.
    pub read: Vec<Principal>,
    /// Who may write them.
    pub write: Vec<Principal>,
    /// Its own limits, or else the defaults.
    pub limits: TeamLimits,
}

/// What a team may use. `None` sets no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TeamLimits {
    /// Active series in the whole cluster.
    pub series: Option<u64>,
    /// Queries that run at once in each querier.
    pub running_queries: Option<u64>,
    /// Bytes of memory for all its queries in each querier.
    pub query_memory: Option<u64>,
}

impl Teams {
    /// Parses `text`, the content of the file at `path`.
    ///
    /// # Errors
    /// [`Error`] if the file is invalid.
    pub fn parse(text: &str, path: &Path) -> Result<Self, Error> {
        let (root, directory) = (yaml::parse(text)?, path.parent().unwrap_or(path));
        let grants_nothing = "the file grants nothing: name admins or teams, or add kubernetes";
        if root.is_null() {
            return Err(Error::invalid(1, grants_nothing));
        }
        let mut fields = Fields::new(&root, "teams.File")?;
        let kubernetes = fields.section("kubernetes", "teams.Kubernetes", |fields| {
            KubernetesLogins::read(fields, directory)
        })?;
        let oidc = OidcLogins::read_all(fields.node("oidc"), directory)?;
        let mut teams = Self {
            admins: Vec::new(),
            metrics_readers: Vec::new(),
            kubernetes,
            oidc,
            org_id_label: fields
                .get::<labels::Name>("org_id_label")?
                .map(|name| name.0),
            shared_metrics: shared_metrics(fields.node("shared_metrics"))?,
            limits: TeamLimits::default().with(&mut fields)?,
            teams: Vec::new(),
            by_name: HashMap::new(),
        };
        let nodes = ["admins", "metrics_readers", "teams"].map(|name| fields.node(name));
        // An error in a section of logins comes first, since it would make their principals look wrong.
        fields.finish()?;
        let [admins, metrics_readers, named] = nodes;
        teams.admins = teams.principals(admins)?;
        teams.metrics_readers = teams.principals(metrics_readers)?;
        if let Some(node) = named.filter(|node| !node.is_null()) {
            let mut named = Fields::new(node, "teams.Teams")?;
            for (name, line, node) in named.take_matching(|_| true) {
                let team = teams.team(name, line, node)?;
                teams.by_name.insert(name.to_owned(), teams.teams.len());
                teams.teams.push(team);
            }
            named.finish()?;
        }
        if teams.admins.is_empty() && teams.teams.is_empty() && teams.kubernetes.is_none() {
            return Err(root.invalid(grants_nothing));
        }
        Ok(teams)
    }

    /// Like [`Self::parse`], for people.
    ///
    /// # Errors
    /// A message that names the line.
    pub fn check(text: &str, path: &Path) -> Result<Self, String> {
        Self::parse(text, path).map_err(|cause| match cause {
            // The messages of all other errors name their lines.
            Error::Invalid { line, .. } => format!("line {line}: {cause}"),
            _ => cause.to_string(),
        })
    }

    /// Returns the team with this name, if the file has it.
    pub fn named(&self, name: &str) -> Option<&Team> {
        self.teams.get(*self.by_name.get(name)?)
    }

    /// Returns the limits of the team `name`, which may also be the [ID of a value](Self::id_of_value).
    pub fn limits_of(&self, name: &str) -> TeamLimits {
        self.named(name).map_or(self.limits, |team| team.limits)
    }

    /// Returns the labels each of whose values is a team, in order. A series must also pass the matchers.
    pub fn team_labels(&self) -> impl Iterator<Item = (&str, &[Matcher])> {
        let namespaces = self.kubernetes.iter();
        let namespaces = namespaces.map(|own| (own.label.as_str(), own.labels.matchers()));
        namespaces.chain(self.org_id_label.as_deref().map(|name| (name, &[][..])))
    }

    /// Returns the team that is charged for a target or a pushed series with `labels`: the first one that they belong to.
    pub fn payer(&self, labels: &Labels) -> Option<String> {
        let has = |matchers: &[Matcher]| Matcher::all_match(matchers, labels);
        let named = self.teams.iter().find(|team| has(team.labels.matchers()));
        named.map(|team| team.name.clone()).or_else(|| {
            let (label, _) = self
                .team_labels()
                .find(|(label, matchers)| !labels.value(label).is_empty() && has(matchers))?;
            Some(self.id_of_value(label, labels.value(label)))
        })
    }

    /// Returns what tells the team of one `value` of a [team label](Self::team_labels) from all others: the value, or `label=value` if
    /// a team of the file has that name, or if it is a tenant and a namespace could have it.
    pub fn id_of_value(&self, label: &str, value: &str) -> String {
        if self.named(value).is_some()
            || self
                .kubernetes
                .as_ref()
                .is_some_and(|namespaces| namespaces.label != label)
        {
            format!("{label}={value}")
        } else {
            value.to_owned()
        }
    }

    /// Returns true if any team has a limit of series.
    pub fn limits_series(&self) -> bool {
        self.limits.series.is_some() || self.teams.iter().any(|team| team.limits.series.is_some())
    }

    fn team(&self, name: &str, line: usize, node: &Node) -> Result<Team, Error> {
        let invalid = |why: &str| Error::invalid(line, format!("team {}: {why}", quote(name)));
        if name.is_empty() || !name.bytes().all(|b| b.is_ascii_graphic() && b != b'|') {
            let why = "a name must fit into X-Scope-OrgID: use ASCII without spaces and without |";
            return Err(invalid(why));
        }
        let needs_labels = || invalid("labels must name a value, such as {namespace: [shop]}");
        if node.is_null() {
            return Err(needs_labels());
        }
        let mut fields = Fields::new(node, "teams.Team")?;
        let team = Team {
            name: name.to_owned(),
            labels: fields.or_default("labels")?,
            read: self.principals(fields.node("read"))?,
            write: self.principals(fields.node("write"))?,
            limits: self.limits.with(&mut fields)?,
        };
        fields.finish()?;
        if team.labels.matchers().iter().all(Matcher::matches_empty) {
            return Err(needs_labels());
        }
        Ok(team)
    }

    /// Reads a list of principals, whose tokens this file must be able to check.
    fn principals(&self, node: Option<&Node>) -> Result<Vec<Principal>, Error> {
        let read = |node: &Node| {
            let principal = Principal::decode(node)?;
            let needed = match &principal {
                Principal::Oidc { issuer, .. } | Principal::Group { issuer, .. }
                    if self.oidc.iter().all(|one| one.name != *issuer) =>
                {
                    match issuer.as_str() {
                        _ if self.oidc.is_empty() => "the section oidc".to_owned(),
                        "" => format!(
                            "the name of its issuer, as in group/{}:NAME",
                            self.oidc[0].name
                        ),
                        name => format!("an issuer with the name {}", quote(name)),
                    }
                }
                Principal::Kubernetes(_) | Principal::KubernetesGroup(_)
                    if self.kubernetes.is_none() =>
                {
                    "the section kubernetes".to_owned()
                }
                _ => return Ok(principal),
            };
            Err(node.invalid(format!("{principal} needs {needed}")))
        };
        node.into_iter().flat_map(Node::items).map(read).collect()
    }
}

fn shared_metrics(node: Option<&Node>) -> Result<Option<Matcher>, Error> {
    let Some(node) = node.filter(|node| !node.items().is_empty()) else {
        return Ok(None);
    };
    let patterns = labels::Patterns::decode(node)?;
    let matcher = Matcher::new(MatchOp::Regex, METRIC_NAME, &patterns.joined());
    match matcher.map_err(|error| node.invalid(error))? {
        all if all.matches_empty() => Err(node.invalid("shared_metrics has an empty name")),
        some => Ok(Some(some)),
    }
}

impl TeamLimits {
    /// Returns these limits, changed by the field `limits` of `fields`. There, 0 sets no limit.
    fn with(self, fields: &mut Fields<'_>) -> Result<Self, Error> {
        let changed = fields.section("limits", "teams.Limits", |fields| {
            let size = |node: &Node| {
                let mut text = String::decode(node)?;
                // Kubernetes writes 1Gi.
                text.extend(text.ends_with('i').then_some('B'));
                parse_size(&text).map_err(|e| node.invalid(e))
            };
            let memory = fields.node("query_memory").map(size).transpose()?;
            let limit = |own: Option<u64>, default| own.or(default).filter(|limit| *limit > 0);
            Ok(Self {
                series: limit(fields.get("series")?, self.series),
                running_queries: limit(fields.get("running_queries")?, self.running_queries),
                query_memory: limit(memory, self.query_memory),
            })
        })?;
        Ok(changed.unwrap_or(self))
    }
}
