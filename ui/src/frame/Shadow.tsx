// Says on every page that alerts reach nobody.
import { get } from "../core/api";
import { isOneProcess, type ClusterState } from "../core/cluster";
import { useLoad } from "../core/load";
import { place } from "../core/place";
import { Note } from "../parts/basics";

export function Shadow() {
  const members = useLoad(place.value.page, async (signal) => (await get<ClusterState>("status/cluster", {}, signal)).data.members).data ?? [];
  const rulers = members.filter(({ shadow }) => shadow).map(({ id }) => id);
  if (rulers.length === 0) return null;
  return (
    <Note level="soon" title="Shadow mode">
      Rules are evaluated, but nobody is notified. To send alerts, start {isOneProcess(members) ? <code>pleiades all</code> : rulers.join(", ")} without <code>--shadow</code>.
    </Note>
  );
}
