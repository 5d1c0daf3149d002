// The changes of the last 24 hours that may cause alerts: rollouts, restarts, reloads, new series, members.
import { get, type Labels } from "./api";
import { isAdmin } from "./caller";
import { clock, DAY } from "./clock";
import type { ClusterState } from "./cluster";
import { list, short, whole } from "./format";
import { optional } from "./gaps";
import { labelsKey } from "./labels";
import { numbers, overTime, type Series } from "./promql";
import { aligned } from "./step";

export interface Change {
  /** Seconds since the epoch. */
  at: number;
  /** True if it may have happened earlier, by up to `STEP`. */
  isRough?: boolean | undefined;
  /** A clause such as "checkout-api started a rollout". */
  text: string;
  more?: string;
  /** True if the clause begins with a name, which keeps its case. */
  isNamed: boolean;
  /** True if it is more often the effect of another change than a cause. */
  isEffect?: boolean;
  /** The page that explains it. */
  page?: "cardinality";
  /** The jobs or deployments that it concerns. */
  names?: (string | undefined)[];
  namespace?: string | undefined;
}

/** The resolution of changes that have no timestamp of their own, in seconds. */
const STEP = 300;
/** The resolution of the newest rollbacks, and the number of steps that are looked at so closely. */
const FINE_STEP = 10;
const MOST_REFINED = 3;
/** The least increase of the series of a job that is a change: a number and a factor. */
const JUMP = { series: 500, factor: 1.25 };

/** A ReplicaSet may have been deleted since, and kube-state-metrics may have moved to another address. */
const ROLLOUTS = `max by (namespace, replicaset) (last_over_time(kube_replicaset_created[1d])) * on (namespace, replicaset) group_right ()
  group by (namespace, replicaset, owner_name) (last_over_time(kube_replicaset_owner{owner_kind="Deployment"}[1d]))`;

const replicas = (offset: number): string => `max by (namespace, replicaset) (kube_replicaset_spec_replicas offset ${offset}s)
  * on (namespace, replicaset) group_left (owner_name) group by (namespace, replicaset, owner_name) (kube_replicaset_owner{owner_kind="Deployment"})`;
/** A rollback creates no ReplicaSet. It scales an old one up from zero, while another one of the Deployment has replicas. */
const ROLLBACKS = `${replicas(0)} > 0 and ${replicas(STEP)} == 0 and on (namespace, owner_name) ${replicas(STEP)} > 0
  and on (namespace, replicaset) kube_replicaset_created < time() - ${2 * STEP}`;

/** Returns the changes up to `time`, newest first. */
export async function loadChanges(time: number, signal: AbortSignal): Promise<Change[]> {
  const since = Math.round(time - DAY);
  const overDay = async (query: string, end = time) => (await optional(overTime(query, aligned({ start: since, end }, STEP), STEP, signal), signal))?.data.result ?? [];
  const [rollouts, rollbacks, starts, versions, sizes, members = []] = await Promise.all([
    numbers(`${ROLLOUTS} > ${since}`, time, signal),
    // The step after the present shows a rollback at once.
    overDay(ROLLBACKS, time + STEP).then((all) => rollbacksOf(all, time, signal)),
    numbers(`max by (job, instance, pod) (process_start_time_seconds) > ${since}`, time, signal),
    overDay("max(pleiades_discoverer_config_version)"),
    overDay("sum by (job) (scrape_samples_post_metric_relabeling)"),
    isAdmin() ? optional(memberChanges(since, signal), signal) : [],
  ]);
  const processes = starts.map(({ labels, value }) => ({ job: labels["job"] ?? "", instance: labels["pod"] ?? labels["instance"] ?? "", at: value }));
  const isRolledOut = (pod: string, at: number) => rollouts.some(({ labels, value }) => pod.startsWith(`${labels["owner_name"]}-`) && Math.abs(at - value) < STEP);
  return [
    ...rollouts.map(({ labels, value }) => ({ at: value, text: `${labels["owner_name"]} started a rollout`, more: `in ${labels["namespace"]}`, names: [labels["owner_name"]], namespace: labels["namespace"], isNamed: true })),
    ...rollbacks,
    ...startsOf(processes.filter(({ instance, at }) => !isRolledOut(instance, at))),
    ...versions.flatMap(records).map(({ at }) => ({ at, isRough: true, text: "the configuration changed", isNamed: false })),
    ...sizes.flatMap(newSeries),
    ...members,
  ].sort((a, b) => b.at - a.at);
}

/** Returns the mark of a change in a graph. That of a rough one may lie after its effects, and says so. */
export const markOf = (change: Change): { at: number; text: string } => ({ at: change.at, text: change.isRough ? `${timeOf(change)} ${change.text}` : change.text });

