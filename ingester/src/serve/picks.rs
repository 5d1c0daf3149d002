//! Replaces the summaries of the groups that this ingester will read without a second call by [`Picks`].
use cluster::{Division, PickRule, Picks, ReadBatch, ReadMode, SummaryRequest};
use hashring::Replicas;
use model::{GroupKey, GroupSummary, NodeId};

/// The picked groups of a selection, or of the sides of a join.
#[derive(Clone)]
pub(super) struct PickedJob {
    pub(super) selection: usize,
    pub(super) groups: Vec<GroupKey>,
    pub(super) mode: ReadMode,
}

/// Changes the `batches` with which the ingester `own` answers `request`. Returns what it has to read after them.
pub(super) fn pick(
    request: &SummaryRequest,
    own: NodeId,
    replicas: &Replicas,
    batches: &mut Vec<ReadBatch>,
) -> Vec<PickedJob> {
    let rule = PickRule {
        request: &request.picks,
        writers: &request.writers,
        replicas,
    };
    let mut jobs = Vec::new();
    for unit in &request.picks.units {
        let mut of_unit =
            Vec::from_iter((batches.iter_mut()).filter(|batch| unit.contains(&batch.selection)));
        // Samples that were sent may belong to the series of any group. The rows that end series have none.
        let slices = || of_unit.iter().flat_map(|batch| &batch.slices);
        if slices().any(|slice| !slice.series.is_empty()) {
            continue;
        }
        let sent = Vec::from_iter(slices().map(|slice| slice.group));
        let reader = |summary: &GroupSummary| {
            let reader = rule.reader(summary)?;
            // A copy of recent rows may lack the newest one, so that its hash would prove nothing.
            let is_useful = reader == own || request.picks.is_settled;
            (is_useful && !sent.contains(&summary.group)).then_some(reader)
        };

        of_unit.retain(|batch| !batch.summaries.is_empty());
        let Some(selection) = of_unit.first().map(|batch| batch.selection) else {
            continue;
        };
        let mut sides = Vec::from_iter(of_unit.into_iter().map(|batch| &mut batch.summaries));
        let picks = Picks::take(&mut sides, own, reader);
        if !picks.groups.is_empty() {
            jobs.push(job(request, selection, unit.len() > 1, &picks));
        }
        batches.extend((picks != Picks::default()).then(|| ReadBatch {
            selection,
            picks: Some(picks),
            ..ReadBatch::default()
        }));
    }
    jobs
}

fn job(request: &SummaryRequest, selection: usize, is_join: bool, picks: &Picks) -> PickedJob {
    let groups = Vec::from_iter(picks.groups.iter().map(|(key, _)| *key));
    let (_, options) = request.selections[selection];
    let is_aggregated = options.is_some_and(|options| options.with_instances);
    let mode = match &request.picks.query {
        Some(query) if is_aggregated => ReadMode::Aggregated {
            query: query.clone(),
            division: Division {
                bundle_sizes: vec![1; if is_join { groups.len() } else { 0 }],
                is_nested: false,
            },
        },
        _ if request.picks.is_thinned => ReadMode::Thinned,
        _ => ReadMode::Raw,
    };
    PickedJob {
        selection,
        groups,
        mode,
    }
}
