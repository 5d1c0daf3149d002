//! Checks string literals; [`crate::quote`] computes their values.
use super::{LexResult, Lexer, token::Kind};
use crate::quote::is_printable;

impl Lexer<'_> {
    /// Reads a string after its opening `quote`.
    pub(super) fn quoted(&mut self, quote: char) -> LexResult<Kind> {
        loop {
            match self.bump() {
                None | Some('\n') => return self.fail("unterminated quoted string"),
                Some(char::REPLACEMENT_CHARACTER) => return self.fail("invalid UTF-8 rune"),
                Some('\\') => self.escape(quote)?,
                Some(c) if c == quote => return Ok(Kind::String),
                Some(_) => {}
            }
        }
    }

    /// Reads a string after its opening back quote.
    pub(super) fn raw(&mut self) -> LexResult<Kind> {
        loop {
            match self.bump() {
                None => return self.fail("unterminated raw string"),
                Some(char::REPLACEMENT_CHARACTER) => return self.fail("invalid UTF-8 rune"),
                Some('`') => return Ok(Kind::String),
                Some(_) => {}
            }
        }
    }

    /// Reads an escape sequence after its backslash.
    fn escape(&mut self, quote: char) -> LexResult<()> {
        let is_valid = match self.escaped_char()? {
            c if c == quote || r"\abfnrtv".contains(c) => true,
            // An octal number is a byte, at most `\377`.
            first @ '0'..='7' => self.digits(2, 8).map(|_| first <= '3')?,
            'x' => self.digits(2, 16).map(|_| true)?,
            'u' => char::from_u32(self.digits(4, 16)?).is_some(),
            'U' => char::from_u32(self.digits(8, 16)?).is_some(),
            c => return self.fail(format!("unknown escape sequence {}", code_point(c))),
        };
        if !is_valid {
            return self.fail("escape sequence is an invalid Unicode code point");
        }
        Ok(())
    }

    /// Reads `n` digits of an escape sequence and returns their value.
    fn digits(&mut self, n: usize, radix: u32) -> LexResult<u32> {
        (0..n).try_fold(0, |value, _| match self.escaped_char()? {
            c if let Some(digit) = c.to_digit(radix) => Ok(value * radix + digit),
            c => self.fail(format!(
                "illegal character {} in escape sequence",
                code_point(c)
            )),
        })
    }

    fn escaped_char(&mut self) -> LexResult<char> {
        self.bump()
            .map_or_else(|| self.fail("escape sequence not terminated"), Ok)
    }
}

/// Formats `c` as Go's `%#U` does: `U+0063 'c'`.
fn code_point(c: char) -> String {
    let code = format!("U+{:04X}", u32::from(c));
    if is_printable(c) {
        format!("{code} '{c}'")
    } else {
        code
    }
}
