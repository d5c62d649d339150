/**
 * An event of a trace: something that a process did, in a form that any program can read. A trace is a file with one
 * event per line, as JSON (docs/internals/formats.md).
 */

/** An event of a later format says so in its field `format`. */
const FORMAT = 1;

/** Fields of every event: where and when it happened. */
export interface EventHeader {
  /** The Lamport timestamp: larger than that of every event which may have caused this one, also in other processes. */
  readonly lamport: number;
  readonly node: string;
  /** The computer of the node. Messages between nodes of one computer are not counted (protocols §C.8). */
  readonly host: string;
  readonly incarnation: number;
  /** Calendar milliseconds, for people to read. */
  readonly atMs: number;
}

/** The fields of a message. Of bytes only the length is given. */
export type Fields = Readonly<Record<string, unknown>> & { readonly kind: string };

export type EventDetails =
  /** The node started; its next events belong to this incarnation. `sequence`: the last row in its journal. */
  | { readonly kind: "start"; readonly role: string; readonly sequence: number }
  /** All rows of the node's journal up to `sequence` are durable. */
  | { readonly kind: "durable"; readonly sequence: number }
  /** The node sent a message. The event's `lamport` identifies it. */
  | {
      readonly kind: "send";
      readonly transaction: string;
      readonly protocol: string;
      readonly to: string;
      readonly message: Fields;
    }
  | {
      readonly kind: "receive";
      readonly transaction: string;
      readonly protocol: string;
      readonly from: string;
      /** The `lamport` of the send event; null: the sender writes no trace. */
      readonly sent: number | null;
      readonly message: Fields;
    }
  /** A step of a state machine. Its messages follow as events of their own when all its forced records are durable. */
  | {
      readonly kind: "step";
      readonly transaction: string;
      readonly protocol: string;
      readonly records: readonly {
        readonly kind: string;
        readonly forced: boolean;
        /** "commit" or "abort", if the record is a decision and its kind does not say which. */
        readonly decision?: string;
      }[];
      /** The end of the transaction at this node; null: it continues. */
      readonly outcome: { readonly outcome: string; readonly reason: string | null; readonly forced: boolean } | null;
      /** The kinds of the messages that the step sends. */
      readonly sends: readonly string[];
      /** Requests to the resource: work, prepare, commit, abort, adopt. */
      readonly resource: readonly string[];
      /** Outcomes that callers are told. */
      readonly answers: readonly string[];
    }
  /** The node crashed and lost everything that was not durable. Written by the program that kills the node. */
  | { readonly kind: "crash"; readonly why: string }
  /** A remark about the run, such as an injected fault or a broken rule. */
  | { readonly kind: "note"; readonly text: string };

export type TraceEvent = EventHeader & EventDetails;

/**
 * Reads a trace file's events. A last line without a line feed was cut off by a crash and is left out.
 *
 * @throws SyntaxError if a complete line is no event
 */
export function parseTrace(text: string): TraceEvent[] {
  const lines = text.split("\n");
  lines.pop();
  return lines.filter((line) => line !== "").map((line, at) => eventOf(line, at + 1));
}

export function traceLine(event: TraceEvent): string {
  return `${JSON.stringify(event)}\n`;
}

/** By kind of event, whether its other required fields exist. */
const shapes: Readonly<Record<EventDetails["kind"], (event: Readonly<Record<string, unknown>>) => boolean>> = {
  start: ({ role }) => typeof role === "string",
  durable: ({ sequence }) => typeof sequence === "number",
  send: ({ to, message, ...event }) => typeof to === "string" && isOfTransaction(event) && isMessage(message),
  receive: ({ from, message, ...event }) => typeof from === "string" && isOfTransaction(event) && isMessage(message),
  step: (event) =>
    isOfTransaction(event) && ["records", "sends", "resource", "answers"].every((field) => Array.isArray(event[field])),
  crash: ({ why }) => typeof why === "string",
  note: ({ text }) => typeof text === "string",
};

function isOfTransaction({ transaction, protocol }: Readonly<Record<string, unknown>>): boolean {
  return typeof transaction === "string" && typeof protocol === "string";
}

function isMessage(message: unknown): boolean {
  return typeof message === "object" && message !== null && typeof (message as { kind?: unknown }).kind === "string";
}

/**
 * @param number of the line; null: it is the last one
 * @throws SyntaxError if the line is no event
 */
export function eventOf(line: string, number: number | null): TraceEvent {
  const where = number === null ? "the last line" : `line ${number}`;
  const event: unknown = JSON.parse(line);
  if (typeof event !== "object" || event === null) throw new SyntaxError(`${where} is no event`);
  const known = event as Readonly<Record<string, unknown>>;
  const { format } = known;
  if (typeof format === "number" && format > FORMAT)
    throw new SyntaxError(
      `${where} has format ${format}, and this version reads ${FORMAT} at most: a newer version of nemcon wrote it`,
    );
  const shape = Object.hasOwn(shapes, String(known["kind"])) ? shapes[known["kind"] as EventDetails["kind"]] : null;
  if (typeof known["node"] !== "string" || typeof known["lamport"] !== "number" || shape?.(known) !== true)
    throw new SyntaxError(`${where} is no event of a trace`);
  return event as TraceEvent;
}
