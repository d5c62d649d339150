/** A scope's messages. They leave just before its parts prepare, when no local rollback can undo them any more. */

import type { Client } from "../../client/index.ts";
import { portOf, type MessageOperation } from "../../../runtime/base/values/index.ts";
import type { PendingEffect } from "./effect-ports.ts";

interface UnsentMessage {
  readonly effect: PendingEffect;
  readonly at: string;
  readonly message: MessageOperation;
  /** Joins the transaction, unless the scope has done that. */
  readonly client?: Client;
}

/** One call takes at most this many messages, and no further one after this many characters. */
const CALL_LIMIT = { messages: 100, characters: 16_384 };

export class HeldMessages {
  private readonly messages: UnsentMessage[] = [];

  get isEmpty(): boolean {
    return this.messages.length === 0;
  }

  add(message: UnsentMessage): void {
    this.messages.push(message);
  }

  async flush(branchOf: (at: string, client: Client | undefined) => Promise<object>): Promise<void> {
    const kept = this.messages.splice(0).filter(({ effect }) => !effect.isUndone);
    for (const [at, all] of Map.groupBy(kept, (each) => each.at)) {
      const port = portOf(await branchOf(at, all[0]?.client));
      for (const some of inCalls(all)) await port.sendAll(some);
    }
  }
}

function* inCalls(all: readonly UnsentMessage[]): Generator<MessageOperation[]> {
  const some: MessageOperation[] = [];
  let characters = 0;
  for (const { message } of all) {
    if (some.length === CALL_LIMIT.messages || characters > CALL_LIMIT.characters) {
      yield some.splice(0);
      characters = 0;
    }
    some.push(message);
    characters += message.body.length;
  }
  yield some;
}
