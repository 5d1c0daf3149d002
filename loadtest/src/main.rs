//! The command line of the `loadtest` library.
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use loadtest::{age, attack, bench, chaos, compare, fleet, hostile, simulate, soak, twin};

/// Tools for tests and benchmarks of monitoring systems.
#[derive(Debug, Parser)]
#[command(version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Serve many targets with realistic, reproducible series.
    Fleet(fleet::Args),
    /// Serve targets that misbehave, to test how a scraper copes.
    Hostile(hostile::Args),
    /// Run a server under series churn. The exit code is 1 if its memory keeps growing.
    Soak(soak::Args),
    /// Inject faults into a local cluster under load. The exit code is 1 if samples are lost or answers are wrong.
    Chaos(chaos::Args),
    /// Let a local cluster live through months of operation and accidents. The exit code is 1 if samples are wrong or missing.
    Age(age::Args),
    /// Attack a local cluster under load. The exit code is 1 if an attack succeeds or harms other users.
    Attack(attack::Args),
    /// Send the same queries to two Prometheus APIs. The exit code is 1 if the results differ.
    Compare(compare::Args),
    /// Run Prometheus and Pleiades side by side through random operation. The exit code is 1 if they behave differently.
    Twin(twin::Args),
    /// Measure placement and assignment for a very large cluster, in this process.
    Simulate(simulate::Args),
    /// Compare the resource usage of Pleiades, Prometheus and VictoriaMetrics.
    #[command(subcommand)]
    Bench(bench::Command),
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let success = match Cli::parse().command {
        Command::Fleet(args) => fleet::run(args).await.map(|()| true)?,
        Command::Hostile(args) => hostile::run(args).await.map(|()| true)?,
        Command::Soak(args) => soak::run(args).await?,
        Command::Chaos(args) => chaos::run(args).await?,
        Command::Age(args) => age::run(args).await.map(|()| true)?,
        Command::Attack(args) => attack::run(args).await?,
        Command::Compare(args) => compare::run(args).await?,
        Command::Twin(args) => twin::run(args).await?,
        Command::Simulate(args) => simulate::run(&args).map(|()| true)?,
        Command::Bench(command) => bench::run(command).await.map(|()| true)?,
    };
    Ok(if success {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_definition_is_valid() {
        Cli::command().debug_assert();
    }
}
