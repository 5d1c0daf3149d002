//! Prints an [`Expr`] in the canonical form of Prometheus. Parsing the text results in the same tree.
//!
//! Source: Prometheus, `promql/parser/printer.go`.
mod duration;
mod pretty;

use std::{
    borrow::Cow,
    fmt::{self, Display, Formatter},
};

use model::{METRIC_NAME, MatchOp, Matcher};

use crate::{
    ast::{
        Aggregate, At, Binary, Cardinality, Duration, Edges, Expr, Fill, Grouping, MatrixSelector,
        Node, Subquery, TimeModifiers, VectorMatching, VectorSelector,
    },
    number::{decimal, general},
    quote::quote,
};

impl Display for Expr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.node {
            Node::Number(value) => f.write_str(&decimal(*value)),
            Node::Duration(seconds) => f.write_str(&duration::duration(*seconds)),
            Node::String(text) => f.write_str(&quote(text)),
            Node::VectorSelector(selector) => {
                let TimeModifiers { at, offset } = &selector.time;
                write!(f, "{selector}")?;
                write_at(f, *at)?;
                write_edges(f, selector.edges)?;
                write_offset(f, offset)
            }
            Node::MatrixSelector(matrix) => matrix.fmt(f),
            Node::Subquery(subquery) => subquery.fmt(f),
            Node::Call(call) => {
                write!(f, "{}(", call.function.name())?;
                join(f, &call.args, ", ")?;
                f.write_str(")")
            }
            Node::Aggregate(aggregate) => aggregate.fmt(f),
            Node::Binary(binary) => binary.fmt(f),
            Node::Unary(unary) => {
                write!(f, "{}{}", unary.sign.as_str(), unary.expr)
            }
            Node::Paren(inner) => write!(f, "({inner})"),
        }
    }
}

fn join<T: Display>(f: &mut Formatter<'_>, items: &[T], separator: &str) -> fmt::Result {
    for (i, item) in items.iter().enumerate() {
        if i > 0 {
            f.write_str(separator)?;
        }
        item.fmt(f)?;
    }
    Ok(())
}

impl Display for VectorSelector {
    /// Writes name and matchers only, since a range precedes the time modifiers.
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let name = self.name.as_deref().unwrap_or("");
        let is_name = |m: &&Matcher| {
            m.name() == METRIC_NAME
                && m.op() == MatchOp::Equal
                && m.value() == name
                && !name.is_empty()
        };
        let mut matchers: Vec<String> = self
            .matchers
            .iter()
            .filter(|m| !is_name(m))
            .map(|m| format!("{}{}{}", label(m.name()), m.op().as_str(), quote(m.value())))
            .collect();
        matchers.sort_unstable();
        f.write_str(name)?;
        // Prometheus prints an empty string for `{}` in `info(x, {})`, which it cannot parse.
        if matchers.is_empty() && !name.is_empty() {
            return Ok(());
        }
        f.write_str("{")?;
        join(f, &matchers, ",")?;
        f.write_str("}")
    }
}

fn write_at(f: &mut Formatter<'_>, at: Option<At>) -> fmt::Result {
    match at {
        None => Ok(()),
        Some(At::Instant(at)) => write!(f, " @ {:.3}", at.as_seconds()),
        Some(At::Start) => f.write_str(" @ start()"),
        Some(At::End) => f.write_str(" @ end()"),
    }
}

fn write_edges(f: &mut Formatter<'_>, edges: Edges) -> fmt::Result {
    match edges {
        Edges::Plain => Ok(()),
        edges => write!(f, " {}", edges.as_str()),
    }
}

fn write_offset(f: &mut Formatter<'_>, offset: &Duration) -> fmt::Result {
    match offset {
        offset if *offset == Duration::ZERO => Ok(()),
        Duration::Computed(expr) if !expr.is_offset() => write!(f, " offset ({expr})"),
        offset => write!(f, " offset {offset}"),
    }
}

impl Display for TimeModifiers {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write_at(f, self.at)?;
        write_offset(f, &self.offset)
    }
}

impl Display for MatrixSelector {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}]", self.selector, self.range)?;
        write_edges(f, self.selector.edges)?;
        self.selector.time.fmt(f)
    }
}

