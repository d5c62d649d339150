/**
 * The numbers of names in journals and in messages between nodes. A new name gets a new number, and none is ever used
 * for something else.
 */

import type { AbortReason, BallotValue, Decision, ProtocolName } from "../../protocols/index.ts";
import { numbered } from "../packing/index.ts";
import type { PeerRole } from "./entry.ts";

export const protocolNumbers = numbered<ProtocolName>({
  "2pc": 1,
  "2pc-presumed-nothing": 2,
  "2pc-presumed-commit": 3,
  "3pc": 4,
  "3pc-plain": 5,
  "paxos-commit": 6,
  "paxos-commit-fast": 7,
});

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
