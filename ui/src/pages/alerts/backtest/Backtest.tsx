// When would this rule have fired? The rule, the range and the sliders are in the URL.
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { DAY } from "../../../core/clock";
import { formatDuration, parseDuration } from "../../../core/duration";
import { useLoad } from "../../../core/load";
import { param, setParams } from "../../../core/place";
import type { RuleGroup } from "../../../core/rules";
import { ruleText } from "../../../core/ruleText";
import { Copy, Meter, Note, Segments } from "../../../parts/basics";
import { loadBacktest } from "./load";
import { changedRule, Result, type Setting } from "./Result";

const RANGES = [["1", "1 day"], ["7", "7 days"], ["15", "15 days"], ["30", "30 days"]] as const;
const UNCHANGED = { index: undefined, threshold: undefined, for: undefined };

const finite = (value: number): number | undefined => (Number.isFinite(value) ? value : undefined);

export function Backtest({ groups }: { groups: RuleGroup[] }): JSX.Element {
  const [text = "", group = "", index = "", until = "", threshold = "", hold = ""] = ["rule", "group", "index", "until", "threshold", "for"].map((name) => param(name, "")[0]);
  const [days, setDays] = param("days", "7");
  const [progress, setProgress] = useState(0);
  const [isPasting, setPasting] = useState(false);
  // Browsers limit how often the URL may change, so it follows when a slider is released.
  const [dragged, setDragged] = useState<Setting | null>(null);
  const setting = dragged ?? { threshold: finite(Number.parseFloat(threshold)), hold: finite(parseDuration(hold)) };
  const loaded = useLoad(text ? JSON.stringify([text, group, index, days, until]) : null, (signal) => {
    const end = Number(until) || Math.floor(Date.now() / 1000);
    setProgress(0);
    return loadBacktest({ text, group, index: Number(index), range: { start: end - Number(days) * DAY, end }, ...setting }, signal, setProgress);
  });
  const tested = loaded.error || loaded.since ? undefined : loaded.data;
  const panel = useRef<HTMLElement>(null);
  useEffect(() => {
    if (text) panel.current?.scrollIntoView({ block: "nearest" });
  }, [text, tested]);
  const move = (next: Setting, isReleased: boolean): void => {
    setDragged(isReleased ? null : next);
    if (isReleased) setParams({ threshold: next.threshold?.toString(), for: formatDuration(next.hold ?? 0) }, { replace: true });
  };
  const paste = (rule: string): void => {
    setPasting(false);
    setParams({ ...UNCHANGED, rule });
  };
  return (
    <section class="panel backtest" aria-label="Backtest" ref={panel}>
      <header>
        <h2>Backtest</h2>
        <span class="quiet wide-only">when it would have fired</span>
        <span class="push" />
        <Choice groups={groups} pasted={loaded.data?.names ?? []} current={{ rule: text, group, index }} />
        <Segments label="Range of the backtest" value={days} options={RANGES} onChange={setDays} />
        <button type="button" class="button" aria-expanded={isPasting} onClick={() => setPasting(!isPasting)}>
          Paste a rule
        </button>
        {tested && <Copy text={() => (until ? location.href : `${location.href}&until=${tested.range.end}`)}>Share</Copy>}
        {tested && (
          <Copy text={() => ruleText(changedRule(tested.rule, setting))} class="main">
            Copy changed rule
          </Copy>
        )}
      </header>
      {loaded.error && (
        <Note level="now" title="Not tested">
          {loaded.error.message}
        </Note>
      )}
      {(isPasting || loaded.error) && <Paste key={text} text={text} onSubmit={paste} />}
      {loaded.since !== undefined && (
        <p class="body second" role="status">
          Evaluating <Meter share={progress} width={160} />
        </p>
      )}
      {tested && <Result tested={tested} setting={setting} onMove={move} />}
    </section>
  );
}

/** Chooses among the loaded rules and those of the pasted text. */
function Choice({ groups, pasted, current }: { groups: RuleGroup[]; pasted: string[]; current: { rule: string; group: string; index: string } }): JSX.Element {
  const alerts = groups.flatMap(({ name: group, rules }) => rules.filter(({ type }) => type === "alerting").map((rule) => ({ name: rule.name, rule: ruleText(rule), group, index: "" })));
  const isCurrent = (one: typeof current): boolean => one.rule === current.rule && one.group === current.group && one.index === current.index;
  const own = alerts.some(isCurrent) ? [] : pasted.map((name, i) => ({ ...current, name: `${name} (pasted)`, index: i === 0 ? "" : String(i) }));
  const all = [...own, ...alerts.toSorted((a, b) => a.name.localeCompare(b.name))].map((one, id) => ({ ...one, id }));
  const choose = (one: typeof current | undefined): void => setParams({ ...UNCHANGED, rule: one?.rule, group: one?.group || undefined, index: one?.index || undefined });
  return (
    <select class="input" aria-label="Rule" value={all.findIndex(isCurrent)} onChange={(event) => choose(all[Number(event.currentTarget.value)])}>
      <option value={-1}>Choose a rule</option>
      {all.map(({ id, name }) => (
        <option key={id} value={id}>
          {name}
        </option>
      ))}
    </select>
  );
}

function Paste({ text, onSubmit }: { text: string; onSubmit: (text: string) => void }): JSX.Element {
  const field = useRef<HTMLTextAreaElement>(null);
  useEffect(() => {
    field.current?.focus();
    field.current?.select();
  }, []);
  const submit = (): void => onSubmit(field.current?.value ?? "");
  return (
    <div class="body paste">
      <textarea
        ref={field}
        class="snippet"
        aria-label="A rule, a group or a file"
        placeholder={"- alert: HighLoad\n  expr: node_load1 > 4\n  for: 10m"}
        rows={7}
        spellcheck={false}
        defaultValue={text}
        onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit()}
      />
      <button type="button" class="button" onClick={submit}>
        Test it
      </button>
    </div>
  );
}
