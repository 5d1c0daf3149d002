//! The names of the roles in certificates, calls and metrics.
use proto::v1::{Member, Role};
use runtime::{Callee, Channels, Peer, TracedChannel};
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

/// Returns the name of `role` in calls and in the labels of metrics, such as `ingester`.
pub const fn role_label(role: Role) -> &'static str {
    match role {
        Role::Unspecified => "member",
        Role::Discoverer => "discoverer",
        Role::Ingester => "ingester",
        Role::Querier => "querier",
        Role::Ruler => "ruler",
    }
}

/// Returns how calls name the member `id` of `role`.
pub fn callee(role: Role, id: &str) -> Callee {
    Callee::one(role_label(role), id)
}

/// Opens channels to the members of a cluster. Both methods fail only if the address is invalid.
pub trait MemberChannels {
    /// Returns a channel on which only `member` answers.
    fn to_member(&self, member: &Member) -> Result<TracedChannel, Status>;

    /// Returns a channel to `address`, on which any member of `role` answers.
    fn to_any(&self, role: Role, address: &str) -> Result<TracedChannel, Status>;
}

impl MemberChannels for Channels {
    fn to_member(&self, member: &Member) -> Result<TracedChannel, Status> {
        self.to(&member.grpc, callee(member.role(), &member.id))
    }

    fn to_any(&self, role: Role, address: &str) -> Result<TracedChannel, Status> {
        self.to(address, Callee::any(role_label(role)))
    }
}
