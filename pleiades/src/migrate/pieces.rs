//! Reads all selected series of a running server, in pieces of a few megabytes.
//!
//! A piece has the series of some instances, since both servers store those together. An instance that is too large for one is divided by
//! metric, and a metric by time.
use std::{
    collections::{HashSet, VecDeque},
    sync::Arc,
};

use anyhow::bail;
use model::{INSTANCE_LABEL, Labels, METRIC_NAME, MatchOp, Matcher, Millis, TimeRange};
use remote::query::ChunkedSeries;
use tokio::task::JoinSet;

use super::{
    job::wait,
    server::{Answer, Server},
};
use crate::{api::selector_of, progress::Progress};

/// The labels by whose values the series are divided, one after the other.
const DIVIDERS: [&str; 2] = [INSTANCE_LABEL, METRIC_NAME];
/// The size that a response should have. The server builds it in memory.
const TARGET_BYTES: usize = 4 << 20;
/// The most values in the matcher of one request.
const MAX_VALUES: usize = 500;
/// How many pieces are read at once, so that the server works while the sink does.
const N_READS: usize = 4;
/// A shorter time is not divided.
const MIN_SPAN: Millis = Millis::from_seconds(60);
/// By how much [`Pieces::read`] advances the progress.
pub(super) const WORK: u64 = 10_000;

/// Receives the series of a piece under their stored labels, and its times. The pieces of one series come oldest first.
pub(super) type Sink<'s> = dyn FnMut(Vec<ChunkedSeries>, TimeRange) -> anyhow::Result<()> + 's;

/// The reader of a server. It learns from each response how much to ask for.
pub(super) struct Pieces<'a> {
    server: &'a Arc<Server>,
    /// A series is selected if it matches any. There is one at least.
    selectors: Vec<Vec<Matcher>>,
    progress: &'a Progress,
    /// For each divider, the number of values to ask for at once.
    n_values: [usize; DIVIDERS.len()],
    /// The dividers with the values that were too large for a piece.
    large: HashSet<(usize, String)>,
}

/// Series that lose the same labels when they arrive.
#[derive(Clone)]
struct SeriesClass {
    matchers: Vec<Matcher>,
    /// The labels that the server adds to them.
    added: Labels,
    /// The position of its selector. Series of the earlier ones were read already.
    selector: usize,
}

impl SeriesClass {
    fn with(&self, matcher: Matcher) -> Self {
        let mut part = self.clone();
        part.matchers.push(matcher);
        part
    }
}

impl<'a> Pieces<'a> {
    pub(super) fn new(
        server: &'a Arc<Server>,
        selectors: &[Vec<Matcher>],
        progress: &'a Progress,
    ) -> Self {
        let mut selectors = selectors.to_vec();
        selectors.resize(selectors.len().max(1), Vec::new());
        Self {
            server,
            selectors,
            progress,
            n_values: [1; DIVIDERS.len()],
            large: HashSet::new(),
        }
    }

    pub(super) fn selectors(&self) -> &[Vec<Matcher>] {
        &self.selectors
    }

    /// Passes all selected samples in `range` to `sink`. Chunks may have samples outside of it. Blocks.
    pub(super) fn read(&mut self, range: TimeRange, sink: &mut Sink<'_>) -> anyhow::Result<()> {
        let parts = self.parts(range)?;
        for part in &parts {
            self.read_by(0, part, range, WORK / parts.len() as u64, sink)?;
        }
        Ok(())
    }

    /// Divides the selected series so that an external label can be told from an equal one that a series has itself.
    fn parts(&self, range: TimeRange) -> anyhow::Result<Vec<SeriesClass>> {
        let external = wait(self.server.external_labels())?;
        let mut parts = Vec::new();
        for (selector, matchers) in self.selectors.iter().enumerate() {
            // Servers take an equality with an external label for the series that lack the label.
            let literal = |matcher: &Matcher| match external.get(matcher.name()) {
                Some(value) if *matcher == Matcher::equal(matcher.name(), value) => {
                    Matcher::any_of(matcher.name(), [value])
                }
                _ => Ok(matcher.clone()),
            };
            parts.push(SeriesClass {
                matchers: matchers.iter().map(literal).collect::<Result<_, _>>()?,
                added: external.clone(),
                selector,
            });
        }
        for (name, value) in external.iter() {
            if !wait(self.server.values(name, &[], range))?.contains(value) {
                continue;
            }
            let (equal, other) = (
                Matcher::any_of(name, [value])?,
                Matcher::new(MatchOp::NotEqual, name, value)?,
            );
            let divide = |part: &SeriesClass| {
                let own = SeriesClass {
                    added: part.added.without(name),
                    ..part.with(equal.clone())
                };
                [own, part.with(other.clone())]
            };
            parts = parts.iter().flat_map(divide).collect();
        }
        Ok(parts)
    }

