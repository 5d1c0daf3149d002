//! The settings of the mechanisms that list the machines or services of a platform periodically.
//!
//! Source: `discovery/aws/ec2.go`, `gce`, `azure`, `moby/dockerswarm.go` and `nomad` in Prometheus.
use model::{Millis, quote::quote};

use super::ApiFilter;
use crate::{
    Auth, AwsAuth, AzureAuth, AzureCloud, AzureIdentity, Error, GoogleAuth, HttpClient, Secret,
    decode::Fields,
    http::{HttpFields, check_url},
    yaml::Node,
};

/// The names of these mechanisms.
pub(super) const MECHANISMS: [&str; 5] = ["azure", "dockerswarm", "ec2", "gce", "nomad"];

/// An API that lists targets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolledDiscovery {
    /// What is listed.
    pub platform: Platform,
    /// The URL of the API. For EC2, it may be empty.
    pub server: String,
    /// The port of targets that name none.
    pub port: u16,
    /// The interval between two listings.
    pub refresh_interval: Millis,
    /// The settings of the HTTP client, including the credentials for a cloud.
    pub http: HttpClient,
}

/// What a [`PolledDiscovery`] lists. The fields are those of the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs)]
pub enum Platform {
    Azure {
        subscription_id: String,
        tenant_id: String,
        resource_group: String,
    },
    DockerSwarm {
        role: String,
        filters: Vec<ApiFilter>,
    },
    Ec2 {
        filters: Vec<ApiFilter>,
    },
    Gce {
        project: String,
        zone: String,
        filter: String,
        tag_separator: String,
    },
    Nomad {
        namespace: String,
        region: String,
        allow_stale: bool,
        tag_separator: String,
    },
}

/// What differs between the sections.
struct Specifics {
    platform: Platform,
    server: String,
    auth: Option<Auth>,
    /// The first violated rule. Unknown fields are reported before it.
    problem: Option<String>,
}

