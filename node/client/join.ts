/** Work in another caller's transaction, with a ticket (docs/reference/tickets.md). */

import { checkTicket, failureOf } from "../../runtime/base/values/index.ts";
import { LONGEST_TIMER_MS } from "../../runtime/base/timers/index.ts";
import { Deadline } from "./deadline.ts";
import { TransactionAborted } from "./outcome.ts";
import { ClientTransaction, type Branch, type TransactionContext } from "./transaction.ts";

/** A transaction that another caller has begun, and alone commits. */
export interface JoinedTransaction {
  readonly id: string;
  /** The participant for which the ticket was given. */
  readonly participant: string;
  on(participant: string): Branch;
}

export type JoinContext = Pick<TransactionContext, "coordinators" | "time" | "defaultTimeoutMs" | "read" | "proofs">;

/** How long the coordinator may take to hear that the work has failed, in milliseconds. */
const FAILED_MS = 2_000;

const behind = new WeakMap<JoinedTransaction, ClientTransaction>();

/** Runs further work under a join. @throws what `work` throws; the error of an operation that it has not awaited */
export async function workIn<T>(
  joined: JoinedTransaction,
  work: (transaction: JoinedTransaction) => Promise<T>,
): Promise<T> {
  const value = await work(joined);
  await behind.get(joined)?.settleOperations();
  return value;
}

/** @param isDefault nobody has chosen `given`, so the work may last until the deadline of its transaction */
export async function joinWith<T>(
  context: JoinContext,
  ticket: string,
  work: (transaction: JoinedTransaction) => Promise<T>,
  given: Deadline,
  isDefault: boolean,
): Promise<T> {
  const { coordinators, time } = context;
  const id = checkTicket(ticket);
  const { answer, from } = await coordinators.aboutWhere(id, (one) => one.join(given, ticket), given);
  const leftMs = Math.min(answer.leftMs ?? 0, LONGEST_TIMER_MS);
  const deadline =
    isDefault && leftMs > given.leftMs ? new Deadline(leftMs, given.signal, time, given.traceContext) : given;
  coordinators.learn(id, from);
  const own = { coordinator: from, deadline, forUpdate: false, initiator: "", isKeyed: false, ticket };
  const transaction = new ClientTransaction(id, { ...context, ...own });
  const leave = (failed: string, within: Deadline) =>
    coordinators.call((one) => one.leave(within, { ticket, failed }), within, from);
  let value: T;
  try {
    const joined = { id, participant: answer.participant, on: (participant: string) => transaction.on(participant) };
    behind.set(joined, transaction);
    value = await work(joined);
    await transaction.settle();
  } catch (thrown) {
    // If this does not arrive, the transaction can't commit either: the ticket has not left.
    await leave(failureOf(thrown), new Deadline(FAILED_MS, null, time)).catch(() => undefined);
    throw thrown;
  } finally {
    transaction.releaseResponses();
  }
  const { answer: outcome } = await leave("", deadline);
  if (outcome?.kind === "aborted") throw new TransactionAborted(outcome);
  return value;
}