    /// Reads `part`, divided by the divider at `depth`, and advances the progress by `work`.
    fn read_by(
        &mut self,
        depth: usize,
        part: &SeriesClass,
        range: TimeRange,
        work: u64,
        sink: &mut Sink<'_>,
    ) -> anyhow::Result<()> {
        let Some(name) = DIVIDERS.get(depth) else {
            return self.read_by_time(part, range, sink);
        };
        let listed = wait(self.server.values(name, &part.matchers, range))?;
        // Every series has a name, but not an instance.
        let absent = (*name != METRIC_NAME).then(String::new);
        let mut left = VecDeque::from_iter(listed.into_iter().chain(absent));
        let (n_all, mut n_done, mut reads) = (left.len() as u64, 0, JoinSet::new());
        loop {
            let n_read = if reads.len() < N_READS && !left.is_empty() {
                let values = self.next_values(depth, &mut left);
                let piece = part.with(match &*values[0] {
                    "" => Matcher::equal(name, ""),
                    _ => Matcher::any_of(name, values.iter().map(String::as_str))?,
                });
                if !self.is_large(depth, &values[0]) {
                    let server = Arc::clone(self.server);
                    reads.spawn(async move { (server.read(&piece.matchers, range).await, values) });
                    continue;
                }
                self.read_by(depth + 1, &piece, range, 0, sink)?;
                1
            } else {
                let Some(read) = wait(reads.join_next()) else {
                    return Ok(());
                };
                let (answer, values) = read?;
                let answer = answer?;
                self.learn(depth, &values, &answer);
                let Answer::Series(all, _) = answer else {
                    values
                        .into_iter()
                        .rev()
                        .for_each(|one| left.push_front(one));
                    continue;
                };
                self.deliver(all, part, range, sink)?;
                values.len() as u64
            };
            (self.progress).advance(work * (n_done + n_read) / n_all - work * n_done / n_all);
            n_done += n_read;
        }
    }

    fn is_large(&self, depth: usize, value: &str) -> bool {
        self.large.contains(&(depth, value.to_owned()))
    }

    /// Takes the values of the next piece from `left`, which is not empty. A value with too much data, and the empty value, each get a piece to themselves.
    fn next_values(&self, depth: usize, left: &mut VecDeque<String>) -> Vec<String> {
        let joined = (left.iter().take(self.n_values[depth]))
            .take_while(|value| !value.is_empty() && !self.is_large(depth, value));
        let n_values = joined.count().max(1);
        left.drain(..n_values).collect()
    }

    /// Adapts the next requests to the `answer` for `values`.
    fn learn(&mut self, depth: usize, values: &[String], answer: &Answer) {
        let n_bytes = match answer {
            Answer::Series(_, n_bytes) => *n_bytes,
            Answer::TooLarge(_) => 8 * TARGET_BYTES,
        };
        if let [value] = values
            && n_bytes >= 8 * TARGET_BYTES
        {
            self.large.insert((depth, value.clone()));
        } else if n_bytes > TARGET_BYTES || values.len() == self.n_values[depth] {
            let fitting = values.len() * TARGET_BYTES / n_bytes.max(1);
            self.n_values[depth] = fitting.clamp(1, MAX_VALUES.min(2 * values.len()));
        }
    }

    fn read_by_time(
        &self,
        part: &SeriesClass,
        range: TimeRange,
        sink: &mut Sink<'_>,
    ) -> anyhow::Result<()> {
        let span = range.end() - range.start();
        match wait(self.server.read(&part.matchers, range))? {
            Answer::Series(all, _) => self.deliver(all, part, range, sink),
            Answer::TooLarge(why) if span < MIN_SPAN => {
                bail!("cannot read {}: {why}", selector_of(&part.matchers))
            }
            Answer::TooLarge(_) => {
                let middle = range.start() + Millis::new(span.as_millis() / 2);
                let later = TimeRange::between(middle + Millis::new(1), range.end());
                self.read_by_time(part, TimeRange::between(range.start(), middle), sink)?;
                self.read_by_time(part, later, sink)
            }
        }
    }