type Take = fn(&mut Fields<'_>) -> Result<Specifics, Error>;

impl PolledDiscovery {
    /// Decodes a section of one of [`MECHANISMS`].
    pub(super) fn decode(mechanism: &str, node: &Node) -> Result<Self, Error> {
        let (go_type, take, seconds): (_, Take, _) = match mechanism {
            "azure" => ("azure.plain", azure, 300),
            "dockerswarm" => ("moby.plain", swarm, 60),
            "ec2" => ("aws.plain", ec2, 60),
            "gce" => ("gce.plain", gce, 60),
            _ => ("nomad.plain", nomad, 60),
        };
        let mut fields = Fields::new(node, go_type)?;
        let Specifics {
            platform,
            server,
            auth,
            problem,
        } = take(&mut fields)?;
        let port: i64 = if mechanism == "nomad" {
            0
        } else {
            fields.or("port", 80)?
        };
        let refresh_interval = fields.or("refresh_interval", Millis::from_seconds(seconds))?;
        let http = (mechanism != "gce")
            .then(|| HttpFields::take(&mut fields, true))
            .transpose()?;
        fields.finish()?;
        if let Some(problem) = problem {
            return Err(fields.invalid(problem));
        }
        let mut http = http
            .map(HttpFields::validate)
            .transpose()
            .map_err(|message| fields.invalid(message))?
            .unwrap_or_default();
        http.auth = auth.unwrap_or(http.auth);
        // Its section has no settings of HTTP, and the client of Google follows the environment.
        http.proxy.from_environment |= mechanism == "gce";
        let port =
            u16::try_from(port).map_err(|_| fields.invalid(format!("invalid port {port}")))?;
        Ok(Self {
            platform,
            server,
            port,
            refresh_interval,
            http,
        })
    }
}

fn texts<const N: usize>(
    fields: &mut Fields<'_>,
    defaults: [(&str, &str); N],
) -> Result<[String; N], Error> {
    let mut texts = [const { String::new() }; N];
    for (text, (name, default)) in texts.iter_mut().zip(defaults) {
        *text = fields.or(name, default.to_owned())?;
    }
    Ok(texts)
}

fn requires(mechanism: &str, fields: &[(&str, &str)]) -> Option<String> {
    let (name, _) = fields.iter().find(|(_, value)| value.is_empty())?;
    Some(format!("{mechanism} SD configuration requires a {name}"))
}

fn azure(fields: &mut Fields<'_>) -> Result<Specifics, Error> {
    let names = [
        "subscription_id",
        "tenant_id",
        "client_id",
        "client_secret",
        "resource_group",
    ];
    let [
        subscription_id,
        tenant_id,
        client_id,
        secret,
        resource_group,
    ] = texts(fields, names.map(|name| (name, "")))?;
    let [environment, method] = texts(
        fields,
        [
            ("environment", "AzurePublicCloud"),
            ("authentication_method", "OAuth"),
        ],
    )?;
    let mut problem = requires("azure", &[("subscription_id", &subscription_id)]);
    let identity = match method.as_str() {
        "OAuth" => {
            problem = problem.or(requires(
                "azure",
                &[
                    ("tenant_id", &tenant_id),
                    ("client_id", &client_id),
                    ("client_secret", &secret),
                ],
            ));
            AzureIdentity::Secret(Secret::new(secret))
        }
        "ManagedIdentity" => AzureIdentity::Managed,
        "WorkloadIdentity" => AzureIdentity::Workload(String::new()),
        "SDK" => AzureIdentity::Environment,
        other => {
            problem.get_or_insert(format!(r#"unknown authentication_type {}. Supported types are "OAuth", "ManagedIdentity", "SDK" or "WorkloadIdentity""#, quote(other)));
            AzureIdentity::Environment
        }
    };
    let cloud = match environment.to_uppercase().as_str() {
        "AZURECHINACLOUD" => AzureCloud::CHINA,
        "AZUREUSGOVERNMENT" | "AZUREUSGOVERNMENTCLOUD" => AzureCloud::GOVERNMENT,
        "AZURECLOUD" | "AZUREPUBLICCLOUD" | "AZUREGERMANCLOUD" => AzureCloud::PUBLIC,
        other => {
            problem.get_or_insert(format!(
                "there is no cloud configuration matching the name {}",
                quote(other)
            ));
            AzureCloud::PUBLIC
        }
    };
    let auth = AzureAuth {
        scope: format!("{}/.default", cloud.management),
        cloud,
        tenant_id: tenant_id.clone(),
        client_id,
        identity,
    };
    Ok(Specifics {
        platform: Platform::Azure {
            subscription_id,
            tenant_id,
            resource_group,
        },
        server: cloud.management.to_owned(),
        auth: Some(Auth::Azure(Box::new(auth))),
        problem,
    })
}

fn swarm(fields: &mut Fields<'_>) -> Result<Specifics, Error> {
    let [server, role] = texts(fields, [("host", ""), ("role", "")])?;
    let problem = check_url(&server).err().or(match role.as_str() {
        _ if server.is_empty() => Some("host missing".to_owned()),
        "tasks" | "services" | "nodes" => None,
        "" => Some("role missing (one of: tasks, services, nodes)".to_owned()),
        _ => Some(format!(
            "invalid role {role}, expected tasks, services, or nodes"
        )),
    });
    Ok(Specifics {
        platform: Platform::DockerSwarm {
            role,
            filters: fields.or_default("filters")?,
        },
        server,
        auth: None,
        problem,
    })
}

fn ec2(fields: &mut Fields<'_>) -> Result<Specifics, Error> {
    let filters: Vec<ApiFilter> = fields.or_default("filters")?;
    let has_empty = filters.iter().any(|filter| filter.values.is_empty());
    Ok(Specifics {
        platform: Platform::Ec2 { filters },
        server: fields.or_default("endpoint")?,
        auth: Some(Auth::Aws(Box::new(AwsAuth::take(
            fields,
            "ec2".to_owned(),
        )?))),
        problem: has_empty.then(|| "EC2 SD configuration filter values cannot be empty".to_owned()),
    })
}

fn gce(fields: &mut Fields<'_>) -> Result<Specifics, Error> {
    let [project, zone, filter, tag_separator] = texts(
        fields,
        [
            ("project", ""),
            ("zone", ""),
            ("filter", ""),
            ("tag_separator", ","),
        ],
    )?;
    Ok(Specifics {
        problem: requires("GCE", &[("project", &project), ("zone", &zone)]),
        platform: Platform::Gce {
            project,
            zone,
            filter,
            tag_separator,
        },
        server: "https://compute.googleapis.com".to_owned(),
        auth: Some(Auth::Google(GoogleAuth {
            credentials_file: String::new(),
            scope: "https://www.googleapis.com/auth/compute.readonly",
        })),
    })
}

fn nomad(fields: &mut Fields<'_>) -> Result<Specifics, Error> {
    let [server, namespace, region, tag_separator] = texts(
        fields,
        [
            ("server", "http://localhost:4646"),
            ("namespace", "default"),
            ("region", "global"),
            ("tag_separator", ","),
        ],
    )?;
    Ok(Specifics {
        problem: requires("nomad", &[("server address", server.trim())]),
        platform: Platform::Nomad {
            namespace,
            region,
            allow_stale: fields.or("allow_stale", true)?,
            tag_separator,
        },
        server,
        auth: None,
    })
}
