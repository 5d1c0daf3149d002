// Series and bytes by metric, label, job or namespace, and their growth since yesterday.
import { get } from "../../core/api";
import { DAY } from "../../core/clock";
import { quote } from "../../core/labels";
import { Queue } from "../../core/load";
import { instant, numbers, numbersBy } from "../../core/promql";

export type By = "metric" | "label" | "job" | "namespace";

export interface Entry {
  name: string;
  series: number;
  /** The size of the labels as text. */
  bytes: number;
}

/** The number of series that the last scrape of each target had. It is much cheaper than counting series. */
const SCRAPED = "scrape_samples_post_metric_relabeling";
const LIMIT = 10_000;

export async function loadEntries(by: By, signal: AbortSignal) {
  const label = { metric: "__name__", label: "", job: "job", namespace: "namespace" }[by];
  const { data, warnings } = await get<Entry[]>("status/cardinality", { by: label, limit: LIMIT }, signal);
  return { by, entries: data, warnings };
}

export async function loadTotals(time: number, signal: AbortSignal) {
  const [{ data }, before, jobs] = await Promise.all([
    get<{ headStats: { numSeries: number }; labelValueCountByLabelName: { name: string; value: number }[] }>("status/tsdb", { limit: 1000 }, signal),
    numbers(`sum(${SCRAPED})`, time - DAY, signal),
    growthBy("job", time, signal),
  ]);
  return {
    nSeries: data.headStats.numSeries,
    nValues: new Map(data.labelValueCountByLabelName.map(({ name, value }) => [name, value])),
    /** Undefined if the cluster has no data of yesterday. */
    growthByJob: before.length > 0 ? jobs : undefined,
  };
}

/** Returns the number of additional series by a label of targets. */
export function growthBy(label: string, time: number, signal: AbortSignal): Promise<Map<string, number>> {
  const [today, yesterday] = ["", " offset 1d"].map((offset) => `sum by (${label}) (${SCRAPED}${offset})`);
  return numbersBy(label, `${today} - ${yesterday} or ${today} or -${yesterday}`, time, signal);
}

/** Returns the number of additional series of each metric, except those that exceed a limit of queries. */
export async function growthOfMetrics(metrics: Entry[], time: number, signal: AbortSignal): Promise<Map<string, number>> {
  const queue = new Queue(2);
  const found = new Map<string, number>();
  const load = async ({ name }: Entry) => {
    const [today, yesterday] = ["", " offset 1d"].map((offset) => `(count({${quote(name)}}${offset}) or vector(0))`);
    const { data } = await instant(`scalar(${today} - ${yesterday})`, time, signal);
    found.set(name, Number(data.result[1]));
  };
  await Promise.allSettled(metrics.map((metric) => queue.run(() => load(metric))));
  return found;
}