    fn deliver(
        &self,
        mut all: Vec<ChunkedSeries>,
        part: &SeriesClass,
        range: TimeRange,
        sink: &mut Sink<'_>,
    ) -> anyhow::Result<()> {
        for ChunkedSeries { labels, .. } in all.iter_mut().filter(|_| !part.added.is_empty()) {
            *labels = labels.filtered(|name| part.added.get(name) != labels.get(name));
        }
        let earlier = &self.selectors[..part.selector];
        all.retain(|series| {
            !earlier
                .iter()
                .any(|one| Matcher::all_match(one, &series.labels))
        });
        sink(all, range)
    }
}

#[cfg(test)]
mod tests {
    use axum::{Router, body::Bytes, extract::Path, routing};
    use http::{StatusCode, header::CONTENT_TYPE};
    use model::{Sample, Series, Timestamp};
    use remote::query::{ReadRequest, STREAMED, frames};
    use serde_json::json;

    use super::*;
    use crate::{api::Api, client::ClientArgs};

    /// Serves `all`, and refuses a read of more than 100 samples.
    fn server(all: &Arc<Vec<Series>>) -> Router {
        let (listed, stored) = (Arc::clone(all), Arc::clone(all));
        let values = move |Path(name): Path<String>| async move {
            let values = Vec::from_iter(listed.iter().filter_map(|one| one.labels.get(&name)));
            json!({"status": "success", "data": values}).to_string()
        };
        let read = move |body: Bytes| async move {
            let message = remote::decompress(&body, usize::MAX, &mut |_| true).unwrap();
            let query = ReadRequest::decode(&message, &mut |_| true)
                .unwrap()
                .queries
                .remove(0);
            let (mut response, mut n_samples) = (Vec::new(), 0);
            for series in stored
                .iter()
                .filter(|one| Matcher::all_match(&query.matchers, &one.labels))
            {
                let mut series = series.clone();
                series.crop(query.range);
                n_samples += series.n_samples();
                response.extend(frames(&series.labels, &series, 0, usize::MAX));
            }
            if n_samples > 100 {
                return Err(StatusCode::UNPROCESSABLE_ENTITY);
            }
            Ok(([(CONTENT_TYPE, STREAMED)], response))
        };
        Router::new()
            .route("/api/v1/label/{name}/values", routing::get(values))
            .route("/api/v1/read", routing::post(read))
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn what_is_too_large_is_divided_and_each_sample_arrives_once_in_order() {
        let at = |minute: i64| Timestamp::from_millis(60_000 * minute);
        let series = |name: &str, instance: &str, n_samples: i64| {
            let samples = (0..n_samples).map(|minute| Sample {
                at: at(minute),
                value: 1.0,
            });
            let labels = Labels::from_pairs([(METRIC_NAME, name), (INSTANCE_LABEL, instance)]);
            Series::from_samples(labels, samples.collect())
        };
        let mut all = Vec::from_iter((0..20).map(|i| series("small", &format!("i{i}"), 30)));
        all.extend([
            series("a", "i7", 60),
            series("b", "i7", 500),
            series("b", "", 300),
        ]);
        all.sort_by(|a, b| a.labels.cmp(&b.labels));
        let all = Arc::new(all);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, server(&all)).into_future());

        let read = tokio::task::spawn_blocking(move || {
            let (api, progress) = (
                Api::new(&ClientArgs::default(), &url).unwrap(),
                Progress::default(),
            );
            let (server, mut found) = (
                Arc::new(Server::new(&api)),
                std::collections::BTreeMap::new(),
            );
            let mut sink = |piece: Vec<ChunkedSeries>, _| {
                for ChunkedSeries { labels, chunks } in piece {
                    let empty = Series::from_samples(labels.clone(), Vec::new());
                    let series = found.entry(labels).or_insert(empty);
                    for chunk in chunks {
                        blocks::decode_chunk(&chunk.bytes, series)?;
                    }
                }
                anyhow::Ok(())
            };
            let range = TimeRange::between(at(0), at(1000));
            Pieces::new(&server, &[], &progress)
                .read(range, &mut sink)
                .unwrap();
            Vec::from_iter(found.into_values())
        });
        assert_eq!(read.await.unwrap(), *all);
    }
}
