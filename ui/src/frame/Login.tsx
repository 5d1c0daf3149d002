// What is shown in place of all pages while the caller may read nothing.
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { caller } from "../core/caller";
import { capital } from "../core/format";
import { setToken, token } from "../core/token";
import { Answer, Note } from "../parts/basics";
import { Mark } from "./Mark";
import { OtherTeam, RefusedTeam } from "./TeamMenu";

export function Gate({ children }: { children: ComponentChildren }): JSX.Element {
  return (
    <>
      <header class="top">
        <span class="mark">
          <Mark />
        </span>
      </header>
      <main class="gate">{children}</main>
    </>
  );
}

/** `reason` is why the server has not accepted the caller. */
export function Login({ reason }: { reason: string }): JSX.Element {
  return (
    <Gate>
      <Answer>Log in to Pleiades.</Answer>
      {token() !== null && (
        <Note level="now" title="Not accepted">
          {capital(reason)}
        </Note>
      )}
      <TokenForm />
    </Gate>
  );
}

export function NoTeam(): JSX.Element {
  const { login = "This login", mayNameOthers } = caller.value;
  return (
    <Gate>
      {mayNameOthers ? <Answer more={`You are ${login}.`}>Choose a namespace.</Answer> : <Answer more="An admin can add it to one in the teams file.">{login} may read no team.</Answer>}
      <RefusedTeam />
      {mayNameOthers && (
        <div class="panel body">
          <OtherTeam label="Namespace" />
        </div>
      )}
      <TokenForm />
    </Gate>
  );
}

function TokenForm(): JSX.Element {
  const [text, setText] = useState("");
  const hasToken = token() !== null;
  return (
    <form
      class="panel body"
      onSubmit={(event) => {
        event.preventDefault();
        setToken(text.trim().replace(/^Bearer\s+/, ""));
      }}
    >
      <label for="token">{hasToken ? "Another token" : "Token"}</label>
      <div class="bar">
        <span class="input">
          <input id="token" type="password" autocomplete="off" required pattern="\s*(Bearer\s+)?[!-~]+\s*" value={text} onInput={(event) => setText(event.currentTarget.value)} />
        </span>
        <button type="submit" class="button main">
          Log in
        </button>
      </div>
      <p class="second">
        Paste an ID token of your identity provider, or the output of <code>kubectl create token</code>. Only this tab keeps it.
      </p>
      <p class="second">
        <button type="button" class="link" onClick={() => setToken(null)}>
          {hasToken ? "Forget the token" : "Try again without a token"}
        </button>
      </p>
    </form>
  );
}
