// What is different about a workload?
import { useState } from "preact/hooks";
import type { Labels } from "../../core/api";
import { list, whole } from "../../core/format";
import { areFresh, useLoad, type Loaded } from "../../core/load";
import { link, param, place } from "../../core/place";
import { fixedEnd, now, refreshes, span, view } from "../../core/range";
import { matches } from "../../core/search";
import { Answer, Filter, Note, Segments } from "../../parts/basics";
import { Freshness, GoodAnswer, Unloaded } from "../../parts/freshness";
import { AlertPage } from "./alert/AlertPage";
import { Card, changeOf, figuresOf } from "./Card";
import { difference, drawAll, metricsOf, type Charts } from "./metrics";
import { Why } from "./why/Why";
import { loadSplits, loadWorkloads, SELECTING, selectorOf, type Workload } from "./workloads";

export function Explore() {
  const { params } = place.value;
  if (params.has("query")) return <Why />;
  return params.has("alert") ? <AlertPage /> : <ByWorkload />;
}

function ByWorkload() {
  const { params } = place.value;
  const loaded = useLoad(String(now.value), (signal) => loadWorkloads(now.peek(), signal));
  const workloads = loaded.data;
  if (!workloads) return <Unloaded of={loaded} />;
  const asked = Object.fromEntries(SELECTING.flatMap((name) => (params.has(name) ? [[name, params.get(name) ?? ""]] : []))) as Labels;
  const labels = Object.keys(asked).length > 0 ? asked : workloads[0]?.labels;
  if (!labels) {
    return (
      <>
        <GoodAnswer of={[loaded]} whether="a job has series" more="Explore shows the jobs that are scraped or that push.">No job has series now.</GoodAnswer>
        <Freshness of={loaded} />
      </>
    );
  }
  return (
    <>
      <Freshness of={loaded} about="Workloads" />
      <Metrics key={selectorOf(labels)} labels={labels} />
      <Workloads all={workloads} chosen={labels} />
    </>
  );
}

function Workloads({ all, chosen }: { all: Workload[]; chosen: Labels }) {
  const [filter, setFilter] = useState("");
  const found = filter ? matches(all, filter, ({ name, namespace }) => `${namespace} ${name}`) : all;
  const namespaces = [...new Set(found.map(({ namespace }) => namespace))];
  return (
    <aside class="panel workloads" aria-label="Workloads">
      <header>
        <Filter label="Filter workloads" value={filter} onChange={setFilter} width={200} />
      </header>
      <ul>
        {namespaces.map((namespace) => [
          namespace && (
            <li key={namespace} class="space">
              {namespace}
            </li>
          ),
          ...found
            .filter((workload) => workload.namespace === namespace)
            .map((workload) => (
              <li key={`${namespace} ${workload.name}`} data-row class={namespace ? "in" : ""}>
                <a href={link("explore", workload.labels)} aria-current={workload.name === chosen["job"] && (!namespace || namespace === chosen["namespace"]) ? "true" : undefined}>
                  <span class="cut">{workload.name}</span>
                  <span class={`push ${workload.nDown > 0 ? "now" : "quiet"}`}>{workload.nDown > 0 ? `${workload.nDown} down` : workload.nTargets || "no targets"}</span>
                </a>
              </li>
            )),
        ])}
      </ul>
    </aside>
  );
}

/** More charts are drawn on demand. */
const FEW = 24;
/** More metrics would keep the server busy. */
const MOST = 240;

