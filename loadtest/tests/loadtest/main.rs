//! The load generators, and Pleiades beside a real Prometheus.
mod age;
mod fleet;
mod hostile;
mod node_exporter;
mod pleiades;
mod prometheus;
mod support;
mod twin;
