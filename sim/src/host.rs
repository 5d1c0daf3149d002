//! The names of the simulated hosts.
use std::{fmt, io, str::FromStr};

/// The number of zones, in the runs that have any.
pub(crate) const N_ZONES: usize = 3;

/// A simulated host, which runs one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Host {
    /// A discoverer with its ordinal.
    Discoverer(usize),
    /// An ingester with its ordinal.
    Ingester(usize),
    /// A querier with its ordinal.
    Querier(usize),
    /// A ruler with its ordinal.
    Ruler(usize),
    /// The host of all targets, and of Alertmanager.
    Exporter,
    /// The host of those who use the cluster: they ask queries, push samples and change the number of ingesters.
    User,
}

impl Host {
    /// Returns true if the host runs a role of Pleiades.
    pub(crate) fn is_member(self) -> bool {
        !matches!(self, Self::Exporter | Self::User)
    }

    /// Returns the machine of a member. The members with one ordinal share a machine.
    pub(crate) fn machine(self) -> Option<usize> {
        match self {
            Self::Discoverer(ordinal)
            | Self::Ingester(ordinal)
            | Self::Querier(ordinal)
            | Self::Ruler(ordinal) => Some(ordinal),
            Self::Exporter | Self::User => None,
        }
    }

    /// Returns the number of the zone of an ingester, in the runs that have zones.
    pub(crate) fn zone(self) -> Option<usize> {
        match self {
            Self::Ingester(ordinal) => Some(ordinal % N_ZONES),
            _ => None,
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Discoverer(ordinal) => write!(f, "discoverer-{ordinal}"),
            Self::Ingester(ordinal) => write!(f, "ingester-{ordinal}"),
            Self::Querier(ordinal) => write!(f, "querier-{ordinal}"),
            Self::Ruler(ordinal) => write!(f, "ruler-{ordinal}"),
            Self::Exporter => write!(f, "exporter"),
            Self::User => write!(f, "user"),
        }
    }
}

impl FromStr for Host {
    type Err = io::Error;

    fn from_str(name: &str) -> Result<Self, io::Error> {
        let unknown = || io::Error::new(io::ErrorKind::NotFound, format!("no host {name}"));
        match name {
            "exporter" => return Ok(Self::Exporter),
            "user" => return Ok(Self::User),
            _ => {}
        }
        let (role, ordinal) = name.rsplit_once('-').ok_or_else(unknown)?;
        let ordinal = ordinal.parse().map_err(|_| unknown())?;
        match role {
            "discoverer" => Ok(Self::Discoverer(ordinal)),
            "ingester" => Ok(Self::Ingester(ordinal)),
            "querier" => Ok(Self::Querier(ordinal)),
            "ruler" => Ok(Self::Ruler(ordinal)),
            _ => Err(unknown()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_found_by_its_name() {
        for host in [Host::Discoverer(0), Host::Ingester(12), Host::User] {
            assert_eq!(host.to_string().parse::<Host>().unwrap(), host);
        }
        assert!("router-0".parse::<Host>().is_err());
        assert!("localhost".parse::<Host>().is_err());
    }
}
