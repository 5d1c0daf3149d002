//! Times the dashboards over an hour, a day and the whole age.
use std::{collections::BTreeSet, num::NonZeroU32};

use model::{Millis, Timestamp, format_duration};

use super::{DAY, HOUR, candidate::RunningSystem};
use crate::{
    bench::kubernetes::{
        report::Costs,
        trial::{Trial, load, median},
        view::View,
    },
    print_line,
};

/// A dashboard over one range of time.
pub(super) struct Screen {
    pub(super) name: String,
    pub(super) queries: Vec<String>,
    pub(super) view: View,
    /// The Unix time of the last step. Grafana aligns it to a multiple of the step.
    pub(super) end: f64,
}

/// Returns each dashboard over each range that fits into `age`. Their last steps precede `end`.
pub(super) fn screens(
    trial: &Trial<'_>,
    age: Millis,
    interval: Millis,
    end: Timestamp,
) -> anyhow::Result<Vec<Screen>> {
    let mut screens = Vec::new();
    for span in BTreeSet::from([HOUR, DAY.min(age), age]) {
        let view = View::new(span, interval);
        let end = (end - Millis::new(1)).floor(view.step);
        for dashboard in &trial.workload.dashboards {
            screens.push(Screen {
                name: format!("{} over {}", dashboard.name, format_duration(span)),
                queries: dashboard.queries(trial.cluster, end, view)?,
                view,
                end: end.as_seconds(),
            });
        }
    }
    Ok(screens)
}

/// Returns the median time of each screen in each system. If a query fails, it prints the error and leaves that figure out.
pub(super) async fn measure(
    systems: &[RunningSystem],
    screens: &[Screen],
    repeat: NonZeroU32,
) -> Vec<Costs> {
    let mut costs = vec![Costs::new(); systems.len()];
    for Screen {
        name,
        queries,
        view,
        end,
    } in screens
    {
        let mut loads = Vec::from_iter(systems.iter().map(|_| Vec::new()));
        for _ in 0..repeat.get() {
            for (system, loads) in systems.iter().zip(&mut loads) {
                loads.push(load(&system.receiver.client, queries, *view, *end).await);
            }
        }
        for ((system, costs), loads) in systems.iter().zip(&mut costs).zip(loads) {
            match loads.into_iter().collect::<anyhow::Result<_>>() {
                Ok(millis) => costs.push((format!("{name}, ms"), median(millis))),
                Err(error) => print_line(&format!(
                    "{name} fails in {}: {error:#}",
                    system.receiver.name
                )),
            }
        }
    }
    costs
}
