// What else is unusual on the targets of the first cause. A new target has no past, so its metrics differ without having changed.
import type { JSX } from "preact";
import { useLoad } from "../../../core/load";
import { overTime, valuesOf } from "../../../core/promql";
import { Queue } from "../../../core/queue";
import type { Range } from "../../../core/range";
import { aligned, niceStep } from "../../../core/step";
import { unitOf } from "../../../core/units";
import type { Findings, Related } from "../../../core/why";
import { Card } from "../Card";
import { titleOf } from "../title";
import { areAlike } from "./alike";
import { queryLink } from "./links";
import { nameOf } from "./sentences";

const queue = new Queue(4);

export function RelatedCards({ findings: { related, causes, marked }, range }: { findings: Findings; range: Range }): JSX.Element | null {
  if (related.length === 0) return null;
  const reference = related.find(({ usualQuery }) => usualQuery)?.reference;
  return (
    <>
      <p class="key">
        <b>What else differs there</b>
        <span>
          <i class="swatch" style={{ background: "var(--s1)" }} />
          {causes[0] ? `all series of up to six targets that have ${nameOf(causes[0])}` : "up to six targets that changed most"}
        </span>
        {reference && (
          <span>
            <i class="before" />
            {reference === "yesterday" ? "yesterday" : "other targets"}
          </span>
        )}
      </p>
      <div class="cards">
        {related.map((one) => (
          <RelatedCard key={one.query} related={one} range={range} marked={marked} />
        ))}
      </div>
    </>
  );
}

/**
 * The search has chosen the metric by an estimate, and the card is left out if its lines do not differ.
 * It has no figure: on pods that come and go, `rate` is too low and last samples linger, so a mean of the line would mislead.
 */
function RelatedCard(props: { related: Related; range: Range; marked: Range }): JSX.Element | null {
  const { metric, query, usualQuery } = props.related;
  const step = niceStep(props.range, 90);
  const range = aligned(props.range, step);
  const queries = usualQuery ? [query, usualQuery] : [query];
  const { data: [values = [], before] = [] } = useLoad(JSON.stringify([queries, range]), (signal) => {
    const load = async (text: string) => valuesOf((await overTime(text, range, step, signal)).data.result[0] ?? { metric: {} }, range, step);
    return Promise.all(queries.map((text) => queue.run(() => load(text))));
  });
  if (areAlike(values, before, range.start, step, props.marked)) return null;

  const isMean = query.includes(`${metric}_count`);
  const drawn = { name: metric, title: titleOf(metric) + (isMean ? ", mean" : ""), help: "", unit: unitOf(isMean ? metric : query), lines: [{ name: "", values }], before };
  return <Card metric={drawn} href={queryLink(range, ...queries)} split="" names={[]} />;
}
