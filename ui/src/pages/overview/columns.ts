// The columns of the overview's table: each uses the first of its metrics that exists.
import type { Unit } from "../../core/format";

export interface Column {
  title: string;
  unit: Unit;
  /** Pairs of a metric and the query for which it is needed; $by is the label of the rows. */
  queries: [string, string][];
  /** The query for the rows of node exporters, whose own process says nothing about the machine. */
  machine?: string;
  /** Values above it are trouble. */
  limit?: number;
  /** Whether the column has a line for today and yesterday. */
  hasLine?: boolean;
  /** Whether a difference from yesterday is shown. */
  isCompared?: boolean;
}

const REQUESTS = ["http_requests_total", "http_server_requests_seconds_count", "http_request_duration_seconds_count", "http_server_request_duration_seconds_count", "prometheus_http_requests_total"];
const FAILED = '{code=~"5.."}';

export const COLUMNS: Column[] = [
  { title: "Requests/s", unit: "", hasLine: true, isCompared: true, queries: REQUESTS.map((metric) => [metric, `sum by ($by) (rate(${metric}[5m]))`]) },
  {
    title: "Errors",
    unit: "%",
    limit: 1,
    queries: REQUESTS.map((metric) => [metric, `100 * (sum by ($by) (rate(${metric}${FAILED}[5m])) or 0 * sum by ($by) (rate(${metric}[5m]))) / sum by ($by) (rate(${metric}[5m]))`]),
  },
  {
    title: "p99",
    unit: "s",
    isCompared: true,
    queries: ["http_request_duration_seconds", "http_server_requests_seconds", "http_server_request_duration_seconds"].map((metric) => [
      `${metric}_bucket`,
      `histogram_quantile(0.99, sum by ($by, le) (rate(${metric}_bucket[5m])))`,
    ]),
  },
  {
    title: "CPU cores",
    unit: "",
    hasLine: true,
    isCompared: true,
    queries: [
      ["container_cpu_usage_seconds_total", 'sum by ($by) (rate(container_cpu_usage_seconds_total{container!=""}[5m]))'],
      ["process_cpu_seconds_total", "sum by ($by) (rate(process_cpu_seconds_total[5m]))"],
    ],
    machine: 'sum by ($by) (rate(node_cpu_seconds_total{mode!~"idle|iowait|steal"}[5m]))',
  },
  {
    title: "Memory",
    unit: "B",
    isCompared: true,
    queries: [
      ["container_memory_working_set_bytes", 'sum by ($by) (container_memory_working_set_bytes{container!=""})'],
      ["process_resident_memory_bytes", "sum by ($by) (process_resident_memory_bytes)"],
    ],
    machine: "sum by ($by) (node_memory_MemTotal_bytes - node_memory_MemAvailable_bytes)",
  },
  {
    title: "Restarts",
    unit: "",
    queries: [
      ["kube_pod_container_status_restarts_total", "sum by ($by) (round(increase(kube_pod_container_status_restarts_total[1d])))"],
      ["process_start_time_seconds", "sum by ($by) (changes(process_start_time_seconds[1d]))"],
    ],
    // node_boot_time_seconds also changes when the clock is set.
    machine: "sum by ($by) (resets(node_context_switches_total[1d]))",
  },
];

/** Returns the columns that `metrics` can fill, and the query for the rows that show machines, if there can be any. */
export function columnsOf(by: string, metrics: ReadonlySet<string>): { columns: { column: Column; query: string }[]; machines: string | undefined } {
  // A machine is not part of the namespace of its exporter. Where containers are measured, all rows show containers.
  const hasMachines = metrics.has("node_cpu_seconds_total") && by !== "namespace" && !metrics.has("container_cpu_usage_seconds_total");
  const machines = hasMachines ? `group by (${by}) (node_cpu_seconds_total{mode="idle"})` : undefined;
  const columns = COLUMNS.flatMap((column) => {
    const usual = column.queries.find(([metric]) => metrics.has(metric))?.[1];
    const query = machines && column.machine ? column.machine + (usual ? ` or (${usual} unless ${machines})` : "") : usual;
    return query ? [{ column, query: query.replaceAll("$by", by) }] : [];
  });
  return { columns, machines };
}
