// The text of a query in a table.
import type { JSX } from "preact";
import { formatDuration } from "../../core/duration";
import { duration } from "../../core/format";
import { link } from "../../core/place";

/** A cell that opens `example` on the Query page. */
export function Expression({ text, example = text, rangeSeconds }: { text: string; example?: string; rangeSeconds: number }): JSX.Element {
  const view: Record<string, string> = rangeSeconds >= 1 ? { range: formatDuration(Math.round(rangeSeconds)) } : { "g0.tab": "table" };
  return (
    <td class="main">
      <a href={link("query", { "g0.expr": example, ...view })} title={example}>
        <code>{text}</code>
      </a>
    </td>
  );
}

export const rangeText = (seconds: number): string => (seconds > 0 ? duration(seconds) : "instant");
