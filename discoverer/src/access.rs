//! What each role may do. With TLS, the certificate of a caller proves its role.
use proto::v1::Role;

/// The role whose certificate permits changes to the cluster, such as the removal of ingesters. `pleiades scale` runs in the pod
/// of a discoverer.
pub(crate) const OPERATOR: Role = Role::Discoverer;
