//! Parses the durations of ranges, steps and offsets, which may be expressions.
//!
//! Source: `duration_expr` and `offset_duration_expr` in Prometheus, `promql/parser/generated_parser.y`.
use model::Millis;

use super::{
    Failure, MAX_HEIGHT, ParseResult, Parser,
    binary::{LOWEST, precedence},
};
use crate::{
    ast::{BinaryOp, Duration, DurationExpr, DurationNode, MAX_SECONDS},
    lexer::token::{Kind, TimeFunction, Token},
};

impl<'a> Parser<'a> {
    /// Parses a range or step. A literal must be greater than zero; other expressions are checked by the planner.
    pub(super) fn positive_duration(&mut self) -> ParseResult<'a, Duration> {
        self.n_duration_operands = 0;
        let expr = self.duration_expr(LOWEST)?;
        match expr.node {
            DurationNode::Number(seconds) | DurationNode::Duration(seconds) if seconds <= 0.0 => {
                Err(self.fail(expr.span, "duration must be greater than 0"))
            }
            _ => Ok(duration(expr)),
        }
    }

    /// Parses an offset: a literal, a call or a parenthesized expression, with an optional sign.
    ///
    /// An operator after a literal or a call belongs to the expression around the offset.
    pub(super) fn offset_duration(&mut self) -> ParseResult<'a, Duration> {
        self.n_duration_operands = 0;
        let sign = self.sign()?;
        let expr = match (self.peek()?, &sign) {
            (Kind::Number | Kind::Duration | Kind::Time(_), _) => self.duration_operand()?,
            (Kind::LeftParen, Some(_)) => self.duration_operand()?,
            (_, None) => self.duration_expr(LOWEST)?,
            (_, Some(sign)) => {
                let operand = self.duration_expr(HIGHEST)?;
                let lhs = signed(sign, operand);
                return Ok(duration(self.duration_operations(lhs, LOWEST)?));
            }
        };
        Ok(duration(match sign {
            Some(sign) => signed(&sign, expr),
            None => expr,
        }))
    }

    pub(super) fn sign(&mut self) -> ParseResult<'a, Option<Token<'a>>> {
        match self.peek()? {
            Kind::Binary(BinaryOp::Add | BinaryOp::Sub) => Ok(Some(self.next()?)),
            _ => Ok(None),
        }
    }

    /// Parses an expression whose operators outside of parentheses have at least the precedence `lowest`.
    fn duration_expr(&mut self, lowest: u8) -> ParseResult<'a, DurationExpr> {
        // The number of operands bounds the height of the tree.
        self.n_duration_operands += 1;
        if self.n_duration_operands > MAX_HEIGHT {
            return Err(self.too_deep(self.last_end, MAX_HEIGHT));
        }
        self.nested(|parser| {
            let lhs = match parser.sign()? {
                Some(sign) => signed(&sign, parser.duration_expr(HIGHEST)?),
                None => parser.duration_operand()?,
            };
            parser.duration_operations(lhs, lowest)
        })
    }

    fn duration_operations(
        &mut self,
        mut lhs: DurationExpr,
        lowest: u8,
    ) -> ParseResult<'a, DurationExpr> {
        loop {
            let op = match self.peek()? {
                Kind::Binary(op) if op.is_arithmetic() && precedence(op) >= lowest => op,
                _ => return Ok(lhs),
            };
            let token = self.next()?;
            let rhs = self.duration_expr(precedence(op) + u8::from(op != BinaryOp::Pow))?;
            let by_zero =
                matches!(rhs.node, DurationNode::Number(n) | DurationNode::Duration(n) if n == 0.0);
            match op {
                BinaryOp::Div if by_zero => return Err(self.fail(token.span(), "division by zero")),
                BinaryOp::Mod if by_zero => return Err(self.fail(token.span(), "modulo by zero")),
                _ => {}
            }
            lhs = DurationExpr {
                span: lhs.span.start..rhs.span.end,
                node: DurationNode::Binary(op, Box::new([lhs, rhs])),
            };
        }
    }

    fn duration_operand(&mut self) -> ParseResult<'a, DurationExpr> {
        let token = self.next()?;
        match token.kind {
            Kind::Number | Kind::Duration => {
                let seconds = self.number(&token)?;
                if seconds.abs() > MAX_SECONDS {
                    return Err(self.fail(token.span(), "duration out of range"));
                }
                let node = match token.kind {
                    Kind::Duration => DurationNode::Duration(seconds),
                    _ => DurationNode::Number(seconds),
                };
                Ok(DurationExpr {
                    node,
                    span: token.span(),
                })
            }
            Kind::Time(word @ (TimeFunction::Step | TimeFunction::Range)) => {
                self.expect(Kind::LeftParen)?;
                self.expect(Kind::RightParen)?;
                let node = match word {
                    TimeFunction::Step => DurationNode::Step,
                    _ => DurationNode::Range,
                };
                Ok(DurationExpr {
                    node,
                    span: token.start..self.last_end,
                })
            }
            Kind::Time(word @ (TimeFunction::MinOf | TimeFunction::MaxOf)) => {
                self.expect(Kind::LeftParen)?;
                let first = self.duration_expr(LOWEST)?;
                self.expect(Kind::Comma)?;
                let second = self.duration_expr(LOWEST)?;
                self.expect(Kind::RightParen)?;
                let span = first.span.start..second.span.end;
                let sides = Box::new([first, second]);
                let node = match word {
                    TimeFunction::MinOf => DurationNode::MinOf(sides),
                    _ => DurationNode::MaxOf(sides),
                };
                Ok(DurationExpr { node, span })
            }
            Kind::LeftParen => {
                let inner = self.duration_expr(LOWEST)?;
                self.expect(Kind::RightParen)?;
                let span = match inner.node {
                    DurationNode::Number(_) | DurationNode::Duration(_) => {
                        token.start..inner.span.end
                    }
                    _ => inner.span.clone(),
                };
                Ok(DurationExpr {
                    node: DurationNode::Paren(Box::new(inner)),
                    span,
                })
            }
            _ => Err(Failure::Unexpected(token)),
        }
    }
}

/// The precedence of `^`, the only operator that binds tighter than a sign.
const HIGHEST: u8 = precedence(BinaryOp::Pow);

/// Applies a sign to an operand. It becomes a part of a literal; otherwise a plus is dropped.
fn signed(sign: &Token<'_>, operand: DurationExpr) -> DurationExpr {
    let negative = sign.text == "-";
    let span = sign.start..operand.span.end;
    let node = match operand.node {
        DurationNode::Number(seconds) if negative => DurationNode::Number(-seconds),
        DurationNode::Duration(seconds) if negative => DurationNode::Duration(-seconds),
        node @ (DurationNode::Number(_) | DurationNode::Duration(_)) => node,
        _ if negative => DurationNode::Negated(Box::new(operand)),
        _ => return operand,
    };
    DurationExpr { node, span }
}

fn duration(expr: DurationExpr) -> Duration {
    match expr.node {
        DurationNode::Number(seconds) | DurationNode::Duration(seconds) => {
            Duration::Fixed(millis(seconds))
        }
        _ => Duration::Computed(Box::new(expr)),
    }
}

/// Converts seconds to milliseconds; nanoseconds are truncated, as in Go.
fn millis(seconds: f64) -> Millis {
    Millis::new((seconds * 1e9).round() as i64 / 1_000_000)
}
