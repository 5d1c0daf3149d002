//! Command-line flags of a ruler.
use clap::Args as ClapArgs;
use cluster::{FallbackArgs, MemberArgs, MemberSettings};
use proto::v1::Role;
use web::ExternalUrl;

use crate::Settings;

/// Flags of a ruler. Each can also be set by an environment variable.
#[derive(Clone, Debug, ClapArgs)]
pub struct Args {
    /// Name, addresses and discoverers.
    #[command(flatten)]
    pub member: MemberArgs,
    /// Where to find the cluster without discoverers.
    #[command(flatten)]
    pub fallback: FallbackArgs,
    /// gRPC addresses of queriers that are asked if no member answers. A querier cannot announce a new address without a leader.
    #[arg(long, env = "PLEIADES_QUERIERS", value_delimiter = ',')]
    pub queriers: Vec<String>,
    /// URL under which users reach the querier, used for links in alerts. Defaults to the address of a querier.
    #[arg(
        long = "web.external-url",
        env = "PLEIADES_WEB_EXTERNAL_URL",
        default_value = ""
    )]
    pub external_url: ExternalUrl,
}

impl From<Args> for Settings {
    fn from(args: Args) -> Self {
        Self {
            member: MemberSettings {
                ingesters: args.fallback.ingesters,
                ..args.member.settings(Role::Ruler)
            },
            queriers: args.queriers,
            external_url: args.external_url,
        }
    }
}
