/** The client process of `nemcon bench --replicas`. */

import { oneShot, type Latency, type OneShot } from "../../index.ts";
import { ADD_WITH_RESULT, BANKS, transfer } from "../databases/accounts.ts";
import { keptWay, loadMethods, TurnSums, type TurnAnswers, type TurnTaker } from "../load/turns.ts";
import { libraryWay, withKey } from "../ways/library.ts";

/**
 * - `plain`: a transfer, which may travel in a convoy.
 * - `with-result`: the same, and each bank returns a value.
 * - `keyed`: the same with an idempotency key.
 * - `key-only`: a request that leaves its key at the first bank, and does nothing else.
 */
export type ReplicaWork = "plain" | "with-result" | "keyed" | "key-only";

export interface ReplicaRequest {
  /** Each has the loop's number of transactions in flight. */
  readonly coordinators: readonly string[];
  readonly work: ReplicaWork;
  readonly rows: number;
}

export interface ReplicaLoad {
  /** By turn and coordinator: all answers, also those before and after the measured time. */
  readonly answers: readonly (readonly TurnAnswers[])[];
  /** Of all coordinators together. */
  readonly perSecond: number;
  readonly latencyMs: Latency;
}

const NO_WORK = [{ participant: BANKS[0], operations: [] }];

let sent = 0;

/** Accounts take turns, so that no conflict rolls a convoy back. */
function next({ work, rows }: ReplicaRequest): OneShot {
  sent += 1;
  if (work === "key-only") return oneShot(work, sent, NO_WORK);
  return oneShot(work, sent, transfer(1 + (sent % rows), work === "with-result" ? ADD_WITH_RESULT : undefined));
}

export const methods = loadMethods((request: ReplicaRequest): TurnTaker<ReplicaLoad> => {
  const { coordinators, work } = request;
  const change = work === "keyed" || work === "key-only" ? withKey : undefined;
  const ways = coordinators.map((address) => keptWay(`${address} ${work}`, () => libraryWay(address, {}, change)));
  const sums = new TurnSums();
  const answers: TurnAnswers[][] = [];
  return {
    takeTurn: async (loop) => {
      answers.push(await Promise.all(ways.map((way) => sums.add(way, loop, () => next(request)))));
    },
    finish: () => {
      const { committed, windowMs, latencyMs } = sums.totals();
      // The coordinators' windows overlap.
      return { answers, perSecond: (1_000 * committed) / (windowMs / ways.length), latencyMs };
    },
  };
});
