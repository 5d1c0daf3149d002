// What is not being scraped, and why?
import { useMemo } from "preact/hooks";
import { get, teamName } from "../../core/api";
import { doubtOf, emptyJobsOf, loadJobNames } from "../../core/discovery";
import { useDiscoveryFailure } from "../../core/discoveryFailure";
import { capital, count, list, whole } from "../../core/format";
import { areFresh, useLoad, type Loaded } from "../../core/load";
import { link, param, place } from "../../core/place";
import { numbersBy } from "../../core/promql";
import { now } from "../../core/range";
import { allScrapedText, nameOf, type Target, type Targets as Data } from "../../core/targets";
import { Answer, Filter, Note, Segments } from "../../parts/basics";
import { Freshness, GoodAnswer, Unloaded } from "../../parts/freshness";
import { Dropped } from "./Dropped";
import { JobRows } from "./JobRows";
import { WhyMissing } from "./WhyMissing";

export interface Job {
  name: string;
  targets: Target[];
  failing: Target[];
  /** The number of samples of its largest target. */
  samples?: number | undefined;
}

type Show = "all" | "failing" | "dropped";

export function Targets() {
  const loaded = useLoad(String(now.value), async (signal) => {
    const [targets, samples, names, down] = await Promise.all([
      get<Data>("targets", { state: "active" }, signal),
      numbersBy("job", "max by (job) (scrape_samples_scraped)", now.value, signal),
      loadJobNames(signal),
      numbersBy("job", "count by (job) (up == 0)", now.value, signal),
    ]);
    // The navigation and the Overview also count the failing targets of those who push.
    for (const { labels } of targets.data.activeTargets) down.delete(labels.job ?? "");
    const emptyJobs = emptyJobsOf(names, targets.data.activeTargets);
    const jobs = [...jobsOf(targets.data.activeTargets, samples), ...emptyJobs.map((name): Job => ({ name, targets: [], failing: [] }))];
    return { all: targets.data.activeTargets, jobs, emptyJobs, downElsewhere: [...down.keys()] };
  });
  const { data } = loaded;
  const [failure, discovery] = useDiscoveryFailure();
  // Prometheus' links name a job in `pool` or `scrapePool`.
  const { params, name } = place.value;
  const [filter, setFilter] = param("search", params.get("pool") ?? params.get("scrapePool") ?? "");
  const [show, setShow] = param<Show>("show", name === "service-discovery" ? "dropped" : "all");
  const found = useMemo(() => (data?.jobs ?? []).map((job) => narrowed(job, filter)).filter((job) => job !== undefined), [data, filter]);
  if (!data) return <Unloaded of={loaded} />;
  const doubt = doubtOf(data.emptyJobs, failure);
  const failing = data.jobs.filter((job) => job.failing.length > 0);
  const shown = show === "failing" ? found.filter((job) => job.failing.length > 0) : found;
  return (
    <>
      <Sentence all={data.all} failing={failing} nEmpty={data.emptyJobs.length} doubt={doubt} basis={[loaded, discovery]} />
      <Freshness of={loaded} />
      {failure && data.all.length > 0 && (
        <Note level="soon" title="Discovery">
          {doubt}
        </Note>
      )}
      <Losses all={data.all} />
      {data.downElsewhere.length > 0 && (
        <Note level="soon" title="Not scraped here" action={<a class="push" href={link("query", { "g0.expr": "up == 0", "g0.tab": "table" })}>Show them</a>}>
          Targets of {list(data.downElsewhere)} are down. If another server scrapes them and sends the samples, it has their errors.
        </Note>
      )}
      <section class="panel jobs" aria-label="Jobs">
        <header>
          <Segments
            label="Show"
            value={show}
            options={[
              ["all", `All jobs ${data.jobs.length}`],
              ["failing", `Failing ${failing.length}`],
              ["dropped", "Dropped"],
            ]}
            onChange={setShow}
          />
          <span class="push" />
          <Filter label="Job, address or label" value={filter} onChange={setFilter} />
        </header>
        {show === "dropped" ? <Dropped filter={filter} /> : <JobRows jobs={shown} loaded={loaded} isFiltered={filter !== ""} />}
      </section>
      <WhyMissing doubt={doubt} />
    </>
  );
}

function jobsOf(targets: Target[], samples: Map<string, number>): Job[] {
  const jobs = new Map<string, Job>();
  for (const target of targets) {
    const name = target.scrapePool;
    const job = jobs.get(name) ?? { name, targets: [], failing: [], samples: undefined };
    job.samples = Math.max(job.samples ?? 0, samples.get(target.labels["job"] ?? name) ?? 0) || undefined;
    job.targets.push(target);
    if (target.health === "down") job.failing.push(target);
    jobs.set(name, job);
  }
  return [...jobs.values()].sort((a, b) => Number(b.failing.length > 0) - Number(a.failing.length > 0) || (a.name < b.name ? -1 : 1));
}

/** Returns the job with the targets that match, or undefined if none does. */
function narrowed(job: Job, filter: string): Job | undefined {
  const text = filter.toLowerCase();
  if (text === "" || job.name.toLowerCase().includes(text)) return job;
  const matches = (target: Target) => [target.scrapeUrl, ...Object.values(target.labels)].some((value) => value.toLowerCase().includes(text));
  const targets = job.targets.filter(matches);
  return targets.length > 0 ? { ...job, targets, failing: job.failing.filter(matches) } : undefined;
}

/** Names the targets that are up, but of whose last page some samples were not stored. */
function Losses({ all }: { all: Target[] }) {
  const [first, ...others] = all.filter(({ health, lastError }) => health === "up" && lastError !== "");
  if (!first) return null;
  return (
    <Note level="soon" title="Not all is stored">
      {nameOf(first)}: {first.lastError}. {others.length > 0 && `${capital(count(others.length, "more target loses", "more targets lose"))} samples.`}
    </Note>
  );
}

function Sentence({ all, failing, nEmpty, doubt, basis }: { all: Target[]; failing: Job[]; nEmpty: number; doubt: string; basis: Loaded[] }) {
  const down = failing.flatMap((job) => job.failing);
  const nUp = all.filter(({ health }) => health === "up").length;
  const [first] = down;
  const good = { of: basis, whether: "all targets are scraped" };
  if (all.length === 0 && teamName.value) return <GoodAnswer {...good} besides={doubt}>{allScrapedText(0)}</GoodAnswer>;
  if (all.length === 0) return <GoodAnswer {...good} besides={doubt} more="To scrape something, add a job to the configuration.">Pleiades has no targets.</GoodAnswer>;
  if (nUp === all.length) return <GoodAnswer {...good} besides={nEmpty > 0 && `${capital(count(nEmpty, "job has", "jobs have"))} no targets.`}>{allScrapedText(nUp)}</GoodAnswer>;
  // Relabeling may give the targets of one job of the table many values of the label `job`.
  const jobs = list([...new Set(down.map(({ labels, scrapePool }) => labels["job"] ?? scrapePool))], 3);
  const who = first && down.length === 1 ? `${nameOf(first)} fails` : `${capital(count(down.length, "target"))} of ${jobs} fail`;
  if (first && !areFresh(...basis)) return <Answer>{who}.</Answer>;
  return (
    <GoodAnswer {...good} besides={first ? `${who}.` : `${capital(count(all.length - nUp, "waits for its", "wait for their"))} first scrape.`}>
      {whole(nUp)} of {whole(all.length)} targets {nUp === 1 ? "is" : "are"} scraped.
    </GoodAnswer>
  );
}
