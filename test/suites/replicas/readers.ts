/** Asks any coordinator about transactions and keys: mostly the newest, which are under way, and at times old ones. */

import type { Client } from "../../../node/client/index.ts";
import type { TransactionStatus } from "../../../runtime/api/index.ts";
import type { Callers } from "./callers.ts";

/** A reader soon gives up on a coordinator that is paused, and asks another one. */
const READ_MS = 1_000;

/** A decision counts as an outcome. No model allows `forgotten` or `heuristic`. */
const answers: Record<TransactionStatus["state"], string> = {
  active: "open",
  preparing: "open",
  "in-doubt": "open",
  committing: "committed",
  committed: "committed",
  aborting: "aborted",
  aborted: "aborted",
  heuristic: "heuristic",
  forgotten: "forgotten",
};

export class Readers {
  /** The load adds ids and keys as soon as it knows them. */
  readonly transactions: string[] = [];
  readonly keys: string[] = [];
  private readonly callers: Callers;

  constructor(callers: Callers) {
    this.callers = callers;
    const client = callers.connect();
    const follow = (known: readonly string[], pauseMs: number, read: (object: string) => Promise<unknown>): void =>
      callers.repeatAside(pauseMs, async (number) => {
        const among = number % 4 === 0 ? known.length : Math.min(known.length, 3);
        if (among > 0) await read(known.at(-1 - Math.floor(callers.random.next() * among))!);
      });
    follow(this.transactions, 40, (id) => this.readTransaction(id));
    follow(this.transactions, 40, (id) => this.readTransaction(id));
    follow(this.keys, 200, (key) => this.readKey(client, key));
  }

  /** @returns the answer as the history has it; null: there was none */
  async readTransaction(id: string, timeoutMs = READ_MS): Promise<string | null> {
    const record = this.callers.history.begin();
    const answer = await this.callers.fetch<TransactionStatus>(`transactions/${id}`, timeoutMs).then(
      ({ state }) => answers[state],
      // This refusal says that nothing was decided.
      (error: Error) => (error.message === "UNKNOWN_TRANSACTION" ? "open" : null),
    );
    if (answer !== null) record({ model: "transaction", object: id, kind: "read", answer });
    return answer;
  }

  /**
   * The work of `transact` runs only if nobody has used the key. Unlike that of `begin`, its transaction ends with its
   * timeout, and so does not keep the key from the submits when an answer is late.
   */
  private async readKey(client: Client, key: string): Promise<void> {
    const record = this.callers.history.begin();
    const call = { model: "key", object: key, kind: "read" } as const;
    const unused = (): never => {
      record({ ...call, answer: "open" });
      throw new Error("The key is left to the submits.");
    };
    const outcome = await client.transact(unused, { key, keyAt: "orders", timeoutMs: READ_MS }).catch(() => null);
    if (outcome?.kind === "committed") record({ ...call, answer: outcome.transaction });
  }
}