function Metrics({ labels }: { labels: Labels }) {
  const [split, setSplit] = param("split", "");
  const [order, setOrder] = param<"difference" | "name">("order", "difference");
  const [filter, setFilter] = param("search", "");
  const [isAll, setAll] = useState(false);
  // Each chart takes several queries, so the page does not follow the automatic refresh.
  const version = JSON.stringify([span.value, fixedEnd.value, refreshes.value]);
  const splits = useLoad(version, (signal) => loadSplits(labels, view.peek().end, signal)).data;
  const listed = useLoad(version, (signal) => metricsOf(labels, view.peek(), signal));
  const all = listed.data;
  const wanted = all && all.length > MOST ? matches(all, filter, (metric) => metric.name).slice(0, MOST) : all;
  const drawn = useLoad<Charts>(wanted ? JSON.stringify([version, split, wanted]) : null, (signal, show) => drawAll(wanted ?? [], split, view.peek(), signal, show));
  const { data: charts, since } = drawn;
  const name = SELECTING.map((label) => labels[label]).find(Boolean) ?? "";
  if (!all || !charts) return <div class="metrics"><Unloaded of={all ? drawn : listed} /></div>;
  const { metrics, nPending } = charts;
  const found = matches(metrics, filter, (metric) => metric.name).sort(order === "name" ? (a, b) => (a.name < b.name ? -1 : 1) : (a, b) => difference(b) - difference(a));
  const shown = isAll ? found : found.slice(0, FEW);
  const names = [...new Set(shown.flatMap(({ lines }) => lines.map((line) => line.name)))].filter(Boolean).slice(0, 12);
  const offered = [...new Set(["", ...(splits?.suggested ?? []), split])];
  return (
    <div class={`metrics ${since === undefined || nPending > 0 ? "" : "old"}`}>
      {nPending > 0 ? <Answer more={`${whole(nPending)} to go.`}>Comparing the metrics of {name}.</Answer> : <Sentence name={name} charts={charts} nMetrics={all.length} basis={[listed, drawn]} />}
      <Freshness of={areFresh(listed) ? drawn : listed} />
      {all.length > MOST && (
        <Note level="fine" title="Many metrics">
          At most {MOST} of {whole(all.length)} are compared. Filter to choose them.
        </Note>
      )}
      <div class="bar">
        <span class="second">Split by</span>
        <Segments label="Split by" value={split} options={offered.map((label) => [label, label || "nothing"] as const)} onChange={setSplit} />
        <select class="button plain" aria-label="Split by another label" value="" onChange={(event) => setSplit(event.currentTarget.value)}>
          <option value="">another label</option>
          {splits?.all.map((label) => (
            <option key={label}>{label}</option>
          ))}
        </select>
        <span class="push" />
        <Segments
          label="Order"
          value={order}
          options={[
            ["difference", "Differs most"],
            ["name", "By name"],
          ]}
          onChange={setOrder}
        />
        <Filter label={`Filter ${all.length} metrics`} value={filter} onChange={setFilter} width={200} />
      </div>
      <p class="key">
        {split &&
          names.map((line, i) => (
            <span key={line}>
              <i class="swatch" style={{ background: `var(--s${i + 1})` }} />
              {line}
            </span>
          ))}
        {metrics.some(({ before }) => before) && (
          <span class="quiet">
            <i class="before" />
            {split ? "all, yesterday" : "yesterday"}
          </span>
        )}
      </p>
      <div class="cards">
        {shown.map((metric) => (
          <Card key={metric.name + metric.title} metric={metric} figures={figuresOf(metric)} href={link("query", { "g0.expr": metric.expression(split) })} split={split} names={names} />
        ))}
      </div>
      {found.length > FEW && !isAll && (
        <button type="button" class="button" onClick={() => setAll(true)}>
          {whole(found.length - FEW)} more
        </button>
      )}
    </div>
  );
}

function Sentence({ name, charts: { metrics, nFailed }, nMetrics, basis }: { name: string; charts: Charts; nMetrics: number; basis: Loaded[] }) {
  const isCompared = metrics.some(({ before }) => before);
  const than = isCompared ? "yesterday" : "the beginning of this time";
  const changed = metrics.filter((metric) => difference(metric) > Math.log(1.5)).sort((a, b) => difference(b) - difference(a));
  const [most] = changed;
  const gone = metrics.filter(({ isGone }) => isGone).map((metric) => metric.name);
  const largest = most && (gone.length > 0 ? `${list(gone)} ${gone.length === 1 ? "is" : "are"} gone.` : `The largest change: ${most.title} (${changeOf(most)}).`);
  const whyMissing = <a href={link("targets", { missing: name })}>Why missing?</a>;
  const good = { of: basis, whether: `a metric of ${name} differs` };
  if (nFailed > 0) return <Answer more={largest}>{whole(nFailed)} of {whole(Math.min(nMetrics, MOST))} metrics of {name} could not be loaded.</Answer>;
  if (nMetrics === 0) return <GoodAnswer {...good} more={whyMissing}>{name} has no metrics to chart in this time.</GoodAnswer>;
  if (gone.length > 0 && gone.length === metrics.length) return <Answer more={whyMissing}>The metrics of {name} are gone.</Answer>;
  if (!most && metrics.every(({ ratio }) => ratio === undefined)) return <Answer>There are too few values of {name} to compare.</Answer>;
  if (!most) return <GoodAnswer {...good}>No {nMetrics > MOST && "compared "}metric of {name} differs much from {than}.</GoodAnswer>;
  return (
    <Answer more={largest}>
      {whole(changed.length)} of {whole(metrics.length)} metrics of {name} {changed.length === 1 ? "differs" : "differ"} from {than}.
    </Answer>
  );
}
