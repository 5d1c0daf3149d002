//! What each role may do and read. With TLS, the certificate of a caller proves its role.
use proto::v1::{self, Role};
use runtime::Chain;
use tracing::warn;

/// The role whose certificate permits changes to the cluster, such as the removal of ingesters. `pleiades scale` runs in the pod
/// of a discoverer.
pub(crate) const OPERATOR: Role = Role::Discoverer;

/// Returns the part of `config` that `role` needs.
///
/// Secrets of scrape jobs are for ingesters only, and those of Alertmanagers for rulers.
pub(crate) fn readable_config(role: Role, config: v1::ConfigBundle) -> Option<v1::ConfigBundle> {
    let kept: &[&str] = match role {
        Role::Ingester => return Some(config),
        Role::Ruler => &["alerting"],
        Role::Querier => &[],
        Role::Discoverer | Role::Unspecified => return None,
    };
    match cluster::bundle_of(&config).redacted(kept) {
        Ok(bundle) => Some(v1::ConfigBundle {
            main: bundle.main,
            files: bundle.files.into_iter().collect(),
            generated: bundle.generated.into_iter().collect(),
            ..config
        }),
        Err(error) => {
            // Only another release could have committed it.
            warn!(version = config.version, error = %Chain(&error), "configuration not sent, it is invalid");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_role_reads_only_the_secrets_that_it_needs() {
        let section = |user| format!("basic_auth: {{username: {user}, password: for-{user}}}");
        let config = v1::ConfigBundle {
            version: 3,
            main: format!(
                "alerting: {{alertmanagers: [{{{}}}]}}\nscrape_configs: [{{job_name: a, {}}}]",
                section("rulers"),
                section("ingesters")
            ),
            ..v1::ConfigBundle::default()
        };
        let secrets = |role| {
            let readable = readable_config(role, config.clone())?;
            assert_eq!(readable.version, 3);
            Some(["for-rulers", "for-ingesters"].map(|secret| readable.main.contains(secret)))
        };
        assert_eq!(secrets(Role::Ingester), Some([true, true]));
        assert_eq!(secrets(Role::Ruler), Some([true, false]));
        assert_eq!(secrets(Role::Querier), Some([false, false]));
        assert_eq!(secrets(Role::Discoverer), None);
        assert_eq!(secrets(Role::Unspecified), None);
    }
}
