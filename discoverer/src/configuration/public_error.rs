//! Why the files were rejected, as logs and the API show it.
//!
//! A file that does not parse cannot tell which of its values are secrets, so the reason quotes none of them.
use config::{Error, LoadError};

use super::ConfigurationError;

const HIDDEN: &str = "<hidden>";
/// The messages that quote only the name of a job, a relabel action, a duration or the pattern of a team's label.
const HARMLESS: [&str; 5] = [
    "this also matches series without the label",
    "found multiple scrape configs with job name",
    "unknown relabel action",
    "not a valid duration string",
    "unknown unit",
];
/// The reason travels with each heartbeat of a querier.
const MAX_BYTES: usize = 2000;

/// Hides the values that `error` quotes.
pub(super) fn redacted(mut error: ConfigurationError) -> ConfigurationError {
    match &mut error {
        ConfigurationError::Load(
            LoadError::Main { cause, .. } | LoadError::ScrapeFile { cause, .. },
        ) => match cause {
            Error::Syntax { line, message } | Error::Invalid { line, message } => {
                // The line stands in for the value, and only this variant prints it.
                let (line, hidden) = (*line, without_values(message));
                if hidden != *message {
                    *cause = Error::Syntax {
                        line,
                        message: hidden,
                    };
                }
            }
            Error::Fields(all) => {
                for one in all {
                    one.message = without_values(&one.message);
                }
            }
        },
        ConfigurationError::Teams { cause, .. } => *cause = without_values(cause),
        // The API shows rules and the names of jobs anyway.
        ConfigurationError::Load(LoadError::Read { .. } | LoadError::Rules { .. })
        | ConfigurationError::Unsupported { .. } => {}
    }
    error
}

/// Returns `error` in the short form of the API.
pub(super) fn text(error: &ConfigurationError) -> String {
    let mut text = match error {
        ConfigurationError::Load(
            LoadError::Main { path, cause } | LoadError::ScrapeFile { path, cause },
        ) => {
            let located = |line: usize, message: &str| format!("{path}: line {line}: {message}");
            match cause {
                Error::Syntax { line, message } | Error::Invalid { line, message } => {
                    located(*line, message)
                }
                Error::Fields(all) => {
                    Vec::from_iter(all.iter().map(|one| located(one.line, &one.message))).join("\n")
                }
            }
        }
        ConfigurationError::Teams { path, cause } => format!("{path}: {cause}"),
        ConfigurationError::Load(LoadError::Read { .. } | LoadError::Rules { .. })
        | ConfigurationError::Unsupported { .. } => error.to_string(),
    };
    if text.len() > MAX_BYTES {
        text.truncate(text.floor_char_boundary(MAX_BYTES));
        text.push('…');
    }
    text
}

/// Hides all that `message` quotes, and an unknown field that may be a value, as in `{password:abc}`.
fn without_values(message: &str) -> String {
    const QUOTES: [char; 2] = ['"', '`'];
    let mut message = message.to_owned();
    if HARMLESS.iter().any(|words| message.contains(words)) {
        return message;
    }
    if let Some((before, rest)) = message.split_once("field ")
        && let Some((name, after)) = rest.rsplit_once(" not found in ")
        && !name.chars().all(|c| c.is_ascii_lowercase() || c == '_')
    {
        message = format!("{before}field {HIDDEN} not found in {after}");
    }
    if let (Some(first), Some(last)) = (message.find(QUOTES), message.rfind(QUOTES)) {
        message.replace_range(first..=last, HIDDEN);
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(file: &str) -> String {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("p.yml");
        std::fs::write(&path, file).unwrap();
        let error = redacted(config::Bundle::load(&path).unwrap_err().into());
        assert!(!error.to_string().contains("s3cr3t"), "{error}");
        text(&error).replace(path.to_str().unwrap(), "p.yml")
    }

    #[test]
    fn a_reason_has_file_line_and_field() {
        assert_eq!(
            reason("global: {}\nscrape_config: []"),
            "p.yml: line 2: field scrape_config not found in type config.plain"
        );
    }

    #[test]
    fn a_reason_quotes_jobs_actions_and_durations() {
        for (jobs, quoted) in [
            ("{job_name: web}, {job_name: web}", "\"web\""),
            ("{job_name: a, relabel_configs: [{action: kep}]}", "\"kep\""),
            ("{job_name: a, scrape_interval: 5sec}", "\"5sec\""),
        ] {
            let reason = reason(&format!("scrape_configs: [{jobs}]"));
            assert!(reason.contains(quoted), "{reason}");
        }
    }

    #[test]
    fn a_misplaced_secret_is_not_quoted() {
        for setting in [
            "basic_auth: s3cr3t",
            "basic_auth: 'a`s3cr3t'",
            "basic_auth: {password:s3cr3t}",
            "basic_auth: {password: a,s3cr3t}",
            "basic_auth: {password: *s3cr3t}",
            "basic_auth: {password: !a!s3cr3t}",
            "http_sd_configs: [{url: '://u:s3cr3t@a'}]",
            "static_configs: [{targets: ['http://u:s3cr3t@a/']}]",
        ] {
            let reason = reason(&format!("scrape_configs:\n- job_name: a\n  {setting}\n"));
            assert!(reason.starts_with("p.yml: line "), "{reason}");
            assert!(!reason.contains("s3cr3t"), "{reason}");
        }
    }
}
