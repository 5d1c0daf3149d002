// The active alerts with the value beside its limit.
import { isOfAlert, identifyingLabels, recoveryText, valueText, type ActiveAlert } from "../../core/alerts";
import { duration, elapsed, whole } from "../../core/format";
import { useLoad, type Loaded } from "../../core/load";
import { link } from "../../core/place";
import { overTime, valuesOf } from "../../core/promql";
import { now, view } from "../../core/range";
import { aligned, niceStep } from "../../core/step";
import { exploreLink, type Subject, type Subjects } from "../../core/subjects";
import { unitOf } from "../../core/units";
import { alertQuestion, whyLink } from "../../core/why";
import { Badge, Panel } from "../../parts/basics";
import { Spark } from "../../parts/Spark";
import { fold, subjectsText, type Fold } from "./fold";
import { IncidentRow } from "./IncidentRow";
import { incidentsOf, loadCauses, type Incident } from "./incidents";

const FEW = 8;
/** More rows are shown if they are urgent, up to this number. */
const MOST_URGENT = 24;

export function AlertList({ active, subjects }: { active: ActiveAlert[]; subjects: Loaded<Subjects> }) {
  const causes = useLoad(String(now.value), (signal) => loadCauses(now.peek(), signal));
  const [incidents, others] = incidentsOf(active, subjects.data, causes.failure ? [] : (causes.data ?? []));
  const folds = fold(others, subjects.data);
  // Incidents are cut apart from other rows, so that newer alerts do not push a cause off the page.
  const rows = [...incidents.slice(0, FEW), ...folds.filter(({ oldest }, i) => i < (oldest.level === "now" ? MOST_URGENT : FEW))];
  const rank = ({ alerts }: (typeof rows)[number]) => active.findIndex((one) => one === alerts[0]);
  const nHidden = active.length - rows.reduce((n, { alerts }) => n + alerts.length, 0);
  const foldRow = (row: Fold<ActiveAlert>) => <Row key={row.key} row={row} isWaiting={subjects.state === "loading"} />;
  const incidentRow = (incident: Incident<ActiveAlert>) => (
    <IncidentRow key={`${incident.cause.namespace} ${incident.cause.name}`} incident={incident}>
      {fold(incident.alerts, subjects.data).map(foldRow)}
    </IncidentRow>
  );
  return (
    <Panel label="Alerts">
      {rows.toSorted((a, b) => rank(a) - rank(b)).map((row) => ("cause" in row ? incidentRow(row) : foldRow(row)))}
      {nHidden > 0 && (
        <p class="below">
          <a href={link("alerts")}>{whole(nHidden)} more</a>
        </p>
      )}
    </Panel>
  );
}

function summaryOf({ alert }: ActiveAlert): string {
  const { summary, description, message } = alert.annotations;
  return recoveryText(alert) ?? summary ?? description ?? message ?? identifyingLabels(alert).map(([, value]) => value).join(", ");
}

/** While `isWaiting` for the subjects, the row names no job, which may be that of an exporter. */
function Row({ row, isWaiting }: { row: Fold<ActiveAlert>; isWaiting: boolean }) {
  const { alert, rule, level, threshold } = row.oldest;
  const expression = threshold?.left ?? rule.query;
  const step = niceStep(view.value, 60);
  const range = aligned(view.value, step);
  const values = useLoad(JSON.stringify([expression, range, alert.labels]), async (signal) => {
    const { data } = await overTime(expression, range, step, signal);
    const own = data.result.find(({ metric }) => isOfAlert(alert)(metric));
    return own ? valuesOf(own, range, step) : [];
  }).data;
  const unit = unitOf(expression);
  const since = Date.now() / 1000 - Date.parse(alert.activeAt) / 1000;
  const text = summaryOf(row.oldest);
  const isPending = alert.state === "pending" && !!rule.duration;
  const { job, namespace = null } = alert.labels;
  // A graph of `absent` says nothing about the reason.
  const missing = rule.query.startsWith("absent(up{") && job;
  const subjects: Subject[] = row.subjects.length === 0 && job && !isWaiting ? [{ kind: "job", name: job, namespace, workload: null }] : row.subjects;
  const [name, place] = subjectsText({ ...row, subjects });
  const metrics = subjects[0] && subjects.length === 1 && !missing && exploreLink(subjects[0], alert.labels);
  return (
    <div class="alert" data-row>
      <Badge level={level}>
        <span class={level}>{alert.state === "firing" ? "Firing" : "Pending"}</span>
      </Badge>
      <div>
        <a href={link("alerts", { search: alert.labels["alertname"] ?? "" })}>
          <b>{alert.labels["alertname"]}</b>
        </a>{" "}
        {metrics ? (
          <a class="second" title={`Explore ${name}`} href={metrics}>
            {name}
          </a>
        ) : (
          <span class="second">{name}</span>
        )}{" "}
        <span class="quiet">{place}</span>
        <p class="cut">{row.alerts.every((one) => summaryOf(one) === text) ? text : `The oldest: ${text}`}</p>
      </div>
      {values ? <Spark values={values} limit={threshold?.limit} width={150} height={28} /> : <span class="spark" />}
      <span class="num">{valueText(alert, unit)}</span>
      <span class="num second since">{isPending ? `${elapsed(since)} of ${duration(rule.duration ?? 0)}` : elapsed(since)}</span>
      <a class={`button ${level === "now" ? "" : "plain"}`} href={missing ? link("targets", { missing }) : whyLink(alertQuestion(alert.labels))}>
        Look into it
      </a>
    </div>
  );
}
