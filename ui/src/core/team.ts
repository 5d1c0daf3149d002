// Chooses the team. It is fixed while the page is loaded, so that no cache can mix the data of two teams.
import { signal } from "@preact/signals";
import { ApiError, get, teamName } from "./api";
import { caller, loadCaller, readableTeams, type Caller } from "./caller";
import { link, place, setParams } from "./place";
import { stored } from "./settings";

/** The team in the URL, if the caller may not read it. */
export const refusedTeam = signal("");
const lastTeam = stored("team", "");

/** Asks who the caller is, and chooses the team: that of the URL, else all series, else the last one, else the first. */
export async function identify(): Promise<void> {
  const found = await loadCaller();
  if (found.hasTeams) {
    const wanted = place.value.params.get("team") ?? "";
    let chosen = wanted;
    if (!(await mayRead(found, wanted))) {
      refusedTeam.value = wanted;
      if (found.readsAll) chosen = "";
      else chosen = (await mayRead(found, lastTeam.value)) ? lastTeam.value : (readableTeams(found)[0]?.name ?? "");
    }
    teamName.value = lastTeam.value = chosen;
    setParams({ team: chosen || undefined }, { replace: true });
  }
  caller.value = found;
}

async function mayRead(found: Caller, name: string): Promise<boolean> {
  if (readableTeams(found).some((team) => team.name === name)) return true;
  // A header has only ASCII characters.
  if (!found.mayNameOthers || !/^[!-~]+$/.test(name)) return false;
  // Kubernetes has no list of the namespaces that somebody may read, so only a request can tell.
  teamName.value = name;
  try {
    await get("query", { query: "1" });
    return true;
  } catch (error) {
    if (error instanceof ApiError && ["forbidden", "bad_data"].includes(error.type)) return false;
    throw error;
  } finally {
    teamName.value = "";
  }
}

/** Loads the page again for another team, or for all series if `name` is empty. */
export function switchTeam(name: string): void {
  // The parameters of other pages name things of the last team.
  const params = new URLSearchParams(place.value.page === "query" ? place.value.params : {});
  params.set("team", name);
  location.assign(link(place.value.page, params));
}
