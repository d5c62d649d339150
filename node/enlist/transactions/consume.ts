/** `service.consume`: the client's consumer, whose batches each run in a scope. */

import type { ConsumeOptions, MessageHandler, Transacted, Transaction, TransactOptions } from "../../client/index.ts";
import { checkFunction, NemconError } from "../../../runtime/base/errors/index.ts";
import { withPort, type WorkWaits } from "../../../runtime/base/values/index.ts";
import { currentScope, withoutContext } from "../core/context.ts";
import { invalid } from "../options.ts";
import { isOutage } from "../core/outage.ts";
import type { EnlistedPool, TransactionScope } from "../core/scope-ports.ts";
import { transact } from "./transact.ts";

/** `at` is the service's own participant by default. */
export type ServiceConsumeOptions = Omit<ConsumeOptions, "at"> & Partial<Pick<ConsumeOptions, "at">>;

/** The transactions that have got as far as the handler. */
const handled = new WeakSet<Transaction>();

export async function consume<Body>(
  pool: EnlistedPool,
  topic: string,
  options: ServiceConsumeOptions,
  handler: MessageHandler<Body>,
): Promise<void> {
  checkFunction(handler, "The message handler");
  const { client, participant } = pool.options;
  if (client === undefined || participant === undefined)
    throw invalid('consume needs two options: enlist(pool, { client: connect(), participant: "name" }).');
  const withPart: MessageHandler<Body> = async (messages, transaction, ...more) => {
    const loan = await currentScope()?.borrow(pool);
    loan?.release(false);
    handled.add(transaction);
    return handler(messages, transaction, ...more);
  };
  const inScope = (work: ScopedBatch, given: TransactOptions): Promise<Transacted<void>> =>
    runBatch(pool, work, { ...given, tickets: [participant] });
  const all = withPort({ ...options, at: options.at ?? participant }, { batchTransact: inScope });
  return withoutContext(() => client.consume(topic, all, withPart));
}

type ScopedBatch = (transaction: Transaction, waits: WorkWaits) => Promise<void>;

/** A pool that can't connect or join says nothing about the messages, so the consumer waits, and parks none. */
async function runBatch(pool: EnlistedPool, work: ScopedBatch, options: TransactOptions): Promise<Transacted<void>> {
  let latest: Transaction | null = null;
  const wasHandled = (): boolean => latest !== null && handled.has(latest);
  const attempt = (transaction: Transaction): Promise<void> => {
    latest = transaction;
    return work(transaction, waitsOf(currentScope()));
  };
  const outcome = await transact(pool, attempt, { attempts: Number.POSITIVE_INFINITY, ...options }, "batch").catch(
    (thrown: unknown) => {
      throw wasHandled() && !isOutage(thrown) ? thrown : passingFailure(String(thrown));
    },
  );
  if (outcome.kind !== "aborted" || outcome.reason === "CURSOR_MOVED" || wasHandled()) return outcome;
  throw passingFailure(`${outcome.reason}: ${outcome.detail}`);
}

/** To the client a part is one call that lasts as long as the handler, so only the scope knows what was a wait. */
function waitsOf(scope: TransactionScope | undefined): WorkWaits {
  return {
    isBusy: false,
    get longestWaitMs() {
      return scope?.waits.longestMs ?? 0;
    },
  };
}

function passingFailure(why: string): NemconError {
  return new NemconError("PARTICIPANT_UNREACHABLE", `Its batch could not run. ${why}`);
}
