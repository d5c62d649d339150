/** The journals that a replica reads from the store, each compared with what the store has confirmed (protocols §A.21). */

import { historyIn, type JournalReadAhead } from "../index.ts";
import type { Log } from "../../base/telemetry/logs/index.ts";
import type { Cache } from "./cache.ts";
import { Follower } from "./follower.ts";
import { isInDirectory, type Head, type LogPosition, type LogStore } from "./log.ts";
import { markStale, staleError } from "./stale.ts";
import { positionOf, type ConfirmedPosition, type StoreWitness } from "./witness.ts";

export interface FollowedOptions {
  readonly store: LogStore;
  readonly cache: Cache;
  readonly witness: StoreWitness;
  readonly log: Log;
  readonly newHolderId: () => string;
}

/** Of a journal between two requests to the store. More would hold up the nodes that this process serves. */
const READ_AHEAD_BYTES = 256 * 1024;

export class FollowedJournals {
  private readonly options: FollowedOptions;
  private readonly followers = new Map<string, Follower>();
  /** By name. The witness gets a position only after the comparison: an older copy may have been served since. */
  private readonly confirmed = new Map<string, ConfirmedPosition>();
  /** The names whose logs had every confirmed row when they were last compared. */
  private readonly intact = new Set<string>();

  constructor(options: FollowedOptions) {
    this.options = options;
  }

  /** The names whose whole logs it has read, and found to lack nothing. */
  get names(): string[] {
    return [...this.followers].flatMap(([name, { last }]) => (last.base > 0 && this.intact.has(name) ? name : []));
  }

  /** @throws NemconError JOURNAL_RESTORED after it has marked the store, and as `Follower.catchUp` */
  async catchUp(name: string): Promise<Follower> {
    const { store, witness, newHolderId } = this.options;
    const follower = this.followers.get(name) ?? this.follow(name);
    // A standby counts as ready after this, and a rolling restart then stops the holder at once.
    do await follower.catchUp();
    while (follower.read((database) => follower.readAhead.advance(database, READ_AHEAD_BYTES)) === true);
    const { session } = store;
    const loss = witness.lossOf(name, follower.read(historyIn));
    this.intact.delete(name);
    if (loss === null) {
      this.intact.add(name);
      witness.note(name, this.confirmed.get(name) ?? null);
    } else if (!(await store.heads(name)).some((head) => explainsLoss(head, follower.last))) {
      if (loss.isCertain) await markStale(store, session, name, newHolderId());
      throw staleError(loss.evidence);
    }
    this.confirmed.delete(name);
    return follower;
  }

  /** Leaves the file to the node. @returns what was read of it */
  release(name: string): JournalReadAhead | undefined {
    const follower = this.followers.get(name);
    follower?.close();
    this.followers.delete(name);
    this.intact.delete(name);
    return follower?.readAhead;
  }

  keepOnly(names: readonly string[]): void {
    for (const name of this.followers.keys()) {
      if (names.includes(name)) continue;
      this.release(name);
      this.options.cache.remove(name);
    }
  }

  private follow(name: string): Follower {
    const { store, cache, log } = this.options;
    const follower = new Follower({
      store,
      name,
      file: cache.fileOf(name),
      onLostRows: (sequence) =>
        log.warn({ name, sequence }, `The log of ${name} has become shorter. This replica reads it again.`),
      onConfirmed: (database) => void this.confirmed.set(name, positionOf(historyIn(database))),
    });
    this.followers.set(name, follower);
    return follower;
  }
}

/**
 * A journal that has moved out is not lost, and may have moved in since the log was read. A loss that is marked already
 * is not marked again, since other journals may have been restored meanwhile.
 */
function explainsLoss(head: Head, read: LogPosition): boolean {
  return isInDirectory(head) || (read.base === 0 && head.base > 0) || head.state === "stale";
}
