//! Which sender of which HA pair each series of a request comes from. A relay may join several in one request.
use foldhash::HashMap;
use model::{Labels, Timestamp};
use remote::{LabelPair, TimeSeries};

use super::ValidatedRequest;
use crate::HaSettings;

/// Separates the values in the key of a sender. It is no part of any UTF-8 text.
const SEPARATOR: u8 = 0xff;

/// A replica of an HA pair, with what one request has of it.
#[derive(Debug)]
pub(crate) struct HaSender {
    /// The value of the label that names the pair, or all these labels if there are several. With a team, it follows that name and a slash.
    pub(crate) pair: String,
    pub(crate) replica: String,
    /// The time of its newest sample.
    pub(crate) newest: Option<Timestamp>,
    pub(crate) n_floats: u64,
    pub(crate) n_histograms: u64,
    pub(crate) n_exemplars: u64,
}

/// The senders of a request.
#[derive(Debug, Default)]
pub(crate) struct Origins {
    pub(crate) senders: Vec<HaSender>,
    /// Whether any series belongs to no pair.
    pub(crate) has_unpaired: bool,
    /// The positions in `senders`, by the values of their labels.
    by_key: HashMap<Vec<u8>, usize>,
    key: Vec<u8>,
    /// The sender of each series that is sent by its ID, of each series with labels, and of each delta.
    of_known: Vec<Option<usize>>,
    of_series: Vec<Option<usize>>,
    of_deltas: Vec<Option<usize>>,
}

impl Origins {
    /// Counts `series` for its sender, and returns that. A series of a pair has the label of the replica, and at least one that names the pair.
    pub(super) fn count(
        &mut self,
        ha: &HaSettings,
        team: Option<&str>,
        labels: &[LabelPair<'_>],
        series: &TimeSeries,
    ) -> Option<usize> {
        let value = |name: &String| {
            let found = labels.iter().find(|(other, _)| *other == name.as_bytes());
            found.map_or(&[][..], |(_, value)| *value)
        };
        self.key.clear();
        for name in &ha.cluster_labels {
            self.key.extend_from_slice(value(name));
            self.key.push(SEPARATOR);
        }
        let replica = value(&ha.replica_label);
        if replica.is_empty() || self.key.len() == ha.cluster_labels.len() {
            self.has_unpaired = true;
            return None;
        }
        self.key.extend_from_slice(replica);
        let index = self.by_key.get(&self.key).copied().unwrap_or_else(|| {
            let text = |name: &String| String::from_utf8_lossy(value(name)).into_owned();
            let pair = match &ha.cluster_labels[..] {
                [name] => text(name),
                names => {
                    Labels::from_pairs(names.iter().map(|name| (name, text(name)))).to_string()
                }
            };
            self.senders.push(HaSender {
                pair: team.map_or(pair.clone(), |team| format!("{team}/{pair}")),
                replica: text(&ha.replica_label),
                newest: None,
                n_floats: 0,
                n_histograms: 0,
                n_exemplars: 0,
            });
            self.by_key.insert(self.key.clone(), self.senders.len() - 1);
            self.senders.len() - 1
        });
        let sender = &mut self.senders[index];
        let floats = series.samples.iter().map(|sample| sample.at);
        let newest = floats
            .chain(series.histograms.iter().map(|one| one.0))
            .max();
        sender.newest = sender.newest.max(newest);
        sender.n_floats += series.samples.len() as u64;
        sender.n_histograms += series.histograms.len() as u64;
        sender.n_exemplars += series.exemplars.len() as u64;
        Some(index)
    }
}

impl ValidatedRequest {
    /// Records that the series which were added since the last call come from `sender`.
    pub(super) fn attribute(&mut self, sender: Option<usize>) {
        let origins = &mut self.origins;
        origins.of_known.resize(self.push.known.n_series(), sender);
        origins.of_series.resize(self.push.series.len(), sender);
        origins.of_deltas.resize(self.deltas.len(), sender);
    }

    /// Removes the series of the senders that are not elected. `is_elected` has an entry for each sender.
    pub(crate) fn drop_standbys(&mut self, is_elected: &[bool]) {
        let is_kept = |sender: &Option<usize>| sender.is_none_or(|index| is_elected[index]);
        let (origins, push) = (&self.origins, &mut self.push);
        push.known.retain(|index| is_kept(&origins.of_known[index]));
        let mut senders = origins.of_series.iter();
        push.series.retain(|_| senders.next().is_some_and(is_kept));
        let mut senders = origins.of_deltas.iter();
        self.deltas.retain(|_| senders.next().is_some_and(is_kept));
        let others = push.series.iter();
        let n_others: usize = others
            .map(|one| one.samples.len() + one.histograms.len())
            .sum();
        self.n_samples = (push.known.n_samples() + n_others) as u64;
    }
}
