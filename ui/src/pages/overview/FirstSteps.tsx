// A cluster that watches only itself: what it sees, and what to do next.
import { useEffect } from "preact/hooks";
import { get } from "../../core/api";
import type { ClusterState } from "../../core/cluster";
import { capital, count, list, short } from "../../core/format";
import { useLoad } from "../../core/load";
import { link } from "../../core/place";
import { numbers } from "../../core/promql";
import { now, refresh } from "../../core/range";
import { Answer, Copy } from "../../parts/basics";
import { Changes } from "./Changes";
import { Groups, MEMBER } from "./Groups";
import type { Job } from "./Overview";

const EXAMPLE = `  - job_name: node
    static_configs:
      - targets: ["127.0.0.1:9100"]
`;

export function FirstSteps({ jobs }: { jobs: Job[] }) {
  const { data } = useLoad(String(now.value), async (signal) => {
    const [state, flags, series] = await Promise.all([
      get<ClusterState>("status/cluster", {}, signal),
      get<Record<string, string>>("status/flags", {}, signal),
      numbers("sum(scrape_samples_post_metric_relabeling)", now.peek(), signal),
    ]);
    return { members: state.data.members, file: flags.data["config.file"], series: series[0]?.value ?? 0 };
  });
  const members = data?.members ?? [];
  const active = members.filter(({ state }) => state === "active");
  const away = members.filter(({ state }) => state === "unhealthy").map(({ id }) => id);
  const roles = ["discoverer", "ingester", "querier", "ruler"].flatMap((role) => {
    const n = members.filter((member) => member.role === role).length;
    return n > 0 ? [count(n, role)] : [];
  });
  const address = new URL(".", document.baseURI).href.replace(/\/$/, "");
  const nTargets = jobs.reduce((n, { all }) => n + all, 0);
  useEffect(() => {
    // Right after the start, the first scrapes are only seconds away.
    const timer = nTargets === 0 ? setTimeout(refresh, 3000) : undefined;
    return () => clearTimeout(timer);
  }, [jobs]);
  return (
    <>
      {away.length > 0 ? (
        <Answer more={<a href={link("cluster")}>Is any data at risk?</a>}>{`${list(away)} ${away.length === 1 ? "is" : "are"} unhealthy.`}</Answer>
      ) : (
        <Answer more="Give it something else to watch.">Pleiades runs and watches itself.</Answer>
      )}
      <div class="evidence">
        <Groups kinds={[MEMBER, "instance"]} title="What it sees of itself" />
      </div>
      <div class="context">
        <section class="panel steps">
          <ol>
            <li class={data && active.length === members.length ? "done" : ""}>
              <b>Start the cluster</b>
              <span class="quiet">{data && `${active.length} of ${members.length} ready`}</span>
              <p>{data ? `${capital(list(roles, 9))} with ${count(nTargets, "target")} and ${short(data.series)} series.` : "…"}</p>
            </li>
            <li>
              <b>Add a job</b>
              <Copy text={EXAMPLE}>Copy</Copy>
              <p>
                Paste these lines below <code>scrape_configs</code> in <code>{data?.file ?? "prometheus.yml"}</code>. They scrape a node exporter on the same machine.
              </p>
              <pre>{EXAMPLE}</pre>
            </li>
            <li>
              <b>Point Grafana at it</b>
              <Copy text={address}>Copy</Copy>
              <p>
                Add a Prometheus data source with <code>{address}</code>.
              </p>
            </li>
            <li>
              <b>Ask something</b>
              <a class="button" href={link("query")}>
                Query
              </a>
              <p>The editor knows your metrics and completes them.</p>
            </li>
          </ol>
        </section>
        <Changes />
      </div>
    </>
  );
}
