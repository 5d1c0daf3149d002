// What an alert is about, what is known about that, why its condition is true, and what began with it.
import type { JSX } from "preact";
import { recoveryText } from "../../../core/alerts";
import { when, withClockTimes } from "../../../core/clock";
import { allActiveAlerts } from "../../../core/day";
import { whole } from "../../../core/format";
import { labelsKey } from "../../../core/labels";
import { link } from "../../../core/place";
import type { Range } from "../../../core/range";
import { muteText, routing } from "../../../core/routing";
import { runbookLink } from "../../../core/runbook";
import { exploreLink } from "../../../core/subjects";
import { alertQuestion, whyLink, type AlertFacts } from "../../../core/why";
import { OtherAnnotations, SilenceLink, WithCode } from "../../../parts/alert";
import { Answer, Badge, Panel } from "../../../parts/basics";
import { queryLink, rangeParams } from "../why/links";
import { Warnings } from "../why/Why";
import { Condition } from "./Condition";
import { historyText, offsetText, rangeOfFacts, splitHeadline, subjectText, timeToAsk } from "./texts";

export function AlertFactsView({ facts, isOld }: { facts: AlertFacts; isOld: boolean }): JSX.Element {
  const [sentence, more] = splitHeadline(withClockTimes(facts.headline));
  const range = rangeOfFacts(facts);
  return (
    <div class={`findings ${isOld ? "old" : ""}`}>
      <Answer more={more}>{sentence}</Answer>
      <About facts={facts} />
      <Warnings warnings={facts.warnings} />
      <div class="known">
        {facts.facts.length > 0 && <FactList facts={facts} range={range} />}
        {facts.condition.length > 0 && <Condition facts={facts} range={range} />}
        {facts.alongside.length > 0 && <Alongside facts={facts} />}
      </div>
    </div>
  );
}

function About({ facts }: { facts: AlertFacts }): JSX.Element {
  const { name, labels, subject, annotations } = facts;
  const { alertname: _, ...others } = labels;
  const texts = new Set([annotations.summary, annotations.description, annotations.message].flatMap((text) => text || []));
  const runbook = runbookLink(facts.runbook);
  const all = { ...labels, alertname: name };
  const muted = facts.end === null && muteText(routing.value.routes.get(labelsKey(all)));
  const active = allActiveAlerts.value.find(({ alert }) => labelsKey(alert.labels) === labelsKey(all))?.alert;
  const recovery = facts.end === null && active && recoveryText(active);
  const activeSince = active ? Date.parse(active.activeAt) / 1000 : -Infinity;
  // The subject of an ended alert may be gone by now.
  const metrics = subject && exploreLink(subject, labels, facts.end === null ? {} : rangeParams(rangeOfFacts(facts)));
  return (
    <section class="panel body about" aria-label="The alert">
      <div>
        <p>
          <a href={link("alerts", { search: name })}>
            <b>{name}</b>
          </a>{" "}
          {subject && <>for the {subjectText(subject)}. </>}
          <span class="second">{historyText(facts, Date.now() / 1000)}</span>
        </p>
        {recovery && <p>{recovery}</p>}
        {facts.end !== null && activeSince > facts.end && (
          <p>
            <a href={whyLink(alertQuestion(all))}>The alert has been active again since {when(activeSince)}.</a>
          </p>
        )}
        {muted && (
          <p>
            <Badge level="fine">Muted</Badge> <span class="second">{muted}</span>
          </p>
        )}
        {[...texts].map((text) => (
          <p key={text} class="second annotation">
            <WithCode text={text} />
          </p>
        ))}
        <OtherAnnotations annotations={annotations} />
        <p>
          {Object.entries(others).map(([label, value]) => (
            <span key={label} class="tag">
              {label}={value}
            </span>
          ))}
        </p>
      </div>
      <p class="bar">
        {runbook && (
          <a class="button" href={runbook} target="_blank" rel="noreferrer">
            Runbook
          </a>
        )}
        {subject?.kind === "target" && (
          <a class="button" href={link("targets", { missing: subject.name })}>
            Why missing?
          </a>
        )}
        {metrics && (
          <a class="button" href={metrics}>
            All its metrics
          </a>
        )}
        {facts.end === null && !muted && <SilenceLink labels={all} />}
      </p>
    </section>
  );
}

function FactList({ facts: { facts, at }, range }: { facts: AlertFacts; range: Range }): JSX.Element {
  return (
    <Panel title="What is known" label="What is known" about={`at ${when(at)}`}>
      <ul>
        {facts.map(({ text, query }) => (
          <li key={text} data-row={query ? true : undefined}>
            <span>{withClockTimes(text)}</span>
            {query && (
              <a class="second" href={queryLink(range, query)} title={query}>
                Query
              </a>
            )}
          </li>
        ))}
      </ul>
    </Panel>
  );
}

function Alongside({ facts }: { facts: AlertFacts }): JSX.Element {
  return (
    <Panel title="What began with it" label="What began with it" about="on the same node or workload">
      <ul>
        {facts.alongside.map(({ name, labels, subject, start, count }) => (
          <li key={name + labelsKey(labels)} data-row>
            <span>
              <a href={whyLink(alertQuestion({ ...labels, alertname: name }, timeToAsk(start, facts.at)))}>
                <b>{name}</b>
              </a>{" "}
              {subject && `for the ${subjectText(subject)}`}
              {count > 1 && `, and ${whole(count - 1)} more then or later`}
            </span>
            <span class="num second">
              {when(start)}
              <small>{offsetText(start - facts.start)}</small>
            </span>
          </li>
        ))}
      </ul>
    </Panel>
  );
}
