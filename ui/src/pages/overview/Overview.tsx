// Does anything need me, and what changed before it began?
import { activeAlerts, loadRules, type ActiveAlert } from "../../core/alerts";
import { get, teamName } from "../../core/api";
import { isAdmin } from "../../core/caller";
import { possibleCauses, type Change } from "../../core/changes";
import { DAY } from "../../core/clock";
import { unhealthyText } from "../../core/cluster";
import { unscrapedSelector } from "../../core/counts";
import { changes } from "../../core/day";
import { useDiscoveryFailure } from "../../core/discoveryFailure";
import { loadCluster } from "../../core/figures";
import { capital, count, elapsed, list } from "../../core/format";
import { optional } from "../../core/gaps";
import { areFresh, useLoad, type Loaded } from "../../core/load";
import { numbersBy } from "../../core/promql";
import { now } from "../../core/range";
import { routing, routingLoader } from "../../core/routing";
import type { RuleGroup } from "../../core/rules";
import { loadSubjects } from "../../core/subjects";
import { allScrapedText } from "../../core/targets";
import { Answer, Note } from "../../parts/basics";
import { Freshness, GoodAnswer, Unloaded } from "../../parts/freshness";
import { AlertList } from "./AlertList";
import { Changes } from "./Changes";
import { Facts } from "./Facts";
import { FirstSteps } from "./FirstSteps";
import { Groups } from "./Groups";
import { Nodes } from "./Nodes";

export interface Job {
  name: string;
  up: number;
  all: number;
}

export function Overview() {
  const loaded = useLoad(String(now.value), async (signal) => {
    const time = now.peek();
    const [groups, targets, down, own] = await Promise.all([
      loadRules(signal),
      numbersBy("job", "count by (job) (up)", time, signal),
      numbersBy("job", "count by (job) (up == 0)", time, signal),
      numbersBy("job", "count by (job) (pleiades_build_info)", time, signal),
    ]);
    const jobs = [...targets].map(([name, all]): Job => ({ name, all, up: all - (down.get(name) ?? 0) }));
    const isAlone = isAdmin() && !teamName.value && jobs.every(({ name }) => own.has(name)) && (await optional(hasOtherSeries(jobs, groups, time, signal), signal)) === false;
    return { groups, jobs, isAlone };
  });
  const subjects = useLoad(String(now.value), loadSubjects);
  const [doubt, discovery] = useDiscoveryFailure();
  const unhealthy = useLoad(String(now.value), async (signal) => (isAdmin() ? unhealthyText((await loadCluster(signal)).members) : ""));
  if (!loaded.data) return <Unloaded of={loaded} />;
  const { groups, jobs, isAlone } = loaded.data;
  const basis = [loaded, discovery, unhealthy, routingLoader.loaded.value];
  const active = activeAlerts(groups).filter(({ level }) => level !== "fine");
  const hasWarnings = routing.value.warnings.length > 0;
  const nFailingRules = groups.flatMap((group) => group.rules).filter(({ health }) => health === "err").length;
  const troubles = [unhealthy.data, doubt && "Targets may be missing.", nFailingRules > 0 && `${capital(count(nFailingRules, "rule fails", "rules fail"))}.`, hasWarnings && "Alerts may not reach you."];
  const trouble = troubles.find(Boolean) || "";
  // A mistyped pattern in rule_files is no error, and ends all alerts.
  const lacksRules = isAdmin() && !teamName.value && groups.every(({ rules }) => rules.length === 0);
  if (isAlone && active.length === 0 && !trouble && areFresh(loaded)) return <FirstSteps jobs={jobs} basis={basis} />;
  return (
    <>
      <Sentence active={active} jobs={jobs} trouble={trouble} lacksRules={lacksRules} basis={basis} />
      <Freshness of={loaded} />
      {!loaded.failure && <Freshness of={unhealthy} about="Members" />}
      {doubt && (
        <Note level="soon" title="Discovery">
          {doubt}
        </Note>
      )}
      {routing.value.warnings.map((text) => (
        <Note key={text} level="soon" title="Alertmanager">
          Alerts may not arrive: {text}
        </Note>
      ))}
      <div class="evidence">
        {active.length > 0 && <AlertList active={active} subjects={subjects} />}
        <Groups />
      </div>
      <div class="context">
        <Changes />
        <Nodes />
        <Facts />
      </div>
    </>
  );
}

/** Returns true if the last day has series that are neither of `jobs` nor of rules, such as pushed ones. */
async function hasOtherSeries(jobs: Job[], groups: RuleGroup[], time: number, signal: AbortSignal): Promise<boolean> {
  const { data: names } = await get<string[]>("label/__name__/values", { "match[]": unscrapedSelector(jobs.map(({ name }) => name)), start: time - DAY }, signal);
  // Pleiades may have scraped itself before a restart, or since `jobs` was loaded.
  if (jobs.length === 0 && names.includes("up") && names.includes("pleiades_build_info")) return false;
  const ofRules = new Set(["ALERTS", "ALERTS_FOR_STATE", ...groups.flatMap(({ rules }) => rules.map(({ name }) => name))]);
  return names.some((name) => !ofRules.has(name));
}

/** A change this many seconds before an alert may be its cause. */
const BEFORE = 3600;

/** `trouble` is a sentence about the monitoring itself, or empty. */
function Sentence({ active, jobs, trouble, lacksRules, basis }: { active: ActiveAlert[]; jobs: Job[]; trouble: string; lacksRules: boolean; basis: Loaded[] }) {
  const urgent = active.filter(({ level }) => level === "now");
  const failing = jobs.filter(({ up, all }) => up < all);
  const down = failing.reduce((n, { up, all }) => n + all - up, 0);
  const all = jobs.reduce((n, job) => n + job.all, 0);
  const targets = down > 0 ? `${count(down, "target")} of ${list(failing.map(({ name }) => name), 3, "other jobs")} cannot be scraped.` : "";
  if (urgent.length === 0) {
    const firing = active.filter(({ alert }) => alert.state === "firing").length;
    const soon = firing > 0 ? `${capital(count(firing, "alert of low severity fires", "alerts of low severity fire"))}.` : "";
    if (down > 0 || trouble) return <Answer more={soon}>{capital(targets) || trouble}</Answer>;
    const good = lacksRules ? "There are no rules, so nothing can fire." : "Nothing needs you.";
    return <GoodAnswer of={basis} whether="anything needs you" besides={soon} more={allScrapedText(all)}>{good}</GoodAnswer>;
  }
  const [closest] = urgent.flatMap(precedentOf).sort((a, b) => a.delay - b.delay);
  const more = closest ? `${urgent.length === 1 ? "It" : closest.name} began ${closest.cause.isRough ? "at least " : ""}${elapsed(closest.delay)} after ${closest.cause.text}.` : capital(targets);
  return <Answer more={more}>{`${capital(count(urgent.length, "alert"))} ${urgent.length === 1 ? "needs" : "need"} you.`}</Answer>;
}

/** Returns the change that may have caused an alert, if any, with the seconds between them. */
function precedentOf({ alert, rule }: ActiveAlert): { name: string; cause: Change; delay: number }[] {
  const began = Date.parse(alert.activeAt) / 1000;
  const earlier = changes.value.filter(({ at }) => at < began && at > began - BEFORE);
  const [cause] = possibleCauses(earlier, [alert.labels], { isStrict: true });
  return cause ? [{ name: rule.name, cause, delay: began - cause.at }] : [];
}
