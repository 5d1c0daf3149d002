// Signs that discovery fails. The API does not have its errors; only the log of the discoverers does.
import { get } from "./api";
import { capital, count, list } from "./format";
import { numbersBy } from "./promql";
import type { Target } from "./targets";

export interface DiscoveryState {
  /** The configured jobs that have no target. */
  emptyJobs: string[];
  /** The mechanisms that have failed lately, which is known only if Pleiades scrapes itself. */
  failing: string[];
}

/** A counter may have risen before its first scrape, which `increase` does not see. */
const risen = (counter: string) => `increase(${counter}[15m]) > 0 or (${counter} > 0 unless ${counter} offset 15m)`;
const risenFor = (mechanism: string, counter: string) => `label_replace(${risen(counter)}, "mechanism", "${mechanism}", "", "")`;
const FAILURES = [risen("prometheus_sd_refresh_failures_total"), risenFor("file", "prometheus_sd_file_read_errors_total"), risenFor("kubernetes", "prometheus_sd_kubernetes_failures_total")].join(" or ");

export const loadJobNames = async (signal: AbortSignal): Promise<string[]> => (await get<{ scrapePools: string[] }>("scrape_pools", {}, signal)).data.scrapePools;

export const loadFailingMechanisms = async (time: number, signal: AbortSignal): Promise<string[]> => [...(await numbersBy("mechanism", FAILURES, time, signal)).keys()];

export function emptyJobsOf(jobs: string[], targets: Pick<Target, "scrapePool">[]): string[] {
  const filled = new Set(targets.map(({ scrapePool }) => scrapePool));
  return jobs.filter((job) => !filled.has(job));
}

/** Says why discovery may have missed a target. Empty if there is no sign of that. */
export function doubtOf({ emptyJobs, failing }: DiscoveryState): string {
  const jobs = emptyJobs.length > 0 ? `${capital(count(emptyJobs.length, "job has", "jobs have"))} no targets: ${list(emptyJobs, 8)}. ` : "";
  const log = "the log of the discoverers, or of pleiades all";
  if (failing.length > 0) return `${jobs}Discovery by ${list(failing.map((name) => `${name}_sd_configs`))} has failed in the last 15 minutes. The error is in ${log}.`;
  return jobs && `${jobs}If discovery fails, the error is in ${log}.`;
}
