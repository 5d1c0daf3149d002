//! Errors in configuration files.
use std::fmt;

/// An error in a configuration file, with Prometheus' message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The text is not valid YAML.
    #[error("yaml: line {line}: {message}")]
    Syntax {
        /// The line of the error, counted from 1.
        line: usize,
        /// The message of the parser.
        message: String,
    },
    /// Unknown fields and values of the wrong type.
    #[error("yaml: unmarshal errors:{}", listed(.0))]
    Fields(Vec<FieldError>),
    /// A section is invalid as a whole.
    #[error("{message}")]
    Invalid {
        /// The line on which the section begins, counted from 1.
        line: usize,
        /// The reason.
        message: String,
    },
}

/// An unknown field or a value of the wrong type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    /// The line of the field, counted from 1.
    pub line: usize,
    /// The message, such as `field foo not found in type config.plain`.
    pub message: String,
}

/// A file with a further YAML document, which is not read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line}: only the first YAML document of a file is read: join the documents, or save each as a file"
)]
pub struct UnreadDocument {
    /// The path of the file.
    pub path: String,
    /// The first line of the document, counted from 1.
    pub line: usize,
}

impl UnreadDocument {
    /// Returns the second document of `text`, the content of the file at `path`.
    pub(crate) fn find(path: &str, text: &str) -> Option<Self> {
        let (path, line) = (path.to_owned(), crate::yaml::unread_line(text)?);
        Some(Self { path, line })
    }
}

fn listed(errors: &[FieldError]) -> String {
    let line = |FieldError { line, message }: &FieldError| format!("\n  line {line}: {message}");
    errors.iter().map(line).collect()
}

impl Error {
    pub(crate) fn invalid(line: usize, message: impl fmt::Display) -> Self {
        Self::Invalid {
            line,
            message: message.to_string(),
        }
    }

    pub(crate) fn field(line: usize, message: impl fmt::Display) -> Self {
        Self::Fields(vec![FieldError {
            line,
            message: message.to_string(),
        }])
    }

    /// Returns the line of the first error, counted from 1.
    pub fn line(&self) -> usize {
        match self {
            Self::Syntax { line, .. } | Self::Invalid { line, .. } => *line,
            Self::Fields(field_errors) => field_errors
                .first()
                .map_or(1, |field_error| field_error.line),
        }
    }
}
