// The range of the axis of values.
import uPlot from "uplot";
import type { PlotInput } from "./plot";

/** Positive values start at zero, unless they hardly change. */
export function valueRange(low: number | null, high: number | null, { log, unit, stacked, limit }: Pick<PlotInput, "log" | "unit" | "stacked" | "limit">): [number, number] {
  if (low === null || high === null) return log ? [0.1, 10] : [0, 1];
  if (log) return uPlot.rangeLog(low, high, 10, false) as [number, number];
  const most = Math.max(high, limit?.value ?? high);
  const least = Math.min(low, limit?.value ?? low);
  // A line of zeros lies above the edge of the chart, where it can be seen.
  if (least === 0 && most === 0) return [-0.1, 1];
  const isFromZero = least >= 0 && (stacked || unit !== "" || least < most * 0.7);
  if (isFromZero) return [0, most * 1.06];
  if (most - least < 1e-6 * Math.abs(most)) return [least - Math.abs(least) * 0.1, most + Math.abs(most) * 0.1];
  const margin = (most - least) * 0.08;
  return [least - margin, most + margin];
}
