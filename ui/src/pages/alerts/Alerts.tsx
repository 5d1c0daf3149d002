// What fires, and is the rule any good?
import { activeAlerts, loadRules, type ActiveAlert } from "../../core/alerts";
import { teamName } from "../../core/api";
import { capital, count } from "../../core/format";
import { useLoad } from "../../core/load";
import { param, place } from "../../core/place";
import { now } from "../../core/range";
import { routing } from "../../core/routing";
import { Answer, Filter, Note, Segments, Skeleton } from "../../parts/basics";
import { ActiveAlerts } from "./ActiveAlerts";
import { loadHistory, type History } from "./history";
import { RuleList } from "./RuleList";
import { Silences } from "./Silences";
import { loadUnmatched, Unmatched } from "./Unmatched";

type Show = "active" | "rules" | "silences" | "failing" | "unmatched";

export function Alerts() {
  const { data: rules, error } = useLoad(String(now.value), loadRules);
  const history = useLoad(String(Math.floor(now.value / 300)), (signal) => loadHistory(now.peek(), signal)).data;
  const unmatched = useLoad(String(Math.floor(now.value / 300)), loadUnmatched);
  const Backtest = useLoad("code", () => import("./backtest/Backtest")).data?.Backtest;
  const [filter, setFilter] = param("search", "");
  const [show, setShow] = param<Show>("show", place.value.name === "rules" ? "rules" : "active");
  if (!rules) return error ? <Note level="now" title="No answer">{error.message}</Note> : <Skeleton />;
  const active = activeAlerts(rules.groups);
  const all = rules.groups.flatMap((group) => group.rules);
  const failing = all.filter((rule) => rule.health === "err");
  return (
    <>
      <Sentence active={active} history={history} nRules={all.length} isComplete={rules.warnings.length === 0} />
      {rules.warnings.map((warning) => (
        <Note key={warning} level="soon" title="Incomplete">
          {warning}
        </Note>
      ))}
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
              ["unmatched", `Cannot fire ${unmatched.data?.length ?? ""}`],
            ]}
            onChange={setShow}
          />
          <span class="push" />
          <Filter label="Name or label, such as team=shop" value={filter} onChange={setFilter} width={250} />
        </header>
        {show === "active" ? (
          <ActiveAlerts all={active} history={history} filter={filter} />
        ) : show === "silences" ? (
          <Silences active={active} filter={filter} />
        ) : show === "unmatched" ? (
          <Unmatched loaded={unmatched} filter={filter} />
        ) : (
          <RuleList groups={rules.groups} filter={filter} isFailing={show === "failing"} />
        )}
      </section>
      {Backtest && <Backtest groups={rules.groups} />}
    </>
  );
}

function Sentence({ active, history, nRules, isComplete }: { active: ActiveAlert[]; history: History | undefined; nRules: number; isComplete: boolean }) {
  const urgent = active.filter(({ level }) => level === "now").length;
  const muted = active.filter(({ level }) => level === "fine").length;
  const pending = active.filter(({ alert }) => alert.state === "pending").length;
  const warnings = active.length - urgent - muted - pending;
  const often = history?.mostOften;
  const more = often && often.times > 2 ? `${often.name} fired ${often.times} times this week.` : nRules === 0 ? (teamName.value ? "No rule is about this team." : "There are no rules: add rule_files to the configuration.") : "";
  if (active.length === 0 && !isComplete) return <Answer>It is not known whether anything fires.</Answer>;
  if (active.length === 0) return <Answer more={more}>Nothing fires.</Answer>;
  const parts = [
    urgent > 0 ? count(urgent, "alert needs you", "alerts need you") : "no alert is urgent",
    warnings > 0 && count(warnings, "warns", "warn"),
    pending > 0 && count(pending, "is pending", "are pending"),
    muted > 0 && count(muted, "is muted", "are muted"),
  ];
  return <Answer more={more}>{capital(parts.filter(Boolean).join(", "))}.</Answer>;
}
