// The members of the other roles.
import type { Member } from "../../core/cluster";
import { reported } from "../../core/figures";
import { bytes } from "../../core/format";
import { Badge, Panel, Wide } from "../../parts/basics";

export function Others(props: { title: string; about: string; members: Member[]; hasUsage: boolean; columns: [string, (member: Member) => string][] }) {
  const { members, hasUsage, columns } = props;
  const hasZones = members.some(({ zone }) => zone !== "");
  return (
    <Panel title={props.title} actions={<span class="push quiet">{props.about}</span>}>
      <Wide>
        <table class="table">
          <thead>
            <tr>
              <th>Member</th>
              {columns.map(([name]) => (
                <th key={name} class="num">
                  {name}
                </th>
              ))}
              {hasUsage && <th class="num">Memory</th>}
              {hasZones && <th class="num">Zone</th>}
              <th class="num">Version</th>
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <tr key={member.id}>
                <td>{member.state === "unhealthy" ? <Badge level="now">{member.id}</Badge> : <b>{member.id}</b>}</td>
                {columns.map(([name, value]) => (
                  <td key={name} class="num">
                    {member.state === "unhealthy" ? "unhealthy" : value(member)}
                  </td>
                ))}
                {hasUsage && <td class="num">{reported(member.memoryBytes, bytes)}</td>}
                {hasZones && <td class="num">{member.zone}</td>}
                <td class="num second">{member.version ?? "–"}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Wide>
    </Panel>
  );
}
