// What the Alerts page and the page of an alert both show of it.
import type { JSX } from "preact";
import { get, type Labels } from "../core/api";
import { isAdmin } from "../core/caller";
import { labelName, labelsKey, quote } from "../core/labels";
import { useLoad } from "../core/load";
import { routing } from "../core/routing";
import { runbookLink } from "../core/runbook";

/** These annotations have their own place. */
const SHOWN_ELSEWHERE = ["summary", "description", "message", "runbook_url"];

/** Shows what stands between backticks as code. */
export function WithCode({ text }: { text: string }): JSX.Element {
  return <>{text.split(/`([^`]+)`/).map((part, i) => (i % 2 === 0 ? part : <code key={i}>{part}</code>))}</>;
}

/** Lists annotations such as `dashboard`. Only http and https URLs are links. */
export function OtherAnnotations({ annotations }: { annotations: Labels }): JSX.Element {
  const others = Object.entries(annotations).filter(([name, text]) => text !== "" && !SHOWN_ELSEWHERE.includes(name));
  return (
    <>
      {others.map(([name, text]) => (
        <p key={name} class="second annotation">
          {name}: {runbookLink(text) ? <a href={runbookLink(text)} target="_blank" rel="noreferrer">{text}</a> : text}
        </p>
      ))}
    </>
  );
}

/** Returns the URL of the first Alertmanager, if there is one. */
async function managerUrl(signal: AbortSignal): Promise<string | undefined> {
  const { data } = await get<{ activeAlertmanagers: { url: string }[] }>("alertmanagers", {}, signal);
  return data.activeAlertmanagers[0]?.url.replace(/\/api\/v\d\/alerts$/, "");
}

/** Opens the form for a silence of the alert with these labels, once the Alertmanager has it. Only admins know the Alertmanagers. */
export function SilenceLink({ labels }: { labels: Labels }): JSX.Element | null {
  const manager = useLoad(isAdmin() ? "alertmanagers" : null, managerUrl).data;
  const sent = routing.value.routes.get(labelsKey(labels))?.sentLabels;
  if (!manager || !sent) return null;
  const filter = `{${Object.entries(sent).map(([name, value]) => `${labelName(name)}=${quote(value)}`).join(", ")}}`;
  return (
    <a class="button plain" href={`${manager}/#/silences/new?filter=${encodeURIComponent(filter)}`} target="_blank" rel="noreferrer">
      Silence
    </a>
  );
}
