// What the querier has to say about itself, such as a failed reload. Only admins may ask.
import type { JSX } from "preact";
import { get } from "../core/api";
import { when } from "../core/clock";
import { useLoad } from "../core/load";
import { now } from "../core/range";
import { Note } from "../parts/basics";

export function Notices(): JSX.Element {
  const { data = [] } = useLoad(String(now.value), async (signal) => (await get<{ text: string; date: string }[]>("notifications", {}, signal)).data);
  return (
    <>
      {data.map(({ text, date }) => (
        <Note key={text} level="soon" title="Notice" action={<span class="push second">since {when(Date.parse(date) / 1000)}</span>}>
          {text}
        </Note>
      ))}
    </>
  );
}
