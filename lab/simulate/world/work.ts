/**
 * The work of the simulated resource, as text that a trace can show: operations separated by semicolons. `add k n` adds
 * n to the value of key k; `read k` reads it; `no` makes the branch vote no; `fail` fails and leaves the branch usable;
 * `die` fails and ends the branch. Operations on nemcon's own tables (participant/tables):
 *
 * - `message t k` adds a message with the key k to the topic t.
 * - `take t c lane lanes after through` moves the consumer c of the topic t.
 * - `park t c lane lanes after position` sets a message aside that the consumer can't handle.
 * - `lease l h ms` takes the lock l for the holder h; `fence l p token` checks its token: the participant p keeps the lock.
 *
 * `invite k n database late 40 noticed` never reaches a resource: the client calls a service, which adds n to k.
 */

import {
  type BranchOperation,
  packWork,
  type SqlOperation,
  type TableOperation,
  type TicketOperation,
  unpackResults,
  unpackWork,
  type WorkHeading,
} from "../../../runtime/base/values/index.ts";

export type SimulatedOperation =
  | { readonly kind: "add"; readonly key: string; readonly by: number }
  | { readonly kind: "read"; readonly key: string }
  | { readonly kind: "no" | "error" | "die" }
  | TableOperation;

/** Packed work and results begin with a number below this, and text with a letter. */
const FIRST_LETTER = 32;
/** The first letter of columns whose values no client is told. */
export const UNTOLD = "~";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function bytes(text: string): Uint8Array {
  return encoder.encode(text);
}

export function isPacked(work: Uint8Array): boolean {
  return (work[0] ?? FIRST_LETTER) < FIRST_LETTER;
}

/** Work and results as text. Packed results (runtime/base/values) are those of reads that name their column as the key. */
export function text(packed: Uint8Array): string {
  if (!isPacked(packed)) return decoder.decode(packed);
  const read = unpackResults(packed).flatMap(({ columns: [key = UNTOLD], rows }) =>
    key.startsWith(UNTOLD) ? [] : [`${key}=${String(rows[0]?.[0] ?? 0)}`],
  );
  return [...read, "done"].join(" ");
}

/** Work in the encoding of real clients, whose heading a coordinator can change. The text is its only statement. */
export function packedWork(work: string): Uint8Array {
  return packWork([asStatement(work)]);
}

export function asStatement(work: string): SqlOperation {
  return { kind: "sql", statement: work, parameters: [], expectRows: null };
}

/** A call to a service, which joins with a ticket (actors/services.ts). */
export interface Invitation {
  readonly key: string;
  readonly by: number;
  readonly joinsAt: "database" | "coordinator";
  readonly fault: "none" | "late" | "dies" | "repeated";
  /** How long the service stalls, its connection outlives it, or the copy of its request takes. */
  readonly delayMs: number;
  /** Whether the caller learns that the service is late or dead. */
  readonly isNoticed: boolean;
  /** Its ticket comes with the begin, and waits so long for its use. Absent: the call asks for it. */
  readonly aheadMs?: number;
}

export function invitationText({ key, by, joinsAt, fault, delayMs, isNoticed, aheadMs }: Invitation): string {
  const call = `invite ${key} ${by} ${joinsAt}`;
  const ahead = aheadMs === undefined ? "" : ` ahead ${aheadMs}`;
  if (fault === "none") return call + ahead;
  return `${call} ${fault} ${delayMs}${fault === "repeated" ? "" : isNoticed ? " noticed" : " unnoticed"}${ahead}`;
}

/** null: the item is other work. */
export function invitationIn(item: string): Invitation | null {
  if (!item.startsWith("invite ")) return null;
  const [call = "", aheadMs] = item.split(" ahead ");
  const [, key = "", by, joinsAt, fault = "none", delayMs = 0, noticed] = call.split(" ");
  return {
    key,
    by: Number(by),
    joinsAt: joinsAt as Invitation["joinsAt"],
    fault: fault as Invitation["fault"],
    delayMs: Number(delayMs),
    isNoticed: noticed === "noticed",
    ...(aheadMs !== undefined && { aheadMs: Number(aheadMs) }),
  };
}

/** What the service runs. There are two statements, so that half of its work can be told from all of it. */
export function statementsOf({ key, by }: Invitation): readonly [string, string] {
  return [`add ${key} ${by}`, `add ${key}-calls 1`];
}

