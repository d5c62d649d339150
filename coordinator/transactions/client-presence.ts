/** Notices that a client has died, so that the transactions that it left open can be aborted. */

import type { Scheduler } from "../../runtime/engine/index.ts";

export interface ClientPresenceOptions {
  readonly scheduler: Pick<Scheduler, "after">;
  /** A client has had no connection for longer than a moment. */
  readonly onGone: (client: string) => void;
}

/** How long a client may take to connect again, in milliseconds. */
const GONE_MS = 1_000;

interface Present {
  /** Calls that are open. A new connection may come before the end of the old one is noticed. */
  calls: number;
  timer: { cancel(): void } | null;
}

export class ClientPresence {
  private readonly options: ClientPresenceOptions;
  private readonly present = new Map<string, Present>();

  constructor(options: ClientPresenceOptions) {
    this.options = options;
  }

  /** A client is there until the returned function is called. */
  arrived(client: string): () => void {
    const presence = this.present.get(client) ?? { calls: 0, timer: null };
    this.present.set(client, presence);
    presence.calls += 1;
    presence.timer?.cancel();
    let isHere = true;
    return () => {
      if (!isHere) return;
      isHere = false;
      presence.calls -= 1;
      if (presence.calls > 0) return;
      presence.timer = this.options.scheduler.after(GONE_MS, () => {
        this.present.delete(client);
        this.options.onGone(client);
      });
    };
  }

  close(): void {
    for (const { timer } of this.present.values()) timer?.cancel();
  }
}
