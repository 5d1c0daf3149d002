// The entry: shows the page that the URL names.
import { render } from "preact";
import { useEffect } from "preact/hooks";
import { followDay } from "./core/day";
import { listenToKeys } from "./core/keys";
import { useLoad } from "./core/load";
import { followLinks, PAGES, place, type Page } from "./core/place";
import { keepFresh } from "./core/range";
import "./core/theme";
import { Frame } from "./frame/Frame";
import { Alerts } from "./pages/alerts/Alerts";
import { Cardinality } from "./pages/cardinality/Cardinality";
import { Cluster } from "./pages/cluster/Cluster";
import { Overview } from "./pages/overview/Overview";
import { Licenses } from "./pages/status/Licenses";
import { Status } from "./pages/status/Status";
import { Targets } from "./pages/targets/Targets";
import { Note, Skeleton } from "./parts/basics";
import "./style/main.css";

const CONTENT: Record<Page, () => preact.JSX.Element> = {
  "": Overview,
  query: onDemand(async () => (await import("./pages/query/Query")).Query),
  explore: onDemand(async () => (await import("./pages/explore/Explore")).Explore),
  targets: Targets,
  alerts: Alerts,
  cardinality: Cardinality,
  cluster: Cluster,
  status: Status,
  licenses: Licenses,
};

/** Returns a page whose code is loaded on demand, which keeps the others small. */
function onDemand(load: () => Promise<() => preact.JSX.Element>): () => preact.JSX.Element {
  return function OnDemand() {
    const { data: Content, error } = useLoad("page", load);
    if (Content) return <Content />;
    return error ? <Note level="now" title="Not loaded">Reload this page. Pleiades may have been upgraded.</Note> : <Skeleton />;
  };
}

function App() {
  const { page, params } = place.value;
  // Tabs with different queries have different names.
  const expression = page === "query" ? params.get("g0.expr") : null;
  const Content = CONTENT[page];
  useEffect(() => {
    document.title = `${expression || (page === "licenses" ? "Licences" : PAGES[page])} – Pleiades`;
  }, [page, expression]);
  return (
    <Frame>
      <Content key={page} />
    </Frame>
  );
}

followLinks();
listenToKeys();
keepFresh();
followDay();
render(<App />, document.getElementById("app") ?? document.body);
