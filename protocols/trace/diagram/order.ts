/**
 * Decides the order of events in a diagram: causes before effects, and concurrent events by calendar time. A message
 * takes one row if that changes no order, and two if its sender or receiver did something else meanwhile.
 */

import type { EventDetails, EventHeader, TraceEvent } from "../event.ts";

export type Of<K extends EventDetails["kind"]> = EventHeader & Extract<EventDetails, { kind: K }>;

export interface Messages {
  /** The send event of each received message, if the trace has it. */
  readonly sentAs: ReadonlyMap<Of<"receive">, Of<"send">>;
  /** The first receive event of each sent message. Later ones are copies. */
  readonly arrival: ReadonlyMap<Of<"send">, Of<"receive">>;
  /** The turn of each send event. Messages of one turn have no order among each other. */
  readonly turns: ReadonlyMap<TraceEvent, number>;
}

/** @param events each one after its causes, as `mergeTraces` returns them */
export function messagesOf(events: readonly TraceEvent[]): Messages {
  const sends = new Map<string, Of<"send">>();
  const sentAs = new Map<Of<"receive">, Of<"send">>();
  const arrival = new Map<Of<"send">, Of<"receive">>();
  const turns = new Map<TraceEvent, number>();
  /** The last event of each node. A turn's steps come before its messages. */
  const last = new Map<string, TraceEvent>();
  for (const event of events) {
    if (event.kind === "send") {
      sends.set(`${event.node} ${event.lamport}`, event);
      const before = last.get(event.node);
      turns.set(event, (before?.kind === "send" ? turns.get(before) : null) ?? turns.size);
    }
    if (event.kind !== "note") last.set(event.node, event);
    if (event.kind !== "receive") continue;
    const send = sends.get(`${event.from} ${event.sent}`);
    if (send === undefined || send.to !== event.node) continue;
    sentAs.set(event, send);
    if (!arrival.has(send)) arrival.set(send, event);
  }
  return { sentAs, arrival, turns };
}

/** Orders events by calendar time, as far as their causes allow. Events of the same time keep their order. */
export function byTime(events: readonly TraceEvent[], { sentAs }: Messages): TraceEvent[] {
  const places = new Map(events.map((event, place) => [event, place]));
  const nodes = [...Map.groupBy(events, ({ node }) => node).values()].map((all) => ({ all, next: 0 }));
  const done = new Set<TraceEvent>();
  const ordered: TraceEvent[] = [];
  const isReady = (event: TraceEvent): boolean => {
    const send = event.kind === "receive" ? sentAs.get(event) : undefined;
    return send === undefined || done.has(send);
  };
  const isBefore = (a: TraceEvent, b: TraceEvent): boolean =>
    a.atMs < b.atMs || (a.atMs === b.atMs && (places.get(a) ?? 0) < (places.get(b) ?? 0));
  while (ordered.length < events.length) {
    let first: { node: (typeof nodes)[number]; event: TraceEvent } | null = null;
    for (const node of nodes) {
      const event = node.all[node.next];
      if (event === undefined || !isReady(event)) continue;
      if (first === null || isBefore(event, first.event)) first = { node, event };
    }
    // A message is sent before it is received, so the earliest remaining event is always ready.
    if (first === null) throw new Error("an event waits for itself");
    first.node.next += 1;
    done.add(first.event);
    ordered.push(first.event);
  }
  return ordered;
}

/** The content of a row: an event, or a message that is sent and received in the same row. */
export type Shown =
  | TraceEvent
  | {
      readonly kind: "message";
      readonly send: Of<"send">;
      readonly receive: Of<"receive">;
      /** The event whose place the row takes. */
      readonly at: "send" | "receive";
    };

/** @param events in the order of `byTime` */
export function inRows(events: readonly TraceEvent[], messages: Messages): Shown[] {
  const rows = new Rows(events, messages);
  for (const [send, receive] of messages.arrival) rows.join(send, receive);
  return rows.shown;
}

class Rows {
  private readonly events: readonly TraceEvent[];
  private readonly turns: Messages["turns"];
  private readonly places: ReadonlyMap<TraceEvent, number>;
  /** By node, the places of its events; and by place, the index in that list. */
  private readonly lines = new Map<string, number[]>();
  private readonly indexes = new Map<number, number>();
  /** The row on which each place is drawn; at first the place itself. */
  private readonly drawn: number[];
  private readonly joined = new Map<number, Shown>();

  constructor(events: readonly TraceEvent[], { turns }: Messages) {
    this.events = events;
    this.turns = turns;
    this.places = new Map(events.map((event, place) => [event, place]));
    this.drawn = events.map((_, place) => place);
    for (const [place, { node, kind }] of events.entries()) {
      // Notes are no actions of a node, so they do not separate any.
      if (kind === "note") continue;
      const line = this.lines.get(node) ?? [];
      this.lines.set(node, line);
      this.indexes.set(place, line.push(place) - 1);
    }
  }

  get shown(): Shown[] {
    return this.events.flatMap((event, place) => {
      const joined = this.joined.get(place);
      if (joined !== undefined) return [joined];
      return this.drawn[place] === place ? [event] : [];
    });
  }

  join(send: Of<"send">, receive: Of<"receive">): void {
    const [from, to] = [this.places.get(send), this.places.get(receive)];
    if (from === undefined || to === undefined || send.node === receive.node) return;
    // If the sender made a step in between, the message must not look as if it had arrived at once.
    const at = this.fits(from, to, to)
      ? "receive"
      : this.isQuiet(from, to) && this.fits(from, to, from)
        ? "send"
        : null;
    if (at === null) return;
    const row = at === "send" ? from : to;
    this.drawn[from] = row;
    this.drawn[to] = row;
    this.joined.set(row, { kind: "message", send, receive, at });
  }

  /** Whether a node only sent and received messages between its event at `own` and the place `until`. */
  private isQuiet(own: number, until: number): boolean {
    const line = this.lineOf(own);
    for (let index = (this.indexes.get(own) ?? 0) + 1; (line[index] ?? until) < until; index += 1) {
      const kind = this.events[line[index] ?? own]?.kind;
      if (kind !== "send" && kind !== "receive") return false;
    }
    return true;
  }

  /** Whether the events on both lifelines keep their order if the message is drawn on that row. */
  private fits(from: number, to: number, row: number): boolean {
    return [from, to].every((own) => this.keeps(own, -1, (at) => at <= row) && this.keeps(own, 1, (at) => at >= row));
  }

  /**
   * Whether the next event on a lifeline is drawn on the correct side of the event at `own`. Messages of one turn have
   * no order: those of its own turn are skipped, and those of the next event's turn are all checked.
   */
  private keeps(own: number, direction: 1 | -1, isRight: (row: number) => boolean): boolean {
    const line = this.lineOf(own);
    let near: number | null = null;
    for (let index = (this.indexes.get(own) ?? 0) + direction; ; index += direction) {
      const place = line[index];
      if (place === undefined || (near !== null && !this.areOfOneTurn(near, place))) return true;
      if (this.areOfOneTurn(place, own)) continue;
      if (!isRight(this.drawn[place] ?? place)) return false;
      near = place;
    }
  }

  private areOfOneTurn(a: number, b: number): boolean {
    const [one, other] = [this.events[a], this.events[b]];
    const turn = one === undefined ? undefined : this.turns.get(one);
    return turn !== undefined && other !== undefined && turn === this.turns.get(other);
  }

  private lineOf(place: number): readonly number[] {
    return this.lines.get(this.events[place]?.node ?? "") ?? [];
  }
}
