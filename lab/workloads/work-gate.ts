/** Holds one transaction between its work and its commit, so that a fault can strike before any vote. */

export interface WantedWork {
  readonly coordinator: string;
  /** A participant at which the transaction must have worked; null: any. */
  readonly participant: string | null;
}

export class WorkGate {
  private wanted: (WantedWork & { readonly onHeld: () => void }) | null = null;
  private released = Promise.withResolvers<void>();

  get isWaiting(): boolean {
    return this.wanted !== null;
  }

  /** Resolves when such a transaction has finished its work. */
  hold(wanted: WantedWork): Promise<void> {
    return new Promise((onHeld) => {
      this.wanted = { ...wanted, onHeld };
    });
  }

  /** A transaction awaits this after its last statement. */
  async pass(transaction: string, participants: readonly string[]): Promise<void> {
    const { wanted } = this;
    if (wanted === null || !transaction.startsWith(`${wanted.coordinator}.`)) return;
    if (wanted.participant !== null && !participants.includes(wanted.participant)) return;
    this.wanted = null;
    wanted.onHeld();
    await this.released.promise;
  }

  release(): void {
    this.wanted = null;
    this.released.resolve();
    this.released = Promise.withResolvers();
  }
}
