//! Parses series selectors: `name{label="value", "a.b"=~"c|d"}`.
use model::{METRIC_NAME, MatchOp, Matcher};

use super::{Failure, MAX_PATTERN_BYTES, MAX_SELECTORS, ParseResult, Parser};
use crate::{
    ast::{BinaryOp, Edges, TimeModifiers, VectorSelector},
    lexer::token::Kind,
};

const CONSTRUCT: &str = "label matching";

impl<'a> Parser<'a> {
    /// Parses a selector after its metric name, or after its opening brace if it has no `name`.
    pub(super) fn selector(&mut self, name: Option<&str>) -> ParseResult<'a, VectorSelector> {
        self.count_selector()?;
        let mut matchers = Vec::from_iter(name.map(|name| Matcher::equal(METRIC_NAME, name)));
        if name.is_none() || self.take(Kind::LeftBrace)?.is_some() {
            self.matchers(&mut matchers)?;
        }
        Ok(VectorSelector {
            name: name.map(str::to_owned),
            matchers,
            time: TimeModifiers::default(),
            edges: Edges::Plain,
        })
    }

    fn count_selector(&mut self) -> ParseResult<'a, ()> {
        self.n_selectors += 1;
        if self.n_selectors > MAX_SELECTORS {
            let message = format!("the query has more than {MAX_SELECTORS} selectors");
            return Err(self.fail(self.last_end..self.last_end, message));
        }
        Ok(())
    }

    /// Parses matchers and the closing brace.
    fn matchers(&mut self, matchers: &mut Vec<Matcher>) -> ParseResult<'a, ()> {
        loop {
            if self.take(Kind::RightBrace)?.is_some() {
                return Ok(());
            }
            matchers.push(self.matcher()?);
            match self.next()? {
                token if token.kind == Kind::RightBrace => return Ok(()),
                token if token.kind == Kind::Comma => {}
                token => {
                    let unexpected = Err(Failure::Unexpected(token));
                    return self.within(unexpected, CONSTRUCT, "\",\" or \"}\"");
                }
            }
        }
    }

    /// Parses `label="value"`, `"label"="value"` or `"metric name"`.
    fn matcher(&mut self) -> ParseResult<'a, Matcher> {
        let first = self.next()?;
        let (label, quoted) = match first.kind {
            Kind::Identifier => (first.text.to_owned(), false),
            Kind::String => (self.unquoted(&first)?, true),
            _ => {
                let unexpected = Err(Failure::Unexpected(first));
                return self.within(unexpected, CONSTRUCT, "identifier or \"}\"");
            }
        };
        let op = match self.peek()? {
            Kind::Assign => MatchOp::Equal,
            Kind::Binary(BinaryOp::Ne) => MatchOp::NotEqual,
            Kind::RegexMatch => MatchOp::Regex,
            Kind::RegexNotMatch => MatchOp::NotRegex,
            _ if quoted => return Ok(Matcher::equal(METRIC_NAME, &label)),
            _ => {
                let unexpected = Err(Failure::Unexpected(self.next()?));
                return self.within(unexpected, CONSTRUCT, "label matching operator");
            }
        };
        self.next()?;
        let value = self.expect(Kind::String);
        let value = self.within(value, CONSTRUCT, "string")?;
        let span = first.start..value.end();
        let matcher = Matcher::new(op, &label, &self.unquoted(&value)?)
            .map_err(|e| self.fail(span.clone(), e.to_string()))?;
        self.n_pattern_bytes += matcher.n_bytes();
        if self.n_pattern_bytes > MAX_PATTERN_BYTES {
            return Err(self.fail(span, "the regular expressions of the query are too large"));
        }
        Ok(matcher)
    }
}
