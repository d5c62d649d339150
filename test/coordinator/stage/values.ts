/** The values that tests of a coordinator send and expect. */

import { setImmediate } from "node:timers/promises";
import type { Sender } from "../../../coordinator/transactions/calls.ts";
import type { AbortReason, Answer, OutcomeRow } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { packResults, packWork, type SqlOperation, type SqlValue } from "../../../runtime/base/values/index.ts";

export const WAITING = "still waiting";
export const KEY = { caller: "ann", key: "k" };
export const TOKEN = { incarnation: 1, number: 1 };
export const RESULT: Uint8Array = packResults([{ rowsAffected: 3, columns: [], rows: [] }]);
export const COMMITTED = { outcome: "committed", results: new Map(), heuristic: false } as const satisfies Answer;
export const FULL_DISK = { freeBytes: 0, wantedBytes: 1 };
export const VOTE_MS = 5_000;
export const IDLE_MS = 60_000;
/** The calendar time at which a stage begins. */
export const CALENDAR_MS = 1_000_000;
/** The start time of a stage's first transaction, in microseconds. */
export const START_TIME = CALENDAR_MS * 1_000;
export const FOREIGN_ID = "D.0001.00000001";
/** An id from before the coordinator's restart. */
export const EARLIER_ID = "C.0001.00000009";
export const UNGIVEN_ID = "C.0002.00009999";

/** What a promise has come to once no other promise is left to run. */
export const settled = <T>(promise: Promise<T>): Promise<T | typeof WAITING> =>
  Promise.race([promise, setImmediate<typeof WAITING>(WAITING)]);

export function sender(identity: string, more: Partial<Sender> = {}): Sender {
  return { identity, askedBy: null, nodes: [], leftMs: 4_000, ...more };
}

export function sql(statement: string, more: Partial<SqlOperation> = {}): SqlOperation {
  return { kind: "sql", statement, parameters: [], expectRows: null, ...more };
}

export const UPDATE = sql("UPDATE");
export const WORK: Uint8Array = packWork([UPDATE]);

export const branchesAt = (participants: readonly string[], work = WORK) =>
  participants.map((participant) => ({ participant, work: () => work }));

/** The answer after a scripted participant has voted no. */
export function aborted(reason: AbortReason, participant: string | null = "a"): Answer {
  return { outcome: "aborted", reason, detail: "why", participant };
}

/** What a participant has stored under a key: the transaction, the request's hash, the branch's result and the value. */
export function stored(...rows: SqlValue[][]): Uint8Array {
  return packResults([{ rowsAffected: rows.length, columns: rows.length === 0 ? [] : ["t", "r", "o", "v"], rows }]);
}

export const resultOf = (service: string): Uint8Array => Buffer.from(service);

export function row(outcome: OutcomeRow["outcome"], more: Partial<OutcomeRow> = {}): OutcomeRow {
  const reason = outcome === "aborted" ? "CONSTRAINT" : null;
  return { outcome, reason, detail: "", result: null, participants: ["P1", "P2"], until: "retention", ...more };
}

/** @returns null: nothing was refused */
export function refusalOf(run: () => unknown): NemconError | null {
  try {
    run();
    return null;
  } catch (thrown) {
    if (thrown instanceof NemconError) return thrown;
    throw thrown;
  }
}
