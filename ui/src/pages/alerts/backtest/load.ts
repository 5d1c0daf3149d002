// Loads the backtest of a rule for all positions of the sliders at once, so that moving them needs no request.
import { post, postWithProgress } from "../../../core/api";
import { formatDuration } from "../../../core/duration";
import { overTime, parseValue } from "../../../core/promql";
import type { Range } from "../../../core/range";
import { aligned, niceStep } from "../../../core/step";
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
}

/** Returns some of the highest and lowest values of `query`, and none if that fails: the backtest then says why. */
async function extremes(query: string, range: Range, signal: AbortSignal): Promise<number[]> {
  const step = niceStep(range, 200);
  const answers = await Promise.allSettled(["min", "max"].map((name) => overTime(`${name}(${query})`, aligned(range, step), step, signal)));
  const points = answers.flatMap((answer) => (answer.status === "fulfilled" ? (answer.value.data.result[0]?.values ?? []) : []));
  return points.map(([, value]) => parseValue(value)).filter(Number.isFinite);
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
  return { rule, names: all.map(({ name }) => name), range: { start: data.start, end: data.end }, bins: data.bins };
}
