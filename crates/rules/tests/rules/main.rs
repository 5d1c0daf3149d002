//! Rules over series in memory. `docs/internals/testing.md` maps the tests of Prometheus to these.
mod alerts;
mod backtests;
mod edits;
mod missing_data;
mod records;
mod restoring;
mod support;
mod templates;
