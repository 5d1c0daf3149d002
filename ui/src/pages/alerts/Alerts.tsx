// What fires, and is the rule any good?
import { activeAlerts, loadRules, WATCHDOG, type ActiveAlert } from "../../core/alerts";
import { teamName } from "../../core/api";
import { capital, count } from "../../core/format";
import { areFresh, useLoad, type Loaded } from "../../core/load";
import { param, place } from "../../core/place";
import { now, refreshes } from "../../core/range";
import { routing } from "../../core/routing";
import { Answer, Filter, Note, Segments } from "../../parts/basics";
import { Freshness, GoodAnswer, Unloaded } from "../../parts/freshness";
import { ActiveAlerts } from "./ActiveAlerts";
import { loadHistory, type History } from "./history";
import { RuleList } from "./RuleList";
import { Silences } from "./Silences";
import { loadUnmatched, Unmatched } from "./Unmatched";

type Show = "active" | "rules" | "silences" | "failing" | "unmatched";

export function Alerts() {
  const loaded = useLoad(String(now.value), loadRules);
  const everyFiveMinutes = `${Math.floor(now.value / 300)} ${refreshes.value}`;
  // An alert that has just ended moves into the history at once.
  const nActive = loaded.data && activeAlerts(loaded.data).length;
  const history = useLoad(nActive === undefined ? null : `${everyFiveMinutes} ${nActive}`, (signal) => loadHistory(now.peek(), signal));
  const unmatched = useLoad(everyFiveMinutes, loadUnmatched);
  const Backtest = useLoad("code", () => import("./backtest/Backtest")).data?.Backtest;
  const [filter, setFilter] = param("search", "");
  const [show, setShow] = param<Show>("show", place.value.name === "rules" ? "rules" : "active");
  const groups = loaded.data;
  if (!groups) return <Unloaded of={loaded} />;
  const active = activeAlerts(groups);
  const all = groups.flatMap((group) => group.rules);
  const hasWatchdog = all.some(({ name, alerts }) => name === WATCHDOG && !!alerts?.length);
  const failing = all.filter((rule) => rule.health === "err");
  return (
    <>
      <Sentence active={active} history={history} nRules={all.length} hasWatchdog={hasWatchdog} rules={loaded} />
      <Freshness of={loaded} />
      <Freshness of={history} about="The last week" />
      {routing.value.warnings.map((warning) => (
        <Note key={warning} level="soon" title="Alertmanager">
          Receivers and silences are missing, and alerts may not arrive: {warning}
        </Note>
      ))}
      <section class="panel alerts" aria-label="Alerts and rules">
        <header>
          <Segments
            label="Show"
            value={show}
            options={[
              ["active", `Active ${active.length}`],
              ["rules", `All rules ${all.length}`],
              ["silences", `Silences ${routing.value.silences.length}`],
              ["failing", `Failing rules ${failing.length}`],
              ["unmatched", `No match ${unmatched.data?.length ?? ""}`],
            ]}
            onChange={setShow}
          />
          <span class="push" />
          <Filter label="Name or label, such as team=shop" value={filter} onChange={setFilter} width={250} />
        </header>
        {show === "active" ? (
          <ActiveAlerts all={active} hasWatchdog={hasWatchdog} history={history.data} rules={loaded} filter={filter} />
        ) : show === "silences" ? (
          <Silences active={active} filter={filter} />
        ) : show === "unmatched" ? (
          <Unmatched loaded={unmatched} filter={filter} />
        ) : (
          <RuleList groups={groups} rules={loaded} filter={filter} isFailing={show === "failing"} />
        )}
      </section>
      {Backtest && <Backtest groups={groups} />}
    </>
  );
}

function Sentence({ active, history, nRules, hasWatchdog, rules }: { active: ActiveAlert[]; history: Loaded<History>; nRules: number; hasWatchdog: boolean; rules: Loaded }) {
  const urgent = active.filter(({ level }) => level === "now").length;
  const muted = active.filter(({ level }) => level === "fine").length;
  const pending = active.filter(({ alert }) => alert.state === "pending").length;
  const warnings = active.length - urgent - muted - pending;
  const often = history.data?.mostOften;
  const more = often && often.times > 2 ? `${often.name} fired ${areFresh(history) ? "" : "at least "}${often.times} times this week.` : nRules === 0 ? (teamName.value ? "No rule is about this team." : "There are no rules: check rule_files in the configuration.") : "";
  if (active.length === 0) return <GoodAnswer of={[rules]} whether="anything fires" more={more}>{hasWatchdog ? "Nothing fires but the Watchdog." : "Nothing fires."}</GoodAnswer>;
  const parts = [
    urgent > 0 ? count(urgent, "alert needs you", "alerts need you") : areFresh(rules) && "no alert is urgent",
    warnings > 0 && count(warnings, "of low severity fires", "of low severity fire"),
    pending > 0 && count(pending, "is pending", "are pending"),
    muted > 0 && count(muted, "is muted", "are muted"),
  ];
  return <Answer more={more}>{capital(parts.filter(Boolean).join(", "))}.</Answer>;
}
