//! Turns an observed change into causes, a ranking of labels and related metrics.
use std::{cmp::Reverse, collections::BTreeMap};

use model::{Labels, Millis, TimeRange};
use rules::replay::ReplayError;

use crate::{
    Answer, Cause, CauseKind, LabelRank, Related, Result, Verdict,
    dimension::{self, Dimension},
    info,
    measure::Term,
    observation::Observation,
    reader::Reader,
    related::{Clues, Comparison},
    rollout,
    search::{self, Finding},
    subject::Origin,
    table::Leaf,
};

/// The shortest time over which the rates of related metrics are taken.
const MIN_RATE_TIME: Millis = Millis::from_seconds(120);

pub(crate) fn attribute(
    reader: &mut Reader<'_>,
    observation: &Observation,
    baseline: Millis,
    answer: &mut Answer,
) -> Result<()> {
    let table = &observation.table;
    let mut leaves = table.leaves(&observation.change);
    if !dimension::fit(table.labels.iter(), 0, leaves.len()) {
        return Err(ReplayError::Failed(format!(
            "the {} series of the expression have too many different labels; add a matcher",
            leaves.len()
        )));
    }
    let mut dimensions = Dimension::all(table.labels.iter().map(Some), &leaves);
    rollout::hand_over(&mut leaves, &dimensions);
    let joined = |reader: &mut Reader<'_>| {
        info::dimensions(reader, &dimensions, &leaves, observation.instants())
    };
    let joined = reader.optional("the labels of info metrics were not searched", joined)?;
    dimensions.retain(Dimension::is_telling);
    let is_of_machines =
        |term: &Term| Origin::new(&Labels::empty(), Some(&term.leaves)).is_machine();
    if observation.measure.terms().all(is_of_machines) {
        // That is the pod of the node exporter.
        dimensions.retain(|dimension| dimension.name != "pod");
    }
    dimensions.extend(joined);
    dimensions.sort_by_key(Dimension::preference);

    let (findings, shares) = search::run(table, &dimensions, &mut leaves);
    answer.verdict = if findings.is_empty() {
        Verdict::Unexplained
    } else {
        Verdict::Explained
    };
    for finding in &findings {
        answer
            .causes
            .push(cause(reader, observation, finding, &dimensions, &leaves)?);
    }
    let named = |index: usize| {
        findings
            .iter()
            .flat_map(|finding| &finding.pairs)
            .position(|pair| pair.dimension == index)
    };
    let mut order = Vec::from_iter(0..dimensions.len());
    order.sort_by_key(|index| {
        (
            named(*index).unwrap_or(usize::MAX),
            Reverse((shares[*index] * 100.0).round() as u32),
        )
    });
    for index in order {
        let dimension = &dimensions[index];
        if answer
            .labels
            .iter()
            .all(|label| label.name != dimension.name)
        {
            answer.labels.push(LabelRank {
                name: dimension.name.clone(),
                share: shares[index],
                n_new_values: dimension.is_new.iter().filter(|is_new| **is_new).count(),
                query: observation.measure.split_query(dimension)?,
            });
        }
    }
    // The other metrics of an exporter that reports about deployments or claims are about other objects.
    let is_of_object = |term: &Term| {
        let origin = Origin::new(&Labels::empty(), Some(&term.leaves));
        origin.is_reported() && !origin.is_machine()
    };
    let has_pods = table
        .labels
        .iter()
        .any(|labels| labels.get("pod").is_some());
    if !has_pods && observation.measure.terms().all(is_of_object) {
        return Ok(());
    }

    let affected = findings
        .into_iter()
        .next()
        .map_or_else(|| (0..leaves.len()).collect(), |finding| finding.leaves);
    (answer.related, answer.clues) = reader.optional(
        "the other metrics of the targets were not compared",
        |reader| related(reader, observation, baseline, affected, &leaves),
    )?;
    Ok(())
}

fn cause(
    reader: &mut Reader<'_>,
    observation: &Observation,
    finding: &Finding,
    dimensions: &[Dimension],
    leaves: &[Leaf],
) -> Result<Cause> {
    let mut narrowed = if finding.is_mix {
        &observation.additive
    } else {
        &observation.measure
    }
    .clone();
    let mut labels = BTreeMap::new();
    for pair in &finding.pairs {
        let dimension = &dimensions[pair.dimension];
        narrowed.narrow(dimension, &dimension.values[pair.value])?;
        labels.insert(dimension.name.clone(), dimension.values[pair.value].clone());
    }
    let all = |is_so: fn(&Leaf) -> bool| finding.leaves.iter().all(|leaf| is_so(&leaves[*leaf]));
    let (kind, query, curve) = if finding.is_mix {
        (
            CauseKind::Mix,
            observation.additive.share_query(&narrowed),
            observation.table.weights(&finding.leaves),
        )
    } else {
        let kind = match (all(|leaf| leaf.is_new), all(|leaf| leaf.is_gone)) {
            (true, _) => CauseKind::Appeared,
            (false, true) => CauseKind::Vanished,
            (false, false) => CauseKind::Changed,
        };
        (
            kind,
            narrowed.query(),
            observation.curve_of(reader, &narrowed, &finding.leaves)?,
        )
    };
    let [before, after] = observation.change.levels(&curve);
    Ok(Cause {
        labels,
        common: observation.table.common(finding.leaves.iter().copied()),
        kind,
        share: finding.share,
        before,
        after,
        query,
    })
}

fn related(
    reader: &mut Reader<'_>,
    observation: &Observation,
    baseline: Millis,
    mut affected: Vec<usize>,
    leaves: &[Leaf],
) -> Result<(Vec<Related>, Clues)> {
    let Observation {
        table,
        grid,
        change,
        measure,
        ..
    } = observation;
    let moved = |leaf: &usize| (leaves[*leaf].after.value - leaves[*leaf].before.value).abs();
    affected.sort_by(|a, b| moved(b).total_cmp(&moved(a)));
    let time = |first: usize, last: usize| {
        TimeRange::between(
            grid.times[first].min(grid.times[last] - MIN_RATE_TIME),
            grid.times[last],
        )
    };
    // Young series get a short baseline. Those that have appeared with the trouble have none before it, but other metrics do.
    let start = grid.marked.start() - baseline;
    let quarter = Millis::new(baseline.as_millis() / 4);
    let before = match grid.baseline.start() > start + quarter {
        true => TimeRange::between(start, grid.marked.start() - quarter),
        false => time(change.usual[0], change.usual[change.usual.len() * 3 / 4]),
    };
    let is_established = |leaf: &&usize| !leaves[**leaf].is_new && !leaves[**leaf].is_gone;
    let established = affected.iter().filter(is_established);
    let comparison = Comparison {
        established: established.map(|leaf| &table.labels[*leaf]).collect(),
        affected: affected.iter().map(|leaf| &table.labels[*leaf]).collect(),
        present: table
            .labels
            .iter()
            .zip(leaves)
            .filter(|(_, leaf)| !leaf.is_gone)
            .map(|(labels, _)| labels)
            .collect(),
        before,
        during: time(change.first_step(), change.last_step()),
        asked: measure
            .terms()
            .flat_map(|term| term.leaves.selectors())
            .collect(),
    };
    comparison.run(reader)
}
