// Which labels explain the change of an expression in a marked time?
import type { JSX } from "preact";
import { when, withClockTimes } from "../../../core/clock";
import { capital, percent, type Unit } from "../../../core/format";
import { seriesText } from "../../../core/labels";
import { useLoad } from "../../../core/load";
import { link, param, place } from "../../../core/place";
import { refreshes, type Range } from "../../../core/range";
import { unitOf } from "../../../core/units";
import { askWhy, type Findings } from "../../../core/why";
import { Answer, Note, Panel } from "../../../parts/basics";
import { Freshness, GoodAnswer, Unloaded } from "../../../parts/freshness";
import { queryLink } from "./links";
import { RelatedCards } from "./RelatedCards";
import { sentencesOf, storyOf, valueText } from "./sentences";
import { SplitChart } from "./SplitChart";

const MOST_LABELS = 7;
/** No label has this name, and the empty one stands for the default. */
const NO_SPLIT = "__none__";

/** Returns the parameters of the URL under the names that the API has for them. */
export function questionInUrl() {
  const text = (name: string): string => place.value.params.get(name) ?? "";
  return { query: text("query"), alert: text("alert"), match: text("match"), id: text("id"), time: text("time"), baseline: text("baseline"), start: text("from"), end: text("to") };
}

export function Why(): JSX.Element {
  const question = questionInUrl();
  // The search takes many queries, so the page does not follow the automatic refresh.
  const loaded = useLoad(JSON.stringify([question, refreshes.value]), async (signal) => {
    const findings = await askWhy(question, signal);
    return { findings, range: rangeOf(findings) };
  });
  const { data, error, since } = loaded;
  if (error) return <NoExplanation error={error} />;
  if (!data) return <Unloaded of={loaded} />;
  const { findings, range } = data;
  const [sentence, more] = sentencesOf(findings, unitOf(findings.query));
  return (
    <div class={`findings ${since === undefined ? "" : "old"}`}>
      {findings.verdict !== "unchanged" ? (
        <Answer more={more}>{sentence}</Answer>
      ) : (
        <GoodAnswer of={[loaded]} whether="anything changed" more={more}>
          {findings.warnings.length > 0 ? "No change was found in the part that was searched." : sentence}
        </GoodAnswer>
      )}
      <Freshness of={loaded} />
      {findings.verdict === "unsupported" && (
        <Note level="fine" title="Reason">
          {findings.reason}.
        </Note>
      )}
      <Warnings warnings={findings.warnings} />
      <Evidence title="The expression" findings={findings} range={range} />
    </div>
  );
}

export function NoExplanation({ error }: { error: Error }): JSX.Element {
  const { params } = place.value;
  const expression = params.get("query") || params.get("g0.expr");
  return (
    <>
      <Answer>There is no explanation.</Answer>
      <Note level="now" title="No answer" action={expression && <a href={link("query", { "g0.expr": expression })}>Open the query</a>}>
        {capital(error.message)}
      </Note>
    </>
  );
}

export function Warnings({ warnings }: { warnings: string[] }): JSX.Element {
  return (
    <>
      {warnings.map((warning) => (
        <Note key={warning} level="soon" title="Note">
          {capital(withClockTimes(warning))}
        </Note>
      ))}
    </>
  );
}

/** The ranking of labels, the graph with the causes, and the other metrics that have changed. */
export function Evidence({ title, findings, range }: { title: string; findings: Findings; range: Range }): JSX.Element {
  const [split, setSplit] = param("split", "");
  const { labels, causes } = findings;
  const unit = unitOf(findings.query);
  const chosen = split ? labels.find(({ name }) => name === split) : causes[0] && labels[0];
  return (
    <>
      {labels.length > 0 && (
        <section class="panel ranking" aria-label="Split by">
          <p>
            <b>Split by</b>
            the closest labels come first
          </p>
          {labels.slice(0, MOST_LABELS).map(({ name, share }) => (
            <button key={name} type="button" aria-pressed={name === chosen?.name} onClick={() => setSplit(name)}>
              <b class="cut">{name}</b>
              <i class="meter">
                <i style={{ width: `${share * 100}%` }} />
              </i>
            </button>
          ))}
          <button type="button" aria-pressed={!chosen} onClick={() => setSplit(NO_SPLIT)}>
            <b>nothing</b>
          </button>
        </section>
      )}
      <div class="beside">
        <SplitChart title={title} findings={findings} split={chosen} range={range} unit={unit} />
        {findings.after !== null && <Causes findings={findings} range={range} unit={unit} />}
      </div>
      <RelatedCards findings={findings} range={range} />
    </>
  );
}

const wholePercent = (share: number): string => percent(Math.round(share * 100) / 100);

/** Returns the time of the charts: the marked one, most of the baseline, and a little of what followed. */
export function rangeOf({ marked, baseline }: Findings): Range {
  const length = Math.max(marked.end - marked.start, (baseline.end - baseline.start) / 2);
  return { start: marked.start - length, end: Math.min(marked.end + length / 4, Math.max(Date.now() / 1000, marked.end)) };
}

function Causes({ findings, range, unit }: { findings: Findings; range: Range; unit: Unit }): JSX.Element {
  const { causes, marked, baseline, before, after } = findings;
  const { job, namespace } = causes[0]?.common ?? findings.common;
  return (
    <Panel title="The change" label="The change">
      <div class="body causes">
        {Object.keys(findings.scope).length > 0 && <code class="second">{seriesText(findings.scope)}</code>}
        <p>
          <b>{valueText(after, unit)}</b> on average where it shows at least half of its largest change, between {when(marked.start)} and {when(marked.end)}, against a usual <b>{valueText(before, unit)}</b> from {when(baseline.start)} until then.
        </p>
        {causes.map((cause) => (
          <p key={cause.query}>
            <a href={queryLink(range, cause.query)}>
              <code>{seriesText(cause.labels)}</code>
            </a>{" "}
            explains <b>{wholePercent(cause.share)}</b> of it. It {storyOf(cause, unit)}.
          </p>
        ))}
        <p class="quiet">Drag in the graph to mark another time.</p>
        {/* The page of an alert links to the metrics of its subject, since `job` may be an exporter. */}
        {job && !findings.alert?.subject && <a href={link("explore", { ...(namespace && { namespace }), job })}>All metrics of {job}</a>}
      </div>
    </Panel>
  );
}
