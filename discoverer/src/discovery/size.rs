//! Estimates the memory of targets. Each gets the labels of its group, so that a small input can take gigabytes.
use config::TargetGroup;
use model::Labels;

/// The memory of a relabeled target without its discovered labels, and the number of copies of those.
const BYTES_PER_TARGET: usize = 2048;
const LABEL_COPIES: usize = 4;

/// Returns the memory of a target with these discovered `labels`.
pub(super) fn of_target(labels: &Labels) -> usize {
    BYTES_PER_TARGET + LABEL_COPIES * labels.n_bytes()
}

/// Returns the memory of all targets of `group`.
pub(super) fn of_group(group: &TargetGroup) -> usize {
    let shared = LABEL_COPIES * group.labels.n_bytes();
    group
        .targets
        .iter()
        .map(|target| of_target(target) + shared)
        .sum()
}
