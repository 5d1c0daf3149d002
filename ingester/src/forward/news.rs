//! The series that other ingesters have yet to hear of.
use std::collections::BTreeMap;

use model::GroupKey;
use proto::v1;

/// The hashes of new series, by group.
#[derive(Default)]
pub(super) struct News {
    waiting: BTreeMap<GroupKey, Vec<u64>>,
    /// The series of the current announcement. The next one repeats them if the current one is aborted.
    under_way: BTreeMap<GroupKey, Vec<u64>>,
    /// The series of announcements that a silent ingester has missed.
    missed: BTreeMap<GroupKey, Vec<u64>>,
}

impl News {
    pub(super) fn add(&mut self, group: GroupKey, series: &[u64]) {
        if !series.is_empty() {
            self.waiting.entry(group).or_default().extend(series);
        }
    }

    /// Returns true if `group` may have relatives that only an announcement would find.
    pub(super) fn has(&self, group: GroupKey) -> bool {
        self.waiting.contains_key(&group) || self.under_way.contains_key(&group)
    }

    /// Begins an announcement. Returns the series of its calls, at most `max_series` in each.
    pub(super) fn begin(&mut self, max_series: usize) -> Vec<Vec<v1::TargetSeries>> {
        move_all(&mut self.waiting, &mut self.under_way);
        let (mut calls, mut room) = (Vec::<Vec<v1::TargetSeries>>::new(), 0);
        for (group, all) in &self.under_way {
            for series in all.chunks(max_series) {
                let message = v1::TargetSeries {
                    group: group.0,
                    series: series.to_vec(),
                    relative: 0,
                };
                match calls.last_mut().filter(|_| series.len() <= room) {
                    Some(call) => call.push(message),
                    None => {
                        calls.push(vec![message]);
                        room = max_series;
                    }
                }
                room -= series.len();
            }
        }
        calls
    }

    /// Ends the announcement. Its series are kept if an ingester `has_missed` it.
    pub(super) fn end(&mut self, has_missed: bool) {
        if has_missed {
            move_all(&mut self.under_way, &mut self.missed);
        }
        self.under_way.clear();
    }

    /// Makes the series news again that an ingester has missed.
    pub(super) fn repeat_missed(&mut self) {
        move_all(&mut self.missed, &mut self.waiting);
    }
}

fn move_all(from: &mut BTreeMap<GroupKey, Vec<u64>>, to: &mut BTreeMap<GroupKey, Vec<u64>>) {
    for (group, series) in std::mem::take(from) {
        to.entry(group).or_default().extend(series);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_are_news_until_an_announcement_that_has_them_ends() {
        let (mut news, [a, b]) = (News::default(), [GroupKey(1), GroupKey(2)]);
        let begin = |news: &mut News| {
            let series = |call: Vec<v1::TargetSeries>| call.into_iter().flat_map(|one| one.series);
            Vec::from_iter(news.begin(3).into_iter().map(series).map(Vec::from_iter))
        };
        news.add(a, &[1, 2, 3, 4]);
        assert_eq!(begin(&mut news), [vec![1, 2, 3], vec![4]]);
        news.add(b, &[5]);
        assert_eq!(begin(&mut news), [vec![1, 2, 3], vec![4, 5]]);
        news.add(b, &[6]);
        news.end(false);
        assert_eq!([news.has(a), news.has(b)], [false, true]);

        begin(&mut news);
        news.end(true);
        assert!(!news.has(b));
        news.repeat_missed();
        assert_eq!(begin(&mut news), [[6]]);
    }
}
