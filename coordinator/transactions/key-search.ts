/**
 * Looks for the key of an interactive transaction that names no home for it. Nobody knows yet which participants the
 * transaction will use, so all are asked, and none is relied on: the key counts where two runs share a participant. The
 * search only spares the second run its beginning.
 */

import type { NodeId } from "../../protocols/index.ts";
import type { Scheduler } from "../../runtime/engine/index.ts";
import type { TransactionKey } from "../../runtime/values/index.ts";
import { together, type KeyedSubmits, type UsedKey } from "./keyed.ts";

/** How long a transaction waits for the answers, and a question for its own, in milliseconds. */
const [GRACE_MS, QUESTION_MS] = [250, 2_000];

export class KeySearch {
  private readonly keyed: Pick<KeyedSubmits, "ask">;
  private readonly scheduler: Pick<Scheduler, "after">;
  /** Participants that have left a question unanswered. Nobody waits for them, and they get one question at a time. */
  private readonly silent = new Map<NodeId, { isAsked: boolean }>();

  constructor(keyed: Pick<KeyedSubmits, "ask">, scheduler: Pick<Scheduler, "after">) {
    this.keyed = keyed;
    this.scheduler = scheduler;
  }

  /** What an earlier transaction has left under the key; null: no participant says so in time. */
  async find(key: TransactionKey, participants: readonly NodeId[]): Promise<UsedKey | null> {
    const found: UsedKey[] = [];
    const awaited = participants.flatMap((participant) => {
      const silent = this.silent.get(participant);
      if (silent?.isAsked === true) return [];
      if (silent !== undefined) silent.isAsked = true;
      const asking = this.ask(key, participant, found);
      return silent === undefined ? [asking] : [];
    });
    const late = Promise.withResolvers<void>();
    const timer = this.scheduler.after(GRACE_MS, late.resolve);
    await Promise.race([Promise.all(awaited), late.promise]);
    timer.cancel();
    return together(found);
  }

  private async ask(key: TransactionKey, participant: NodeId, found: UsedKey[]): Promise<void> {
    const { used, missing } = await this.keyed.ask(key, [participant], QUESTION_MS);
    if (used !== null) found.push(used);
    if (missing?.isSilent === true) this.silent.set(participant, { isAsked: false });
    else this.silent.delete(participant);
  }
}
