//! The names of the roles in certificates.
use proto::v1::Role;
use runtime::Peer;
use tonic::{Request, Status};

/// Returns the DNS name with which a certificate proves `role`, such as `ingester.pleiades`.
pub const fn role_name(role: Role) -> Option<&'static str> {
    match role {
        Role::Unspecified => None,
        Role::Discoverer => Some("discoverer.pleiades"),
        Role::Ingester => Some("ingester.pleiades"),
        Role::Querier => Some("querier.pleiades"),
        Role::Ruler => Some("ruler.pleiades"),
    }
}

/// Fails unless the caller may act as `role`.
///
/// # Errors
/// PERMISSION_DENIED if its certificate does not name that role.
pub fn check_role<T>(request: &Request<T>, role: Role) -> Result<(), Status> {
    // Connections within the process have no peer.
    let peer = request.extensions().get::<Peer>();
    match (peer, role_name(role)) {
        (Some(peer), Some(name)) if !peer.may_claim(name) => Err(Status::permission_denied(
            format!("the certificate of the caller lacks the DNS name {name}"),
        )),
        _ => Ok(()),
    }
}
