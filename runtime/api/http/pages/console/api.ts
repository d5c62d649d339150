/** Requests of the pages to their own server, with the token that somebody has entered. */

import { useEffect, useState } from "preact/hooks";

/** Kept for this tab alone, and never in a cookie: other pages can't make the browser send it. */
const TOKEN = "nemcon-token";
/** Longer than a coordinator waits for other nodes. */
const TIMEOUT_MS = 20_000;

export class RequestFailure extends Error {
  /** Of docs/reference/errors.md; empty: the server gave no answer. */
  readonly reason: string;

  constructor(reason: string, message: string) {
    super(message);
    this.reason = reason;
  }
}

export function hasToken(): boolean {
  return sessionStorage.getItem(TOKEN) !== null;
}

/** @param token null: none any more */
export function signInWith(token: string | null): void {
  if (token === null) sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
  location.reload();
}

/** @param body makes it a POST @throws RequestFailure */
export async function request(path: string, body?: object): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = {
    ...(token !== null && { Authorization: `Bearer ${token}` }),
    ...(body !== undefined && { "Content-Type": "application/json" }),
  };
  const sent = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(path, { ...sent, headers, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => {
    throw new RequestFailure("", `${location.host} does not answer.`);
  });
  if (response.ok) return response;
  const problem = (await response.json().catch(() => ({}))) as { readonly reason?: string; readonly detail?: string };
  throw new RequestFailure(problem.reason ?? "", problem.detail ?? `${location.host} answers ${response.status}.`);
}

export function failureOf(thrown: unknown): RequestFailure {
  return thrown instanceof RequestFailure ? thrown : new RequestFailure("", `${location.host} broke its answer off.`);
}

export interface Asked<Answer> {
  /** The last one that came. It is out of date while there is a failure. */
  readonly answer: Answer | null;
  readonly answeredAt: Date | null;
  readonly failure: RequestFailure | null;
  readonly askAgain: () => void;
}

/** @param everyMs the pause before it asks again, while the page can be seen; null: it asks once */
export function useAnswer<Answer>(path: string, everyMs: number | null): Asked<Answer> {
  const none = { path, answer: null, answeredAt: null, failure: null };
  const [seen, setSeen] = useState<Omit<Asked<Answer>, "askAgain"> & { readonly path: string }>(none);
  const [round, setRound] = useState(0);
  useEffect(() => {
    const over = new AbortController();
    let timer = 0;
    const next = (): void => {
      if (document.hidden) document.addEventListener("visibilitychange", next, { once: true, signal: over.signal });
      else void ask();
    };
    const ask = async (): Promise<void> => {
      try {
        const answer = (await (await request(path)).json()) as Answer;
        if (!over.signal.aborted) setSeen({ path, answer, answeredAt: new Date(), failure: null });
      } catch (thrown) {
        if (!over.signal.aborted)
          setSeen((before) => ({ ...(before.path === path ? before : none), failure: failureOf(thrown) }));
      }
      if (everyMs !== null && !over.signal.aborted) timer = window.setTimeout(next, everyMs);
    };
    void ask();
    return () => {
      over.abort();
      window.clearTimeout(timer);
    };
  }, [path, everyMs, round]);
  return { ...(seen.path === path ? seen : none), askAgain: () => setRound((before) => before + 1) };
}

export function withQuery(path: string, query: Readonly<Record<string, string>>): string {
  const given = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== ""));
  return given.size === 0 ? path : `${path}?${given.toString()}`;
}
