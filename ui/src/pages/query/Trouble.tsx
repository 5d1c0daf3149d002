// What is wrong with a result, at which place, and what to do about it.
import { get } from "../../core/api";
import { capital } from "../../core/format";
import { useLoad } from "../../core/load";
import { link, mayOpen } from "../../core/place";
import { gapOf, type Explanation } from "../../core/promql";
import { markOf, withoutPlace } from "../../editor/marks";
import { Note } from "../../parts/basics";
import { fixOf } from "./fix";

/** The warning of the server about incomplete data. */
const MISSING = /shards .* are missing/;

export function Trouble(props: { expression: string; error: Error | undefined; warnings: string[]; infos: string[]; explanation: Explanation | undefined; onFix: (expression: string) => void }) {
  const { expression, error, warnings, infos, explanation, onFix } = props;
  const gap = explanation && gapOf(explanation);
  return (
    <>
      {error && <Failure expression={expression} error={error} onFix={onFix} />}
      {!error &&
        warnings.map((text) => (
          <Note key={text} level="soon" title={MISSING.test(text) ? "Incomplete" : "Check"} action={MISSING.test(text) && mayOpen("cluster") && <a class="push" href={link("cluster")}>What happened</a>}>
            {MISSING.test(text) && gap ? gap : withoutPlace(text)}
          </Note>
        ))}
      {!error &&
        infos.map((text) => (
          <Note key={text} level="fine" title="Hint">
            {withoutPlace(text)}
          </Note>
        ))}
    </>
  );
}

function Failure({ expression, error, onFix }: { expression: string; error: Error; onFix: (expression: string) => void }) {
  const place = markOf(error.message, expression, "now");
  const needsFunctions = /unknown function/.test(error.message);
  const functions = useLoad(needsFunctions ? "functions" : null, () => get<Record<string, Record<string, boolean>>>("features")).data;
  const fix = fixOf(error.message, expression, place?.from, Object.keys(functions?.data["promql_functions"] ?? {}));
  return (
    <Note
      level="now"
      title="Not run"
      action={
        fix && (
          <button type="button" class="button push" onClick={() => onFix(fix.expression)}>
            {fix.text}
          </button>
        )
      }
    >
      {capital(withoutPlace(error.message))} {place && <span class="second">Character {place.from + 1}.</span>}
    </Note>
  );
}
