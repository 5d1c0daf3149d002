//! Converts group slices to and from messages in which series share their labels.
use foldhash::HashMap;
use model::{GroupSlice, PairList};

use crate::{LabelFormat, WireError, slice::without_labels, v1};

impl v1::PackedSlice {
    /// Returns the message of `slice` with labels in `format`. Only [`LabelFormat::Encoded`] can be continued.
    pub fn new(slice: &GroupSlice, is_continued: bool, format: LabelFormat) -> Self {
        let mut flat = v1::FlatSeries::default();
        match format {
            LabelFormat::Pairs => slice.into(),
            LabelFormat::Encoded => Self {
                slice: Some(v1::GroupSlice {
                    is_continued,
                    ..without_labels(slice, |series| !flat.push(series))
                }),
                flat: Some(flat),
                encoded: Some(slice.series.iter().map(|series| &series.labels).collect()),
                ..Self::default()
            },
        }
    }
}

impl From<&GroupSlice> for v1::PackedSlice {
    fn from(slice: &GroupSlice) -> Self {
        let (mut labels, mut label_sets) = (Vec::new(), Vec::new());
        let mut indexes = HashMap::default();
        for series in &slice.series {
            label_sets.push(series.labels.len() as u32);
            label_sets.extend(series.labels.iter().map(|(name, value)| {
                *indexes.entry((name, value)).or_insert_with(|| {
                    labels.push(v1::Label {
                        name: name.to_owned(),
                        value: value.to_owned(),
                    });
                    labels.len() as u32 - 1
                })
            }));
        }
        Self {
            slice: Some(without_labels(slice, |_| true)),
            labels,
            label_sets,
            encoded: None,
            flat: None,
        }
    }
}

impl TryFrom<&v1::PackedSlice> for GroupSlice {
    type Error = WireError;

    fn try_from(message: &v1::PackedSlice) -> Result<Self, WireError> {
        let mut slice = Self::try_from(
            message
                .slice
                .as_ref()
                .ok_or(WireError::Missing("a slice"))?,
        )?;
        if let Some(flat) = &message.flat {
            flat.add_to(&mut slice)
                .ok_or(WireError::Missing("a valid series"))?;
        }
        if let Some(encoded) = &message.encoded {
            encoded.decode_into(slice.series.iter_mut().map(|series| &mut series.labels))?;
            return Ok(slice);
        }
        let (mut pairs, mut buffer) = (PairList::default(), String::new());
        for label in &message.labels {
            pairs.push(&label.name, &label.value);
        }
        let mut numbers = &message.label_sets[..];
        let mut next = || {
            let n_labels = *numbers.split_off_first()? as usize;
            let set = numbers.split_off(..n_labels)?;
            let name = |number: &u32| {
                let label = message.labels.get(*number as usize)?;
                (!label.value.is_empty()).then_some(&label.name)
            };
            let names = [None].into_iter().chain(set.iter().map(name));
            names
                .is_sorted_by(|a, b| a < b)
                .then(|| pairs.labels(set, &mut buffer))
        };
        for series in &mut slice.series {
            series.labels = next().ok_or_else(|| WireError::Column {
                group: slice.group.0,
                what: "labels".to_owned(),
            })?;
        }
        Ok(slice)
    }
}

#[cfg(test)]
mod tests {
    use model::{GroupKey, SeriesSlice};

    use super::*;

    #[test]
    fn labels_are_sent_once_and_checked() {
        let series = |value| SeriesSlice {
            labels: model::Labels::from_pairs([("a", value), ("job", "j")]),
            ..SeriesSlice::default()
        };
        let slice = GroupSlice {
            group: GroupKey(1),
            rows: Vec::new(),
            series: vec![series("1"), series("2")],
        };
        let mut sent = v1::PackedSlice::from(&slice);
        assert_eq!(sent.label_sets, [2, 0, 1, 2, 2, 1]);
        assert_eq!(GroupSlice::try_from(&sent).unwrap(), slice);
        for invalid in [&[2, 0, 1][..], &[2, 1, 0, 0], &[2, 0, 2, 0], &[1, 3, 0]] {
            sent.label_sets = invalid.to_vec();
            assert!(GroupSlice::try_from(&sent).is_err(), "{invalid:?}");
        }
    }
}
