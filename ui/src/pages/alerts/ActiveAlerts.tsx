// Active alerts, then those that ended since yesterday, with the days on which they fired.
import { useState } from "preact/hooks";
import { isUrgent, identifyingLabels, valueText, type ActiveAlert } from "../../core/alerts";
import type { Labels } from "../../core/api";
import { clock, DAY } from "../../core/clock";
import { duration, elapsed, exactQuantity } from "../../core/format";
import { labelsKey } from "../../core/labels";
import { areFresh, type Loaded } from "../../core/load";
import { now } from "../../core/range";
import { muteText, routingLoader, type Route } from "../../core/routing";
import { unitOf } from "../../core/units";
import { alertQuestion, whyLink } from "../../core/why";
import { Badge, Meter, Wide } from "../../parts/basics";
import { Reassurance } from "../../parts/freshness";
import { AlertDetails } from "./AlertDetails";
import type { Firing, History } from "./history";
import { Days, Timeline } from "./Timeline";

export function ActiveAlerts({ all, hasWatchdog, history, rules, filter }: { all: ActiveAlert[]; hasWatchdog: boolean; history: History | undefined; rules: Loaded; filter: string }) {
  const active = all.filter(({ alert }) => isWanted(alert.labels, filter));
  const keys = new Set(all.map(({ alert }) => labelsKey(alert.labels)));
  // An alert that is missing from an incomplete list may still fire.
  const ended = [...(history && areFresh(rules) ? history.all.values() : [])].filter(
    ({ labels, spans }) => !keys.has(labelsKey(labels)) && (spans.at(-1)?.[1] ?? 0) > now.value - DAY && isWanted(labels, filter),
  );
  return (
    <Wide>
      <table class="table">
        <thead>
          <tr>
            <th>State</th>
            <th>Alert</th>
            <th class="num">Value</th>
            <th class="wide-only">Limit</th>
            <th class="num wide-only">Since</th>
            <th class="wide-only">
              <Days end={history?.end ?? now.value} />
            </th>
            <th class="wide-only">Receivers or silence</th>
          </tr>
        </thead>
        <tbody>
          {active.map((one) => (
            <ActiveRow key={labelsKey(one.alert.labels)} {...one} firing={history?.all.get(labelsKey(one.alert.labels))} end={history?.end} />
          ))}
          {active.length === 0 && (
            <tr>
              <td colSpan={7} class="second">
                <Reassurance of={[rules]}>{all.length === 0 ? "No alert is active" : "No active alert matches"}{hasWatchdog ? ", apart from the Watchdog." : "."}</Reassurance>
              </td>
            </tr>
          )}
          {ended.length > 0 && (
            <tr class="group">
              <td colSpan={7}>Ended since yesterday</td>
            </tr>
          )}
          {ended.map((firing) => (
            <EndedRow key={labelsKey(firing.labels)} firing={firing} end={history?.end} />
          ))}
        </tbody>
      </table>
    </Wide>
  );
}

/** `team=shop` looks at a label, other text at all of them. */
export function isWanted(labels: Labels, filter: string): boolean {
  const [, name, value] = /^\s*([\w.]+)\s*=\s*"?([^"]*)"?\s*$/.exec(filter) ?? [];
  if (name !== undefined && value !== undefined) return (labels[name] ?? "").startsWith(value);
  const text = filter.trim().toLowerCase();
  return text === "" || Object.values(labels).some((own) => own.toLowerCase().includes(text));
}

function Name({ labels }: { labels: Labels }) {
  return (
    <span class="tags">
      <b>{labels["alertname"]}</b>
      {identifyingLabels({ labels })
        .slice(0, 4)
        .map(([name, value]) => (
          <span key={name} class="tag" title={`${name}="${value}"`}>
            {value}
          </span>
        ))}
    </span>
  );
}

function ActiveRow({ alert, rule, route, level, threshold, firing, end }: ActiveAlert & { firing: Firing | undefined; end: number | undefined }) {
  const [isOpen, setOpen] = useState(false);
  const since = Date.now() / 1000 - Date.parse(alert.activeAt) / 1000;
  const isPending = alert.state === "pending";
  const delivery = deliveryOf(route, isPending);
  const wait = rule.duration ?? 0;
  const unit = unitOf(threshold?.left ?? rule.query);
  return (
    <>
      <tr data-row aria-current={isOpen ? "true" : undefined}>
        <td>
          <Badge level={level}>
            <span class={level}>{isPending ? "Pending" : level !== "fine" ? "Firing" : route?.silencedBy.length ? "Silenced" : "Inhibited"}</span>
          </Badge>
        </td>
        <td class="main">
          <button type="button" class="row" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            <Name labels={alert.labels} />
          </button>
        </td>
        <td class="num">
          <b>{valueText(alert, unit)}</b>
        </td>
        <td class="quiet wide-only">{threshold && `${threshold.operator} ${exactQuantity(threshold.limit, unit)}`}</td>
        <td class="num wide-only">
          {isPending && wait > 0 ? (
            <>
              {elapsed(Math.min(since, wait))} of {duration(wait)} <Meter share={since / wait} level="soon" />
            </>
          ) : (
            elapsed(since)
          )}
        </td>
        <td class="wide-only">{end && <Timeline spans={firing?.spans ?? []} end={end} level={level} />}</td>
        <td class="second wide-only">
          <span class="cut delivery" title={delivery}>
            {delivery}
          </span>
        </td>
      </tr>
      {isOpen && (
        <tr class="inside">
          <td colSpan={7}>
            <AlertDetails alert={alert} rule={rule} threshold={threshold} />
          </td>
        </tr>
      )}
    </>
  );
}

function EndedRow({ firing, end }: { firing: Firing; end: number | undefined }) {
  const [from = 0, to = 0] = firing.spans.at(-1) ?? [];
  return (
    <tr data-row>
      <td>
        <Badge level="fine">Ended</Badge>
      </td>
      <td class="main">
        <a class="plain" href={whyLink(alertQuestion(firing.labels, Math.ceil(to)))}>
          <Name labels={firing.labels} />
        </a>
      </td>
      <td />
      <td class="wide-only" />
      <td class="num wide-only">
        {clock(from)}, last at {clock(to)}
      </td>
      <td class="wide-only">{end && <Timeline spans={firing.spans} end={end} level={isUrgent(firing.labels) ? "now" : "soon"} />}</td>
      <td class="wide-only" />
    </tr>
  );
}

/** Says who is notified of an alert, or why nobody is. */
function deliveryOf(route: Route | undefined, isPending: boolean): string {
  if (!route) return isPending ? "nobody yet" : areFresh(routingLoader.loaded.value) ? "not in an Alertmanager" : "unknown";
  return muteText(route) ?? route.receivers.join(", ");
}
