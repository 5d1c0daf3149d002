// The name of a metric in words.

/** Such as "HTTP requests" for http_requests_total. */
export function titleOf(metric: string): string {
  const words = metric.replace(/_(total|seconds|bytes|bucket)(?=_|$)/g, "").replaceAll("_", " ");
  return words.replace(/\b(https?|cpu|db|gc|grpc|tcp|dns|api)\b/g, (word) => word.toUpperCase());
}
