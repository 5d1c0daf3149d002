// How far the receivers of remote write are behind.
import { get } from "../../core/api";
import { elapsed } from "../../core/format";
import { useLoad } from "../../core/load";
import { now } from "../../core/range";
import { Badge, Panel, Wide } from "../../parts/basics";

interface Queue {
  name: string;
  url: string;
  lagSeconds: number;
  lastError: string;
}

/** The lag at which PleiadesRemoteWriteBehind begins to count. */
const MAX_LAG_SECONDS = 120;

export function RemoteWrite() {
  const { data } = useLoad(String(now.value), async (signal) => (await get<{ queues: Queue[] }>("status/remote_write", {}, signal)).data.queues);
  if (!data || data.length === 0) return null;
  return (
    <Panel title="Remote write" actions={<span class="push quiet">unsent samples wait in the storage</span>}>
      <Wide>
        <table class="table">
          <thead>
            <tr>
              <th>Queue</th>
              <th>Receiver</th>
              <th class="num">Behind</th>
            </tr>
          </thead>
          <tbody>
            {data.map(({ name, url, lagSeconds, lastError }) => (
              <tr key={name}>
                <td>{lagSeconds > MAX_LAG_SECONDS || lastError !== "" ? <Badge level="now">{name}</Badge> : <b>{name}</b>}</td>
                <td>
                  {url}
                  {lastError !== "" && <p class="second">{lastError}</p>}
                </td>
                <td class="num">{elapsed(lagSeconds)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </Panel>
  );
}
