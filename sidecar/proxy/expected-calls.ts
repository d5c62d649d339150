/** Which services a request will probably call. Their tickets come with its begin, which saves a round trip under its locks. */

import type { IncomingMessage } from "node:http";
import type { Outcome } from "../../node/client/index.ts";

const MOST_PATHS = 1_000;
/** This bounds what a request that makes fewer calls has to give back. */
const MOST_CALLS = 16;
const LONGEST_PATH = 200;
const PATIENCE_MS = 500;

export class ExpectedCalls {
  /** By method and path, the participants that its latest committed request has called. */
  private readonly latest = new Map<string, readonly string[]>();

  /**
   * The begin may fail for a service that this request does not call, or wait for it. It is then repeated without tickets.
   *
   * @param hasRun whether the application has got the request
   */
  async withTickets<Ended extends Outcome>(
    request: IncomingMessage,
    hasRun: () => boolean,
    transact: (callees: readonly string[], signal: AbortSignal | null) => Promise<Ended>,
  ): Promise<Ended> {
    const expected = this.latest.get(endpointOf(request));
    if (expected === undefined) return transact([], null);
    const impatience = new AbortController();
    const timer = setTimeout(() => hasRun() || impatience.abort(), PATIENCE_MS);
    try {
      const outcome = await transact(expected, impatience.signal);
      if (hasRun() || outcome.kind === "committed") return outcome;
    } catch (thrown) {
      if (hasRun()) throw thrown;
    } finally {
      clearTimeout(timer);
    }
    this.note(request, []);
    return transact([], null);
  }

  note(request: IncomingMessage, called: readonly string[]): void {
    if (this.latest.size >= MOST_PATHS) this.latest.clear();
    if (called.length === 0) this.latest.delete(endpointOf(request));
    else this.latest.set(endpointOf(request), called.slice(0, MOST_CALLS));
  }
}

/** A segment with a digit is taken for an id. A wrong guess only costs time. */
function endpointOf({ method = "", url = "" }: IncomingMessage): string {
  const [path = ""] = url.slice(0, LONGEST_PATH).split("?", 1);
  return [method, ...path.split("/").map((segment) => (/\d/.test(segment) ? "" : segment))].join("/");
}
