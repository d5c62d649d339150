/**
 * A begin whose answer is lost may have taken its key, at any coordinator, and nobody will end its transaction. So each copy
 * counts as older than those before it, which then give way (runtime/engine/locks/order.ts).
 */

import { NemconError } from "../base/errors/index.ts";
import type { Repeat } from "./runs/requests.ts";
import type { BeginRequest, Begun } from "./transactions.ts";

/** More than the way of a request and the difference of two machines' clocks usually come to. */
const LEAD_MS = 100;

/** @returns as `BeginRequest.since` */
export function beforeEarlierCopies(since: number, repeat?: Omit<Repeat, "id">): number {
  if (repeat === undefined || repeat.unanswered === 0) return since;
  const first = since === 0 ? (Date.now() - repeat.ageMs) * 1_000 : since;
  return first - repeat.unanswered * LEAD_MS * 1_000;
}

/** The copies of one begin over gRPC. */
export class BeginCopies {
  unanswered = 0;
  private readonly firstMs = Date.now();

  async send(request: BeginRequest, begin: (copy: BeginRequest) => Promise<Begun>): Promise<Begun> {
    if (request.key === "") return begin(request);
    const since = beforeEarlierCopies(request.since, { unanswered: this.unanswered, ageMs: Date.now() - this.firstMs });
    try {
      return await begin({ ...request, since });
    } catch (thrown) {
      if (NemconError.is(thrown, "COORDINATOR_UNREACHABLE")) this.unanswered += 1;
      throw thrown;
    }
  }
}
