/**
 * The messages that a relay with several requests at once has read, and has neither delivered nor parked: one queue for
 * each key. Its size is bounded. To read on behind a key that fails or catches up, it evicts that key's later messages,
 * and reads them again once the key moves.
 */

import type { MessageBatch, StoredMessage } from "../../runtime/base/values/index.ts";

/** new: read for the first time. reread: after an eviction. retry: a parked message that an operator has retried. */
type Origin = "new" | "reread" | "retry";

export interface Pending {
  message: StoredMessage;
  readonly origin: Origin;
  /** Its share of the window: 1, or more for a large body. */
  weight: number;
  /** Whether its body was dropped, and has to be read again for each request. Default: false. */
  lacksBody?: boolean;
  /** Whether later messages have overtaken it because its key was failing. Only a key's first message says so. */
  isCatchingUp?: boolean;
}

type Page = Pick<MessageBatch, "messages" | "through">;

/** The weight of new messages at which no more are read, and likewise of reread ones. */
export const WINDOW_WEIGHT = 2_000;
const CHARACTERS_PER_WEIGHT = 8 * 1024;

export class Window {
  /** Each message up to this position has been read once. */
  readThrough = 0;
  /** A message without a key has its own queue, under its position. */
  private readonly queues = new Map<string | number, Pending[]>();
  private readonly byPosition = new Map<number, Pending>();
  /** By key: the position after which its messages are not in memory. */
  private readonly evicted = new Map<string, number>();
  private readonly weights: Record<Origin, number> = { new: 0, reread: 0, retry: 0 };
  private readonly isFailing: (pending: Pending) => boolean;
  /** A message below this position has been overtaken. */
  private highestDone = 0;

  constructor(isFailing: (pending: Pending) => boolean) {
    this.isFailing = isFailing;
  }

  get size(): number {
    return this.byPosition.size;
  }

  get hasRetries(): boolean {
    return this.weights.retry > 0;
  }

  get hasRoom(): boolean {
    return this.weights.new + this.evicted.size < WINDOW_WEIGHT;
  }

  /** Each message up to this position is delivered or parked. */
  get doneThrough(): number {
    let through = Math.min(this.readThrough, ...this.evicted.values());
    for (const { message, origin } of this.all())
      if (origin !== "retry") through = Math.min(through, message.position - 1);
    return through;
  }

  /** The position after which evicted messages should be read again now; null: none should. */
  get rereadAfter(): number | null {
    const moving = this.weights.reread < WINDOW_WEIGHT ? this.movingKeys() : [];
    return moving.length === 0 ? null : Math.min(...moving.map(([, position]) => position));
  }

  all(): Iterable<Pending> {
    return this.byPosition.values();
  }

  /** The first message of each key. */
  heads(): Pending[] {
    const heads: Pending[] = [];
    for (const [head] of this.queues.values()) if (head !== undefined) heads.push(head);
    return heads;
  }

  /** @param page the messages that follow `readThrough` */
  addNew({ messages, through }: Page): void {
    for (const message of messages) if (!this.evicted.has(message.key)) this.add(message, "new");
    this.readThrough = through;
  }

  /** @param page the messages that follow `after` */
  addReread(after: number, page: Page): void {
    const through = Math.min(page.through, this.readThrough);
    const continued = new Map(this.movingKeys().filter(([, position]) => after <= position && position <= through));
    for (const message of page.messages) {
      const { key, position } = message;
      if (position > (continued.get(key) ?? through) && position <= through) this.add(message, "reread");
    }
    for (const key of continued.keys())
      if (through < this.readThrough) this.evicted.set(key, through);
      else this.evicted.delete(key);
  }

  addRetry(message: StoredMessage): void {
    if (!this.byPosition.has(message.position)) this.add(message, "retry");
  }

  remove(pending: Pending): void {
    const name = queueName(pending.message);
    const queue = this.queues.get(name) ?? [];
    const index = queue.indexOf(pending);
    if (index < 0) return;
    queue.splice(index, 1);
    this.forget(pending);
    this.highestDone = Math.max(this.highestDone, pending.message.position);
    const [head] = queue;
    if (head === undefined) this.queues.delete(name);
    else if (pending.isCatchingUp === true || this.isFailing(pending)) this.noteHeldUp(head);
  }

  /** Removes a message that stays parked. The later messages of its key are read again, which parks them behind it. */
  removeParked(pending: Pending): void {
    const queue = this.queues.get(queueName(pending.message)) ?? [];
    const index = queue.indexOf(pending);
    if (index >= 0) this.evict(queue.splice(index + 1));
    this.remove(pending);
  }

  /** Drops the large body of a message that has failed, or a few such messages would fill the window for good. */
  dropBody(pending: Pending): void {
    const { message, origin, weight } = pending;
    // A retry is parked, so no read of the topic returns it.
    if (weight === 1 || origin === "retry" || this.byPosition.get(message.position) !== pending) return;
    this.weights[origin] -= weight - 1;
    Object.assign(pending, { message: { ...message, body: "" }, weight: 1, lacksBody: true });
  }

  /** If the window is full, evicts the messages behind failing ones, and the new messages of keys that catch up. */
  makeRoom(): void {
    const { hasRoom } = this;
    if (hasRoom && this.weights.reread < WINDOW_WEIGHT) return;
    for (const queue of this.queues.values()) {
      const [head] = queue;
      if (head === undefined) continue;
      if (this.isFailing(head)) this.evict(queue.splice(1));
      else if (head.isCatchingUp === true && !hasRoom) {
        const firstNew = queue.findIndex((each) => each !== head && each.origin === "new");
        if (firstNew > 0) this.evict(queue.splice(firstNew));
      }
    }
  }

  /** @param tail the last messages of one key, which have left its queue */
  private evict(tail: readonly Pending[]): void {
    for (const pending of tail) this.forget(pending);
    const first = tail.find(({ origin }) => origin !== "retry")?.message;
    if (first !== undefined) this.evicted.set(first.key, first.position - 1);
  }

  private noteHeldUp(head: Pending): void {
    head.isCatchingUp = head.message.position < this.highestDone;
  }

  /** The evicted keys that no failing message holds up. */
  private movingKeys(): [key: string, position: number][] {
    return [...this.evicted].filter(([key]) => {
      const head = this.queues.get(key)?.[0];
      return head === undefined || !this.isFailing(head);
    });
  }

  private add(message: StoredMessage, origin: Origin): void {
    const pending = { message, origin, weight: Math.max(1, Math.ceil(message.body.length / CHARACTERS_PER_WEIGHT)) };
    const queue = this.queues.get(queueName(message));
    if (queue === undefined) this.queues.set(queueName(message), [pending]);
    else queue.push(pending);
    if (queue === undefined && origin === "reread") this.noteHeldUp(pending);
    this.byPosition.set(message.position, pending);
    this.weights[origin] += pending.weight;
  }

  private forget({ message, origin, weight }: Pending): void {
    this.byPosition.delete(message.position);
    this.weights[origin] -= weight;
  }
}

function queueName({ key, position }: StoredMessage): string | number {
  return key === "" ? position : key;
}
