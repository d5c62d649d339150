/** Virtual time: a queue of events, ordered by time, and then by the order in which they were created. */

interface Event {
  readonly atMs: number;
  readonly order: number;
  fire: (() => void) | null;
}

export class Timeline {
  nowMs = 0;
  /** How many callers wait for promises. */
  promises = 0;
  /** How many microtasks are run between two events. No chain of promises in the tested code is longer. */
  ticks = 8;
  /** Runs pending promises before time goes on. */
  settle: () => Promise<void> = async () => {
    for (let tick = 0; tick < this.ticks; tick += 1) await Promise.resolve();
  };
  private readonly heap: Event[] = [];
  private order = 0;

  after(delayMs: number, fire: () => void): { cancel(): void } {
    const event: Event = { atMs: this.nowMs + delayMs, order: this.order, fire };
    this.order += 1;
    push(this.heap, event);
    return {
      cancel: () => {
        event.fire = null;
      },
    };
  }

  /** Runs every event up to `untilMs`, or until `done` returns true. @returns whether `done` returned true */
  async run(untilMs: number, done: () => boolean = () => false): Promise<boolean> {
    for (let next = this.heap[0]; next !== undefined && next.atMs <= untilMs; next = this.heap[0]) {
      pop(this.heap);
      if (next.fire === null) continue;
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.fire();
      // Interactive clients wait for promises, which have to run before time goes on.
      if (this.promises > 0) await this.settle();
      if (done()) return true;
    }
    this.nowMs = Math.max(this.nowMs, untilMs);
    return done();
  }
}

function before(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

function push(heap: Event[], event: Event): void {
  let at = heap.push(event) - 1;
  while (at > 0) {
    const parent = (at - 1) >> 1;
    const above = heap[parent];
    if (above === undefined || before(above, event)) break;
    heap[at] = above;
    at = parent;
  }
  heap[at] = event;
}

function pop(heap: Event[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let at = 0;
  for (;;) {
    const left = heap[at * 2 + 1];
    const right = heap[at * 2 + 2];
    if (left === undefined) break;
    const takeRight = right !== undefined && before(right, left);
    const child = takeRight ? right : left;
    if (before(last, child)) break;
    heap[at] = child;
    at = at * 2 + (takeRight ? 2 : 1);
  }
  heap[at] = last;
}
