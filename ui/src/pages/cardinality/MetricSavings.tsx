// The savings for one metric. If one job explains its growth since yesterday, they are those for that job.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { DAY } from "../../core/clock";
import { short } from "../../core/format";
import { seriesText } from "../../core/labels";
import { useLoad } from "../../core/load";
import { now } from "../../core/range";
import { askWhy, whyLink } from "../../core/why";
import { Note, Segments } from "../../parts/basics";
import { MetricLabels } from "./MetricLabels";
import { Savings } from "./Savings";

interface Growth {
  job: string;
  /** The label with the most new values in that job. */
  label: { name: string; newValues: number } | undefined;
  url: string;
}

async function loadGrowth(metric: string, time: number, signal: AbortSignal): Promise<Growth | null> {
  const marked = { start: time - DAY, end: time };
  const ask = (query: string) => askWhy({ query, ...marked, baseline: "3h" }, signal);
  const query = `count(${seriesText({ __name__: metric })})`;
  const { causes, common, before, after } = await ask(query);
  const job = (causes[0]?.common ?? common)["job"];
  if (!job || (after ?? Infinity) <= (before ?? 0)) return null;
  const own = await ask(`count(${seriesText({ __name__: metric, job })})`);
  const [label] = own.labels.filter(({ newValues }) => newValues > 0).sort((a, b) => b.newValues - a.newValues);
  return { job, label, url: whyLink({ query }, marked) };
}

export function MetricSavings(props: { metric: string; hasGrown: boolean; total: number; isOwn: boolean }): JSX.Element {
  const { metric, total, isOwn } = props;
  const { data: growth, error } = useLoad(props.hasGrown ? metric : null, (signal) => loadGrowth(metric, now.peek(), signal));
  const [where, setWhere] = useState<"job" | "all">("job");
  const job = where === "job" ? growth?.job : undefined;
  return (
    <Savings key={job} title={<code>{seriesText({ __name__: metric, ...(job && { job }) })}</code>} metrics={[metric]} job={job} total={total} isOwn={isOwn}>
      {error && <Note level="soon" title="Growth not explained">{error.message}</Note>}
      {growth && (
        <div class="body part causes">
          <p>
            The job <b>{growth.job}</b> <a href={growth.url}>explains the growth</a>
            {growth.label && <>: its label <code>{growth.label.name}</code> has {short(growth.label.newValues)} new values</>}.
          </p>
          <Segments label="Drop it in" value={where} options={[["job", "Drop in this job"], ["all", "In all jobs"]]} onChange={setWhere} />
        </div>
      )}
      <MetricLabels name={metric} />
    </Savings>
  );
}
