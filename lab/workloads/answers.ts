/** Runs transactions and collects what clients were told. */

import {
  NemconError,
  type AbortReason,
  type Client,
  type Outcome,
  type TransactionStatus,
} from "../../node/client/index.ts";
import type { Answered, Job } from "./workload.ts";

/** Runs one job. A NemconError becomes the outcome `refused`. */
export async function answerTo(job: Job, client: Client, timeoutMs: number): Promise<Answered> {
  try {
    return await job.run(client, timeoutMs);
  } catch (thrown) {
    if (!(thrown instanceof NemconError)) throw thrown;
    return {
      type: job.type,
      number: job.number,
      outcome: { kind: "refused", reason: thrown.reason },
      deltas: new Map(),
    };
  }
}

/** How many outcomes are asked for at once: after an outage there may be thousands. */
const ASKED_AT_ONCE = 64;

/**
 * Asks again, by transaction id, for outcomes that are unknown, and replaces those in `answers`. @returns the answers
 * that are known now
 */
export async function askAgain(answers: Answered[], client: Client): Promise<Answered[]> {
  const learned: Answered[] = [];
  const ask = async (index: number, answered: Answered, id: string): Promise<void> => {
    const outcome = await outcomeNow(client, id);
    if (outcome === null) return;
    answers[index] = { ...answered, outcome };
    learned.push(answers[index]);
  };
  let asking: Promise<void>[] = [];
  for (const [index, answered] of answers.entries()) {
    const { outcome } = answered;
    if (outcome.kind !== "unknown" || outcome.transaction === null) continue;
    asking.push(ask(index, answered, outcome.transaction));
    if (asking.length < ASKED_AT_ONCE) continue;
    await Promise.all(asking);
    asking = [];
  }
  await Promise.all(asking);
  return learned;
}

/** @returns null where the outcome can't be found out now */
async function outcomeNow(client: Client, id: string): Promise<Outcome | null> {
  try {
    return outcomeOf(await client.transaction(id));
  } catch (thrown) {
    if (thrown instanceof NemconError) return null;
    throw thrown;
  }
}

function outcomeOf({ transaction, state, reason, detail }: TransactionStatus): Outcome | null {
  if (state === "committed") return { kind: "committed", transaction, results: {}, heuristic: false };
  if (state === "aborted")
    return { kind: "aborted", transaction, reason: reason as AbortReason, detail, participant: null, retryable: false };
  return null;
}
