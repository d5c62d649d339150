/** The limit for names that stay when their messages are deleted, or their lease has ended: topics, consumers and locks. */

import type { SqliteResource } from "../resources/sqlite/index.ts";
import { sizeOfName, type ResolvedWork } from "../tables/index.ts";

export interface NameLimitOptions {
  readonly tables: Pick<SqliteResource["tables"], "get" | "last" | "lastLostNumber" | "service" | "nameBytes">;
  readonly nameBytes: number;
}

export class NameLimit {
  private readonly options: NameLimitOptions;
  /** At least the bytes of all names. They are counted only when a new one would make this too much. */
  private mostBytes = Number.POSITIVE_INFINITY;
  private isCounted = false;
  /** A topic that exists: most messages go to the same one as the message before. */
  private knownTopic: string | null = null;

  constructor(options: NameLimitOptions) {
    this.options = options;
  }

  /** A consumer may have been forgotten. */
  countAgain(): void {
    this.isCounted = false;
  }

  /** Why these operations are refused, for people; null: they are not. */
  refusal(operations: ResolvedWork["operations"]): string | null {
    const { tables, nameBytes } = this.options;
    let addedBytes = 0;
    for (const operation of operations) addedBytes += this.newBytes(operation);
    if (addedBytes === 0) return null;
    if (this.mostBytes + addedBytes > nameBytes && !this.isCounted) {
      this.mostBytes = tables.nameBytes();
      this.isCounted = true;
    }
    if (this.mostBytes + addedBytes > nameBytes)
      return `The names of topics, consumers and locks take ${this.mostBytes} bytes, and names.maxBytes allows ${nameBytes}. Reuse existing names, or raise the limit.`;
    this.mostBytes += addedBytes;
    this.isCounted = false;
    return null;
  }

  /** @returns 0: the operation brings no new name */
  private newBytes(operation: ResolvedWork["operations"][number]): number {
    const { tables } = this.options;
    if (operation.kind === "message") {
      const { topic } = operation;
      if (topic !== this.knownTopic && tables.last(topic) === tables.lastLostNumber) return sizeOfName(topic);
      this.knownTopic = topic;
    } else if (operation.kind === "take" || operation.kind === "fail") {
      const { topic, consumer, lanes } = operation;
      if (tables.get("consumers", { topic, consumer }) === null) return sizeOfName(topic + consumer) * (1 + lanes);
    } else if (operation.kind === "lease") {
      if (tables.get("locks", { lock: operation.lock }) === null) return sizeOfName(operation.lock);
    } else if (operation.kind === "fence") {
      const { at, lock } = operation;
      if (at !== "" && at !== tables.service && tables.get("fences", { at, lock }) === null)
        return sizeOfName(at + lock);
    }
    return 0;
  }
}
