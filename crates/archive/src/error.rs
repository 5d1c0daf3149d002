//! Errors of buckets and of their contents.
use std::io;

/// Why something in the archive cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The URL or the environment names no usable bucket.
    #[error("{0}")]
    Settings(String),
    /// The object with this name does not exist.
    #[error("{0} does not exist")]
    NotFound(String),
    /// A request has failed.
    #[error("cannot {attempt}: {cause}")]
    Request {
        /// What was tried, such as `list packs/`.
        attempt: String,
        /// The answer, and what to do about it.
        cause: String,
    },
    /// An object is not what its name says.
    #[error("{name} is damaged: {why}")]
    Damaged {
        /// The object.
        name: String,
        /// What is wrong with it.
        why: String,
    },
    /// A later release has written the object with this name.
    #[error("{0} has a newer format: upgrade Pleiades")]
    NewerFormat(String),
}

impl Error {
    /// Returns the error of an `attempt` on the object `name`.
    pub(crate) fn of_store(attempt: &str, name: &str, error: &object_store::Error) -> Self {
        let text = error.to_string();
        let advice = match error {
            _ if text.contains("NoSuchBucket") || text.contains("ContainerNotFound") => {
                "; create the bucket, or correct its name"
            }
            object_store::Error::NotFound { .. } if attempt == "read" => {
                return Self::NotFound(name.to_owned());
            }
            _ if ["401 Unauthorized", "403 Forbidden", "Permission denied"]
                .iter()
                .any(|status| text.contains(status)) =>
            {
                "; check the credentials, and that they allow this"
            }
            _ if text.contains("404 Not Found") => "; create the bucket, or correct its name",
            _ => "",
        };
        Self::Request {
            attempt: format!("{attempt} {name}"),
            // Servers answer with XML of several lines.
            cause: Vec::from_iter(text.split_whitespace()).join(" ") + advice,
        }
    }

    pub(crate) fn of_file(attempt: &str, error: &io::Error) -> Self {
        Self::Request {
            attempt: attempt.to_owned(),
            cause: error.to_string(),
        }
    }

    pub(crate) fn damaged(name: &str, why: impl ToString) -> Self {
        Self::Damaged {
            name: name.to_owned(),
            why: why.to_string(),
        }
    }
}
