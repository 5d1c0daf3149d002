//! End-to-end tests of the binary with real processes, sockets and signals.
//!
//! Each test has its own directory and ports and kills its processes when it ends. At most three tests run at a time.
mod alerts;
mod all;
mod cluster;
mod compare;
mod config;
mod crash;
mod deletions;
mod flags;
mod full;
mod generated_rules;
mod grafana;
mod healing;
mod import;
mod interchange;
mod killed;
mod neighbors;
mod pushdown;
mod quick_start;
mod refusals;
mod release;
mod remote_write;
mod repair;
mod replays;
mod rule_tests;
mod scale;
mod scripts;
mod secrets;
mod senders;
mod shipping;
mod support;
mod surface;
mod targets;
mod tls;
mod tools;
mod traces;
