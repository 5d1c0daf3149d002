//! The settings of a ruler.
use cluster::MemberSettings;
use web::ExternalUrl;

/// The settings of a ruler.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Name, addresses and discoverers.
    pub member: MemberSettings,
    /// gRPC addresses of queriers that are asked after those that are members.
    pub queriers: Vec<String>,
    /// The URL of the querier for people: links in alerts start with it. If it is empty, they name the address of a querier.
    pub external_url: ExternalUrl,
}
