//! Parses aggregations: `sum by (a) (x)`, `sum(x) by (a)`, `topk(3, x)`.
use super::{ParseResult, Parser};
use crate::{
    ast::{Aggregate, AggregateOp, Expr, Grouping, Node, Span},
    lexer::token::{Keyword, Kind, Token},
};

impl<'a> Parser<'a> {
    /// Parses an aggregation after its operator.
    pub(super) fn aggregate(&mut self, op: AggregateOp, name: &Token<'a>) -> ParseResult<'a, Expr> {
        let parsed = self.grouping_and_arguments();
        let (grouping, mut args) = self.within(parsed, "aggregation", "")?;
        self.set_height(self.height, name.start)?;
        let span = name.start..self.last_end;
        self.check_arguments(op, args.len(), &span)?;
        let expr = args.pop().expect("the number of arguments was checked");
        let node = Node::Aggregate(Aggregate {
            op,
            grouping: grouping.unwrap_or(Grouping::By(Vec::new())),
            param: args.pop().map(Box::new),
            expr: Box::new(expr),
        });
        Ok(Expr { node, span })
    }

    fn check_arguments(&self, op: AggregateOp, got: usize, span: &Span) -> ParseResult<'a, ()> {
        let expected = 1 + usize::from(op.has_param());
        if got == 0 {
            let message = "no arguments for aggregate expression provided";
            return Err(self.fail(span.clone(), message));
        }
        if op.is_experimental() && !self.options.experimental_functions {
            let message = format!(
                "{}() is experimental and must be enabled with --enable-feature=promql-experimental-functions",
                op.as_str()
            );
            return Err(self.disabled(span.clone(), message));
        }
        if got != expected {
            let message = format!(
                "wrong number of arguments for aggregate expression provided, expected {expected}, got {got}"
            );
            return Err(self.fail(span.clone(), message));
        }
        Ok(())
    }

    fn grouping_and_arguments(&mut self) -> ParseResult<'a, (Option<Grouping>, Vec<Expr>)> {
        let before = self.grouping()?;
        let args = self.arguments()?;
        let grouping = match before {
            Some(before) => Some(before),
            None => {
                let height = self.height;
                let after = self.grouping()?;
                self.height = height;
                after
            }
        };
        Ok((grouping, args))
    }

    fn grouping(&mut self) -> ParseResult<'a, Option<Grouping>> {
        let grouping = match self.peek()? {
            Kind::Keyword(Keyword::By) => Grouping::By,
            Kind::Keyword(Keyword::Without) => Grouping::Without,
            _ => return Ok(None),
        };
        self.next()?;
        Ok(Some(grouping(self.label_list()?)))
    }
}
