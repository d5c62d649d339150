/**
 * A service's key has a default home: its own participant. Libraries before 0.16.0 name no home, so their keys are at
 * the participants that a run has changed. A transaction with a default home therefore asks each other participant that it
 * uses for such a homeless key. A key that is at home there is another service's, and does not count.
 *
 * During an upgrade both kinds of run may be open at once. Each locks its own key first, and then asks where the other
 * kind locks it, so at least one of them sees the other.
 */

import type { Cause, NodeId } from "../../../protocols/index.ts";
import type { Engine, Scheduler } from "../../../runtime/engine/index.ts";
import { NemconError, type Reason } from "../../../runtime/errors/index.ts";
import type { TransactionKey } from "../../../runtime/values/index.ts";
import { QUESTION_MS, withinGrace } from "./key-search.ts";
import { notKnown, type KeyedSubmits, type MissingAnswer, type Recalled, type UsedKey } from "./keyed.ts";
import { isAtHome, type Session, type Sessions } from "../sessions.ts";

export interface HomelessKeysOptions {
  readonly sessions: Pick<Sessions, "all">;
  readonly services: Pick<Engine["services"], "names">;
  readonly keyed: Pick<KeyedSubmits, "ask">;
  readonly scheduler: Pick<Scheduler, "after">;
}

/** Why a transaction must not go on. */
export type KeyObstacle =
  | { readonly kind: "used"; readonly used: UsedKey }
  | { readonly kind: "unknown"; readonly cause: Cause };

/** After these errors a participant may answer the next question. */
const PASSING: ReadonlySet<Reason> = new Set<Reason>(["OVERLOADED", "PARTICIPANT_UNREACHABLE"]);

export class HomelessKeys {
  private readonly options: HomelessKeysOptions;
  /** For each session with a default home: the participants that are known to have no homeless key for it. */
  private readonly cleared = new WeakMap<Session, Set<NodeId>>();
  /** The participants that have been a default home since this coordinator started. */
  private readonly homes = new Set<NodeId>();

  constructor(options: HomelessKeysOptions) {
    this.options = options;
  }

  /**
   * Notes that the session has just taken its key at its default home, so no key is stored there. That also answers the
   * question of other services that hold the same key already. Otherwise two services could wait for each other.
   */
  add(session: Session, { caller, key }: TransactionKey, home: NodeId): void {
    for (const other of this.options.sessions.all())
      if (other.key?.key === key && other.key.caller === caller) this.cleared.get(other)?.add(home);
    this.cleared.set(session, new Set([home]));
    this.homes.add(home);
  }

  /** Spares a repeated run its beginning. The run may never use these participants, so it does not depend on them. */
  atBegin(session: Session, key: TransactionKey, likely: readonly NodeId[]): Promise<KeyObstacle | null> | null {
    const found: KeyObstacle[] = [];
    const questions = this.uncleared(session, likely).map(async (participant) => {
      const { used } = await this.ask(session, key, [participant]);
      if (used !== null) found.push({ kind: "used", used });
    });
    return questions.length === 0 ? null : withinGrace(this.options.scheduler, questions).then(() => found[0] ?? null);
  }

  /**
   * Also asks the participants at which the holders of tickets have worked.
   *
   * @param more the participants that the session is about to use
   * @returns null: nobody has to be asked. The promise rejects if a participant can never be asked
   */
  beforeWork(session: Session, more: readonly NodeId[]): Promise<KeyObstacle | null> | null {
    const { key } = session;
    if (key === null || !this.cleared.has(session)) return null;
    const asked = this.uncleared(session, [...this.participantsOf(session), ...more]);
    if (asked.length === 0) return null;
    return this.ask(session, key, asked).then(({ used, unused, missing }) => {
      if (used !== null) return { kind: "used", used };
      if (missing !== null && !PASSING.has(missing.reason)) throw new NemconError(missing.reason, missing.why);
      if (missing !== null) return inProgress(key, missing);
      const participant = asked.find((each) => !unused.includes(each));
      if (participant === undefined) return null;
      const detail = `${participant} no longer keeps keys that are as old as "${key.key}".`;
      return { kind: "unknown", cause: { reason: "KEY_EXPIRED", detail, participant } };
    });
  }

  /** A homeless transaction waits for a home that may hold its key, but does not depend on one that is down. */
  beforeCommit(session: Session): Promise<KeyObstacle | null> | null {
    const { key, keyAt } = session;
    if (key === null || keyAt !== null) return this.beforeWork(session, []);
    const own = this.participantsOf(session);
    const asked = [...this.homes].filter((home) => !own.includes(home));
    if (asked.length === 0) return null;
    return this.options.keyed.ask(key, asked, QUESTION_MS, isAtHome).then(({ used, missing }) => {
      if (used !== null) return { kind: "used", used };
      return missing !== null && (missing.reason === "OVERLOADED" || missing.isSilent)
        ? inProgress(key, missing)
        : null;
    });
  }

  private participantsOf({ branches }: Session): readonly NodeId[] {
    return this.options.services.names([...branches.keys()]);
  }

  private uncleared(session: Session, participants: readonly NodeId[]): NodeId[] {
    const cleared = this.cleared.get(session) ?? new Set();
    return [...new Set(participants)].filter((each) => !cleared.has(each));
  }

  private async ask(session: Session, key: TransactionKey, participants: readonly NodeId[]): Promise<Recalled> {
    const recalled = await this.options.keyed.ask(key, participants, QUESTION_MS, (payload) => payload.length === 0);
    for (const participant of recalled.unused) this.cleared.get(session)?.add(participant);
    return recalled;
  }
}

function inProgress(key: TransactionKey, missing: MissingAnswer): KeyObstacle {
  const { participant } = missing;
  return { kind: "unknown", cause: { reason: "KEY_IN_PROGRESS", detail: notKnown(key, missing), participant } };
}
