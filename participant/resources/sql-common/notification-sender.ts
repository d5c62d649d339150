/** Decides when a participant looks for recorded notifications. Commits cost nothing more until it has found one. */

import { setTimeout as delay } from "node:timers/promises";
import { Refusal } from "../../sql/refusal.ts";

/** Commits within this time share one look. */
const PAUSE_MS = 20;

export class NotificationSender {
  private readonly send: () => Promise<boolean>;
  private readonly warn: (message: string) => void;
  private hasFoundAny = false;
  private isRunning = false;
  private isDue = false;

  /** @param send returns whether it has found any */
  constructor(send: () => Promise<boolean>, warn: (message: string) => void) {
    this.send = send;
    this.warn = warn;
  }

  onCommit(): void {
    if (this.hasFoundAny) this.look();
  }

  /** Each scan of the database calls this, and so finds what a crash or a failure has left. */
  look(): void {
    this.isDue = true;
    if (!this.isRunning) void this.sendWhileDue();
  }

  private async sendWhileDue(): Promise<void> {
    this.isRunning = true;
    while (this.isDue) {
      this.isDue = false;
      try {
        const hasFound = await this.send();
        this.hasFoundAny ||= hasFound;
        this.isDue ||= hasFound;
      } catch (error) {
        // The scan reports a lost connection.
        if (error instanceof Refusal) this.warn(`Recorded notifications are sent later: ${error.message}`);
      }
      await delay(PAUSE_MS, null, { ref: false });
    }
    this.isRunning = false;
  }
}
