// The facts about an alert in words, and the times that its page shows.
import { DAY, when } from "../../../core/clock";
import { count, elapsed, quantity, type Unit } from "../../../core/format";
import type { Range } from "../../../core/range";
import type { Subject } from "../../../core/subjects";
import type { AlertFacts, Findings, Reading } from "../../../core/why";

/** The server counts no further. */
const MOST_SERIES = 100;

/** Returns the first sentence, and the others. */
export function splitHeadline(headline: string): [string, string] {
  const end = headline.indexOf(". ");
  return end < 0 ? [headline, ""] : [headline.slice(0, end + 1), headline.slice(end + 2)];
}

/** Such as "pod search-7d9 of search in shop". */
export function subjectText({ kind, name, namespace, workload }: Subject): string {
  return [kind, name, workload && workload !== name && `of ${workload}`, namespace && `in ${namespace}`].filter(Boolean).join(" ");
}

/** Says when the alert was active, and how often it has fired. */
export function historyText({ start, end, firings }: Pick<AlertFacts, "start" | "end" | "firings">, now: number): string {
  const time = end === null ? `Active since ${when(start)}, for ${elapsed(now - start)}.` : `This episode has ended. It lasted from ${when(start)} to ${when(end)}, for ${elapsed(end - start)}.`;
  const often = firings === 0 ? "has not fired" : `fired ${firings === 1 ? "once" : count(firings, "time")}`;
  return `${time} ${end === null ? "It" : "The alert"} ${often} in the last week.`;
}

/** Says how long before or after the alert of the page another one began. */
export function offsetText(seconds: number): string {
  return Math.abs(seconds) < 60 ? "together" : `${elapsed(Math.abs(seconds))} ${seconds < 0 ? "earlier" : "later"}`;
}

/** Returns the value of a part of the condition, and what it is the value of if there are several series. */
export function readingText(reading: Reading | null, unit: Unit): [string, string] {
  if (!reading) return ["–", ""];
  const { series, value } = reading;
  if (series === 0) return ["no result", ""];
  const n = series < MOST_SERIES ? String(series) : `${MOST_SERIES}+`;
  if (value === null) return [`${n} series`, ""];
  return [quantity(value, unit), series > 1 ? `largest of ${n}` : ""];
}

/** Returns the one line about a search that has nothing to add to the facts, or undefined if its findings are worth showing. */
export function remarkOn({ verdict, reason, labels }: Pick<Findings, "verdict" | "reason" | "labels">): string | undefined {
  switch (verdict) {
    case "unsupported":
      return "The search for labels does not apply to this expression.";
    case "noData":
      return `The search for labels has nothing to compare${reason ? `: ${reason}` : ""}.`;
    case "unchanged":
      return "The search for labels finds no change that it could explain.";
    case "unexplained":
      return labels.length === 0 ? "The search finds no label to split this graph by." : undefined;
    case "explained":
      return undefined;
  }
}

/** Returns the time that contains both readings of the condition, and at least half an hour before the alert. */
export function rangeOfFacts({ start, before, at }: Pick<AlertFacts, "start" | "before" | "at">): Range {
  return { start: Math.min(before, start - 1800), end: Math.max(at, start) };
}

/** Returns a time near `at` that finds the alert which began at `start`. The server finds an ended alert for a day. */
export function timeToAsk(start: number, at: number): number {
  return Math.min(Math.max(at, start + 1), start + DAY / 2);
}