impl Display for Subquery {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.expr, SubquerySuffix(self))
    }
}

/// The part of a subquery after its expression.
struct SubquerySuffix<'s>(&'s Subquery);

impl Display for SubquerySuffix<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Subquery {
            range, step, time, ..
        } = self.0;
        write!(f, "[{range}:")?;
        if let Some(step) = step {
            step.fmt(f)?;
        }
        write!(f, "]{time}")
    }
}

impl Display for Aggregate {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        AggregateHead(self).fmt(f)?;
        match &self.param {
            Some(param) => write!(f, "({param}, {})", self.expr),
            None => write!(f, "({})", self.expr),
        }
    }
}

/// The part of an aggregation before its arguments.
struct AggregateHead<'a>(&'a Aggregate);

impl Display for AggregateHead<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.op.as_str())?;
        match &self.0.grouping {
            Grouping::By(labels) if labels.is_empty() => Ok(()),
            Grouping::By(labels) => write!(f, " by ({}) ", label_list(labels)),
            Grouping::Without(labels) => write!(f, " without ({}) ", label_list(labels)),
        }
    }
}

impl Display for Binary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", left_side(self), self.op.as_str())?;
        if self.return_bool {
            f.write_str(" bool")?;
        }
        if let Some(matching) = &self.matching {
            matching.fmt(f)?;
        }
        write!(f, " {}", self.rhs)
    }
}

/// Returns the left side of an operation, in parentheses if the operator would become a part of its offset.
///
/// This happens for `x offset (5s) @ 3 + 1`, since `@` is printed before the offset. Prometheus prints such expressions as
/// text that it parses differently.
fn left_side(binary: &Binary) -> Cow<'_, Expr> {
    if binary.op.is_arithmetic() && ends_in_open_offset(&binary.lhs) {
        Cow::Owned(Expr {
            node: Node::Paren(binary.lhs.clone()),
            span: binary.lhs.span.clone(),
        })
    } else {
        Cow::Borrowed(&binary.lhs)
    }
}

fn ends_in_open_offset(expr: &Expr) -> bool {
    let offset = match &expr.node {
        Node::VectorSelector(selector) => &selector.time.offset,
        Node::MatrixSelector(matrix) => &matrix.selector.time.offset,
        Node::Subquery(subquery) => &subquery.time.offset,
        Node::Unary(unary) => return ends_in_open_offset(&unary.expr),
        Node::Binary(binary) => return ends_in_open_offset(&binary.rhs),
        _ => return false,
    };
    match offset {
        Duration::Computed(expr) => !expr.is_offset() || expr.begins_with_parenthesis(),
        Duration::Fixed(_) => false,
    }
}

impl Display for VectorMatching {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let side = match self.cardinality {
            Cardinality::ManyToOne => Some("left"),
            Cardinality::OneToMany => Some("right"),
            Cardinality::OneToOne | Cardinality::ManyToMany => None,
        };
        if self.on || !self.labels.is_empty() || side.is_some() {
            let clause = if self.on { "on" } else { "ignoring" };
            write!(f, " {clause} ({})", label_list(&self.labels))?;
        }
        if let Some(side) = side {
            write!(f, " group_{side} ({})", label_list(&self.include))?;
        }
        let Fill { left, right } = self.fill;
        if let (Some(left), Some(right)) = (left, right)
            && left == right
        {
            return write!(f, " fill ({})", general(left, None));
        }
        for (side, value) in [("left", left), ("right", right)] {
            if let Some(value) = value {
                write!(f, " fill_{side} ({})", general(value, None))?;
            }
        }
        Ok(())
    }
}

fn label_list(labels: &[String]) -> String {
    let labels: Vec<String> = labels.iter().map(|name| label(name)).collect();
    labels.join(", ")
}

/// Formats a label name, with quotes if it needs them.
fn label(name: &str) -> String {
    let is_plain = name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
        && !name.is_empty()
        && !name.starts_with(|c: char| c.is_ascii_digit());
    if is_plain {
        name.to_owned()
    } else {
        quote(name)
    }
}
