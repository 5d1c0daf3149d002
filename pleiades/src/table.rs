//! Text tables whose columns are as wide as their content.
use std::array::from_fn;

/// The alignment of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Align {
    Left,
    Right,
}

/// Returns a table with the names of `columns` in its first line. Columns are two spaces apart.
pub(crate) fn table<const N: usize>(columns: [(&str, Align); N], rows: &[[String; N]]) -> String {
    let rows = [&[columns.map(|(name, _)| name.to_owned())], rows].concat();
    let lines = padded(&rows, columns.map(|(_, align)| align), |_, widest| widest);
    let lines = lines.map(|cells| cells.join("  ").trim_end().to_owned());
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns a table like those of promtool, without blanks between columns. `width` gets the index of a column and the length of its longest cell.
pub(crate) fn like_promtool<const N: usize>(
    rows: &[[String; N]],
    width: fn(usize, usize) -> usize,
) -> String {
    let lines = padded(rows, [Align::Left; N], width);
    lines.map(|cells| cells.concat() + "\n").collect()
}

fn padded<const N: usize>(
    rows: &[[String; N]],
    aligns: [Align; N],
    width: fn(usize, usize) -> usize,
) -> impl Iterator<Item = [String; N]> {
    let widest = |i: usize| rows.iter().map(|row| row[i].chars().count()).max();
    let widths: [usize; N] = from_fn(|i| width(i, widest(i).unwrap_or(0)));
    rows.iter().map(move |row| {
        from_fn(|i| match aligns[i] {
            Align::Left => format!("{:<1$}", row[i], widths[i]),
            Align::Right => format!("{:>1$}", row[i], widths[i]),
        })
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn long_cells_widen_their_column() {
        let columns = [
            ("ID", Align::Left),
            ("N", Align::Right),
            ("ADDRESS", Align::Left),
        ];
        let row = |cells: [&str; 3]| cells.map(str::to_owned);
        let rows = [row(["a", "1234", "b"]), row(["a-very-long-name", "5", ""])];
        expect![[r#"
            ID                   N  ADDRESS
            a                 1234  b
            a-very-long-name     5"#]]
        .assert_eq(&table(columns, &rows));
    }
}
