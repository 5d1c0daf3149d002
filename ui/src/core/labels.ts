// Names of series: what they have in common is said once, what differs is their name.
import type { Labels } from "./api";

const NAME = "__name__";

/** Writes a series as PromQL does. */
export function seriesText(labels: Labels): string {
  const { [NAME]: name = "", ...rest } = labels;
  const pairs = Object.entries(rest).map(([label, value]) => `${labelName(label)}=${quote(value)}`);
  if (!/^[\w:]*$/.test(name)) return `{${[quote(name), ...pairs].join(", ")}}`;
  return pairs.length === 0 && name ? name : `${name}{${pairs.join(", ")}}`;
}

/** Says what the series of a result have in common, in words that cannot be read as their state. */
export function commonText({ [NAME]: name, ...labels }: Labels): string {
  const n = Object.keys(labels).length;
  const parts = [name && `the metric name ${name}`, n > 0 && `the ${n === 1 ? "label" : "labels"} ${seriesText(labels)}`].filter(Boolean);
  return parts.length > 0 ? `These series share ${parts.join(" and ")}.` : "";
}

/** Writes a string of PromQL. */
export function quote(text: string): string {
  return JSON.stringify(text);
}

/** Writes the name of a label for PromQL, which needs quotes around names such as service.name. */
export function labelName(name: string): string {
  return /^[a-zA-Z_]\w*$/.test(name) ? name : quote(name);
}

/** A key that is equal for equal label sets. */
export function labelsKey(labels: Labels): string {
  return JSON.stringify(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)));
}

export interface Naming {
  /** The labels with equal values in all series. */
  common: Labels;
  /** The names of the labels that differ. */
  names: string[];
}

/** Finds out which labels tell the series apart, those with few values first. */
export function naming(series: Labels[]): Naming {
  const values = new Map<string, Set<string>>();
  for (const labels of series) {
    for (const name in labels) if (!values.has(name)) values.set(name, new Set());
  }
  for (const [name, found] of values) for (const labels of series) found.add(labels[name] ?? "");
  const common: Labels = {};
  const names: string[] = [];
  for (const [name, found] of values) {
    if (found.size === 1) common[name] = [...found][0] ?? "";
    else names.push(name);
  }
  const isNumber = (name: string) => [...(values.get(name) ?? [])].every((value) => /^\d*$/.test(value));
  names.sort((a, b) => Number(b === NAME) - Number(a === NAME) || Number(isNumber(a)) - Number(isNumber(b)) || rank(a) - rank(b));
  return { common, names };
}

/** Labels that say what something is come before those that say where it runs. */
const ORDER = ["namespace", "deployment", "job", "service", "workload", "pod", "instance", "node"];
const rank = (name: string) => (ORDER.indexOf(name) + 1 || 3.5);

/** Returns the parts of the name of a series; none if it is the only one. */
export function partsOf(labels: Labels, { names }: Naming): string[] {
  return names.map((name) => labels[name] ?? "").filter((value, i, all) => value !== "" && (value !== all[i - 1] || /^\d+$/.test(value)));
}

/** Returns true if all labels of a series, without its name, are among those of an alert. */
export function matchesLabels(series: Labels, alert: Labels): boolean {
  return Object.entries(series).every(([name, value]) => name === NAME || alert[name] === value);
}
