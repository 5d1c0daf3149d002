// Whether the lines of a related metric show a difference.
import type { Range } from "../../../core/range";

type Values = readonly (number | null)[];

/** Compares the mean of `values` in the `marked` time with that of the `usual` ones, or else of the earlier ones. Both begin at `start` and are `step` apart. */
export function areAlike(values: Values, usual: Values | undefined, start: number, step: number, marked: Range): boolean {
  const mean = (all: Values, isIn: (at: number) => boolean): number => {
    const some = all.filter((value, i): value is number => value !== null && Number.isFinite(value) && isIn(start + i * step));
    return some.reduce((a, b) => a + b, 0) / some.length;
  };
  const isMarked = (at: number): boolean => at >= marked.start && at <= marked.end;
  const base = usual ? mean(usual, isMarked) : mean(values, (at) => at < marked.start);
  return Math.abs(mean(values, isMarked) - base) <= Math.abs(base) / 10;
}
