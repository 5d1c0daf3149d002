//! `cluster.json`: the members of a local cluster with their addresses and states.
use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

use crate::table::{Align, table};

/// The state of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum State {
    /// The process is running but not ready yet.
    Starting,
    /// The process is running and has been ready.
    Running,
    /// The process is frozen.
    Paused,
    /// The process has ended or was never started.
    Down,
}

/// A member, one entry of `cluster.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    /// The role: discoverer, ingester, querier or ruler.
    pub(super) role: String,
    /// The role and a number, such as ingester-0.
    pub(super) id: String,
    /// The process ID. If the member is down, that of its last process, or 0 if it was never started.
    pub(super) pid: u32,
    /// `host:port` of the HTTP listener. Restarts keep it.
    pub(super) http: String,
    /// `host:port` of the gRPC listener. Restarts keep it.
    pub(super) grpc: String,
    /// `host:port` under which others reach the gRPC listener, if there is a relay in front of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) advertise: Option<String>,
    /// The current state.
    pub(super) state: State,
}

impl Member {
    /// Returns the gRPC address that other members use.
    pub(super) fn advertised(&self) -> &str {
        self.advertise.as_deref().unwrap_or(&self.grpc)
    }
}

/// All members of a cluster, in the order in which they start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Roster {
    /// The members.
    pub(super) members: Vec<Member>,
}

impl Roster {
    /// Returns the path of the roster of the cluster in `data_dir`.
    pub(super) fn path(data_dir: &Path) -> PathBuf {
        data_dir.join("cluster.json")
    }

    /// Reads the roster of the cluster in `data_dir`.
    pub(super) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let path = Self::path(data_dir);
        let text = fs::read_to_string(&path).with_context(|| {
            format!(
                "read {}: is this the data directory of a local cluster?",
                path.display()
            )
        })?;
        serde_json::from_str(&text).with_context(|| format!("read {}", path.display()))
    }

    /// Replaces the roster on disk atomically.
    pub(super) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self).context("write the roster as JSON")?;
        replace(&Self::path(data_dir), &text)
    }

    /// Returns the member `id`.
    pub(super) fn get(&self, id: &str) -> anyhow::Result<&Member> {
        let member = self.members.iter().find(|member| member.id == id);
        member.with_context(|| {
            let ids: Vec<&str> = self.members.iter().map(|m| m.id.as_str()).collect();
            format!("unknown member {id:?}; the members are {}", ids.join(", "))
        })
    }

    /// Returns the members of `role`.
    pub(super) fn of_role<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Member> {
        self.members
            .iter()
            .filter(move |member| member.role == role)
    }

    /// Returns the gRPC addresses of the discoverers.
    pub(super) fn discoverers(&self) -> Vec<String> {
        let discoverers = self.of_role("discoverer");
        discoverers.map(|m| m.advertised().to_owned()).collect()
    }

    /// Returns a table of the members.
    pub(super) fn table(&self) -> String {
        let columns = ["ID", "STATE", "PID", "HTTP", "GRPC"].map(|name| (name, Align::Left));
        let row = |m: &Member| {
            let state = format!("{:?}", m.state).to_lowercase();
            [
                m.id.clone(),
                state,
                m.pid.to_string(),
                m.http.clone(),
                m.grpc.clone(),
            ]
        };
        table(columns, &Vec::from_iter(self.members.iter().map(row)))
    }
}

/// Replaces a file atomically.
pub(super) fn replace(path: &Path, text: &str) -> anyhow::Result<()> {
    let new = path.with_extension("new");
    fs::write(&new, text).with_context(|| format!("write {}", new.display()))?;
    fs::rename(&new, path).with_context(|| format!("replace {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_roster_is_written_as_a_json_list() {
        let roster = Roster {
            members: vec![Member {
                role: "ingester".to_owned(),
                id: "ingester-0".to_owned(),
                pid: 7,
                http: "127.0.0.1:1".to_owned(),
                grpc: "127.0.0.1:2".to_owned(),
                advertise: None,
                state: State::Running,
            }],
        };
        let text = serde_json::to_string(&roster).unwrap();
        expect_test::expect![[r#"[{"role":"ingester","id":"ingester-0","pid":7,"http":"127.0.0.1:1","grpc":"127.0.0.1:2","state":"running"}]"#]]
            .assert_eq(&text);
        assert_eq!(serde_json::from_str::<Roster>(&text).unwrap(), roster);
    }
}
