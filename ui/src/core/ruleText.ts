// An alerting rule as it is written in a file, which is also how links name it.
import type { Labels } from "./api";
import { formatDuration } from "./duration";
import type { Rule } from "./rules";

export type Definition = Pick<Rule, "name" | "query" | "labels" | "duration" | "keepFiringFor" | "annotations">;

/** Quotes what YAML would not read as this text. */
function scalar(text: string): string {
  const isPlain = /^[\w(][ -~]*$/.test(text) && !/: | #|[: ]$|^(\d\S*|true|false|null|y|n|yes|no|on|off)$/i.test(text);
  return isPlain ? text : JSON.stringify(text);
}

function mapping(name: string, pairs: Labels = {}): string[] {
  const lines = Object.entries(pairs).map(([key, value]) => `    ${scalar(key)}: ${scalar(value)}`);
  return lines.length > 0 ? [`  ${name}:`, ...lines] : [];
}

export function ruleText(rule: Definition): string {
  const time = (name: string, seconds = 0): string[] => (seconds > 0 ? [`  ${name}: ${formatDuration(seconds)}`] : []);
  const times = [...time("for", rule.duration), ...time("keep_firing_for", rule.keepFiringFor)];
  return [`- alert: ${scalar(rule.name)}`, `  expr: ${scalar(rule.query)}`, ...times, ...mapping("labels", rule.labels), ...mapping("annotations", rule.annotations), ""].join("\n");
}

/** Returns a rule for an expression, with a threshold to move unless it compares already. */
export function alertOn(expression: string): string {
  const hasComparison = /[<>]|==|!=\s*[^\s"'`]/.test(expression.replace(/"(?:[^"\\]|\\.)*"/g, '""'));
  const operand = /\b(and|or|unless)\b|#/.test(expression) ? `(${expression}\n)` : expression;
  return ruleText({ name: "NewAlert", query: hasComparison ? expression : `${operand} > 0`, duration: 300, labels: {} });
}
