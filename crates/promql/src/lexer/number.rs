//! Finds the end of numbers and durations; [`crate::parser`] computes their values.
use super::{LexResult, Lexer, is_alphanumeric, token::Kind};
use crate::quote::quote;

#[derive(Clone, Copy, PartialEq)]
enum NumberPart {
    Digits,
    Dot,
    Exponent,
    /// An underscore, or the sign of the exponent.
    Separator,
}

impl Lexer<'_> {
    /// Reads a number or duration after its first character.
    pub(super) fn number_or_duration(&mut self) -> LexResult<Kind> {
        self.at = self.start;
        if self.number() {
            return Ok(Kind::Number);
        }
        if self.duration_after_digits() {
            return Ok(Kind::Duration);
        }
        let text = quote(&self.text[self.start..self.at]);
        self.fail(format!("bad number or duration syntax: {text}"))
    }

    /// Reads a number. If it is invalid, returns false after the offending character.
    fn number(&mut self) -> bool {
        let prefixes = ["0x_", "0X_", "0x", "0X", "0"].into_iter();
        let mut prefixes = prefixes.filter(|prefix| self.text[self.at..].starts_with(prefix));
        let prefix_len = prefixes.next().map_or(0, str::len);
        let radix = if prefix_len > 1 { 16 } else { 10 };
        self.at += prefix_len;
        self.accept(|c| c == '.');
        self.accept(|c| c.is_digit(radix));
        // Each part is valid only after certain others. The dot and the exponent occur once.
        let (mut last, mut n_dots, mut n_exponents) = (NumberPart::Digits, 0, 0);
        loop {
            use NumberPart::{Digits, Dot, Exponent, Separator};
            let may_end = matches!(last, Digits | Dot);
            let (part, may_follow) = match self.peek() {
                Some('.') => (Dot, last == Digits),
                Some('_') => (Separator, last == Digits),
                _ if last == Dot && radix == 16 => return false,
                Some('e' | 'E') => (Exponent, may_end),
                Some('+' | '-') if last == Exponent => (Separator, true),
                Some(c) if c.is_digit(radix) => (Digits, true),
                next => return next.map_or(may_end, |c| !is_alphanumeric(c)),
            };
            self.bump();
            match part {
                Digits => self.accept_while(|c| c.is_digit(radix)),
                Dot => n_dots += 1,
                Exponent => n_exponents += 1,
                Separator => {}
            }
            if !may_follow || n_dots > 1 || n_exponents > 1 {
                return false;
            }
            last = part;
        }
    }

    /// Reads a duration after its first digits. If it is invalid, returns false after the offending character.
    fn duration_after_digits(&mut self) -> bool {
        // Only the first unit may be years.
        let mut units = "ywdhms";
        while self.accept(|c| units.contains(c)) {
            self.accept(|c| c == 's');
            if !self.peek().is_some_and(|c| c.is_ascii_digit()) {
                return !self.accept(is_alphanumeric);
            }
            self.accept_while(|c| c.is_ascii_digit());
            units = "wdhms";
        }
        false
    }
}
