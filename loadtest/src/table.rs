//! Formats results as a Markdown table.
use std::fmt;

/// A table with a header. The first column is aligned left, all others right.
#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    /// Creates a table without rows.
    pub(super) fn new<const N: usize>(head: [&str; N]) -> Self {
        Self {
            rows: vec![head.map(str::to_owned).to_vec()],
        }
    }

    /// Adds a row. The first one is the header.
    pub(super) fn push(&mut self, row: impl IntoIterator<Item = String>) {
        self.rows.push(Vec::from_iter(row));
    }

    /// Adds a row of cells with the names of their columns. Those of the first row become the header.
    pub(super) fn push_named<'a>(&mut self, cells: impl IntoIterator<Item = (&'a str, String)>) {
        let (head, row): (Vec<_>, _) = cells
            .into_iter()
            .map(|(name, cell)| (name.to_owned(), cell))
            .unzip();
        self.rows.extend(self.rows.is_empty().then_some(head));
        self.rows.push(row);
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = |i: usize| self.rows.iter().map(|row| row[i].chars().count()).max();
        let widths: Vec<usize> = (0..self.rows[0].len()).filter_map(width).collect();
        for (n, row) in self.rows.iter().enumerate() {
            for (i, (cell, width)) in row.iter().zip(&widths).enumerate() {
                match i {
                    0 => write!(f, "| {cell:<width$} |")?,
                    _ => write!(f, " {cell:>width$} |")?,
                }
            }
            writeln!(f)?;
            if n == 0 {
                for (i, width) in widths.iter().enumerate() {
                    let line = "-".repeat(*width);
                    match i {
                        0 => write!(f, "| {line} |")?,
                        _ => write!(f, " {}: |", &line[1..])?,
                    }
                }
                writeln!(f)?;
            }
        }
        Ok(())
    }
}

/// Formats `value` with about three significant digits.
pub(super) fn format_number(value: f64) -> String {
    match value.abs() {
        v if v >= 100.0 => format!("{value:.0}"),
        v if v >= 10.0 => format!("{value:.1}"),
        v if v >= 1.0 => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}

/// Numbers with the names of their columns.
pub(super) type Costs = Vec<(&'static str, f64)>;

/// Formats each of `costs` with its ratio to the same column of `reference`.
pub(super) fn with_ratios(costs: &Costs, reference: &Costs) -> Vec<(&'static str, String)> {
    let pairs = costs.iter().zip(reference);
    Vec::from_iter(
        pairs.map(|((name, cost), (_, reference))| (*name, with_ratio(*cost, *reference))),
    )
}

/// Formats `value` with its ratio to `reference` in parentheses.
pub(super) fn with_ratio(value: f64, reference: f64) -> String {
    match value / reference {
        ratio if ratio.is_finite() && value != reference => {
            format!("{} ({ratio:.1}x)", format_number(value))
        }
        _ => format_number(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn a_table_is_markdown() {
        let mut table = Table::new(["system", "CPU"]);
        table.push(["a".to_owned(), with_ratio(2.0, 2.0)]);
        table.push(["b".to_owned(), with_ratio(6.04, 2.0)]);
        expect![[r#"
            | system |         CPU |
            | ------ | ----------: |
            | a      |        2.00 |
            | b      | 6.04 (3.0x) |
        "#]]
        .assert_eq(&table.to_string());
        assert_eq!(
            format_number(0.1234) + &format_number(1234.4) + &format_number(12.34),
            "0.123123412.3"
        );
    }
}
