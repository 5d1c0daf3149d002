//! `pleiades check`: promtool's checks, with its output and exit codes.
mod discovery;
mod metrics;
mod own_files;
mod rules;
mod server;

use std::{io, path::PathBuf, process::ExitCode};

use clap::{ArgAction, Subcommand};
use config::{CheckDepth, CheckOptions, Line, Report};
use model::{Millis, quote::quote};

/// Checks files, metrics and servers.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Read prometheus.yml files, and all that they name, as a server would.
    Config(ConfigFiles),
    /// Fail unless a server answers /-/healthy with 200.
    Healthy(server::Server),
    /// Fail unless a server answers /-/ready with 200.
    Ready(server::Server),
    /// Ask a querier for the members, and fail with the names of those that are unhealthy or set aside.
    Members(server::Server),
    /// Read rule files as a server would.
    Rules(rules::RuleFiles),
    /// Read files for --web.config.file as a server would, with their certificates.
    WebConfig {
        /// Files with the settings of TLS and users.
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// Read files for --teams.file as a server would, and point out what is probably not meant.
    Teams(own_files::TeamsFiles),
    /// Read files for --archive.retention-file as a server would, and point out what is probably not meant.
    Retention(own_files::Files),
    Metrics(metrics::Metrics),
    /// Discover the targets of one job, and print their labels before and after relabeling.
    ServiceDiscovery(discovery::ServiceDiscovery),
}

/// Arguments of `check config`.
#[derive(Debug, clap::Args)]
pub(crate) struct ConfigFiles {
    /// Files in the format of prometheus.yml.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Do not open the rule files, certificates and other files that a configuration names.
    #[arg(long)]
    syntax_only: bool,
    /// What to warn of, separated by commas: duplicate-rules, too-long-scrape-interval, all or none.
    #[arg(long, default_value = "duplicate-rules")]
    lint: String,
    #[command(flatten)]
    lint_args: LintArgs,
    /// Accept mechanisms of service discovery that are not supported, as a server with this flag does.
    #[arg(
        long = "config.skip-unsupported-sd",
        env = "PLEIADES_CONFIG_SKIP_UNSUPPORTED_SD"
    )]
    skip_unsupported_sd: bool,
    /// Refuse the sections that an agent cannot have.
    #[arg(long)]
    agent: bool,
    /// The lookback that too-long-scrape-interval compares intervals with.
    #[arg(long = "query.lookback-delta", default_value = "5m", value_parser = model::parse_duration)]
    lookback_delta: Millis,
    /// Feature flags of PromQL.
    #[command(flatten)]
    features: cluster::FeatureArgs,
}

/// Lint arguments of `check config` and `check rules`.
#[derive(Debug, clap::Args)]
pub(crate) struct LintArgs {
    /// End with status 3 if --lint finds anything.
    #[arg(long, action = ArgAction::SetTrue)]
    lint_fatal: bool,
    /// Accept fields in rule files that a server would refuse as unknown.
    #[arg(long, action = ArgAction::SetTrue)]
    ignore_unknown_fields: bool,
}

impl LintArgs {
    fn options(&self) -> CheckOptions {
        CheckOptions {
            fatal: self.lint_fatal,
            ignore_unknown_fields: self.ignore_unknown_fields,
            ..CheckOptions::default()
        }
    }
}

/// Runs a check, prints its result and returns promtool's exit code.
pub(crate) async fn run(command: Command) -> ExitCode {
    match command {
        Command::Config(args) => ExitCode::from(config_files(&args)),
        Command::Rules(args) => ExitCode::from(args.check().await),
        Command::Healthy(server) => status(server.ask("/-/healthy").await),
        Command::Ready(server) => status(server.ask("/-/ready").await),
        Command::Members(server) => status(server.members().await),
        Command::WebConfig { files } => web_config_files(&files),
        Command::Teams(args) => own_files::teams(&args),
        Command::Retention(args) => own_files::retention(&args),
        Command::Metrics(args) => ExitCode::from(metrics::run(&args, io::stdin().lock())),
        Command::ServiceDiscovery(args) => match discovery::run(args).await {
            Ok(()) => ExitCode::SUCCESS,
            Err(message) => {
                crate::print_error(&message);
                ExitCode::FAILURE
            }
        },
    }
}

/// Prints the status that a server reported, or why the check failed.
fn status(result: anyhow::Result<String>) -> ExitCode {
    match result {
        Ok(text) => {
            crate::print_error(&format!("  SUCCESS:  {text}"));
            ExitCode::SUCCESS
        }
        Err(error) => {
            crate::print_error(&format!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn config_files(args: &ConfigFiles) -> u8 {
    let options = args.lint_args.options();
    let (options, unknown) = options.with_config_lint(&args.lint, args.lookback_delta);
    print_unknown_lints(&unknown);
    let options = CheckOptions {
        depth: if args.syntax_only {
            CheckDepth::Syntax
        } else {
            CheckDepth::Full
        },
        agent: args.agent,
        rejects_unsupported_sd: !args.skip_unsupported_sd && !args.syntax_only,
        ..options
    };
    let context = cluster::parse_context(args.features.language());
    print_report(&config::check_config(
        &args.files,
        &options,
        &context,
        &fetch::check_tls,
    ))
}

fn web_config_files(files: &[PathBuf]) -> ExitCode {
    let mut exit_code = ExitCode::SUCCESS;
    for file in files {
        let name = file.display();
        match web::check_configuration(file) {
            Ok(()) => crate::print_error(&format!("{name} SUCCESS")),
            Err(error) => {
                crate::print_error(&format!("{name} FAILED: {}", runtime::Chain(&error)));
                exit_code = ExitCode::FAILURE;
            }
        }
    }
    exit_code
}

fn print_unknown_lints(options: &[String]) {
    for option in options {
        crate::print(&format!("WARNING: unknown lint option: {}", quote(option)));
    }
}

/// Prints a report and returns its exit code.
fn print_report(report: &Report) -> u8 {
    for line in &report.lines {
        match line {
            Line::Out(text) => crate::print(text),
            Line::Err(text) => crate::print_error(text),
        }
    }
    report.exit_code
}
