// How the result was computed: the parts of the expression with their costs, and what each ingester did.
import type { Explanation as Data, Part } from "../../core/promql";
import { bytes, count, duration, short } from "../../core/format";

export function Explanation({ label, explanation, expression }: { label: string; explanation: Data; expression: string }) {
  const { parts, ingesters, groups, archive, fallbacks, totalSeconds, fetchSeconds } = explanation;
  const most = parts.reduce((a, { seconds }) => Math.max(a, seconds), 0);
  const answered = ingesters.filter(({ error }) => !error);
  const summarized = ingesters.reduce((sum, { summarizedSamples = 0 }) => sum + summarizedSamples, 0);
  return (
    <aside aria-label={label}>
      <ol class="tree">
        <li class="head">
          <span>Part</span>
          <span class="num">Series</span>
          <span class="num">Samples</span>
          <span class="num">Time</span>
          <span />
        </li>
        {parts.map((part, i) => {
          const isMost = part.seconds === most && most > 0;
          return (
            <li key={i}>
              <code class="cut" style={{ "--d": part.depth }} title={expression.slice(part.start, part.end)}>
                {brief(expression, part, parts.slice(i + 1))}
                {part.pushedDown && <span class="quiet"> · in ingesters</span>}
              </code>
              <span class="num">{short(part.series)}</span>
              <span class="num quiet">{part.samples > 0 ? short(part.samples) : ""}</span>
              <span class={`num ${isMost ? "" : "second"}`}>{isMost ? <b>{duration(part.seconds)}</b> : duration(part.seconds)}</span>
              <span class="time" aria-hidden="true">
                <i class={isMost ? "most" : ""} style={{ width: `${most > 0 ? (part.seconds / most) * 100 : 0}%` }} />
              </span>
            </li>
          );
        })}
      </ol>
      {ingesters.length > 0 && (
        <div class="asked">
          <b>
            {answered.length} of {ingesters.length} ingesters answered
          </b>{" "}
          <span class="quiet">
            · {duration(totalSeconds)} in total, {duration(fetchSeconds)} of it to fetch
          </span>
          <ol>
            {ingesters.map((ingester) => (
              <li key={ingester.id} class={ingester.error || ingester.hedged ? "away" : ""} title={ingester.error ?? workOf(ingester)}>
                {ingester.id.replace(/^ingester-/, "")}
                <small>{ingester.error ? "failed" : ingester.hedged ? "slow" : ingester.seconds === undefined ? "–" : duration(ingester.seconds)}</small>
                {ingester.bytes > 0 && <small>{bytes(ingester.bytes)}</small>}
              </li>
            ))}
          </ol>
          {summarized > 0 && <p class="quiet">{count(summarized, "sample")} from exact summaries</p>}
          {archive && (
            <p class="quiet">
              {count(archive.packs, "pack")} of the archive, {archive.downloadedBytes > 0 ? bytes(archive.downloadedBytes) : "nothing"} downloaded
            </p>
          )}
          {groups.map((group) => (
            <p key={group.handling} class="quiet">
              {count(group.count, "group")} {group.handling}
            </p>
          ))}
          {fallbacks.map((why) => (
            <p key={why} class="quiet">
              Fallback: {why}
            </p>
          ))}
        </div>
      )}
    </aside>
  );
}

function workOf({ id, shards, series, samples, summarizedSamples = 0 }: Data["ingesters"][number]): string {
  const read = `${id}: ${count(shards, "shard")}, ${count(series, "series", "series")}, ${count(samples, "sample")}`;
  return summarizedSamples > 0 ? `${read}, and ${count(summarizedSamples, "sample")} from summaries` : read;
}

/** Returns the text of a part with dots in place of its operands. */
export function brief(expression: string, part: Part, later: Part[]): string {
  let text = "";
  let at = part.start;
  for (const operand of later) {
    if (operand.depth <= part.depth) break;
    if (operand.depth !== part.depth + 1) continue;
    text += `${expression.slice(at, operand.start)}…`;
    at = operand.end;
  }
  return (text + expression.slice(at, part.end)).replace(/\s+/g, " ").replace(/\s*\(\s*…\s*\)$/, "");
}
