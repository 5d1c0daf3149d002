// The CPU and memory of `pleiades all`. Each of its members reports those of the whole process.
import type { JSX } from "preact";
import type { Member } from "../../core/cluster";
import { cpuPercent, reported } from "../../core/figures";
import { bytes } from "../../core/format";
import { Panel } from "../../parts/basics";

export function Process({ member }: { member: Member | undefined }): JSX.Element {
  const facts = { CPU: reported(member?.cpuCores, cpuPercent), Memory: reported(member?.memoryBytes, bytes) };
  return (
    <Panel title="Process" label="Process" actions={<span class="push quiet">runs all roles</span>}>
      <dl class="facts">
        {Object.entries(facts).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              <b>{value}</b>
            </dd>
          </div>
        ))}
      </dl>
    </Panel>
  );
}
