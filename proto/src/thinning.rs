//! Converts the windows of a query and the omitted samples of thinned series to and from messages.
use model::{KahanSum, Millis, Omitted, SparseColumn, Statistic, Timestamp, Windows};

use crate::v1::{self, windows as wire};

impl From<Windows> for v1::Windows {
    fn from(windows: Windows) -> Self {
        let statistic = match windows.statistic {
            Statistic::Last => wire::Statistic::Last,
            Statistic::Count => wire::Statistic::Count,
            Statistic::LastTwo => wire::Statistic::LastTwo,
            Statistic::Resets => wire::Statistic::Resets,
            Statistic::Changes => wire::Statistic::Changes,
            Statistic::Min => wire::Statistic::Min,
            Statistic::Max => wire::Statistic::Max,
            Statistic::Sum => wire::Statistic::Sum,
        };
        Self {
            first_end_millis: windows.first_end.as_millis(),
            step_millis: windows.step.as_millis(),
            n_steps: windows.n_steps,
            width_millis: windows.width.as_millis(),
            statistic: statistic.into(),
        }
    }
}

/// Returns the windows of a message, or `None` if this release cannot thin series for them.
pub fn windows(message: v1::Windows) -> Option<Windows> {
    let statistic = match message.statistic() {
        wire::Statistic::Unspecified => return None,
        wire::Statistic::Last => Statistic::Last,
        wire::Statistic::Count => Statistic::Count,
        wire::Statistic::LastTwo => Statistic::LastTwo,
        wire::Statistic::Resets => Statistic::Resets,
        wire::Statistic::Changes => Statistic::Changes,
        wire::Statistic::Min => Statistic::Min,
        wire::Statistic::Max => Statistic::Max,
        wire::Statistic::Sum => Statistic::Sum,
    };
    (message.step_millis > 0 && message.width_millis >= 0).then(|| Windows {
        first_end: Timestamp::from_millis(message.first_end_millis),
        step: Millis::new(message.step_millis),
        n_steps: message.n_steps,
        width: Millis::new(message.width_millis),
        statistic,
    })
}

/// Returns the message for the omitted samples of a series, or `None` if there are none.
pub(crate) fn omitted_message(omitted: &SparseColumn<Omitted>) -> Option<v1::OmittedSamples> {
    let numbers = |part: fn(KahanSum) -> f64| {
        let all = || omitted.iter().map(|(_, omitted)| part(omitted.statistic));
        if all().all(|number| number.to_bits() == 0) {
            Vec::new()
        } else {
            all().collect()
        }
    };
    let mut previous = 0;
    let distance = |(index, _)| index - std::mem::replace(&mut previous, index);
    (!omitted.is_empty()).then(|| v1::OmittedSamples {
        distances: omitted.iter().map(distance).collect(),
        counts: omitted.iter().map(|(_, omitted)| omitted.n).collect(),
        statistics: numbers(|statistic| statistic.sum),
        compensations: numbers(|statistic| statistic.compensation),
    })
}

/// Returns the omitted samples of a series with `n_values`, or `None` if the message does not fit them.
pub(crate) fn omitted(
    message: &v1::OmittedSamples,
    n_values: usize,
) -> Option<SparseColumn<Omitted>> {
    let number = |list: &[f64], i: usize| list.get(i).copied().or(list.is_empty().then_some(0.0));
    let (mut all, mut index) = (SparseColumn::new(), 0_u32);
    for (i, distance) in message.distances.iter().enumerate() {
        index = index.checked_add(*distance)?;
        if index as usize >= n_values || all.last_index() == Some(index) {
            return None;
        }
        let statistic = KahanSum {
            sum: number(&message.statistics, i)?,
            compensation: number(&message.compensations, i)?,
        };
        let n = *message.counts.get(i)?;
        all.push(index, Omitted { n, statistic });
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_survive_the_conversion_unless_their_statistic_is_unknown() {
        use Statistic::{Changes, Count, LastTwo, Max, Min, Resets, Sum};
        for statistic in [Count, LastTwo, Resets, Changes, Min, Max, Sum] {
            let sent = Windows {
                first_end: Timestamp::from_millis(-5),
                step: Millis::new(7),
                n_steps: 3,
                width: Millis::new(11),
                statistic,
            };
            let mut message = v1::Windows::from(sent);
            assert_eq!(windows(message), Some(sent));
            message.statistic = 100;
            assert_eq!(windows(message), None);
        }
    }

    #[test]
    fn omitted_samples_that_do_not_fit_their_series_are_rejected() {
        let message = |distances: &[u32], counts: &[u32], statistics: &[f64]| v1::OmittedSamples {
            distances: distances.to_vec(),
            counts: counts.to_vec(),
            statistics: statistics.to_vec(),
            compensations: Vec::new(),
        };
        assert!(omitted(&message(&[0, 2], &[1, 1], &[]), 3).is_some());
        for invalid in [
            message(&[0, 3], &[1, 1], &[]),
            message(&[1, 0], &[1, 1], &[]),
            message(&[0, 2], &[1], &[]),
            message(&[0, 2], &[1, 1], &[1.0]),
        ] {
            assert_eq!(omitted(&invalid, 3), None);
        }
    }
}
