//! Creates and registers metrics. Each part of the ingester has its own.
//!
//! Some also have the name that Prometheus uses, so that its dashboards and alerts work. Its summaries are histograms here.
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::{Metric, Registry, Unit},
};
use runtime::Register as _;

const PREFIX: &str = "pleiades_ingester_";

/// Counters by reason.
pub(crate) type ByReason = Family<Reason, Counter>;

/// The label of [`ByReason`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct Reason {
    pub(crate) reason: &'static str,
}

/// The registry of an ingester.
#[derive(Default)]
pub(crate) struct Registrar(pub(crate) Registry);

impl Registrar {
    /// Returns a new metric, whose `name` gets the prefix of ingesters.
    pub(crate) fn add<M: Metric + Clone + Default>(&mut self, name: &str, help: &str) -> M {
        self.add_as(&format!("{PREFIX}{name}"), help, M::default())
    }

    /// Returns a new metric that is also registered under the name of `prometheus`.
    pub(crate) fn add_both<M: Metric + Clone + Default>(
        &mut self,
        name: &str,
        prometheus: &str,
        help: &str,
    ) -> M {
        let metric = self.add(name, help);
        self.add_as(prometheus, help, metric)
    }

    /// Registers `metric` under its whole `name`, and returns it.
    pub(crate) fn add_as<M: Metric + Clone>(&mut self, name: &str, help: &str, metric: M) -> M {
        self.0.add_with(name, help, metric)
    }

    /// Returns a new counter of bytes.
    pub(crate) fn bytes(&mut self, name: &str, help: &str) -> Counter {
        self.with_unit(name, help, Unit::Bytes, Counter::default())
    }

    /// Returns a new histogram of durations in seconds.
    pub(crate) fn durations(&mut self, name: &str, help: &str) -> Histogram {
        let bounds = [
            0.000_1, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
            5.0, 10.0,
        ];
        self.with_unit(name, help, Unit::Seconds, Histogram::new(bounds))
    }

    fn with_unit<M: Metric + Clone>(&mut self, name: &str, help: &str, unit: Unit, metric: M) -> M {
        let name = format!("{PREFIX}{name}");
        self.0.register_with_unit(name, help, unit, metric.clone());
        metric
    }
}
