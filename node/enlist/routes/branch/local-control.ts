/**
 * The statements that begin and end a local transaction on the branch route. Where the servers allow it, they cost no
 * round trips: the savepoint travels with the first statement, and a part that leaves at once does not release it.
 */

import { levelRequestIn } from "../../../../runtime/databases/sql/index.ts";
import { BEGINS_LOCAL, LOCAL_TRANSACTION } from "../../../../runtime/base/values/index.ts";

export class LocalControl {
  isDeferring = false;
  private readonly send: (statement: string) => Promise<void>;
  private owed: "nothing" | "begin" | "end" = "nothing";
  private ending: Promise<void> = Promise.resolve();

  /** @param send fails the scope if a statement fails */
  constructor(send: (statement: string) => Promise<void>) {
    this.send = send;
  }

  async begin(): Promise<void> {
    if (!this.isDeferring) return this.send(LOCAL_TRANSACTION.begin);
    await this.sendEnd();
    this.owed = "begin";
  }

  async end(isUndone: boolean): Promise<void> {
    if (this.owed === "begin") {
      this.owed = "nothing";
      return;
    }
    if (isUndone) await this.send(LOCAL_TRANSACTION.undo);
    if (!this.isDeferring) return this.send(LOCAL_TRANSACTION.end);
    this.owed = "end";
    // Other calls wait for this end. A scope that closes now leaves within one turn of the event loop.
    setImmediate(() => setImmediate(() => void this.sendEnd().catch(() => undefined)));
  }

  /** To be called for each statement. @returns the text to send */
  async before(text: string): Promise<string> {
    await this.sendEnd();
    if (this.owed !== "begin" || levelRequestIn(text) !== null) return text;
    this.owed = "nothing";
    return BEGINS_LOCAL + text;
  }

  /** The coordinator ends the local transaction of a holder that leaves. */
  leave(): Promise<void> {
    this.owed = "nothing";
    return this.ending;
  }

  private sendEnd(): Promise<void> {
    if (this.owed === "end") {
      this.owed = "nothing";
      this.ending = this.send(LOCAL_TRANSACTION.end);
    }
    return this.ending;
  }
}
