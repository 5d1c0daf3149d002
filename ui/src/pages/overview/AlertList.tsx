// The active alerts with the value beside its limit.
import { isOfAlert, subjectOf, type ActiveAlert } from "../../core/alerts";
import { duration, elapsed, quantity, whole } from "../../core/format";
import { labelsKey } from "../../core/labels";
import { useLoad } from "../../core/load";
import { link } from "../../core/place";
import { overTime, parseValue, valuesOf } from "../../core/promql";
import { view } from "../../core/range";
import { aligned, niceStep } from "../../core/step";
import { unitOf } from "../../core/units";
import { alertSubject, whyLink } from "../../core/why";
import { Badge, Panel } from "../../parts/basics";
import { Spark } from "../../parts/Spark";

const FEW = 8;

export function AlertList({ active }: { active: ActiveAlert[] }) {
  return (
    <Panel label="Alerts">
      {active.slice(0, FEW).map((one) => (
        <Row key={labelsKey(one.alert.labels)} {...one} />
      ))}
      {active.length > FEW && (
        <p class="below">
          <a href={link("alerts")}>{whole(active.length - FEW)} more</a>
        </p>
      )}
    </Panel>
  );
}

function Row({ alert, rule, level, threshold }: ActiveAlert) {
  const expression = threshold?.left ?? rule.query;
  const step = niceStep(view.value, 60);
  const range = aligned(view.value, step);
  const values = useLoad(JSON.stringify([expression, range]), async (signal) => {
    const { data } = await overTime(expression, range, step, signal);
    const own = data.result.find(({ metric }) => isOfAlert(alert)(metric));
    const values = own ? valuesOf(own, range, step) : [];
    return values.slice(Math.max(values.findIndex((value) => value !== null), 0));
  }).data;
  const unit = unitOf(expression);
  const since = Date.now() / 1000 - Date.parse(alert.activeAt) / 1000;
  const { summary, description, message } = alert.annotations;
  const text = summary ?? description ?? message ?? subjectOf(alert).map(([, value]) => value).join(", ");
  const isPending = alert.state === "pending" && !!rule.duration;
  const { job, namespace } = alert.labels;
  // A graph of `absent` says nothing about the reason.
  const missing = rule.query.startsWith("absent(up{") && job;
  return (
    <div class="alert" data-row>
      <Badge level={level}>
        <span class={level}>{alert.state === "firing" ? "Firing" : "Pending"}</span>
      </Badge>
      <div>
        <a href={link("alerts", { search: alert.labels["alertname"] ?? "" })}>
          <b>{alert.labels["alertname"]}</b>
        </a>{" "}
        {job && !missing && (
          <a class="second" title={`Explore ${job}`} href={link("explore", namespace ? { namespace, job } : { job })}>
            {job}
          </a>
        )}
        <p class="cut">{text}</p>
      </div>
      {values ? <Spark values={values} limit={threshold?.limit} width={150} height={28} /> : <span class="spark" />}
      <span class="num">{quantity(parseValue(alert.value), unit)}</span>
      <span class="num second since">{isPending ? `${elapsed(since)} of ${duration(rule.duration ?? 0)}` : elapsed(since)}</span>
      <a class={`button ${level === "now" ? "" : "plain"}`} href={missing ? link("targets", { missing }) : whyLink(alertSubject(alert.labels))}>
        Look into it
      </a>
    </div>
  );
}
