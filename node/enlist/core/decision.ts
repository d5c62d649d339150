/** Waits for a transaction's decision by polling, for as long as an outage lasts. */

import { setTimeout as delay } from "node:timers/promises";

import type { Client } from "../../client/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { warnOnce } from "../warnings.ts";

export interface DecisionSource {
  /** Its id, for warnings. */
  readonly transaction: string;
  /** @returns whether the transaction has committed; null: it is undecided */
  ask(): Promise<boolean | null>;
  /** Whether a later question would fail too. */
  isPermanent(error: unknown): boolean;
}

const SHORTEST_PAUSE_MS = 5;
const LONGEST_PAUSE_MS = 1_000;
/** The pauses grow slowly, because other requests may be waiting for a lock that is released after the decision. */
const PAUSE_GROWTH = 1.25;

/** The pauses keep the process alive. @returns whether the transaction has committed @throws a permanent error */
export async function pollDecision(source: DecisionSource): Promise<boolean> {
  for (let pauseMs = SHORTEST_PAUSE_MS; ; pauseMs = Math.min(PAUSE_GROWTH * pauseMs, LONGEST_PAUSE_MS)) {
    try {
      const hasCommitted = await source.ask();
      if (hasCommitted !== null) return hasCommitted;
    } catch (thrown) {
      if (source.isPermanent(thrown)) throw thrown;
      warnOnce(
        "NEMCON_DECISION_DELAYED",
        `Work keeps waiting for its transaction's decision: ${String(thrown)}`,
        "",
        source.transaction,
      );
    }
    await delay(pauseMs);
  }
}

/** The coordinator reports `committing` until the participants have applied the commit. */
export function decisionAtCoordinator(client: Client, transaction: string): Promise<boolean> {
  return pollDecision({
    transaction,
    ask: async () => {
      const { state } = await client.transaction(transaction);
      if (state === "heuristic" || state === "forgotten")
        throw new NemconError("NOT_ACTIVE", `The outcome of ${transaction} is ${state}.`);
      return state === "committed" || state === "aborted" ? state === "committed" : null;
    },
    isPermanent: (error) => !NemconError.is(error) || !(error.retryable || OF_OUTAGE.has(error.reason)),
  });
}

/** While the transaction's own coordinator is down, a load balancer may pass the question to another one. */
const OF_OUTAGE: ReadonlySet<string> = new Set(["DEADLINE_EXCEEDED", "INTERNAL", "NOT_MINE"]);
