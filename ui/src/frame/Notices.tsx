// What the querier has to say about itself, such as a failed reload. Only admins may ask.
import type { JSX } from "preact";
import { get } from "../core/api";
import { when } from "../core/clock";
import { useLoad } from "../core/load";
import { now } from "../core/range";
import { Note } from "../parts/basics";

/** The API has only the texts to tell notices apart. */
const RELOAD_FAILED = "Configuration reload has failed.";
const DEMO = "This is a demo.";

export function Notices(): JSX.Element {
  const { data = [] } = useLoad(String(now.value), async (signal) => (await get<{ text: string; date: string }[]>("notifications", {}, signal)).data);
  return (
    <>
      {data.map(({ text, date }) => (
        <Notice key={text} text={text} date={date} />
      ))}
    </>
  );
}

function Notice({ text, date }: { text: string; date: string }): JSX.Element {
  if (text.startsWith(DEMO)) return <p class="note info">{text}</p>;
  return (
    <Note level="soon" title="Notice" action={<span class="push second">since {when(Date.parse(date) / 1000)}</span>}>
      {text} {text === RELOAD_FAILED && <ReloadError />}
    </Note>
  );
}

function ReloadError(): JSX.Element {
  const { data: reason } = useLoad(String(now.value), async (signal) => (await get<{ reloadError?: string }>("status/config", {}, signal)).data.reloadError);
  return <>The previous configuration stays in force. {reason && <code class="reason">{reason}</code>}</>;
}
