//! The checks behind `check config` and `check rules`.
//!
//! Source: `CheckConfig` in Prometheus, `cmd/promtool/main.go`.
mod lint;
mod rules;
#[cfg(test)]
mod tests;

use std::{fs, path::Path};

use model::{Millis, format_duration, quote::quote};

pub use self::{
    lint::CheckOptions,
    rules::{check_rules, check_rules_text},
};
use crate::{
    Alertmanagers, Auth, Bundle, Config, Discovery, ParseContext, Pem, ScrapeJob, TargetGroup,
    TlsConfig, alertmanager_urls, glob, read_target_file, targets,
};

/// The exit code if lint errors are the only errors.
const LINT_EXIT_CODE: u8 = 3;

/// The output and the exit code of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The output, line by line.
    pub lines: Vec<Line>,
    /// 0 for success, 1 for an invalid file, 3 for lint errors that are fatal.
    pub exit_code: u8,
}

/// A line of output and the stream that it is written to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// Standard output.
    Out(String),
    /// Standard error.
    Err(String),
}

impl Line {
    /// Returns the text of the line.
    pub fn text(&self) -> &str {
        let (Self::Out(text) | Self::Err(text)) = self;
        text
    }
}

impl Report {
    fn out(&mut self, text: impl Into<String>) {
        self.lines.push(Line::Out(text.into()));
    }

    fn err(&mut self, text: impl Into<String>) {
        self.lines.push(Line::Err(text.into()));
    }

    fn fail(&mut self, text: impl Into<String>) {
        self.exit_code = 1;
        self.err(text);
    }

    /// Records a lint error, which changes the exit code only if it is `fatal` and nothing worse was found.
    fn lint_failure(&mut self, fatal: bool) {
        if fatal && self.exit_code == 0 {
            self.exit_code = LINT_EXIT_CODE;
        }
    }
}

/// How much of a configuration is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckDepth {
    /// Only the syntax of the main file.
    Syntax,
    /// The main file and all files that it refers to.
    Full,
}

/// Returns why the HTTP client cannot use the certificates of a TLS section.
type TlsCheck<'c> = &'c dyn Fn(&TlsConfig) -> Result<(), String>;

/// Checks main files and, with [`CheckDepth::Full`], the files that they refer to.
pub fn check_config(
    paths: &[impl AsRef<Path>],
    options: &CheckOptions,
    context: &ParseContext<'_>,
    check_tls: TlsCheck<'_>,
) -> Report {
    let mut report = Report::default();
    for path in paths.iter().map(AsRef::as_ref) {
        report.out(format!("Checking {}", path.display()));
        match main_file(path, options, context, check_tls, &mut report) {
            Err(message) => {
                report.fail(format!("  FAILED: {message}"));
                report.out("");
            }
            Ok((config, rule_files)) => {
                for unsupported in config.unsupported() {
                    report.out(format!("  WARNING: {unsupported}"));
                }
                for unread in &config.unread_documents {
                    report.out(format!("  WARNING: {}: {unread}", unread.path));
                }
                if !rule_files.is_empty() {
                    report.out(format!("  SUCCESS: {} rule files found", rule_files.len()));
                }
                report.out(format!(
                    " SUCCESS: {} is valid prometheus config file syntax",
                    path.display()
                ));
                report.out("");
                if let (CheckDepth::Full, Some(lookback)) = (options.depth, options.lookback) {
                    check_intervals(&config.jobs, lookback, options.fatal, &mut report);
                }
                let names = config.global.names;
                rules::check_files(&rule_files, names, options, context, &mut report);
            }
        }
    }
    report
}

/// Reports the first job whose scrape interval is not shorter than the lookback delta.
fn check_intervals(jobs: &[ScrapeJob], lookback: Millis, fatal: bool, report: &mut Report) {
    if let Some(job) = jobs.iter().find(|job| job.interval >= lookback) {
        report.err(format!(
            "  FAILED: too long scrape interval found, data point will be marked as stale - job: {}, interval: {}",
            job.name,
            format_duration(job.interval)
        ));
        report.lint_failure(fatal);
    }
}

/// Parses a main file, checks the files that it refers to, and returns the configuration with the paths of its rule
/// files.
fn main_file(
    path: &Path,
    options: &CheckOptions,
    context: &ParseContext<'_>,
    check_tls: TlsCheck<'_>,
    report: &mut Report,
) -> Result<(Config, Vec<String>), String> {
    let depth = options.depth;
    let bundle = match depth {
        CheckDepth::Syntax => Bundle::load_main(path),
        CheckDepth::Full => Bundle::load(path),
    };
    let bundle = bundle.map_err(|error| error.to_string())?;
    // Rules are checked later, file by file.
    let config = bundle
        .parse_without_rules(context)
        .map_err(|error| error.to_string())?;
    if options.agent {
        check_agent_mode(&config)?;
    }
    let mut rule_files = Vec::new();
    for pattern in config
        .rule_files
        .iter()
        .filter(|_| depth == CheckDepth::Full)
    {
        let files = glob::glob(pattern);
        if files.is_empty() && !pattern.contains('*') {
            return Err(format!(
                "{} does not point to an existing file",
                quote(pattern)
            ));
        }
        rule_files.extend(files);
    }
    let mut check = Check {
        depth,
        check_tls,
        report,
    };
    config.jobs.iter().try_for_each(|job| check.job(job))?;
    let mut alertmanagers = config.alerting.alertmanagers.iter();
    alertmanagers.try_for_each(|all| check.alertmanagers(all))?;
    if options.rejects_unsupported_sd {
        config
            .require_supported()
            .map_err(|error| error.to_string())?;
    }
    Ok((config, rule_files))
}

