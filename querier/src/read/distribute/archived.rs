//! Divides a read of the archive among the ingesters by shards. No group has a replica, so nothing is compared and nobody is overtaken.
use std::sync::Arc;

use cluster::{ArchiveReport, ArchiveShare, IngesterError, SummaryRequest};
use futures::future::try_join_all;
use merge::Slices;
use model::{NodeId, SummaryOptions, Timestamp};
use tokio::time::{Instant, timeout_at};

use super::{
    Distribution, Pinned, Reports,
    assign::{Survey, assign},
    dispatch::Replicas as _,
    jobs::{Output, PinnedReplicas},
};
use crate::{
    Strategy,
    read::{
        Answers, Data, ReadError, Response, Retry,
        archive::{Packs, of_reader},
        completeness::Needed,
    },
};

impl Distribution<'_> {
    /// Gets the data of `packs`. The response has no gaps, but says what the archive has.
    pub(in crate::read) async fn run_archived(&self, packs: &Packs) -> Result<Response, ReadError> {
        let read = timeout_at(self.scope.deadline, self.read_packs(packs)).await;
        read.unwrap_or(Err(ReadError::Timeout))
    }

    async fn read_packs(&self, packs: &Packs) -> Result<Response, ReadError> {
        let begun = Instant::now();
        let options = |selection| SummaryOptions {
            with_instances: self.aggregation_of(selection).is_some(),
            with_label_sets: self.may_compare_label_sets(selection),
            with_running_digests: false,
            without_content: true,
        };
        let is_thinned =
            self.shortcuts.thinned_samples && self.request.strategy != Strategy::AllReplicas;
        let reports = self.reports(SummaryRequest {
            accepts_thinned: is_thinned,
            ..self.summary_request(|selection| Some(options(selection)))
        });
        let surveys =
            (packs.shares.iter()).map(|(node, share)| self.survey_share(&reports, *node, share));
        let (mut report, mut answers) = (ArchiveReport::default(), Answers::default());
        for (node, pinned, of_share) in try_join_all(surveys).await? {
            answers.answers.push((node, pinned));
            answers.times.push((node, begun.elapsed()));
            report.add(of_share);
        }
        let needed = Needed {
            cluster: self.cluster,
            range: self.scope.range,
            now: self.ingesters.now(),
        };
        let (mut data, mut counts) = (Data::default(), std::collections::BTreeMap::new());
        for selection in 0..reports.surveys.len() {
            let aggregation = self.aggregation_of(selection);
            let groups =
                Survey::groups(reports.take(&[selection]), aggregation.is_some(), |_| true);
            for group in &groups {
                *counts.entry(group.handling).or_default() += 1;
            }
            let replicas = &PinnedReplicas {
                distribution: self,
                needed,
                answers: &answers,
                aggregation,
                hedge: None,
                begun,
            };
            let jobs = assign(groups, |_| false);
            let reads = jobs.iter().map(|job| async move {
                replicas.read(job).await.map_err(|error| match error {
                    ReadError::Ingester(IngesterError::Rejected(why)) if job.is_aggregated => {
                        Retry::Fallback(Strategy::OneCopy, why).into()
                    }
                    ReadError::Ingester(error) => of_reader(job.node, error),
                    error => error,
                })
            });
            let outputs = try_join_all(Vec::from_iter(reads)).await?.into_iter();
            for (cut, partial) in outputs.flat_map(Output::commit) {
                data.partials.entry(cut).or_default().push(partial);
            }
        }
        data.slices = self.fetch.take();
        if data.slices.iter().any(Slices::needs_raw_samples) {
            return Err(Retry::NeedsRawSamples.into());
        }
        let mut response = self.response(data, answers, needed);
        response.explanation.groups = counts;
        (response.gaps, response.archived) = (None, Some(report));
        Ok(response)
    }

    /// Has `node` download its `share`, and adds the groups to `reports`.
    async fn survey_share(
        &self,
        reports: &Reports,
        node: NodeId,
        share: &ArchiveShare,
    ) -> Result<(NodeId, Pinned, ArchiveReport), ReadError> {
        let failed = |error| of_reader(node, error);
        let client = self
            .ingesters
            .client_of(self.cluster, node)
            .map_err(failed)?;
        let request = Arc::new(SummaryRequest {
            archived: Some(share.clone()),
            ..SummaryRequest::clone(&reports.request)
        });
        let mut report = None;
        let take = |mut batch: cluster::ReadBatch| {
            report = report.take().or(batch.archived.take());
            reports.add(node, batch);
            true
        };
        let (_, pin) = client
            .clone()
            .summarize(request, take)
            .await
            .map_err(failed)?;
        self.fetch.check_limits()?;
        let pinned = Pinned {
            client,
            pin,
            damage: Vec::new(),
            changes: None,
            kept_since: Timestamp::MAX,
            needed_writers: Vec::new(),
            picked: Default::default(),
        };
        let report =
            report.ok_or_else(|| failed(IngesterError::Failed("it has no archive".to_owned())))?;
        Ok((node, pinned, report))
    }
}
