// One metric as a small chart that opens as a query.
import { isFiniteValue } from "../../core/promql";
import { linePath } from "../../parts/Spark";
import { growth, quantity } from "../../core/format";
import type { Drawn } from "./metrics";

const [WIDTH, HEIGHT] = [300, 72];

type Lines = Pick<Drawn, "name" | "title" | "help" | "unit" | "lines" | "before">;

/** What stands beside the names of a metric. */
interface Figures {
  value: string;
  change: string;
}

export function Card({ metric, figures, href, split, names }: { metric: Lines; figures?: Figures; href: string; split: string; names: string[] }) {
  const { lines, before, unit } = metric;
  const all = [...lines.flatMap(({ values }) => values), ...(before ?? [])].filter(isFiniteValue);
  const high = ceiling(Math.max(...all, 0) || 1, unit.startsWith("B"));
  const low = Math.min(...all, 0);
  const y = (value: number) => HEIGHT - 2 - ((value - low) / (high - low)) * (HEIGHT - 3);
  return (
    <a class="card" href={href} title={metric.help || undefined}>
      <h2>
        <span class="cut">{metric.title}</span>
        {figures && <b>{figures.value}</b>}
      </h2>
      <p>
        <code class="cut">{metric.name}</code>
        {figures && <span class={figures.change === "same" ? "" : "second"}>{figures.change}</span>}
      </p>
      <small>{quantity(high, unit)}</small>
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" height={HEIGHT} aria-hidden="true">
        <path d={`M0 .5H${WIDTH}M0 ${HEIGHT - 1.5}H${WIDTH}`} stroke="var(--line)" />
        {before && <path d={linePath(before, WIDTH, y)} stroke="var(--s-rest)" />}
        {lines.map(({ name, values }) => (
          <path key={name} d={linePath(values, WIDTH, y)} stroke={names.includes(name) ? `var(--s${names.indexOf(name) + 1})` : split ? "var(--ink-2)" : "var(--s1)"} stroke-width="1.5" />
        ))}
      </svg>
    </a>
  );
}

/** Returns the next round number, for the top of the scale. */
function ceiling(value: number, isBinary: boolean): number {
  if (isBinary) return 2 ** Math.ceil(Math.log2(value));
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1.5, 2, 3, 4, 6, 8].find((factor) => factor * power >= value) ?? 10);
}

export function figuresOf(metric: Drawn): Figures {
  return { value: metric.last === undefined ? "–" : quantity(metric.last, metric.unit), change: changeOf(metric) };
}

export function changeOf({ ratio, isGone, last }: Pick<Drawn, "ratio" | "isGone" | "last">): string {
  if (isGone) return "gone";
  if (ratio !== 1 && Math.abs(last ?? 0) === Infinity) return "infinite";
  return ratio === undefined ? "" : ratio > 0.9 && ratio < 1.1 ? "same" : growth(ratio);
}
