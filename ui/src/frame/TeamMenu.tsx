// Chooses the team whose series, targets and alerts all pages show.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { get, teamName, unauthorized } from "../core/api";
import { caller, loadCaller, readableTeams, type Team } from "../core/caller";
import { short } from "../core/format";
import { useLoad } from "../core/load";
import { refusedTeam, switchTeam } from "../core/team";
import { setToken, token } from "../core/token";
import { Meter, Note } from "../parts/basics";
import { Menu } from "../parts/Menu";

export function TeamMenu(): JSX.Element | null {
  if (!caller.value.hasTeams) return null;
  const button = (
    <>
      <span class="cut">{teamName.value || "All"}</span>
      <span class="quiet" aria-hidden="true">▾</span>
    </>
  );
  return (
    <Menu label="Team" class="team" align="left" button={button}>
      {() => <Choices />}
    </Menu>
  );
}

function Choices(): JSX.Element {
  // The numbers of series have changed since the page was loaded.
  const current = useLoad("caller", loadCaller).data ?? caller.value;
  const { login, readsAll, mayNameOthers, isAdmin } = current;
  const teams = readableTeams(current);
  const isListed = teamName.value === "" || teams.some(({ name }) => name === teamName.value);
  const choice = (name: string, team?: Team) => (
    <li key={name}>
      <button type="button" class="choice" aria-pressed={name === teamName.value} title={team?.selector} onClick={() => switchTeam(name)}>
        <span class="cut">{name || "All"}</span> {team && <SeriesOfTeam team={team} />}
      </button>
    </li>
  );
  return (
    <div class="teams">
      <ul>
        {readsAll && choice("")}
        {teams.map((team) => choice(team.name, team))}
        {!isListed && choice(teamName.value)}
      </ul>
      {mayNameOthers && <OtherTeam label="Another namespace or tenant" />}
      <p class="second">
        <span>{login ?? "Not logged in"}</span>
        {token() !== null && (
          <button type="button" class="link" onClick={() => setToken(null)}>
            Forget the token
          </button>
        )}
        {login === undefined && !isAdmin && (
          <button type="button" class="link" onClick={logIn}>
            Log in
          </button>
        )}
      </p>
    </div>
  );
}

/** A browser asks for a password only after a refusal, so this calls a route for admins. Without a password, the page for a token follows. */
async function logIn(): Promise<void> {
  await Promise.allSettled([get("notifications")]);
  if (unauthorized.value === undefined) location.reload();
}

/** The share of its limit from which a team should act, as in the alert about it. */
const NEAR_LIMIT = 0.8;

export function SeriesOfTeam({ team: { series, limits } }: { team: Team }): JSX.Element {
  if (limits.series === undefined) return <span class="use second">{short(series)} series</span>;
  const share = series / limits.series;
  const level = share >= 1 ? "now" : share >= NEAR_LIMIT ? "soon" : undefined;
  return (
    <span class={`use ${level ?? "second"}`}>
      {short(series)} of {short(limits.series)} series <Meter share={share} level={level} />
    </span>
  );
}

export function OtherTeam({ label }: { label: string }): JSX.Element {
  const [text, setText] = useState("");
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        switchTeam(text.trim());
      }}
    >
      <label class="input">
        <span class="sr">{label}</span>
        <input placeholder={label} required spellcheck={false} value={text} onInput={(event) => setText(event.currentTarget.value)} />
        <kbd>⏎</kbd>
      </label>
    </form>
  );
}

/** Says that the page does not show the team that a link has named. */
export function RefusedTeam(): JSX.Element | null {
  if (!refusedTeam.value) return null;
  const shown = teamName.value || (caller.value.readsAll && "all series");
  return (
    <Note level="soon" title="No access">
      The team {refusedTeam.value} does not exist, or you may not read it. {shown && `The pages show ${shown}.`}
    </Note>
  );
}