/** The items, with the statements of services in place of their invitations. */
export function withServicesWork(items: readonly string[]): string[] {
  return items.flatMap((item) => {
    const invitation = invitationIn(item);
    return invitation === null ? item : statementsOf(invitation);
  });
}

/** The operations of work as an external database gets them. */
export function databaseOperations(work: Uint8Array | null): (SqlOperation | TicketOperation)[] {
  if (work === null) return [];
  if (!isPacked(work)) return [asStatement(text(work))];
  return unpackWork(work).operations.filter((each) => each.kind === "sql" || each.kind === "ticket");
}

const NO_HEADING: WorkHeading = { kind: "none" };

/** Reads text, or packed work. */
export function unpacked(work: Uint8Array): { readonly heading: WorkHeading; readonly work: string } {
  if (!isPacked(work)) return { heading: NO_HEADING, work: text(work) };
  const { heading, operations } = unpackWork(work);
  const statementOf = (operation: BranchOperation): string => (operation.kind === "sql" ? operation.statement : "");
  return { heading, work: operations.map(statementOf).join("; ") };
}

export function operations(work: string): SimulatedOperation[] {
  return work === "" ? [] : withServicesWork(work.split(";").map((part) => part.trim())).map(operation);
}

function operation(part: string): SimulatedOperation {
  const [kind, name = "", ...rest] = part.split(" ");
  const [first = "", ...numbers] = rest;
  switch (kind) {
    case "add":
      return { kind, key: name, by: Number(first) };
    case "read":
      return { kind, key: name };
    case "no":
    case "die":
      return { kind };
    case "fail":
      return { kind: "error" };
    case "message":
      return { kind, topic: name, key: first, body: "null", delayMs: 0 };
    case "take": {
      const [lane = 0, lanes = 1, after = 0, through = 0] = numbers.map(Number);
      return { kind, topic: name, consumer: first, lane, lanes, after, through };
    }
    case "park": {
      const [lane = 0, lanes = 1, after = 0, position = 0] = numbers.map(Number);
      return { kind: "fail", topic: name, consumer: first, lane, lanes, after, position, reason: "odd", attempts: 1 };
    }
    case "lease":
      return { kind, lock: name, holder: first, keepMs: Number(numbers[0]), token: Number(numbers[1] ?? 0) };
    case "fence":
      return { kind, lock: name, at: first, token: Number(numbers[0]) };
    default:
      throw new Error(`no such work: ${part}`);
  }
}

export function isTableOperation(operation: SimulatedOperation): operation is TableOperation {
  switch (operation.kind) {
    case "add":
    case "read":
    case "no":
    case "error":
    case "die":
      return false;
    default:
      return true;
  }
}

/** Whether an item of work may change data. Participants note such work when it commits. */
export function mayChange(item: string): boolean {
  return operations(item).some((each) => each.kind === "add" || isTableOperation(each));
}

/** Whether `result` can be the result of `work`: one value for each key that the work reads (resource.ts). */
export function isResultOf(work: string, result: Uint8Array): boolean {
  const read = operations(work).flatMap((each) =>
    each.kind === "read" ? [each.key] : each.kind === "lease" ? [each.lock] : [],
  );
  const told = [...text(result).matchAll(/(\S+)=-?\d+/gu)].map(([, key]) => key);
  return told.join(" ") === read.join(" ");
}

/** What a prepared branch needs to commit, and to take its locks again after a restart. */
export interface SimulatedRedo {
  readonly writes: readonly (readonly [key: string, value: number])[];
  readonly reads: readonly string[];
  readonly work: readonly string[];
  readonly began: number;
  readonly votedAtOnce: boolean;
  /** Its changes of nemcon's own tables, packed as in real redo data, in base64; absent: it has none. */
  readonly own?: string;
  /** By row of nemcon's own tables (tables.ts): whether it is locked for changes. */
  readonly rows?: readonly (readonly [name: string, isOwn: boolean])[];
  /** Of its messages (participant/tables/order.ts); absent: 0. */
  readonly rank?: number;
}

export function packRedo(redo: SimulatedRedo): Uint8Array {
  return bytes(JSON.stringify(redo));
}

export function unpackRedo(packed: Uint8Array): SimulatedRedo {
  return JSON.parse(text(packed)) as SimulatedRedo;
}
