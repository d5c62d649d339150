/** The state that an engine keeps for each live transaction and each known peer. */

import type { LogRecord, ProtocolName, Timer, TransactionId } from "../../protocols/index.ts";
import type { PeerRole, SeenJournal } from "./entry.ts";
import { WheelTimer } from "../base/timers/index.ts";

/** A live transaction: the state of its machine, and its records in the journal. */
export interface Instance {
  readonly id: TransactionId;
  readonly protocol: ProtocolName;
  state: unknown;
  /** true: the transaction ended, and results or timers that still arrive for it are ignored. */
  ended: boolean;
  /** Written or about to be; kept in memory to be written again when the journal drops its oldest rows. */
  records: readonly LogRecord[];
  /** The journal row of the first record; 0 while there is none. */
  sequence: number;
  /** The timers that are set now, a few at most. */
  timers: readonly InstanceTimer[];
  /** Calendar milliseconds. */
  readonly sinceMs: number;
  /** When the transaction began (runtime/engine/locks/start-order.ts); 0: no message has said so yet. */
  began: number;
}

/** A timer that a machine set by its name. */
export class InstanceTimer extends WheelTimer {
  readonly name: Timer;
  private readonly instance: Instance;
  private readonly expired: (instance: Instance, timer: InstanceTimer) => void;

  constructor(name: Timer, instance: Instance, expired: (instance: Instance, timer: InstanceTimer) => void) {
    super();
    this.name = name;
    this.instance = instance;
    this.expired = expired;
  }

  fire(): void {
    this.expired(this.instance, this);
  }
}

export interface KnownPeer extends SeenJournal {
  readonly role: PeerRole;
  row: number;
}
