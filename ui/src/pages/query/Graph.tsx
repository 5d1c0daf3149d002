// Lines over time with their table.
import { useMemo, useState } from "preact/hooks";
import { Chart } from "../../chart/Chart";
import { linesToDraw, omissionsOf } from "../../chart/drawn";
import type { Lines } from "../../chart/lines";
import { markOf, possibleCauses } from "../../core/changes";
import { changes } from "../../core/day";
import type { Unit } from "../../core/format";
import { seriesText } from "../../core/labels";
import type { Range } from "../../core/range";
import type { Grid } from "./grid";
import { Legend } from "./Legend";
import type { PanelState } from "./panels";

/** More names at the top of a chart hide each other. */
const MOST_MARKS = 5;

export function Graph(props: { lines: Lines; expression: string; grid: Grid; panel: PanelState; unit: Unit; missing: Range[]; onSelect: (keys: string[]) => void }) {
  const { grid, panel, unit } = props;
  const { times, lines } = props.lines;
  const mode = { stacked: panel.isStacked, log: panel.isLog };
  // The result may no longer have all selected series.
  const chosen = useMemo(() => new Set(lines.map(({ key }) => key).filter((key) => panel.selected.includes(key))), [lines, panel.selected.join()]);
  const [focus, setFocus] = useState<string | null>(null);
  const wanted = useMemo(() => (chosen.size > 0 ? lines.filter(({ key }) => chosen.has(key)) : lines), [lines, chosen]);
  const shown = useMemo(() => linesToDraw(wanted, mode.stacked), [wanted, mode.stacked]);
  const omissions = useMemo(() => omissionsOf(wanted, mode), [wanted, mode.stacked, mode.log]);
  const { __name__: _, ...own } = shown[0]?.labels ?? {};
  const alone = shown.length === 1 && lines.length > 1 && own;
  const { start, end } = grid.range;
  const inRange = changes.value.filter(({ at }) => at > start && at < end);
  const marks = useMemo(() => possibleCauses(inRange, lines.map(({ labels }) => labels)).slice(0, MOST_MARKS).map(markOf).reverse(), [JSON.stringify(inRange), lines]);
  /** Isolates a line; with ⌘ or Ctrl, adds or removes it. */
  const choose = (key: string, isAdded: boolean) => {
    const isAlone = chosen.size === 1 && chosen.has(key);
    if (!isAdded) return props.onSelect(isAlone ? [] : [key]);
    const next = new Set(chosen);
    if (!next.delete(key)) next.add(key);
    props.onSelect([...next]);
  };
  return (
    <>
      <div class="plot">
        <Chart
          label={`Graph of ${props.expression}`}
          times={times}
          lines={shown}
          range={grid.range}
          unit={unit}
          height={260}
          {...mode}
          holes={props.missing}
          marks={marks}
          focus={focus}
          question={{ query: props.expression, ...(alone && { match: seriesText(alone) }) }}
        />
      </div>
      {omissions.length > 0 && <p class="below second">{omissions.join(" ")}</p>}
      <Legend {...props} chosen={chosen} onChoose={choose} onFocus={setFocus} />
    </>
  );
}
