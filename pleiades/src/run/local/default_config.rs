//! The prometheus.yml of a local cluster without `--config.file`. Once the user has edited it, it is theirs.
use std::{
    fs, io,
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use serde_json::json;

use super::{layout::members_path, roster};

/// Begins the line with the path of the members' file.
const FILES: &str = "      - files: ";

/// Writes the configuration into `data_dir`, unless the file there has been edited. Returns its path.
pub(super) fn write(data_dir: &Path) -> anyhow::Result<PathBuf> {
    let path = data_dir.join("prometheus.yml");
    let is_edited = match fs::read(&path) {
        Ok(bytes) => !is_unedited(&String::from_utf8_lossy(&bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => return Err(error).with_context(|| format!("read {}", path.display())),
    };
    if !is_edited {
        let node_exporter = SocketAddr::from(([127, 0, 0, 1], 9100));
        let answer = TcpStream::connect_timeout(&node_exporter, Duration::from_millis(200));
        roster::replace(&path, &text(&members_path(data_dir), answer.is_ok()))?;
    }
    Ok(path)
}

/// Returns a configuration that scrapes the `members` and, if wanted, a node exporter.
fn text(members: &Path, node_exporter: bool) -> String {
    let mut text = format!(
        "# Written by `pleiades local up`, as --config.file is not set.\n\
         global:\n  scrape_interval: 5s\n  scrape_timeout: 5s\n  evaluation_interval: 5s\n\
         scrape_configs:\n  - job_name: pleiades\n    file_sd_configs:\n{FILES}[{}]\n",
        json!(members.display().to_string())
    );
    if node_exporter {
        text.push_str(
            "  - job_name: node\n    static_configs:\n      - targets: [\"127.0.0.1:9100\"]\n",
        );
    }
    text
}

/// Returns whether an earlier start has written `file`, perhaps before the data directory was moved.
fn is_unedited(file: &str) -> bool {
    let files = file.lines().find_map(|line| line.strip_prefix(FILES));
    let files = files.and_then(|list| serde_json::from_str::<[PathBuf; 1]>(list).ok());
    files.is_some_and(|[listed]| {
        let members = members_path(listed.parent().unwrap_or(&listed));
        file == text(&members, false) || file == text(&members, true)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_change_counts_as_an_edit() {
        let written = |node_exporter| text(Path::new("/moved/members.json"), node_exporter);
        assert!(is_unedited(&written(false)) && is_unedited(&written(true)));
        for edited in [
            written(false) + "  - job_name: mine\n",
            written(false) + "# a note\n",
            written(true).replace("9100", "9101"),
            written(false).replace("members.json", "mine.json"),
            String::new(),
        ] {
            assert!(!is_unedited(&edited), "{edited}");
        }
    }
}
