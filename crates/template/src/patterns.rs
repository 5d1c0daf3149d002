//! The functions with regular expressions.
use std::collections::BTreeMap;

use model::regex::Unanchored;

use super::Budget;

/// A search may take the size of its pattern times the length of its text. This much of that product counts as a step.
const COST_PER_STEP: usize = 1 << 16;
/// Compiling takes about as long as this many steps.
const STEPS_TO_COMPILE: usize = 500;

/// The patterns that one execution has compiled.
#[derive(Default)]
pub(super) struct Patterns(BTreeMap<String, Unanchored>);

impl Patterns {
    fn compiled(&mut self, pattern: &str, budget: &Budget) -> Result<&Unanchored, String> {
        if !self.0.contains_key(pattern) {
            budget.spend_steps(STEPS_TO_COMPILE + 10 * pattern.len())?;
            let regex = Unanchored::new(pattern).map_err(|error| error.to_string())?;
            budget.spend_bytes(regex.n_bytes())?;
            self.0.insert(pattern.to_owned(), regex);
        }
        Ok(&self.0[pattern])
    }

    pub(super) fn is_match(
        &mut self,
        pattern: &str,
        text: &str,
        budget: &Budget,
    ) -> Result<bool, String> {
        let regex = self.compiled(pattern, budget)?;
        pay_for_search(regex, text, budget)?;
        Ok(regex.matches(text).next().is_some())
    }

    pub(super) fn replace_all(
        &mut self,
        pattern: &str,
        to: &str,
        text: &str,
        budget: &Budget,
    ) -> Result<String, String> {
        let regex = self.compiled(pattern, budget)?;
        let (mut replaced, mut end) = (String::new(), 0);
        pay_for_search(regex, text, budget)?;
        for (start, groups) in regex.matches(text) {
            budget.spend_bytes(to.len())?;
            replaced.push_str(&text[end..start]);
            budget.check_text(replaced.len() + groups.expanded_len(to))?;
            replaced.push_str(&groups.expand(to));
            end = start + groups.get(0).map_or(0, str::len);
            pay_for_search(regex, &text[end..], budget)?;
        }
        Ok(replaced + &text[end..])
    }
}

fn pay_for_search(regex: &Unanchored, text: &str, budget: &Budget) -> Result<(), String> {
    budget.spend_steps(1 + regex.n_bytes().saturating_mul(text.len()) / COST_PER_STEP)
}
