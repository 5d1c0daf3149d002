// Loads the backtest of a rule for all positions of the sliders at once, so that moving them needs no request.
import { post, postWithProgress } from "../../../core/api";
import { formatDuration } from "../../../core/duration";
import type { Unit } from "../../../core/format";
import { overTime, parseValue, valuesOf } from "../../../core/promql";
import type { Range } from "../../../core/range";
import { aligned, niceStep } from "../../../core/step";
import { unitOf } from "../../../core/units";
import { type TestedRule, thresholdsAround } from "./outcome";

const HOLDS = ["0s", "1m", "2m", "3m", "5m", "10m", "15m", "20m", "30m", "45m", "1h", "2h"];

export interface Question {
  /** A rule, a group or a file. */
  text: string;
  /** The loaded group whose settings a rule has. */
  group: string;
  /** Which of the alerting rules. */
  index: number;
  range: Range;
  /** Positions that the sliders must have. */
  threshold: number | undefined;
  hold: number | undefined;
}

export interface Tested {
  rule: TestedRule;
  /** The names of all alerting rules of the text. */
  names: string[];
  range: Range;
  bins: number;
  /** The line of the chart, with a value for each bin. */
  line: { name: string; unit: Unit; values: (number | null)[]; isCount: boolean };
}

/** Returns some of the highest and lowest values of `query`, and none if that fails: the backtest then says why. */
async function extremes(query: string, range: Range, signal: AbortSignal): Promise<number[]> {
  const step = niceStep(range, 200);
  const answers = await Promise.allSettled(["min", "max"].map((name) => overTime(`${name}(${query})`, aligned(range, step), step, signal)));
  const points = answers.flatMap((answer) => (answer.status === "fulfilled" ? (answer.value.data.result[0]?.values ?? []) : []));
  return points.map(([, value]) => parseValue(value)).filter(Number.isFinite);
}

/** Returns the values of a rule, or the number of its series if the values say nothing, as with `up == 0` and `absent(up)`. */
async function lineOf(rule: TestedRule, { start, end }: Range, signal: AbortSignal): Promise<Tested["line"]> {
  const { query, threshold, peaks, interval, missing } = rule;
  if (threshold || new Set(peaks.filter((peak) => peak !== null)).size > 1) {
    return { name: threshold?.operator.startsWith("<") ? "lowest value" : "highest value", unit: unitOf(threshold?.query ?? query), values: peaks, isCount: false };
  }
  const step = (end - start) / peaks.length;
  const binEnds = { start: start + step, end };
  // The subquery finds outages that are shorter than a bin. The line break ends a comment in the query.
  const most = `max_over_time(count(${query}\n)[${formatDuration(Math.max(step, interval))}:${formatDuration(interval)}])`;
  const hasMatches = peaks.some((peak) => peak !== null);
  const series = hasMatches ? (await overTime(most, binEnds, step, signal).catch(() => undefined))?.data.result[0] : undefined;
  // The count may exceed a limit, or need a recording rule that is only pasted. The peaks still say when there was a series.
  const counts = series ? valuesOf(series, binEnds, step) : peaks.map((peak) => (peak === null ? null : 1));
  const isMissing = (time: number): boolean => missing.some((gap) => gap.start <= time && time <= gap.end);
  return {
    name: hasMatches && !series ? "1 if any series matches" : "matching series",
    unit: "",
    isCount: true,
    values: counts.map((count, i) => count ?? (isMissing(start + (i + 0.5) * step) ? null : 0)),
  };
}

export async function loadBacktest({ text, group, index, range, threshold, hold }: Question, signal: AbortSignal, onProgress: (share: number) => void): Promise<Tested> {
  type Answer = Range & { bins: number; rules: TestedRule[] };
  const rules = { "rules[]": text, group, limit: 3 };
  // A time without samples only parses the rules.
  const all = (await post<Answer>("rules/backtest", { ...rules, start: 0, end: 0 }, signal)).data.rules;
  if (all.length === 0) throw new Error("The text has no alerting rule.");
  const own = all[index]?.threshold;
  const sign = own?.operator.startsWith("<") ? -1 : 1;
  const wanted = own ? [own.value, threshold ?? own.value] : [];
  const thresholds = own && [...thresholdsAround([own.value, ...(await extremes(own.query, range, signal))], sign), ...wanted];
  const params = { ...rules, ...range, index, "threshold[]": thresholds, "for[]": [...HOLDS, formatDuration(hold ?? 0)] };
  const { data } = await postWithProgress<Answer>("rules/backtest", params, signal, onProgress);
  const [rule] = data.rules;
  if (!rule || rule.error) throw new Error(rule?.error);
  // The slider ends soon after the most alarming value.
  const peak = Math.max(...[...rule.peaks, ...wanted].flatMap((value) => (value === null ? [] : [sign * value])));
  const unreached = new Set<number | undefined>(thresholds?.filter((value) => sign * value > peak).sort((a, b) => sign * (a - b)).slice(3));
  rule.variants = rule.variants.filter((one) => !unreached.has(one.threshold));
  return { rule, names: all.map(({ name }) => name), range: { start: data.start, end: data.end }, bins: data.bins, line: await lineOf(rule, data, signal) };
}
