// Leads from the range that was marked in a chart to the labels that explain it.
import type { JSX } from "preact";
import { marked } from "../core/range";
import { whyLink, type Subject } from "../core/why";

export function WhyButton({ subject }: { subject: Subject }): JSX.Element | null {
  return (
    marked.value && (
      <a class="button ask" href={whyLink(subject, marked.value)}>
        Why this change?
      </a>
    )
  );
}
