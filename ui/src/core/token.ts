// The bearer token that the user has pasted. It lasts as long as the browser's tab.

const KEY = "pleiades.token";

export function token(): string | null {
  try {
    return sessionStorage.getItem(KEY);
  } catch {
    // The browser denies this page its storage.
    return null;
  }
}

/** Replaces or forgets the token, and reloads the page, so that nothing of the last login stays on it. */
export function setToken(text: string | null): void {
  if (text === null) sessionStorage.removeItem(KEY);
  else sessionStorage.setItem(KEY, text);
  location.reload();
}
