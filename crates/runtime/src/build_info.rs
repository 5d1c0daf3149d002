//! The version of this program, and the commit from which it was built.
use std::{fmt, sync::OnceLock};

/// The release of Prometheus whose behaviour Pleiades has. Clients use it to decide which calls they can make.
pub const PROMETHEUS_VERSION: &str = "3.14.0";

/// The program sets the commit when it starts. If a library had it as a constant, each commit would recompile all roles.
static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Names a build. It displays as a semantic version with the commit as build metadata: `0.2.0+1a2b3c4d`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuildInfo {
    /// The version of the release.
    pub version: &'static str,
    /// The abbreviated commit, if the build knew it.
    pub commit: Option<&'static str>,
}

impl BuildInfo {
    /// Returns the build of this process.
    pub fn current() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION"),
            commit: COMMIT.get().copied(),
        }
    }

    /// Records the commit of this process. Only the first call has an effect.
    pub fn set_commit(commit: &'static str) {
        COMMIT.get_or_init(|| commit);
    }

    /// Returns the `revision` of Prometheus' build information, whose `version` is [`PROMETHEUS_VERSION`].
    pub fn prometheus_revision(self) -> String {
        format!("pleiades-{self}")
    }
}

impl fmt::Display for BuildInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.commit {
            Some(commit) => write!(f, "{}+{commit}", self.version),
            None => f.write_str(self.version),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commit_follows_the_version_where_it_is_known() {
        let version = "1.2.3";
        let name = |commit| BuildInfo { version, commit }.prometheus_revision();
        assert_eq!(name(None), "pleiades-1.2.3");
        assert_eq!(name(Some("1a2b3c4d")), "pleiades-1.2.3+1a2b3c4d");
    }
}
