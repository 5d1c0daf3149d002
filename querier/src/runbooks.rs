//! `/runbooks/NAME`: what to do about a shipped alert. The `runbook_url` of these alerts leads here.
use axum::{
    extract::Path,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};

const GUIDE: &str = include_str!("../../docs/guides/alerts.md");
const ORIGIN: &str = "This is a section of docs/guides/alerts.md in the source of Pleiades. Its links lead to other files there.";

/// Answers with the section of the guide for the alert `name`, in any case.
pub(crate) async fn runbook(Path(name): Path<String>) -> Response {
    match section(GUIDE, &name) {
        Some(text) => format!("{text}\n\n{ORIGIN}\n").into_response(),
        None => (
            StatusCode::NOT_FOUND,
            "Pleiades ships no alert of this name\n",
        )
            .into_response(),
    }
}

fn section<'g>(guide: &'g str, name: &str) -> Option<&'g str> {
    let mut sections = guide.split("\n### ").skip(1);
    let is_named = |section: &&str| {
        let heading = section.lines().next();
        heading.is_some_and(|heading| heading.eq_ignore_ascii_case(name))
    };
    Some(sections.find(is_named)?.split("\n## ").next()?.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_section_ends_at_the_next_heading() {
        let guide = "# Alerts\n## One\n### Up\nA\n\nB\n\n### UpAgain\nC\n\n## Two\nD\n";
        assert_eq!(section(guide, "up"), Some("Up\nA\n\nB"));
        assert_eq!(section(guide, "UpAgain"), Some("UpAgain\nC"));
        assert_eq!(section(guide, "two"), None);
        assert!(section(GUIDE, "watchdog").is_some());
    }
}
