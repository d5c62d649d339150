/** A scope's messages. They leave just before its parts prepare, when no local rollback can undo them any more. */

import type { PendingEffect } from "./local-effects.ts";

export class Outbox {
  private readonly messages: { readonly effect: PendingEffect; readonly send: () => Promise<unknown> }[] = [];

  get isEmpty(): boolean {
    return this.messages.length === 0;
  }

  add(effect: PendingEffect, send: () => Promise<unknown>): void {
    this.messages.push({ effect, send });
  }

  async flush(): Promise<void> {
    for (const { effect, send } of this.messages.splice(0)) if (!effect.isUndone) await send();
  }
}
