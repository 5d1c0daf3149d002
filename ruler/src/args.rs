//! Command-line flags of a ruler.
use std::num::NonZeroUsize;

use clap::{ArgAction, Args as ClapArgs};
use cluster::{FallbackArgs, MemberArgs, MemberSettings};
use model::{Millis, parse_duration};
use proto::v1::Role;
use rules::AlertTiming;
use web::ExternalUrl;

use crate::{QueueSettings, Settings};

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
    /// How alerts are sent and restored.
    #[command(flatten)]
    pub alerts: AlertArgs,
}

/// The flags for alerts.
#[derive(Clone, Copy, Debug, ClapArgs)]
pub struct AlertArgs {
    /// The longest outage after which alerts continue their `for`.
    #[arg(
        long = "rules.alert.for-outage-tolerance",
        env = "PLEIADES_RULES_ALERT_FOR_OUTAGE_TOLERANCE"
    )]
    #[arg(default_value = "1h", value_parser = parse_duration)]
    outage_tolerance: Millis,
    /// How long a pending alert still waits after an outage of more than five minutes, unless its `for` is shorter.
    #[arg(
        long = "rules.alert.for-grace-period",
        env = "PLEIADES_RULES_ALERT_FOR_GRACE_PERIOD"
    )]
    #[arg(default_value = "10m", value_parser = parse_duration)]
    grace_period: Millis,
    /// The time after which an alert that has not changed is sent again.
    #[arg(
        long = "rules.alert.resend-delay",
        env = "PLEIADES_RULES_ALERT_RESEND_DELAY"
    )]
    #[arg(default_value = "1m", value_parser = parse_duration)]
    resend_delay: Millis,
    /// How many alerts may wait for each Alertmanager. Beyond that, the oldest are dropped.
    #[arg(
        long = "alertmanager.notification-queue-capacity",
        env = "PLEIADES_ALERTMANAGER_NOTIFICATION_QUEUE_CAPACITY"
    )]
    #[arg(default_value_t = QueueSettings::default().capacity)]
    queue_capacity: usize,
    /// How many alerts one request to an Alertmanager has at most.
    #[arg(
        long = "alertmanager.notification-batch-size",
        env = "PLEIADES_ALERTMANAGER_NOTIFICATION_BATCH_SIZE"
    )]
    #[arg(default_value_t = QueueSettings::default().batch_size)]
    batch_size: NonZeroUsize,
    /// Send the alerts that wait before stopping.
    #[arg(
        long = "alertmanager.drain-notification-queue-on-shutdown",
        env = "PLEIADES_ALERTMANAGER_DRAIN_NOTIFICATION_QUEUE_ON_SHUTDOWN"
    )]
    #[arg(action = ArgAction::Set, default_value = "true", default_missing_value = "true", num_args = 0..=1, require_equals = true)]
    drain_queue: bool,
    /// Evaluate all rules, but notify nobody, while another system still does.
    #[arg(long, env = "PLEIADES_SHADOW")]
    shadow: bool,
}

impl AlertArgs {
    /// Returns the times of alerts.
    pub const fn timing(self) -> AlertTiming {
        AlertTiming {
            resend_delay: self.resend_delay,
            outage_tolerance: self.outage_tolerance,
            grace_period: self.grace_period,
        }
    }

    /// Returns the settings of the queues.
    pub const fn queue(self) -> QueueSettings {
        QueueSettings {
            capacity: self.queue_capacity,
            batch_size: self.batch_size,
            drains: self.drain_queue,
            is_shadow: self.shadow,
        }
    }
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
            timing: args.alerts.timing(),
            queue: args.alerts.queue(),
        }
    }
}
