// Completions from this server: metrics with their kind, the number of their series and what they can be split by.
import type { Completion, CompletionContext } from "@codemirror/autocomplete";
import { insertCompletionText, pickedCompletion } from "@codemirror/autocomplete";
import type { EditorView } from "@codemirror/view";
import { newCompleteStrategy, type CompleteStrategy } from "@prometheus-io/codemirror-promql";
import { get, headers } from "../core/api";
import { short } from "../core/format";

export interface Sized extends Completion {
  /** The number of series. */
  size?: string;
}

/** Functions that need a range after their metric. */
const NEEDS_RANGE = /\b(rate|irate|increase|delta|idelta|deriv|changes|resets|predict_linear|[a-z]+_over_time)\s*\(\s*$/;

export function completions(): CompleteStrategy {
  const server = newCompleteStrategy({ remote: { url: new URL(".", document.baseURI).href.replace(/\/$/, ""), lookbackInterval: 3_600_000, requestHeaders: headers() } });
  return {
    async promQL(context: CompletionContext) {
      const [result, sizes] = await Promise.all([server.promQL(context), metricSizes()]);
      if (!result) return null;
      return { ...result, options: result.options.map((option) => enriched(option, sizes)) };
    },
    destroy: () => server.destroy?.(),
  };
}

function enriched(option: Completion, sizes: Map<string, number>): Sized {
  const n = sizes.get(option.label);
  if (n === undefined) return option;
  return {
    ...option,
    size: short(n),
    // Metrics with many series are asked for more often.
    boost: Math.min(Math.round(Math.log10(n + 1) * 3), 20),
    info: () => metricDocument(option.label),
    apply: insertMetric,
  };
}

/** Inserts a metric, with a range if the function around it needs one. */
function insertMetric(view: EditorView, completion: Completion, from: number, to: number): void {
  const before = view.state.sliceDoc(Math.max(0, from - 40), from);
  const after = view.state.sliceDoc(to, to + 1);
  const range = NEEDS_RANGE.test(before) && !["[", "{"].includes(after) ? "[5m]" : "";
  view.dispatch({ ...insertCompletionText(view.state, completion.label + range, from, to), annotations: pickedCompletion.of(completion) });
}

const MINUTE = 60_000;
let sizes: { at: number; found: Promise<Map<string, number>> } | undefined;

/** Returns the number of series of each metric. */
function metricSizes(): Promise<Map<string, number>> {
  if (!sizes || Date.now() - sizes.at > MINUTE) {
    const asked = get<{ seriesCountByMetricName: { name: string; value: number }[] }>("status/tsdb", { limit: 10_000 });
    const found = asked.then(
      ({ data }) => new Map(data.seriesCountByMetricName.map(({ name, value }) => [name, value])),
      () => new Map<string, number>(),
    );
    sizes = { at: Date.now(), found };
  }
  return sizes.found;
}

interface Metadata {
  type: string;
  help: string;
  unit: string;
}

/** Returns a description of a metric, which is completed when the server has answered. */
export function metricDocument(name: string): HTMLElement {
  const box = document.createElement("div");
  box.className = "doc";
  add(box, "b", name);
  void describe(name).then(({ metadata, labels, n }) => {
    if (metadata?.help) add(box, "p", metadata.help);
    const facts = document.createElement("dl");
    const kind = [metadata?.type, metadata?.unit].filter((text) => text && text !== "unknown").join(", ");
    if (kind) fact(facts, "Type", [kind]);
    if (n !== undefined) fact(facts, "Series", [short(n)]);
    if (labels.length > 0) fact(facts, "Split by", labels, "tag");
    box.append(facts);
  });
  return box;
}

async function describe(name: string) {
  const base = name.replace(/_(total|count|sum|bucket)$/, "");
  const now = Math.round(Date.now() / 1000);
  const ofMetric = async (metric: string) => (await get<Record<string, Metadata[]>>("metadata", { metric, limit: 1 })).data[metric]?.[0];
  const [metadata, labels, all] = await Promise.all([
    ofMetric(name).then((found) => found ?? ofMetric(base)).catch(() => undefined),
    get<string[]>("labels", { "match[]": `{__name__=${JSON.stringify(name)}}`, start: now - 3600, end: now }).then(({ data }) => data).catch(() => []),
    metricSizes(),
  ]);
  return { metadata, labels: labels.filter((label) => label !== "__name__").slice(0, 12), n: all.get(name) };
}

function add(box: HTMLElement, tag: string, text: string, name = ""): void {
  const made = document.createElement(tag);
  made.textContent = text;
  if (name) made.className = name;
  box.append(made);
}

function fact(list: HTMLElement, name: string, values: string[], kind = ""): void {
  add(list, "dt", name);
  const value = document.createElement("dd");
  for (const text of values) add(value, "span", text, kind);
  list.append(value);
}
