// The figures on the card of a related metric.
import type { Range } from "../../../core/range";

type Values = readonly (number | null)[];

export interface Figures {
  /** The mean in the marked time. */
  last: number | undefined;
  /** Its ratio to the usual mean. */
  ratio: number | undefined;
  isGone: false;
}

/** Compares `values` in the `marked` time with the `usual` ones, or else with the earlier ones. Both begin at `start` and are `step` apart. */
export function figuresOf(values: Values, usual: Values | undefined, start: number, step: number, marked: Range): Figures {
  const mean = (all: Values, isIn: (at: number) => boolean): number | undefined => {
    const some = all.filter((value, i): value is number => value !== null && Number.isFinite(value) && isIn(start + i * step));
    return some.length > 0 ? some.reduce((a, b) => a + b) / some.length : undefined;
  };
  const isMarked = (at: number): boolean => at >= marked.start && at <= marked.end;
  const last = mean(values, isMarked);
  const base = usual ? mean(usual, isMarked) : mean(values, (at) => at < marked.start);
  const ratio = last === undefined || base === undefined ? undefined : last === base ? 1 : last / base;
  return { last, ratio, isGone: false };
}
