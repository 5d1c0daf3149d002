//! Lists the label names, label values or label sets of archived series, from the indexes of a few packs at a time.
use std::{collections::BTreeSet, sync::Arc};

use ::archive::{Catalog, Pack, Selection};
use cluster::{ArchiveReport, ArchiveShare, Listed};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::{Deletion, Labels, METRIC_NAME, Matcher, SeriesQuery, TimeRange};
use runtime::MemoryLimits;
use tonic::Status;
use tsdb::pack::PackRead;

use super::Archive;

/// The number of packs that are searched at once.
const CONCURRENCY: usize = 8;

/// One list.
struct Search<'s> {
    archive: &'s Archive,
    catalog: Arc<Catalog>,
    listed: Listed,
    range: TimeRange,
    share: &'s ArchiveShare,
    limits: &'s Arc<MemoryLimits>,
}

impl Archive {
    /// Returns what is `listed` of the series of `query` in `share`. A pack that has a series stands for its whole span.
    pub(super) async fn labels(
        &self,
        listed: Listed,
        query: SeriesQuery,
        share: &ArchiveShare,
        limits: &Arc<MemoryLimits>,
    ) -> Result<(BTreeSet<String>, ArchiveReport), Status> {
        let search = Search {
            archive: self,
            catalog: self.catalog_for_query().await?,
            listed,
            range: query.range,
            share,
            limits,
        };
        let mut packs = Self::packs_of(&search.catalog, share, query.range);
        packs.retain(|pack| pack.name.span.slots().overlaps(query.range));
        let all = vec![Vec::new()];
        let selectors = if query.selectors.is_empty() {
            &all
        } else {
            &query.selectors
        };
        let mut searches = Vec::new();
        for pack in packs {
            searches.extend(selectors.iter().map(|matchers| search.pack(pack, matchers)));
        }
        let (mut items, mut report, memory) = (
            BTreeSet::new(),
            ArchiveReport::default(),
            limits.new_request(),
        );
        let mut found = stream::iter(searches).buffer_unordered(CONCURRENCY);
        while let Some((more, of_pack)) = found.try_next().await? {
            report.add(of_pack);
            for item in more {
                let n_bytes = item.len() + 2 * size_of::<String>();
                if items.insert(item) && memory.reserve(n_bytes).is_err() {
                    return Err(Status::resource_exhausted(cluster::ARCHIVE_TOO_LARGE));
                }
            }
        }
        Self::finish_report(&mut report, &search.catalog, share, query.range);
        Ok((items, report))
    }
}

impl Search<'_> {
    async fn pack(
        &self,
        pack: &Pack,
        matchers: &[Matcher],
    ) -> Result<(BTreeSet<String>, ArchiveReport), Status> {
        let mut deletions = self
            .catalog
            .deletions_for(pack, &self.archive.own_deletions(&self.catalog));
        let times = pack
            .name
            .span
            .slots()
            .intersection(self.range)
            .unwrap_or(self.range);
        deletions.retain(|deletion| deletion.range.union(times) == deletion.range);
        let is_in_directory = matchers.is_empty()
            && deletions.is_empty()
            && matches!(&self.listed, Listed::Values(name) if name == METRIC_NAME);
        let nameless = [Matcher::equal(METRIC_NAME, "")];
        let matchers = if is_in_directory {
            &nameless[..]
        } else {
            matchers
        };
        let begin =
            |sizes: &[u64]| PackRead::new(sizes, matchers, self.range, None).without_samples();
        let (memory, packs) = (Arc::new(self.limits.new_request()), [pack]);
        let (selection, report) = self
            .archive
            .open_packs(&self.catalog, &packs, self.share, &memory, begin)
            .await?;
        let listed = self.listed.clone();
        let list = move || {
            if is_in_directory {
                return selection
                    .metrics()
                    .into_iter()
                    .filter(|name| !name.is_empty())
                    .collect();
            }
            items(&selection, &listed, &deletions)
        };
        Ok((self.archive.node.offload().run(list).await, report))
    }
}

/// Returns what is `listed` of the series that none of `deletions` selects.
fn items(selection: &Selection, listed: &Listed, deletions: &[Deletion]) -> BTreeSet<String> {
    let mut items = BTreeSet::new();
    let mut add = |item: &str| {
        if !items.contains(item) {
            items.insert(item.to_owned());
        }
    };
    for key in selection.groups() {
        selection.visit_series(key, |labels: &Labels| match listed {
            _ if deletions.iter().any(|deletion| deletion.selects(labels)) => {}
            Listed::Names => labels.iter().for_each(|(name, _)| add(name)),
            Listed::Values(name) => labels.get(name).into_iter().for_each(&mut add),
            Listed::Series => add(labels.as_encoded()),
        });
    }
    items
}
