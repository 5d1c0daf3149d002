// The names that the server gives to those who send queries.

const KINDS: Record<string, string> = { dashboard: "dashboard", "grafana-rule": "Grafana rule", agent: "client" };

/** Such as "dashboard k8s-pods". A login stays as the teams file has it. */
export function readerName(name: string): string {
  if (name === "other") return "others";
  // The User-Agent of every browser begins with Mozilla.
  if (name === "agent:Mozilla") return "web browser";
  return name.replace(/^(dashboard|grafana-rule|agent):/, (_, kind: string) => `${KINDS[kind]} `);
}
