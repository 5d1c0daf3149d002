//! Puts the figures of the systems side by side.
use std::iter::once;

use crate::table::{Table, format_number};

/// The figures of one system, with their names.
pub(super) type Costs = Vec<(String, f64)>;

/// Returns the costs of each of `systems`, with their ratios to those of the first. A dash stands for a missing figure.
pub(super) fn table(systems: &[impl ToString], columns: &[Costs]) -> Table {
    let (mut table, mut names) = (Table::default(), Vec::new());
    table.push(once(String::new()).chain(systems.iter().map(ToString::to_string)));
    for (name, _) in columns.iter().flatten() {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    for name in names {
        let find = |column: usize| Some(columns[column].iter().find(|cost| cost.0 == *name)?.1);
        let cells = (0..columns.len()).map(|column| match (find(column), find(0)) {
            (None, _) => "-".to_owned(),
            (Some(cost), Some(reference)) if column > 0 && reference > 0.0 => {
                format!("{} ({:.2}x)", format_number(cost), cost / reference)
            }
            (Some(cost), _) => format_number(cost),
        });
        table.push(once(name.clone()).chain(cells));
    }
    table
}
