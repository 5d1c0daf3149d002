// The page of an alert: what is known about it, and below that the labels that explain it, if any do.
import type { JSX } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { withClockTimes } from "../../../core/clock";
import { capital } from "../../../core/format";
import { useLoad, type Loaded } from "../../../core/load";
import { pageRange, refreshes, view } from "../../../core/range";
import { unitOf } from "../../../core/units";
import { askFacts, askWhy, type Findings } from "../../../core/why";
import { Freshness, Reassurance, Unloaded } from "../../../parts/freshness";
import { RelatedCards } from "../why/RelatedCards";
import { sentencesOf } from "../why/sentences";
import { SplitChart } from "../why/SplitChart";
import { Evidence, NoExplanation, questionInUrl, rangeOf, Warnings } from "../why/Why";
import { AlertFactsView } from "./AlertFactsView";
import { rangeOfFacts, remarkOn } from "./texts";

export function AlertPage(): JSX.Element {
  const { alert, match, id, time } = questionInUrl();
  // Another alert starts with an empty page, so that the facts of one never stand above the search of another.
  return <Explanation key={JSON.stringify([alert, match, id, time])} />;
}

function Explanation(): JSX.Element {
  const question = questionInUrl();
  const { alert, match, id, time, end } = question;
  // Neither request follows the automatic refresh: the search takes many queries, and the facts must stay about the same alert.
  const asked = useLoad(String(refreshes.value), (signal) => askFacts({ alert, match, id, time: time || end }, signal));
  const search = useLoad(JSON.stringify([question, refreshes.value]), async (signal) => {
    const findings = await askWhy(question, signal);
    return { findings, range: rangeOf(findings) };
  });
  const found = search.data?.findings.alert;
  // The search adds the labels that it has found to the headline.
  const facts = asked.data && found?.start === asked.data.start ? { ...asked.data, headline: found.headline } : (asked.data ?? found);
  const range = search.data?.range ?? (facts && rangeOfFacts(facts));
  useLayoutEffect(() => {
    pageRange.value = range ?? null;
    return () => {
      pageRange.value = null;
    };
  }, [range?.start, range?.end]);
  if (!facts) return asked.error ? <NoExplanation error={asked.error} /> : <Unloaded of={asked} />;
  // The search looks inside of `absent`, so its graph falls when the alert begins.
  const title = facts.condition[0]?.operator === "absent" ? `The series that ${facts.name} expects` : facts.name;
  return (
    <div class="findings">
      {asked.data && <Freshness of={asked} about="The facts" />}
      <AlertFactsView facts={facts} isOld={asked.data !== undefined && asked.since !== undefined} />
      <section class={`findings search ${search.data && search.since !== undefined ? "old" : ""}`} aria-label="Search for labels">
        {search.data && !search.error && <Freshness of={search} about="The search" />}
        {search.error ? (
          <p class="quiet">The search for labels failed. {capital(search.error.message)}</p>
        ) : search.data ? (
          <SearchResult title={title} findings={search.data.findings} loaded={search} knownWarnings={facts.warnings} />
        ) : (
          <p class="quiet" role="status">
            Searching for labels that explain the alert.
          </p>
        )}
      </section>
    </div>
  );
}

function SearchResult({ title, findings, loaded, knownWarnings }: { title: string; findings: Findings; loaded: Loaded; knownWarnings: string[] }): JSX.Element {
  const unit = unitOf(findings.query);
  const remark = remarkOn(findings);
  if (remark) {
    return (
      <>
        <SplitChart title={title} findings={findings} split={undefined} range={view.value} unit={unit} />
        <p class="quiet">{findings.verdict === "unchanged" ? <Reassurance of={[loaded]}>{remark}</Reassurance> : withClockTimes(remark)}</p>
        {findings.verdict === "unexplained" && <RelatedCards findings={findings} range={view.value} />}
      </>
    );
  }
  const [sentence, more] = sentencesOf(findings, unit);
  return (
    <>
      <h2 class="lead">
        {sentence} <span class="quiet">{more}</span>
      </h2>
      <Warnings warnings={findings.warnings.filter((warning) => !knownWarnings.includes(warning))} />
      <Evidence title={title} findings={findings} range={view.value} />
    </>
  );
}
