/** What node/enlist/ does to the whole process, for the length of one test. */

import { channel } from "node:diagnostics_channel";
import { Agent } from "node:http";
import { onTestFinished, vi } from "vitest";
import { sessionPrototype } from "../../../node/enlist/calls/http2.ts";
import { forgetWarnings } from "../../../node/enlist/warnings.ts";

/** @returns what takes out the warnings so far, each as its code and its text */
export function watchWarnings(): () => string[] {
  forgetWarnings();
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  return () =>
    warn.mock.calls
      .splice(0)
      .filter(([, options]) => options?.type === "NemconWarning")
      .map(([text, options]) => `${options?.code} ${String(text)}`);
}

/** Undoes what `patch` does to the HTTP clients when the test ends. */
export function patchingHttp<T>(patch: () => T): T {
  const [{ fetch }, addRequest] = [globalThis, Reflect.get(Agent.prototype, "addRequest") as unknown];
  const sessions = sessionPrototype();
  const { request } = sessions;
  const channels = [
    "undici:request:create",
    "undici:request:headers",
    "http.client.request.created",
    "http.client.response.finish",
    "tracing:module.require:end",
  ].map((name) => channel(name));
  const listeners = (of: object) => [...((Reflect.get(of, "_subscribers") ?? []) as (() => void)[])];
  const before = channels.flatMap(listeners);
  onTestFinished(() => {
    globalThis.fetch = fetch;
    sessions.request = request;
    Reflect.set(Agent.prototype, "addRequest", addRequest);
    Reflect.deleteProperty(globalThis, Symbol.for("nemcon.services"));
    for (const each of channels)
      for (const listener of listeners(each)) if (!before.includes(listener)) each.unsubscribe(listener);
  });
  return patch();
}

/** The waits of scopes and parts count intervals. @returns what lets time pass */
export function virtualIntervals(): (ms: number) => Promise<unknown> {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  return async (ms) => (await turns(), await vi.advanceTimersByTimeAsync(ms), turns());
}

/** Lets all work go on that waits for neither a timer nor a socket. */
export async function turns(): Promise<void> {
  for (let turn = 0; turn < 5; turn += 1) await new Promise(setImmediate);
}

/** @returns the value, the error as text, or `pending` */
export function stateOf(promise: Promise<unknown>): Promise<unknown> {
  return Promise.race([promise.catch(String), turns().then(() => "pending")]);
}
