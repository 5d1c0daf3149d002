//! An expression as sums of leaves, and its queries.
use model::{BUCKET_LABEL, Matcher};
use promql::ast::{Expr, Grouping};

use crate::{
    Result,
    dimension::Dimension,
    parse,
    restrict::{list, operand, restrict, selector},
};

/// `factor` times the sum of all results of `leaves`.
#[derive(Clone)]
pub(crate) struct Term {
    pub(crate) factor: f64,
    pub(crate) leaves: Expr,
}

/// The quantile of the sum of histograms.
#[derive(Clone, Copy)]
pub(crate) struct Quantile {
    pub(crate) rank: f64,
    pub(crate) is_classic: bool,
}

/// `offset + scale * numerator / denominator`, over all results of an expression together.
#[derive(Clone)]
pub(crate) struct Measure {
    pub(crate) offset: f64,
    pub(crate) scale: f64,
    pub(crate) numerator: Vec<Term>,
    /// Empty unless the measure is a ratio.
    pub(crate) denominator: Vec<Term>,
    /// If set, the numerator has one term of histograms, and counts as their quantile.
    pub(crate) quantile: Option<Quantile>,
    /// The labels that tell the results of the expression apart.
    pub(crate) results: Grouping,
}

impl Measure {
    pub(crate) fn sum(leaves: Expr) -> Self {
        Self {
            offset: 0.0,
            scale: 1.0,
            numerator: vec![Term {
                factor: 1.0,
                leaves,
            }],
            denominator: Vec::new(),
            quantile: None,
            results: Grouping::Without(Vec::new()),
        }
    }

    pub(crate) fn ratio(numerator: &str, denominator: &str) -> Result<Self> {
        Ok(Self {
            denominator: Self::sum(parse(denominator)?).numerator,
            ..Self::sum(parse(numerator)?)
        })
    }

    /// Returns `offset + scale * self`.
    pub(crate) fn scaled(self, offset: f64, scale: f64) -> Self {
        Self {
            offset: offset + scale * self.offset,
            scale: scale * self.scale,
            ..self
        }
    }

    /// Returns the terms if the measure is nothing but their sum.
    pub(crate) fn as_terms(&self) -> Option<Vec<Term>> {
        let scaled = |term: &Term| Term {
            factor: term.factor * self.scale,
            leaves: term.leaves.clone(),
        };
        (self.offset == 0.0 && self.denominator.is_empty() && self.quantile.is_none())
            .then(|| self.numerator.iter().map(scaled).collect())
    }

    pub(crate) fn terms(&self) -> impl Iterator<Item = &Term> {
        self.numerator.iter().chain(&self.denominator)
    }

    fn leaves_mut(&mut self) -> impl Iterator<Item = &mut Expr> {
        self.numerator
            .iter_mut()
            .chain(&mut self.denominator)
            .map(|term| &mut term.leaves)
    }

    /// Keeps the leaves that have `value` in `dimension`.
    pub(crate) fn narrow(&mut self, dimension: &Dimension, value: &str) -> Result<()> {
        let matcher = Matcher::equal(&dimension.name, value);
        for leaves in self.leaves_mut() {
            if let Some(info) = &dimension.info {
                let selector = selector(&info.metric, vec![matcher.clone()]);
                *leaves = parse(&format!(
                    "{} and on ({}) {selector}",
                    operand(leaves),
                    list(info.on)
                ))?;
            } else {
                restrict(leaves, &matcher);
            }
        }
        Ok(())
    }

    /// Returns the query with one result for each value of `dimension`.
    pub(crate) fn split_query(&self, dimension: &Dimension) -> Result<String> {
        let mut joined = self.clone();
        if let Some(info) = &dimension.info {
            let on = list(info.on);
            let name = list([&dimension.name]);
            let metric = selector(&info.metric, Vec::new());
            for leaves in joined.leaves_mut() {
                // After a restart, a target has two series of the info metric for a moment.
                *leaves = parse(&format!(
                    "{} * on ({on}) group_left ({name}) topk by ({on}) (1, {metric})",
                    operand(leaves)
                ))?;
            }
        }
        Ok(joined.query_by(vec![&dimension.name]))
    }

    fn is_average(&self) -> bool {
        matches!((&self.numerator[..], &self.denominator[..]), ([Term { factor: 1.0, leaves }], [count @ Term { factor: 1.0, .. }]) if count.leaves.to_string() == ones(leaves))
    }

    pub(crate) fn query(&self) -> String {
        self.query_by(Vec::new())
    }

    /// Returns the query for the share that the denominator of `part` has of this one.
    pub(crate) fn share_query(&self, part: &Self) -> String {
        format!(
            "{} / {}",
            sum(&part.denominator, &[]),
            sum(&self.denominator, &[])
        )
    }

    pub(crate) fn query_by(&self, mut by: Vec<&str>) -> String {
        by.extend(
            self.quantile
                .is_some_and(|quantile| quantile.is_classic)
                .then_some(BUCKET_LABEL),
        );
        let mut text = sum(&self.numerator, &by);
        if let Some(Quantile { rank, .. }) = self.quantile {
            text = format!("histogram_quantile({rank}, {text})");
        }
        if self.is_average() {
            text = text.replacen("sum", "avg", 1);
        } else if !self.denominator.is_empty() {
            text = format!("{text} / {}", sum(&self.denominator, &by));
        }
        if self.offset == 0.0 {
            times(self.scale, text)
        } else {
            format!("{}{}", self.offset, plus(self.scale, text))
        }
    }
}

/// Returns the query that has the value 1 for each result of `expr`.
pub(crate) fn ones(expr: &Expr) -> String {
    format!("count without () ({expr})")
}

fn times(factor: f64, text: String) -> String {
    if factor == 1.0 {
        text
    } else {
        format!("{factor} * {text}")
    }
}

fn plus(factor: f64, text: String) -> String {
    format!(
        " {} {}",
        if factor < 0.0 { '-' } else { '+' },
        times(factor.abs(), text)
    )
}

fn sum(terms: &[Term], by: &[&str]) -> String {
    let by = if by.is_empty() {
        String::new()
    } else {
        format!(" by ({}) ", list(by))
    };
    let text = String::from_iter(terms.iter().enumerate().map(|(index, term)| {
        let text = format!("sum{by}({})", term.leaves.unparenthesized());
        if index == 0 {
            times(term.factor, text)
        } else {
            plus(term.factor, text)
        }
    }));
    if matches!(terms, [Term { factor: 1.0, .. }]) {
        text
    } else {
        format!("({text})")
    }
}
