// What happened in the last 24 hours: alerts, and changes that may have caused them.
import { computed, effect, signal } from "@preact/signals";
import { activeAlerts, isUrgent, loadRules } from "./alerts";
import { loadChanges, type Change } from "./changes";
import { DAY } from "./clock";
import { numbers, overTime } from "./promql";
import { now, refreshes } from "./range";
import { loadRouting } from "./routing";
import type { RuleGroup } from "./rules";

/** How many alerts fired or were pending. */
export interface AlertCount {
  at: number;
  urgent: number;
  others: number;
}

export const changes = signal<Change[]>([]);
export const areChangesLoaded = signal(false);
export const alertCounts = signal<AlertCount[]>([]);
/** The number of targets that fail now. */
export const failingTargets = signal(0);
const ruleGroups = signal<RuleGroup[]>([]);
/** The number of urgent alerts that are not silenced. */
export const firingAlerts = computed(() => activeAlerts(ruleGroups.value).filter(({ level }) => level === "now").length);

/** The distance between two counts of alerts in seconds. */
const COUNT_STEP = 300;
/** The day changes little between two automatic refreshes of a page. */
const PAUSE = 55;

export function followDay(): void {
  let last = 0;
  let nRefreshes = 0;
  effect(() => {
    const time = now.value;
    // Pages report it if the rules cannot be loaded.
    void Promise.allSettled([loadRouting(), loadRules().then(({ groups }) => (ruleGroups.value = groups))]);
    void numbers("count(up == 0)", time).then(([failing]) => (failingTargets.value = failing?.value ?? 0));
    if (time - last < PAUSE && nRefreshes === refreshes.peek()) return;
    last = time;
    nRefreshes = refreshes.peek();
    // The rest waits, so that the page's own requests get the connections of the browser.
    void loadAlerts(time).then(async () => {
      changes.value = await loadChanges(time);
      areChangesLoaded.value = true;
    });
  });
}

async function loadAlerts(time: number): Promise<void> {
  // Each count covers the step before it, so that short alerts are seen.
  const end = Math.ceil(time / COUNT_STEP) * COUNT_STEP;
  const query = `count by (alertstate, severity) (max_over_time(ALERTS{alertname!="Watchdog"}[${COUNT_STEP}s]))`;
  const counts = new Map<number, AlertCount>();
  try {
    const { data } = await overTime(query, { start: end - DAY, end }, COUNT_STEP);
    for (const { metric, values = [] } of data.result) {
      const kind = metric["alertstate"] === "firing" && isUrgent(metric) ? "urgent" : "others";
      for (const [at, text] of values) {
        const known = counts.get(at) ?? { at: at - COUNT_STEP, urgent: 0, others: 0 };
        known[kind] += Number(text);
        counts.set(at, known);
      }
    }
  } catch {
    // Other parts of the page say that the server does not answer.
  }
  alertCounts.value = [...counts.values()];
}
