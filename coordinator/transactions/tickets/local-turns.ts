/**
 * The local transactions of enlisted services are savepoints in one branch, where their locks do not exclude each other.
 * So while one is open, the native statements of other parties wait (protocols §A.18).
 */

import { BEGINS_LOCAL, LOCAL_TRANSACTION } from "../../../runtime/base/values/index.ts";
import type { Party } from "./shared-branch.ts";

const LOOK_MS = 100;
/** A local transaction that sends nothing for so many looks may be waiting for the party that waits for it. */
const MOST_IDLE_LOOKS = 30;

export const STUCK_TURN =
  "A statement waits for a local transaction of another call to the same participant, which does not go on. Call such a service before or after the local transaction.";

export class LocalTurns {
  private readonly isOpen: () => boolean;
  private owner: Party | null = null;
  private ended = Promise.withResolvers<boolean>();
  private running = 0;
  private finished = 0;

  /** @param isOpen whether the transaction still takes work */
  constructor(isOpen: () => boolean) {
    this.isOpen = isOpen;
  }

  /** @param send queues the statement before it returns @returns null: its turn does not come */
  async run<T>(party: Party, statement: string, send: () => Promise<T>): Promise<T | null> {
    while (this.owner !== null && this.owner !== party && this.isOpen()) if (!(await this.wait())) return null;
    if (statement === LOCAL_TRANSACTION.begin || statement.startsWith(BEGINS_LOCAL)) this.owner = party;
    this.running += 1;
    try {
      return await send();
    } finally {
      this.running -= 1;
      this.finished += 1;
      if (statement === LOCAL_TRANSACTION.end) this.end(party);
    }
  }

  /** @returns false: the party has no local transaction open */
  end(party: Party): boolean {
    if (this.owner !== party) return false;
    this.owner = null;
    this.ended.resolve(true);
    this.ended = Promise.withResolvers();
    return true;
  }

  /** @returns false: the local transaction has been idle for too long */
  private wait(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    let [seen, idleLooks] = [this.finished, 0];
    const timer = setInterval(() => {
      idleLooks = this.running === 0 && this.finished === seen ? idleLooks + 1 : 0;
      seen = this.finished;
      if (!this.isOpen()) resolve(true);
      else if (idleLooks === MOST_IDLE_LOOKS) resolve(false);
    }, LOOK_MS).unref();
    return Promise.race([promise, this.ended.promise]).finally(() => clearInterval(timer));
  }
}
