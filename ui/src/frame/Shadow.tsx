// Says on every page that alerts reach nobody.
import { get } from "../core/api";
import { useLoad } from "../core/load";
import { place } from "../core/place";
import { Note } from "../parts/basics";

async function silentRulers(signal: AbortSignal): Promise<string[]> {
  const { data } = await get<{ members: { id: string; shadow?: boolean }[] }>("status/cluster", {}, signal);
  return data.members.filter(({ shadow }) => shadow).map(({ id }) => id);
}

export function Shadow() {
  const rulers = useLoad(place.value.page, silentRulers).data;
  if (!rulers?.length) return null;
  return (
    <Note level="soon" title="Shadow mode">
      Rules are evaluated, but nobody is notified. To send alerts, start {rulers.join(", ")} without <code>--shadow</code>.
    </Note>
  );
}