/// Fails if the configuration has sections that Prometheus' agent mode does not allow.
fn check_agent_mode(config: &Config) -> Result<(), String> {
    let alerting = &config.alerting;
    let sections = [
        (
            alerting.alertmanagers.is_empty() && alerting.relabel.is_empty(),
            "alerting",
        ),
        (config.rule_files.is_empty(), "rule_files"),
        (config.remote_read.is_empty(), "remote_read"),
    ];
    match sections.iter().find(|(is_empty, _)| !is_empty) {
        Some((_, field)) => Err(format!("field {field} is not allowed in agent mode")),
        None => Ok(()),
    }
}

/// Checks the files that scrape jobs and Alertmanager sections refer to.
struct Check<'r> {
    depth: CheckDepth,
    check_tls: TlsCheck<'r>,
    report: &'r mut Report,
}

impl Check<'_> {
    fn job(&mut self, job: &ScrapeJob) -> Result<(), String> {
        if let Auth::Authorization { credentials, .. } = &job.http.auth
            && let Some(file) = credentials.file()
        {
            self.exists(file).map_err(|message| {
                format!(
                    "error checking authorization credentials or bearer token file {}: {message}",
                    quote(file)
                )
            })?;
        }
        self.tls(&job.http.tls)?;
        for discovery in &job.discovery {
            if let Some(http) = discovery.http() {
                self.tls(&http.tls)?;
            }
        }
        let owner = format!("file_sd in scrape job {}", quote(&job.name));
        self.groups(&job.discovery, &owner, |groups| {
            match targets(job, groups).failed.first() {
                Some(error) => Err(error.to_string()),
                None => Ok(()),
            }
        })
    }

    fn alertmanagers(&mut self, all: &Alertmanagers) -> Result<(), String> {
        self.certificates(&all.http.tls)?;
        self.groups(&all.discovery, "file_sd in alertmanager config", |groups| {
            alertmanager_urls(all, groups)
                .errors
                .into_iter()
                .next()
                .map_or(Ok(()), Err)
        })
    }

    /// Runs `check` on static target groups and on those in files.
    fn groups(
        &mut self,
        all: &[Discovery],
        owner: &str,
        check: impl Fn(&[TargetGroup]) -> Result<(), String>,
    ) -> Result<(), String> {
        for discovery in all {
            match discovery {
                Discovery::Static(groups) => check(groups)?,
                Discovery::File(files) if self.depth == CheckDepth::Full => {
                    for pattern in &files.files {
                        self.target_files(pattern, owner, &check)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn target_files(
        &mut self,
        pattern: &str,
        owner: &str,
        check: impl Fn(&[TargetGroup]) -> Result<(), String>,
    ) -> Result<(), String> {
        let found = glob::glob(pattern);
        if found.is_empty() {
            self.report.out(format!(
                "  WARNING: file {} for {owner} does not exist",
                quote(pattern)
            ));
        }
        for file in found {
            let groups = read_target_file(&file)
                .map_err(|error| format!("checking SD file {}: {error}", quote(&file)))?;
            check(&groups)?;
        }
        Ok(())
    }

    fn tls(&self, tls: &TlsConfig) -> Result<(), String> {
        for (pem, description) in [
            (&tls.cert, "client cert file"),
            (&tls.key, "client key file"),
        ] {
            if let Some(file) = pem.as_ref().and_then(Pem::file) {
                self.exists(file).map_err(|message| {
                    format!("error checking {description} {}: {message}", quote(file))
                })?;
            }
        }
        self.certificates(tls)
    }

    /// Checks the content of the files of `tls`. Those that are mounted only beside the server may be missing or empty.
    fn certificates(&self, tls: &TlsConfig) -> Result<(), String> {
        let pems = [&tls.ca, &tls.cert, &tls.key].into_iter().flatten();
        let mut files = pems.filter_map(Pem::file).peekable();
        let has_content = |file: &str| fs::metadata(file).is_ok_and(|found| found.len() > 0);
        if self.depth == CheckDepth::Full && files.peek().is_some() && files.all(has_content) {
            (self.check_tls)(tls)?;
        }
        Ok(())
    }

    fn exists(&self, path: &str) -> Result<(), String> {
        if self.depth == CheckDepth::Syntax {
            return Ok(());
        }
        fs::metadata(path)
            .map(drop)
            .map_err(|error| format!("stat {path}: {error}"))
    }
}
