// The page and its parameters, which are the URL: every view can be shared.
import { signal } from "@preact/signals";
import { isAdmin } from "./caller";

/** The pages, in the order of the navigation. */
export const PAGES = {
  "": "Overview",
  query: "Query",
  explore: "Explore",
  targets: "Targets",
  alerts: "Alerts",
  cardinality: "Cardinality",
  queries: "Activity",
  cluster: "Cluster",
  status: "Status",
} as const;

export type Page = keyof typeof PAGES | "licenses";

export const mayOpen = (page: Page): boolean => page !== "cluster" || isAdmin();
export const visiblePages = (): [Page, string][] => (Object.entries(PAGES) as [Page, string][]).filter(([page]) => mayOpen(page));

/** Prometheus' own URLs, which alerts and bookmarks contain. */
const OTHER_NAMES: Record<string, Page> = {
  graph: "query",
  rules: "alerts",
  "service-discovery": "targets",
  "tsdb-status": "cardinality",
  config: "status",
  flags: "status",
  "alertmanager-discovery": "status",
};

/** These parameters stay when the page changes. */
const KEPT = ["team", "range", "end"];

export interface Place {
  page: Page;
  /** The last part of the path, which is the page or another name for it. */
  name: string;
  params: URLSearchParams;
}

export const place = signal(current());

function current(): Place {
  const name = location.pathname.split("/").pop() ?? "";
  const page = OTHER_NAMES[name] ?? (name in PAGES || name === "licenses" ? (name as Page) : "");
  const params = new URLSearchParams(location.search);
  // The link in a notification is that of Prometheus, and also names its alert.
  return { page: name === "graph" && params.has("alert") ? "explore" : page, name, params };
}

/** Returns the relative URL of a page with the team and the time range in view. */
export function link(page: Page, params: Record<string, string> | URLSearchParams = {}): string {
  const all = new URLSearchParams(params);
  for (const name of KEPT) {
    const value = place.value.params.get(name);
    if (value !== null && !all.has(name)) all.set(name, value);
  }
  const query = all.toString();
  return `./${page}${query && `?${query}`}`;
}

/** Opens a page. With `replace`, the browser's Back button skips the current one. */
export function go(url: string, { replace = false } = {}): void {
  if (replace) history.replaceState(null, "", url);
  else history.pushState(null, "", url);
  place.value = current();
}

/** Changes some parameters of the current page; undefined removes one. */
export function setParams(changes: Record<string, string | undefined>, options?: { replace?: boolean }): void {
  const params = new URLSearchParams(place.value.params);
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) params.delete(name);
    else params.set(name, value);
  }
  const query = params.toString();
  go(`./${place.value.name}${query && `?${query}`}`, options);
}

/** Returns a parameter of the URL and a function that changes it. The URL omits the value `initial`. */
export function param<T extends string = string>(name: string, initial: NoInfer<T>): [T, (value: T) => void] {
  const value = (place.value.params.get(name) as T | null) ?? initial;
  return [value, (next) => setParams({ [name]: next === initial ? undefined : next }, { replace: true })];
}

/** Follows the browser's buttons and links between pages without loading them again. */
export function followLinks(): void {
  addEventListener("popstate", () => (place.value = current()));
  document.addEventListener("click", (event) => {
    const anchor = (event.target as Element).closest?.("a");
    const isPlain = event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey;
    const href = anchor?.getAttribute("href");
    if (!isPlain || !href?.startsWith("./") || event.defaultPrevented) return;
    event.preventDefault();
    go(href);
    scrollTo(0, 0);
  });
}
