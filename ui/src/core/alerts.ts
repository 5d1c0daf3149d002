// Active alerts with their rules, most urgent first.
import { get, type Labels } from "./api";
import { when } from "./clock";
import { quantity, type Unit } from "./format";
import { labelsKey, matchesLabels } from "./labels";
import { parseValue } from "./promql";
import { isMuted, routing, type Route } from "./routing";
import type { Alert, Rule, RuleGroup, RuleGroups } from "./rules";
import { thresholdOf, type Threshold } from "./threshold";

export interface ActiveAlert {
  rule: Rule;
  alert: Alert;
  /** Silenced and inhibited alerts are fine. */
  level: "now" | "soon" | "fine";
  route: Route | undefined;
  threshold: Threshold | undefined;
}

/** This alert fires always, to show that alerts arrive. */
export const WATCHDOG = "Watchdog";

export const loadRules = async (signal: AbortSignal): Promise<RuleGroup[]> => (await get<RuleGroups>("rules", {}, signal)).data.groups;

export function activeAlerts(groups: RuleGroup[]): ActiveAlert[] {
  const rules = groups.flatMap((group) => group.rules).filter(({ name }) => name !== WATCHDOG);
  const active = rules.flatMap((rule) =>
    (rule.alerts ?? []).map((alert): ActiveAlert => {
      const route = routing.value.routes.get(labelsKey(alert.labels));
      const level = isMuted(route) ? "fine" : alert.state === "firing" && isUrgent(alert.labels) ? "now" : "soon";
      return { rule, alert, route, level, threshold: thresholdOf(rule.query) };
    }),
  );
  const rank = ({ level, alert }: ActiveAlert) => (level === "now" ? 0 : level === "fine" ? 3 : alert.state === "firing" ? 1 : 2);
  return active.sort((a, b) => rank(a) - rank(b) || Date.parse(b.alert.activeAt) - Date.parse(a.alert.activeAt));
}

/** Returns false if the severity of an alert says that it can wait. */
export function isUrgent(labels: Labels): boolean {
  return !/^(warn|info|none|low|notice)/i.test(labels["severity"] ?? "");
}

/** Returns the labels that say what an alert is about. */
export function identifyingLabels({ labels }: { labels: Labels }): [string, string][] {
  const own = Object.entries(labels).filter(([name]) => !["alertname", "severity", "alertstate"].includes(name));
  const others = own.filter(([name]) => name !== "job");
  return others.some(([name]) => name !== "namespace") ? others : own;
}

/** Returns a test for the series that caused `alert`. */
export function isOfAlert(alert: Alert): (labels: Labels) => boolean {
  return (labels) => matchesLabels(labels, alert.labels);
}

/** Says that only `keep_firing_for` holds an alert. Its annotations are those of the last evaluation at which the condition was true. */
export function recoveryText({ keepFiringSince }: Alert): string | undefined {
  return keepFiringSince && `Its condition has been false since ${when(Date.parse(keepFiringSince) / 1000)}. It keeps firing in case that changes.`;
}

/** An alert that only `keep_firing_for` holds still has the value from before its recovery. */
export function valueText({ value, keepFiringSince }: Alert, unit: Unit): string {
  return `${keepFiringSince ? "was " : ""}${quantity(parseValue(value), unit)}`;
}