export const timeOf = ({ at, isRough }: Pick<Change, "at" | "isRough">): string => (isRough ? `by ${clock(at)}` : clock(at));

/** Returns the changes that may have caused something with these labels: those that name a value of them, or else the others. `isStrict` leaves out those about other names, also in the same namespace. */
export function possibleCauses(changes: Change[], labels: Labels[], { isStrict = false } = {}): Change[] {
  const values = new Set<string | undefined>(labels.flatMap(Object.values));
  const causes = changes.filter(({ isEffect }) => !isEffect);
  const isNamed = (name: string | undefined) => values.has(name) || labels.some(({ pod }) => pod?.startsWith(`${name}-`));
  const related = causes.filter(({ names, namespace }) => names?.some(isNamed) || (!isStrict && values.has(namespace)));
  return related.length > 0 ? related : causes.filter(({ names }) => !isStrict || !names);
}

/** Returns the samples that exceed all earlier ones, with the maximum before them. */
function records({ values = [] }: Series): { at: number; value: number; before: number }[] {
  let most = Number(values[0]?.[1]);
  return values.flatMap(([at, text]) => {
    const before = most;
    most = Math.max(most, Number(text));
    return most > before ? [{ at, value: most, before }] : [];
  });
}

/** Returns the jumps in the number of series of a job. Targets that recover from an outage cause none. */
export function newSeries(sizes: Series): Change[] {
  return records(sizes)
    .filter(({ value, before }) => value - before >= JUMP.series && value >= before * JUMP.factor)
    .map(({ at, value, before }) => ({ at, isRough: true, text: `${sizes.metric["job"]} added ${short(value - before)} series`, more: `It had ${short(before)} before`, isNamed: true, isEffect: true, page: "cardinality" }));
}

/** Turns the results of `ROLLBACKS` into changes. The newest ones get a finer time, which is still that of a scrape after them. */
async function rollbacksOf(all: Series[], time: number, signal: AbortSignal): Promise<Change[]> {
  const found = all.flatMap(({ metric, values = [] }) => values.map(([end]) => ({ metric, end })));
  const ends = [...new Set(found.map(({ end }) => end))].sort((a, b) => b - a).slice(0, MOST_REFINED);
  const refine = async (end: number) => [end, await optional(overTime(ROLLBACKS, { start: end - STEP, end }, FINE_STEP, signal), signal)] as const;
  const refined = new Map(await Promise.all(ends.map(refine)));
  return found.map(({ metric, end }) => {
    const { owner_name: name, namespace } = metric;
    const at = refined.get(end)?.data.result.find((one) => labelsKey(one.metric) === labelsKey(metric))?.values?.[0]?.[0];
    return { at: Math.min(at ?? end, time), isRough: true, text: `${name} returned to an earlier revision`, more: `in ${namespace}`, names: [name], namespace, isNamed: true };
  });
}

/** Returns the ingesters that joined, left or became unhealthy. */
async function memberChanges(since: number, signal: AbortSignal): Promise<Change[]> {
  const { data } = await get<ClusterState>("status/cluster", {}, signal);
  const seconds = (time: string) => Date.parse(time) / 1000;
  const moves = data.epochs
    .filter(({ epoch }) => epoch > 1)
    .flatMap(({ from, joined, left }) => [
      ...(joined.length > 0 ? [{ at: seconds(from), text: `${list(joined)} joined`, isNamed: true }] : []),
      ...(left.length > 0 ? [{ at: seconds(from), text: `${list(left)} left`, isNamed: true }] : []),
    ]);
  const away = data.members.filter(({ state }) => state === "unhealthy").map(({ id, since }) => ({ at: seconds(since), text: `${id} became unhealthy`, isNamed: true }));
  return [...moves, ...away].filter(({ at }) => at > since);
}

/** Processes that start in the same minute are one change. Only the last start of those that run is known. */
function startsOf(starts: { job: string; instance: string; at: number }[]): Change[] {
  const found: { at: number; jobs: Set<string>; instances: string[] }[] = [];
  for (const { job, instance, at } of starts.sort((a, b) => a.at - b.at)) {
    let last = found.at(-1);
    if (!last || Math.floor(at / 60) > Math.floor(last.at / 60)) found.push((last = { at, jobs: new Set(), instances: [] }));
    last.jobs.add(job);
    last.instances.push(instance);
  }
  return found.map(({ at, jobs, instances }) => {
    const names = [...jobs].sort();
    if (names.length === 1) return { at, names, text: `${names[0]} started`, more: list(instances, 1), isNamed: true };
    return { at, names, text: `${whole(instances.length)} of the running processes started`, more: list(names), isNamed: false };
  });
}
