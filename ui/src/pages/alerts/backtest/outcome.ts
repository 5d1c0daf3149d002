// The answers of /api/v1/rules/backtest, and what they mean.
import type { Labels } from "../../../core/api";
import { elapsed, whole } from "../../../core/format";
import { labelsKey } from "../../../core/labels";
import type { Definition } from "../../../core/ruleText";

export interface Firing {
  labels: Labels;
  start: number;
  seconds: number;
  ongoing: boolean;
}

export interface Tally {
  count: number;
  seconds: number;
  endedWithin5m: number;
  /** The last ones. */
  firings: Firing[];
  /** The first bin of each time with firings, and the one after it. */
  timeline: [number, number][];
}

export interface Variant extends Tally {
  threshold?: number;
  duration: number;
}

export interface TestedRule extends Definition, Tally {
  duration: number;
  interval: number;
  error?: string;
  threshold?: { query: string; operator: string; value: number; before: string; after: string };
  missing: { start: number; end: number; reason: string }[];
  peaks: (number | null)[];
  variants: Variant[];
}

export const times = (n: number): string => (n === 0 ? "never" : n === 1 ? "once" : `${whole(n)} times`);

/** Returns up to 62 round thresholds around `values`, and 30 ever further in the direction `sign`, for peaks that they lack. */
export function thresholdsAround(values: number[], sign: number): number[] {
  const [least, most] = [Math.min(...values), Math.max(...values)];
  const margin = (most - least || Math.abs(most) || 1) / 3;
  const [low, high] = [least >= 0 ? Math.max(least - margin, 0) : least - margin, most + margin];
  const power = 10 ** Math.floor(Math.log10((high - low) / 60));
  const step = power * ([1, 2, 2.5, 5].find((factor) => (high - low) / power / factor <= 60) ?? 10);
  const all = Array.from({ length: Math.ceil((high - low) / step) + 1 }, (_, i) => (Math.floor(low / step) + i) * step);
  const far = Array.from({ length: 30 }, (_, i) => (Math.round((sign > 0 ? high : low) / step) + sign * Math.round(20 * (1.25 ** (i + 1) - 1))) * step);
  return [...all, ...far].map((value) => Number(value.toPrecision(12)));
}

/** Compares a changed rule with the one that it `was`, in a sentence and its explanation. */
export function verdict(was: Tally, changed: Tally | undefined): [string, string] {
  const brief = ({ count, endedWithin5m }: Tally): string => (count > 0 ? `${endedWithin5m === 0 ? "None" : whole(endedWithin5m)} ended within five minutes.` : "");
  if (!changed) return [was.count === 0 ? "it would not have fired" : `it would have fired ${times(was.count)}`, brief(was)];
  const sentence = changed.count === was.count ? `${times(was.count)}, as before` : `${times(changed.count)} instead of ${times(was.count)}`;
  const last = was.firings.at(-1);
  if (!last) return [sentence, brief(changed)];
  const same = changed.firings.find((one) => labelsKey(one.labels) === labelsKey(last.labels) && one.start <= last.start + last.seconds && one.start + one.seconds >= last.start);
  // Only the last firings are listed.
  if (!same) return [sentence, changed.firings.length === changed.count ? "It would have missed the last one." : brief(changed)];
  const delay = same.start - last.start;
  return [sentence, `The last one would have reached you ${delay === 0 ? "just as early" : `${elapsed(Math.abs(delay))} ${delay > 0 ? "later" : "earlier"}`}.`];
}
