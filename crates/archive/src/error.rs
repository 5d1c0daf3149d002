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
    /// The object with this name is in a storage class that cannot be read.
    #[error("{0} is in cold storage: restore it, and exclude the archive from that lifecycle rule")]
    Cold(String),
    /// The pack with this name has no receipt that can be read.
    #[error("{0} has no receipt: put that back, or run `pleiades archive verify --write-receipts`")]
    NoReceipt(String),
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
            _ if ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"]
                .iter()
                .any(|code| text.contains(code)) =>
            {
                return Self::Cold(name.to_owned());
            }
            _ if [
                "401 Unauthorized",
                "403 Forbidden",
                "Permission denied",
                "ExpiredToken",
            ]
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
            cause: cause_in(&text) + advice,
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

/// The number of characters of a server's answer that an error shows.
const MAX_CAUSE_CHARS: usize = 300;

/// Returns the server and its answer in the `text` of an error of `object_store`, whose fields are private.
fn cause_in(text: &str) -> String {
    let between = |start: &str, end: &str| Some(text.split_once(start)?.1.split_once(end)?.0);
    let request = between("://", " ").zip(text.split_once(" - "));
    let cause = match request.filter(|_| text.contains("Error performing ")) {
        Some((url, (_, answer))) => {
            let authority = url.split(['/', '?']).next().unwrap_or(url);
            let server = authority.rsplit('@').next().unwrap_or(authority);
            let answer = answer
                .trim_start_matches("HTTP error: ")
                .trim_start_matches("Server returned non-2xx status code: ");
            // The HTTP client repeats the request, as in `Get "URL": cause`.
            let repeated = answer.split_once("\": ");
            let answer = match repeated.filter(|(request, _)| request.contains(" \"http")) {
                Some((_, cause)) => cause,
                None => answer,
            };
            let plain = answer
                .split(['<', '\u{feff}'])
                .next()
                .map(|plain| plain.trim_end_matches([':', ' ', '\n']));
            let message = between("<Message>", "</Message>").and_then(|all| all.lines().next());
            let parts = [Some(server), plain, between("<Code>", "</Code>"), message];
            Vec::from_iter(parts.into_iter().flatten()).join(": ")
        }
        None => {
            let generic = text
                .strip_prefix("Generic ")
                .and_then(|rest| rest.split_once(" error: "));
            generic.map_or(text, |(_, cause)| cause).to_owned()
        }
    };
    let line = Vec::from_iter(cause.split_whitespace()).join(" ");
    line.trim_end_matches('.')
        .chars()
        .take(MAX_CAUSE_CHARS)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_connection_is_shown_without_the_url() {
        let url = "http://s3:9000/metrics?list-type=2&prefix=receipts%2F";
        let text = format!(
            "Generic S3 error: Error performing GET {url} in 5s, after 4 retries - HTTP error: Get \"{url}\": connection refused"
        );
        assert_eq!(cause_in(&text), "s3:9000: connection refused");
    }
}
