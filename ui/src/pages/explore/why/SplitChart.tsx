// The explained value over time, split by one label, with the threshold and the marked time.
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { Chart } from "../../../chart/Chart";
import { linesToDraw } from "../../../chart/drawn";
import { linesOf, Palette, type Line } from "../../../chart/lines";
import { markOf, possibleCauses } from "../../../core/changes";
import { changes } from "../../../core/day";
import { exactQuantity, whole, type Unit } from "../../../core/format";
import { useLoad } from "../../../core/load";
import { setParams } from "../../../core/place";
import { overTime } from "../../../core/promql";
import { refreshes, type Range } from "../../../core/range";
import { aligned, niceStep } from "../../../core/step";
import { markParams, type Findings } from "../../../core/why";
import { Panel } from "../../../parts/basics";
import { Freshness, Unloaded } from "../../../parts/freshness";
import { queryLink } from "./links";

/** Further lines are grey, up to `MOST_LINES`. */
const N_NAMED = 8;
const MOST_LINES = 200;

export function SplitChart(props: { title: string; findings: Findings; split: Findings["labels"][number] | undefined; range: Range; unit: Unit }): JSX.Element {
  const { findings, split, unit } = props;
  const { threshold, causes } = findings;
  const query = split?.query ?? findings.query;
  const step = niceStep(props.range, 200);
  const range = aligned(props.range, step);
  const loaded = useLoad(JSON.stringify([query, range, refreshes.value]), async (signal) => {
    const load = async (text: string) => linesOf((await overTime(text, range, step, signal)).data.result, range, step, new Palette());
    const [{ times, lines }, together] = await Promise.all([load(query), split && load(findings.query)]);
    const nameOf = (line: Line): string => (split ? (line.labels[split.name] ?? `no ${split.name}`) : line.parts.join(" ") || "all");
    const isCause = (line: Line): number => Number(split !== undefined && causes.some(({ labels }) => labels[split.name] === (line.labels[split.name] ?? "")));
    const parts = lines.toSorted((a, b) => isCause(b) - isCause(a)).map((line, i) => ({ ...line, parts: [nameOf(line)], color: i < N_NAMED ? `--s${i + 1}` : "--s-rest" }));
    const all = (together?.lines ?? []).map((line) => ({ ...line, key: "all", parts: ["all"], color: "--ink-2" }));
    return { range, times, lines: [...linesToDraw(parts, false, MOST_LINES), ...all], named: [...parts.slice(0, N_NAMED), ...all], nMore: parts.length - N_NAMED };
  });
  const { data, error } = loaded;
  const inRange = changes.value.filter(({ at }) => at > range.start && at < range.end);
  // Beside the facts about a subject, the rollout of another workload would look like a cause.
  const isStrict = !!findings.alert?.subject;
  const marks = useMemo(() => possibleCauses(inRange, [findings.scope, ...causes.map(({ common }) => common)], { isStrict }).slice(0, 3).map(markOf).reverse(), [JSON.stringify(inRange), findings]);
  return (
    <Panel
      title={split ? `${props.title} by ${split.name}` : props.title}
      label="Graph"
      actions={
        <a class="push" href={queryLink(range, query)} title={query}>
          Open the query
        </a>
      }
    >
      {data ? <Freshness of={loaded} /> : <Unloaded of={loaded} />}
      {data && !error && (
        <div class="plot">
          <Chart
            label={`Graph of ${query}`}
            times={data.times}
            lines={data.lines}
            range={data.range}
            unit={unit}
            height={220}
            marks={marks}
            shaded={findings.marked}
            limit={threshold === null ? undefined : { value: threshold, text: `threshold ${exactQuantity(threshold, unit)}` }}
            onMark={(marked) => setParams({ ...markParams(marked), split: undefined })}
          />
          <p class="key">
            {data.named.map(({ key, parts, color }) => (
              <span key={key}>
                <i class="swatch" style={{ background: `var(${color})` }} />
                {parts[0]}
              </span>
            ))}
            {data.nMore > 0 && <span class="quiet">and {whole(data.nMore)} more{data.nMore + N_NAMED > MOST_LINES && `, of which the ${MOST_LINES - N_NAMED} with the highest peaks are drawn`}</span>}
          </p>
        </div>
      )}
    </Panel>
  );
}
