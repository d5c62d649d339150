/**
 * Looks for the key of an interactive transaction that names no home for it. Nobody knows yet which participants the
 * transaction will use, so all are asked, and none is relied on: the key counts where two runs share a participant. The
 * search only spares the second run its beginning.
 */

import type { NodeId } from "../../../protocols/index.ts";
import type { Scheduler } from "../../../runtime/engine/index.ts";
import type { TransactionKey } from "../../../runtime/values/index.ts";
import { together, type KeyedSubmits, type UsedKey } from "./keyed.ts";

/** How long a transaction waits for answers that it does not rely on. */
const GRACE_MS = 250;
/** How long a question waits for its answer. */
const QUESTION_MS = 2_000;

async function withinGrace(scheduler: Pick<Scheduler, "after">, questions: readonly Promise<void>[]): Promise<void> {
  const late = Promise.withResolvers<void>();
  const timer = scheduler.after(GRACE_MS, late.resolve);
  await Promise.race([Promise.all(questions), late.promise]);
  timer.cancel();
}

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
    await withinGrace(this.scheduler, awaited);
    return together(found);
  }

  private async ask(key: TransactionKey, participant: NodeId, found: UsedKey[]): Promise<void> {
    const { used, missing } = await this.keyed.ask(key, [participant], QUESTION_MS);
    if (used !== null) found.push(used);
    if (missing?.isSilent === true) this.silent.set(participant, { isAsked: false });
    else this.silent.delete(participant);
  }
}
