//! How well a text matches the terms of a search, from 0 to 1.
//!
//! Source: Prometheus, `web/api/v1/search_filters.go` and `util/strutil/subsequence.go`.

/// Fuzzy matching takes quadratic time, so longer texts must contain a term.
const MAX_FUZZY_BYTES: usize = 1024;

/// The terms of a search, and how they are compared.
pub(super) struct Scorer {
    pub(super) terms: Vec<String>,
    /// The lowest score of a fuzzy match.
    pub(super) threshold: f64,
    pub(super) uses_jaro_winkler: bool,
    /// The terms are in lower case then.
    pub(super) ignores_case: bool,
}

impl Scorer {
    /// Returns the score for the best term, or `None` if none matches.
    pub(super) fn score(&self, text: &str) -> Option<f64> {
        let lower = self.ignores_case.then(|| text.to_lowercase());
        let scores = self
            .terms
            .iter()
            .filter_map(|term| self.score_for(term, lower.as_deref().unwrap_or(text)));
        scores
            .reduce(f64::max)
            .or(self.terms.is_empty().then_some(1.0))
    }

    fn score_for(&self, term: &str, text: &str) -> Option<f64> {
        let (is_long, length) = (
            term.len().max(text.len()) > MAX_FUZZY_BYTES,
            |text: &str| text.chars().count() as f64,
        );
        let fuzzy = match text.find(term) {
            Some(0) => return Some(1.0),
            Some(at) if self.uses_jaro_winkler || is_long => {
                return Some(1.0 - 0.9 * length(&text[..at]) / (length(text) - length(term)));
            }
            _ if is_long => None,
            _ if self.uses_jaro_winkler => {
                (self.threshold > 0.0).then(|| strsim::jaro_winkler(term, text))
            }
            _ => subsequence(term, &Vec::from_iter(text.chars())),
        };
        fuzzy.filter(|score| *score > 0.0 && *score >= self.threshold)
    }
}

/// Rewards the square of each run of matching characters, and charges for the others: half for those at the end.
fn subsequence(term: &str, text: &[char]) -> Option<f64> {
    let n_chars = term.chars().count();
    let from = |start: usize| {
        let (mut end, mut run, mut squares) = (start, 0, 0);
        for wanted in term.chars() {
            let gap = text[end..].iter().position(|c| *c == wanted)?;
            run = if gap == 0 { run + 1 } else { 1 };
            (end, squares) = (end + gap + 1, squares + 2 * run - 1);
        }
        Some(
            f64::from(squares)
                - ((end - n_chars) as f64 + (text.len() - end) as f64 / 2.0) / text.len() as f64,
        )
    };
    let best = (0..text.len())
        .filter(|start| term.starts_with(text[*start]))
        .map_while(from)
        .reduce(f64::max)?;
    Some(best / (n_chars * n_chars) as f64 * 0.999)
}
