// One alert: what its author says, and the value beside its limit.
import { useRef } from "preact/hooks";
import { Chart } from "../../chart/Chart";
import { linesOf, Palette } from "../../chart/lines";
import { isOfAlert, recoveryText } from "../../core/alerts";
import { exactQuantity } from "../../core/format";
import { useLoad } from "../../core/load";
import { overTime } from "../../core/promql";
import { refreshes, view } from "../../core/range";
import type { Alert, Rule } from "../../core/rules";
import { runbookLink } from "../../core/runbook";
import { aligned, niceStep } from "../../core/step";
import type { Threshold } from "../../core/threshold";
import { unitOf } from "../../core/units";
import { alertQuestion, whyLink } from "../../core/why";
import { OtherAnnotations, SilenceLink, WithCode } from "../../parts/alert";
import { Freshness } from "../../parts/freshness";

export function AlertDetails({ alert, rule, threshold }: { alert: Alert; rule: Rule; threshold: Threshold | undefined }) {
  const palette = useRef(new Palette());
  const expression = threshold?.left ?? rule.query;
  const step = niceStep(view.value, 250);
  const range = aligned(view.value, step);
  const loaded = useLoad(JSON.stringify([expression, range, refreshes.value]), async (signal) => {
    const { data } = await overTime(expression, range, step, signal);
    const own = data.result.filter(({ metric }) => isOfAlert(alert)(metric));
    return { range, ...linesOf(own.length > 0 ? own : data.result, range, step, palette.current) };
  });
  const { data } = loaded;
  const unit = unitOf(expression);
  const { summary, description, message, runbook_url } = alert.annotations;
  const details = description ?? message;
  const runbook = runbookLink(runbook_url);
  return (
    <div class="details">
      <div>
        {alert.keepFiringSince && <p>{recoveryText(alert)}</p>}
        {summary && <p>{summary}</p>}
        {details && <p class="second"><WithCode text={details} /></p>}
        <OtherAnnotations annotations={alert.annotations} />
        <p>
          {Object.entries(alert.labels).map(([name, value]) => (
            <span key={name} class="tag">
              {name}={value}
            </span>
          ))}
        </p>
        <pre class="expression">{rule.query}</pre>
        <Freshness of={loaded} about="Graph" />
        <p class="bar">
          <a class="button" href={whyLink(alertQuestion(alert.labels))}>
            Look into it
          </a>
          <SilenceLink labels={alert.labels} />
          {runbook && (
            <a class="button plain" href={runbook} target="_blank" rel="noreferrer">
              Runbook
            </a>
          )}
        </p>
      </div>
      {data && (
        <Chart
          label={`Value of ${rule.name}`}
          times={data.times}
          lines={data.lines}
          range={data.range}
          unit={unit}
          height={170}
          question={alertQuestion(alert.labels)}
          limit={threshold && { value: threshold.limit, text: `${threshold.operator} ${exactQuantity(threshold.limit, unit)}` }}
        />
      )}
    </div>
  );
}
