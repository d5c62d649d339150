/** Work without a ticket. The service has no connection of its own, so each of its transactions is one of nemcon's. */

import type { Outcome, Transaction } from "../../../../client/index.ts";
import { NemconError } from "../../../../runtime/errors/index.ts";
import { RUNS_ONCE } from "../../../../runtime/values/index.ts";
import { sqliteErrorOf, type BranchOptions } from "../branch/session.ts";
import { withoutContext } from "../../core/context.ts";
import { invalid } from "../../options.ts";
import type { Loan, DriverStatement } from "../../core/ports.ts";
import { STRAY_WRITE } from "../../core/strict.ts";
import type { SqliteTarget } from "./statement.ts";

interface OwnTransaction {
  readonly transaction: Transaction;
  readonly endTurn: () => void;
}

const WRITE_WAITS_MS = 2_000;
const NATIVE = { native: "query" } as const;

export class UnjoinedWork {
  private readonly options: BranchOptions;
  /** Resolves when the service's transactions and writes so far have ended. */
  private earlier: Promise<void> = Promise.resolve();
  /** The same for the transactions alone. */
  private transactions: Promise<void> = Promise.resolve();

  constructor(options: BranchOptions) {
    this.options = options;
  }

  /** @param isStray the option `strict` refuses its writes */
  borrow(isStray: boolean): Loan {
    let own: OwnTransaction | null = null;
    let last: Promise<unknown> = Promise.resolve();
    const inOrder = (work: () => Promise<unknown>): Promise<unknown> => {
      const result = last.then(() => withoutContext(work));
      last = result.catch(() => undefined);
      return result;
    };
    const end = async (how: "commit" | "abort"): Promise<void> => {
      if (own === null) return;
      const { transaction, endTurn } = own;
      own = null;
      const outcome = await transaction[how]().finally(endTurn);
      if (how === "commit" && outcome.kind !== "committed") throw notCommitted(outcome);
    };
    const run = async (statement: DriverStatement): Promise<unknown> => {
      const { kind } = statement.meaning;
      if (kind === "write" && isStray) throw invalid(STRAY_WRITE);
      if (kind === "savepoint" && own === null) throw invalid("A savepoint outside a transaction is refused.");
      if (kind === "begin") own ??= await this.begin();
      else if (kind === "commit" || kind === "rollback") await end(kind === "commit" ? kind : "abort");
      else return own === null ? this.alone(statement) : statement.runOn(this.targetIn(own.transaction, RUNS_ONCE));
      return statement.resultOf("BEGIN");
    };
    return {
      connection: null,
      run: (statement) =>
        inOrder(() => run(statement)).catch((thrown: unknown) => {
          throw sqliteErrorOf(thrown) ?? thrown;
        }),
      release: () => void inOrder(() => end("abort")),
    };
  }

  /** Nothing can run the service's function again after a conflict, so its transactions take turns, as in SQLite. */
  private async begin(): Promise<OwnTransaction> {
    const [{ earlier }, { promise, resolve: endTurn }] = [this, Promise.withResolvers<void>()];
    this.earlier = this.transactions = promise;
    await earlier;
    try {
      return { transaction: await this.options.client.begin(), endTurn };
    } catch (thrown) {
      endTurn();
      throw thrown;
    }
  }

  private async alone(statement: DriverStatement): Promise<unknown> {
    const { client, participant } = this.options;
    if (statement.meaning.kind === "read")
      try {
        const committed: SqliteTarget = { send: (text, values) => client.query(participant, text, values, NATIVE) };
        return await statement.runOn(committed);
      } catch (thrown) {
        // Only a statement in a branch fails with SQLite's own code.
        if (!NemconError.is(thrown) || thrown.reason !== "QUERY_FAILED") throw thrown;
      }
    const writing = this.afterTransactions().then(() =>
      client.transact((transaction) => statement.runOn(this.targetIn(transaction))),
    );
    this.earlier = Promise.allSettled([this.earlier, writing]).then(() => undefined);
    const outcome = await writing;
    if (outcome.kind !== "committed") throw notCommitted(outcome);
    return outcome.value;
  }

  /** The wait is bounded, since the open transaction's function may be waiting for this write. */
  private afterTransactions(): Promise<void> {
    const { promise: late, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, this.options.waitMs ?? WRITE_WAITS_MS);
    return Promise.race([this.transactions, late]).finally(() => clearTimeout(timer));
  }

  private targetIn(transaction: Transaction, prefix = ""): SqliteTarget {
    return { send: (text, values) => transaction.on(this.options.participant).sql(prefix + text, values, NATIVE) };
  }
}

function notCommitted(outcome: Outcome): NemconError {
  if (outcome.kind !== "aborted")
    return new NemconError("DEADLINE_EXCEEDED", `Whether ${outcome.transaction} has committed is not known.`);
  return new NemconError("OPERATION_FAILED", outcome.detail, { details: { abortReason: outcome.reason } });
}
