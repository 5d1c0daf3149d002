// Figures of the members, from the metrics that the cluster scrapes of itself.
import type { Labels } from "./api";
import type { Member } from "./cluster";
import { numbers } from "./promql";

const QUERIES = {
  samples: "sum by (instance, pod) (rate(prometheus_tsdb_head_samples_appended_total[2m]))",
  retentionTime: "prometheus_tsdb_retention_limit_seconds",
  retentionSize: "prometheus_tsdb_retention_limit_bytes",
  queries: "sum by (instance, pod) (rate(pleiades_querier_queries_total[2m]))",
  groups: "pleiades_ruler_groups",
};

export type Figure = keyof typeof QUERIES;

/** Formats a figure of a member; a dash if it is unknown. */
export type Figures = (name: Figure, member: Member, format: (value: number) => string) => string;

export async function loadFigures(names: Figure[], time: number, signal: AbortSignal): Promise<Figures> {
  const results = await Promise.all(names.map((name) => numbers(QUERIES[name], time, signal)));
  return (name, member, format) => {
    const found = results[names.indexOf(name)]?.find(({ labels }) => isOf(member, labels));
    return found && member.state !== "unhealthy" ? format(found.value) : "–";
  };
}

/** Targets are named by their pod in Kubernetes, and elsewhere by their address. */
function isOf({ id, address }: Member, { instance = "", pod }: Labels): boolean {
  const local = (text: string) => text.replace(/^(localhost|0\.0\.0\.0|127\.0\.0\.1|\[::1?\]):/, ":");
  return pod === id || instance === id || local(instance) === local(address);
}

/** Formats a figure from the heartbeats of a member; a dash if it is unknown. */
export const reported = (value: number | undefined, format: (value: number) => string): string => (value === undefined ? "–" : format(value));
