//! Reads and checks the teams file.
use std::path::Path;

use config::{Error, Teams};
use proto::v1::TeamsFile;

use super::{ConfigurationError, ReloadError};
use crate::{
    lease::{LeaseStatus, LeaseTable},
    state::State,
};

fn error(path: impl ToString, cause: impl ToString) -> ConfigurationError {
    ConfigurationError::Teams {
        path: path.to_string(),
        cause: cause.to_string(),
    }
}

pub(super) fn read(path: &Path) -> Result<TeamsFile, ConfigurationError> {
    let read = || {
        Ok(TeamsFile {
            text: config::read_text(path)?,
            // Queriers resolve the paths in the file against its directory.
            path: std::path::absolute(path)?.display().to_string(),
        })
    };
    read().map_err(|cause: std::io::Error| error(path.display(), cause))
}

pub(super) fn check(file: &TeamsFile) -> Result<(), ConfigurationError> {
    let parsed = Teams::parse(&file.text, Path::new(&file.path));
    parsed.map(drop).map_err(|cause| match cause {
        // The messages of all other errors name their lines.
        Error::Invalid { line, .. } => error(&file.path, format!("line {line}: {cause}")),
        _ => error(&file.path, cause),
    })
}

/// Fails if `file` would be the first teams file, and a running member may be of a release that ignores it.
pub(super) fn check_members(
    file: &TeamsFile,
    state: &State,
    leases: &LeaseTable,
) -> Result<(), ReloadError> {
    // Earlier releases cannot join once there are teams.
    if state.has_teams() {
        return Ok(());
    }
    leases.with(|leases, now| {
        for (node, member) in &state.members {
            let id = &member.id;
            match leases.status(*node, now) {
                LeaseStatus::Valid if !leases.knows_teams(*node) => {
                    let why = "is of a release that would ignore the file; upgrade it first";
                    return Err(error(&file.path, format!("the member {id} {why}")).into());
                }
                LeaseStatus::Unknown => return Err(ReloadError::UnknownRelease(id.to_string())),
                LeaseStatus::Valid | LeaseStatus::Expired => {}
            }
        }
        Ok(())
    })
}
