/**
 * Finds out whether the cluster accepts a sidecar without a database. A wrong certificate or name would otherwise show only
 * when requests fail, after a rollout has replaced the sidecars that worked.
 */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { transactionId } from "../../protocols/index.ts";
import type { SidecarConfig } from "../../runtime/host/config/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { hostOf, portOf, troubleWithTls, type Security } from "../../runtime/net/index.ts";
import type { Caller, TransactionService } from "../../runtime/api/index.ts";

export interface AcceptanceOptions {
  readonly service: TransactionService;
  readonly security: Security;
  /** Hears each new reason why the sidecar is not accepted. */
  readonly onRefused: (why: string) => void;
}

const ANSWER_MS = 1_000;
const RETRY_MS = 1_000;
/** No coordinator has this name. */
const NO_TRANSACTION = transactionId(`none-${randomUUID()}`, 1, 1);

/** Resolves when nothing refuses the sidecar. An outage is no refusal, since plain requests have to pass during one. */
export async function awaitAcceptance(
  config: SidecarConfig,
  options: AcceptanceOptions,
  stopping: AbortSignal,
): Promise<void> {
  let last = "";
  while (!stopping.aborted) {
    const why = await refusalOf(config, options, { leftMs: ANSWER_MS, signal: stopping });
    if (why === "" || stopping.aborted) return;
    if (why !== last) options.onRefused(why);
    last = why;
    await sleep(RETRY_MS, undefined, { signal: stopping }).catch(() => undefined);
  }
}

/** Asks two questions that change nothing. @returns empty: there is no refusal */
async function refusalOf(
  { node, coordinators }: SidecarConfig,
  { service, security }: AcceptanceOptions,
  caller: Caller,
): Promise<string> {
  // Only a coordinator answers this, while a participant may refuse the next question to a caller that is otherwise right.
  const ofCaller = await errorOf(service.abort(caller, NO_TRANSACTION));
  if (ofCaller?.reason === "CALLER_REFUSED") return ofCaller.message;
  if (ofCaller?.reason === "COORDINATOR_UNREACHABLE" || ofCaller?.reason === "DEADLINE_EXCEEDED")
    return refusalByTls(coordinators, security);
  const question = { participant: node, lock: "nemcon", waitedMs: 0, timeoutMs: 1, afterToken: 0 };
  const ofName = await errorOf(service.lockHolder(caller, question));
  return ofName?.reason === "UNKNOWN_PARTICIPANT"
    ? `${ofName.message} --node has to be the name under which nemcon serve has the application's database.`
    : "";
}

function errorOf(answer: Promise<unknown>): Promise<NemconError | null> {
  return answer.then(
    () => null,
    (thrown: unknown) => NemconError.from(thrown),
  );
}

async function refusalByTls(coordinators: readonly string[], { identity }: Security): Promise<string> {
  const troubles = await Promise.all(coordinators.map((each) => troubleWithTls(hostOf(each), portOf(each), identity)));
  const at = troubles.findIndex((trouble) => trouble !== "");
  return at < 0 ? "" : `${coordinators[at]}: ${troubles[at]}`;
}
