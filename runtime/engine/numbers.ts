/**
 * The numbers of names in journals and in messages between nodes. A new name gets a new number, and none is ever used
 * for something else.
 */

import { assert, protocols, type AbortReason, type BallotValue, type Decision } from "../../protocols/index.ts";
import { numbered } from "../base/packing/index.ts";
import type { PeerRole } from "./entry.ts";

export const protocolNumbers = numbered(numbersOf(protocols));

/** @throws AssertionError if a journal would give a protocol's records back to another protocol */
export function numbersOf<Name extends string>(
  entries: Readonly<Record<Name, { readonly number: number }>>,
): Record<Name, number> {
  const names = new Map<number, string>();
  for (const [name, { number }] of Object.entries<{ readonly number: number }>(entries)) {
    assert(
      Number.isInteger(number) && number >= 1 && number <= 255,
      `the protocol ${name} needs a number from 1 to 255`,
    );
    assert(!names.has(number), `the protocols ${names.get(number)} and ${name} both have the number ${number}`);
    names.set(number, name);
  }
  return Object.fromEntries(Array.from(names, ([number, name]) => [name, number])) as Record<Name, number>;
}

export const decisionNumbers = numbered<Decision>({ commit: 1, abort: 2 });

export const ballotValueNumbers = numbered<BallotValue>({ prepared: 1, aborted: 2 });

export const roleNumbers = numbered<PeerRole>({ coordinator: 1, participant: 2, acceptor: 3 });

/** 0 stands for "no reason". */
export const reasonNumbers = numbered<AbortReason>({
  VOTED_NO: 1,
  CONFLICT: 2,
  EXPECTATION_FAILED: 3,
  CONSTRAINT: 4,
  STATEMENT_FAILED: 5,
  STATEMENT_REFUSED: 6,
  LIMIT_EXCEEDED: 7,
  TIMEOUT: 8,
  IDLE_TIMEOUT: 9,
  CANCELLED: 10,
  PARTICIPANT_UNREACHABLE: 11,
  BRANCH_LOST: 12,
  COORDINATOR_RESTARTED: 13,
  PRESUMED: 14,
  RESOURCE_FAILED: 15,
  DISK_FULL: 16,
  KEY_USED: 17,
  KEY_REUSED: 18,
  KEY_IN_PROGRESS: 19,
  KEY_EXPIRED: 20,
  STORE_FULL: 21,
  CURSOR_MOVED: 22,
  LOCK_HELD: 23,
  LOCK_LOST: 24,
  OPERATION_REFUSED: 25,
  OPERATION_FORBIDDEN: 26,
  CANNOT_PREPARE: 27,
  // From frame version 2 and row format 4 on.
  NOT_JOINED: 28,
});
