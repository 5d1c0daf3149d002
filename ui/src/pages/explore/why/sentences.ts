// An explanation in words. They say "explains" and never "caused": the search knows only what changed together.
import { capital, list, percent, quantity, type Unit } from "../../../core/format";
import type { Cause, Findings, Related } from "../../../core/why";
import { titleOf } from "../title";

export const nameOf = ({ labels }: Cause): string => Object.entries(labels).map(([name, value]) => value || `no ${name}`).join(" with ");

export function valueText(value: number | null, unit: Unit): string {
  return value === null ? "no value" : quantity(value, unit);
}

/** Says what has happened to the series of a cause. */
export function storyOf({ kind, before, after }: Cause, unit: Unit): string {
  switch (kind) {
    case "changed":
      return `went from ${valueText(before, unit)} to ${valueText(after, unit)}`;
    case "appeared":
      return `has appeared, and is at ${valueText(after, unit)}`;
    case "vanished":
      return `was at ${valueText(before, unit)}, and is gone`;
    case "mix":
      return `went from ${percent(before ?? 0)} to ${percent(after ?? 0)} of the traffic`;
  }
}

/** Names no factor, since that of the search is an estimate. */
function moveOf({ metric, value, usual, reference }: Related): string {
  return `Its metric “${titleOf(metric)}” is ${value > usual ? "higher" : "lower"} than ${reference === "otherTargets" ? "elsewhere" : reference}.`;
}

/** Returns the answer of the page, and the sentence after it. */
export function sentencesOf({ verdict, reason, query, causes, before, after, related }: Findings, unit: Unit): [string, string] {
  const levels = `from ${valueText(before, unit)} to ${valueText(after, unit)}`;
  const [first] = causes;
  if (verdict === "unsupported") return ["This expression cannot be taken apart.", ""];
  if (verdict === "noData") return ["There is nothing to compare.", `${capital(reason ?? "")}.`];
  if (verdict === "unchanged") return ["Nothing changed.", `The value went ${levels}, which is within its usual noise.`];
  if (!first) return ["No label was found that explains this.", `The value went ${levels}.`];
  const names = [...new Set(causes.flatMap(({ labels }) => Object.keys(labels)))];
  // The job of these metrics is that of an exporter.
  const job = /\b(kube|kubelet|container|node)_/.test(query) ? undefined : first.common["job"];
  const subject = job && !names.includes("job") && causes.every(({ common }) => common["job"] === job) ? job : "The value";
  // New pods differ a little from the others in many constants.
  const [moved] = related.filter(({ value, usual }) => !(value / usual > 0.5 && value / usual < 2));
  const besides = moved ? ` ${moveOf(moved)}` : "";
  return [`${subject} differs by ${list(names)}.`, `${nameOf(first)} ${storyOf(first, unit)}.${besides}`];
}
