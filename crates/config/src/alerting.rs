//! The `alerting` section: relabeling of alerts and the Alertmanagers that receive them.
//!
//! Source: `AlertingConfig` in Prometheus, `config/config.go`.
use std::path::Path;

use model::{Millis, NameValidation, RelabelRule};

use crate::{
    Auth, Discovery, Error, HttpClient,
    decode::{Decode, Fields},
    discovery::check_static_addresses,
    http::HttpFields,
    relabel::Rules,
    yaml::Node,
};

/// The `alerting` section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Alerting {
    /// Relabeling rules for all alerts.
    pub relabel: Vec<RelabelRule>,
    /// The Alertmanagers, grouped by their settings.
    pub alertmanagers: Vec<Alertmanagers>,
}

/// Alertmanagers that share discovery and client settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alertmanagers {
    /// `http` or `https`.
    pub scheme: String,
    /// A prefix of the path `/api/v2/alerts`.
    pub path_prefix: String,
    /// The timeout of a request.
    pub timeout: Millis,
    /// The mechanisms that discover the Alertmanagers.
    pub discovery: Vec<Discovery>,
    /// The settings of the HTTP client.
    pub http: HttpClient,
    /// Relabeling rules for the discovered Alertmanagers.
    pub relabel: Vec<RelabelRule>,
    /// Relabeling rules for the alerts that these Alertmanagers receive.
    pub alert_relabel: Vec<RelabelRule>,
}

/// The decoded section, before its rules are validated.
#[derive(Default)]
pub(crate) struct AlertingFields {
    relabel: Rules,
    alertmanagers: Vec<AlertmanagersFields>,
}

struct AlertmanagersFields {
    rest: Alertmanagers,
    relabel: Rules,
    alert_relabel: Rules,
}

impl Decode for AlertingFields {
    fn decode(node: &Node) -> Result<Self, Error> {
        let mut fields = Fields::new(node, "config.plain")?;
        let relabel: Rules = fields.or_default("alert_relabel_configs")?;
        let alertmanagers = fields.or_default("alertmanagers")?;
        fields.finish()?;
        relabel.reject_null(&fields, "alert relabeling rule")?;
        Ok(Self {
            relabel,
            alertmanagers,
        })
    }
}

impl AlertingFields {
    /// Validates the relabeling rules and resolves relative paths against `directory`.
    pub(crate) fn validate(
        self,
        names: NameValidation,
        directory: &Path,
    ) -> Result<Alerting, Error> {
        let relabel = self.relabel.validate(names)?;
        let alertmanagers = self.alertmanagers.into_iter().map(|fields| {
            let mut all = Alertmanagers {
                alert_relabel: fields.alert_relabel.validate(names)?,
                relabel: fields.relabel.validate(names)?,
                ..fields.rest
            };
            all.http.resolve_paths(directory);
            all.discovery
                .iter_mut()
                .for_each(|one| one.resolve_paths(directory));
            Ok(all)
        });
        Ok(Alerting {
            relabel,
            alertmanagers: alertmanagers.collect::<Result<_, Error>>()?,
        })
    }
}

impl Decode for AlertmanagersFields {
    const GO_TYPE: &'static str = "*config.AlertmanagerConfig";

    fn decode(node: &Node) -> Result<Self, Error> {
        let mut fields = Fields::new(node, "config.AlertmanagerConfig")?;
        let http = HttpFields::take(&mut fields, true)?;
        let relabel: Rules = fields.or_default("relabel_configs")?;
        let alert_relabel: Rules = fields.or_default("alert_relabel_configs")?;
        fields.get::<ApiVersion>("api_version")?;
        let sigv4 = fields.get("sigv4")?.map(Auth::Aws);
        let rest = Alertmanagers {
            scheme: fields.or("scheme", "http".to_owned())?,
            path_prefix: fields.or_default("path_prefix")?,
            timeout: fields.or("timeout", Millis::from_seconds(10))?,
            discovery: Discovery::take(&mut fields)?,
            http: HttpClient::default(),
            relabel: Vec::new(),
            alert_relabel: Vec::new(),
        };
        fields.finish()?;
        if sigv4.is_some() && !http.auths().is_empty() {
            return Err(fields.invalid(
                "at most one of basic_auth, authorization, oauth2, & sigv4 must be configured",
            ));
        }
        let mut http = http.validate().map_err(|message| fields.invalid(message))?;
        http.auth = sigv4.unwrap_or(http.auth);
        relabel.reject_null(&fields, "Alertmanager target relabeling rule")?;
        if relabel.is_empty() {
            check_static_addresses(&rest.discovery).map_err(|message| fields.invalid(message))?;
        }
        alert_relabel.reject_null(&fields, "Alertmanager alert relabeling rule")?;
        Ok(Self {
            rest: Alertmanagers { http, ..rest },
            relabel,
            alert_relabel,
        })
    }
}

/// The version of Alertmanager's API. Only `v2` is left.
struct ApiVersion;

impl Decode for ApiVersion {
    fn decode(node: &Node) -> Result<Self, Error> {
        match String::decode(node)?.as_str() {
            "v2" => Ok(Self),
            other => Err(node.invalid(format!(
                "expected Alertmanager api version to be one of [v2] but got {other}"
            ))),
        }
    }
}
