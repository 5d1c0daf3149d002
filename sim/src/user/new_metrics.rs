//! Pushes metrics with new names through one querier and reads them at once through the other, which must not prune their replicas.
use std::time::Duration;

use model::Labels;
use tokio::time::sleep;

use super::{START, Session, millis};
use crate::{client, host::Host};

const PAUSE: Duration = Duration::from_millis(2300);

pub(super) async fn run(session: Session) {
    sleep(START).await;
    for (writer, reader) in [(0, 1), (1, 0)].into_iter().cycle() {
        sleep(PAUSE).await;
        let (network, time) = (&session.network, millis(session.now()));
        let name = format!("new_{time}");
        let labels = Labels::from_pairs([("__name__", &name), ("instance", &name)]);
        let pushed = client::push(network, Host::Querier(writer), &labels, time, time as f64).await;
        if !pushed.is_ok_and(|(status, _)| status.is_success()) {
            continue;
        }
        let answer = client::query(network, Host::Querier(reader), &name, (time - 1, time)).await;
        if answer.is_ok_and(|answer| answer.series.is_empty() && answer.warnings.is_empty()) {
            let text =
                format!("{name} was acknowledged, but querier-{reader} lacks it without a warning");
            session.user.with(|seen| seen.differences.push(text));
        }
    }
}
