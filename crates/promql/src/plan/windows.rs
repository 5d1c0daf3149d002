//! The windows in which selectors read their samples, for which the storage may return thinned series.
use model::{Millis, Statistic, Timestamp, Windows};

use super::{context::Context, tree::ReferenceTime};
use crate::functions::Function;

/// Returns what `function` needs of the windows of a range selector, or `None` if it needs every sample.
pub(super) const fn statistic_of(function: Function) -> Option<Statistic> {
    Some(match function {
        Function::Rate | Function::Increase | Function::Resets => Statistic::Resets,
        Function::Delta
        | Function::CountOverTime
        | Function::FirstOverTime
        | Function::LastOverTime
        | Function::PresentOverTime
        | Function::AbsentOverTime => Statistic::Count,
        Function::Irate | Function::Idelta => Statistic::LastTwo,
        Function::Changes => Statistic::Changes,
        Function::MinOverTime => Statistic::Min,
        Function::MaxOverTime => Statistic::Max,
        Function::SumOverTime | Function::AvgOverTime => Statistic::Sum,
        _ => return None,
    })
}

impl Context {
    /// Returns the windows of a selector in this context, or `None` if their edges overflow.
    pub(super) fn windows(
        self,
        reference: ReferenceTime,
        width: Millis,
        statistic: Statistic,
    ) -> Option<Windows> {
        let grid = self.grid?;
        let n_steps = reference.at.map_or(grid.len, |_| 1);
        let end_of = |time: i64| reference.at.unwrap_or(time).checked_sub(reference.offset);
        let first_end = end_of(grid.start)?;
        first_end.checked_sub(width.as_millis())?;
        end_of(grid.time(n_steps.checked_sub(1)?))?;
        Some(Windows {
            first_end: Timestamp::from_millis(first_end),
            // A single window has no step, and equals that of another grid.
            step: Millis::new(if n_steps == 1 { 1 } else { grid.step }),
            n_steps: n_steps.try_into().ok()?,
            width,
            statistic,
        })
    }
}

/// Returns the windows that serve two selectors of one selection, if there are any.
pub(super) fn common(a: Windows, b: Windows) -> Option<Windows> {
    let statistic = match (a.statistic, b.statistic) {
        (Statistic::Last, other) | (other, Statistic::Last) => other,
        (Statistic::Count, other) | (other, Statistic::Count) => other,
        (a, b) => (a == b).then_some(a)?,
    };
    let [a, b] = [a, b].map(|windows| Windows {
        statistic,
        ..windows
    });
    (a == b).then_some(a)
}
