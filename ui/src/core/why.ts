// The search for the labels that explain a change: its answers, and the links to its page.
import { post, type Labels, type Params } from "./api";
import { seriesText } from "./labels";
import { link } from "./place";
import type { Range } from "./range";

export interface Cause {
  labels: Labels;
  /** All labels that its series have in common. */
  common: Labels;
  kind: "changed" | "appeared" | "vanished" | "mix";
  share: number;
  before: number | null;
  after: number | null;
  query: string;
}

export interface Related {
  metric: string;
  value: number;
  query: string;
  reference: "otherTargets" | "yesterday" | "before";
  usual: number;
  usualQuery: string | null;
}

/** The data of `/api/v1/why`. */
export interface Findings {
  verdict: "explained" | "unexplained" | "unchanged" | "noData" | "unsupported";
  reason: string | null;
  query: string;
  scope: Labels;
  /** The labels that all series have in common. */
  common: Labels;
  threshold: number | null;
  marked: Range;
  baseline: Range;
  before: number | null;
  after: number | null;
  causes: Cause[];
  labels: { name: string; share: number; newValues: number; query: string }[];
  related: Related[];
  warnings: string[];
}

export async function askWhy(params: Params, signal: AbortSignal): Promise<Findings> {
  return (await post<Findings>("why", params, signal)).data;
}

/** The parameters of the page that say what is to be explained. */
export type Subject = { query: string; match?: string } | { alert: string; match: string; time: string };

/** Names an active alert. With the time, a shared link still finds it after it has ended. */
export function alertSubject({ alertname = "", ...labels }: Labels): Subject {
  return { alert: alertname, match: seriesText(labels), time: String(Math.ceil(Date.now() / 1000)) };
}

/** The marked time is `from` and `to` in the URL, since `end` belongs to the range in view. */
export function markParams({ start, end }: Range): { from: string; to: string } {
  return { from: String(Math.round(start)), to: String(Math.round(end)) };
}

export function whyLink(subject: Subject, marked?: Range): string {
  return link("explore", { ...subject, ...(marked && markParams(marked)) });
}
