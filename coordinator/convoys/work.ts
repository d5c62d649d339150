/** Joins the work of a convoy's members into one branch for each participant, and splits the results again. */

import { assert, type BranchPlan, type NodeId, type TransactionId } from "../../protocols/index.ts";
import { UnreadableBytes } from "../../runtime/base/packing/index.ts";
import {
  limits,
  packResults,
  packWork,
  unpackResults,
  unpackWork,
  withCaller,
  withHeading,
  type BranchOperation,
  type BranchWork,
  type MemberKey,
} from "../../runtime/base/values/index.ts";

interface SubmittedWork {
  readonly branches: readonly BranchPlan[];
  readonly hasKey: boolean;
}

export interface MemberWork {
  readonly transaction: TransactionId;
  readonly works: ReadonlyMap<NodeId, BranchWork>;
}

export const MEMBERS = { least: 2, most: 64 } as const;
/** With these bounds for a member, the largest convoy is within the limits of a branch. */
const MEMBER_OPERATIONS = Math.floor(limits.operationsPerBranch / MEMBERS.most);
const MEMBER_BYTES = 16 * 1024;

/** A submit's work by participant; null: it can't be in a convoy. Messages and locks bear their transaction's id. */
export function worksOf({ branches, hasKey }: SubmittedWork): MemberWork["works"] | null {
  const all = new Map<NodeId, BranchWork>();
  for (const { participant, work: bytes } of branches) {
    const work = bytes === null || bytes.length > MEMBER_BYTES ? null : readable(unpackWork, bytes);
    if (work?.heading.kind !== (hasKey ? "key" : "none")) return null;
    const { operations } = work;
    if (operations.length === 0 || operations.length > MEMBER_OPERATIONS) return null;
    if (!operations.every(({ kind }) => kind === "sql" || kind === "call")) return null;
    all.set(participant, work);
  }
  return all;
}

export function branchOf(participant: NodeId, caller: string, members: readonly MemberWork[]): BranchPlan {
  const operations: BranchOperation[] = [];
  const counts: number[] = [];
  const keys: MemberKey[] = [];
  for (const { transaction, works } of members) {
    const memberWork = works.get(participant);
    assert(memberWork !== undefined, "each member of a convoy has work at each of its participants");
    const { heading, operations: own } = memberWork;
    operations.push(...own);
    counts.push(own.length);
    if (heading.kind === "key") keys.push({ ...heading, transaction, resultCount: own.length });
  }
  assert(keys.length === 0 || keys.length === members.length, "all members of a convoy have keys, or none");
  const work = withHeading({ kind: "convoy", counts, ...(keys.length > 0 && { keys }) }, packWork(operations));
  return { participant, token: null, workCount: 0, work: withCaller(caller, work) };
}

/** Each member's share of the convoy's results, by participant. */
export function resultsOf(
  members: readonly MemberWork[],
  packed: ReadonlyMap<NodeId, Uint8Array>,
): ReadonlyMap<NodeId, Uint8Array>[] {
  const left = [...packed].map(([participant, bytes]) => ({
    participant,
    all: readable(unpackResults, bytes)?.slice() ?? null,
  }));
  for (const { participant, all } of left) {
    const operations = members.reduce((sum, member) => sum + countAt(participant, member), 0);
    // A vote can come without any results.
    const isWhole = all === null || all.length === 0 || all.length === operations;
    assert(isWhole, "a convoy has one result for each operation of its members");
  }
  return members.map((member) => {
    const results = new Map<NodeId, Uint8Array>();
    for (const { participant, all } of left)
      if (all !== null) results.set(participant, packResults(all.splice(0, countAt(participant, member))));
    return results;
  });
}

function countAt(participant: NodeId, { works }: MemberWork): number {
  return works.get(participant)?.operations.length ?? 0;
}

/** @returns null: the bytes can't be read */
function readable<Value>(unpack: (bytes: Uint8Array) => Value, bytes: Uint8Array): Value | null {
  try {
    return unpack(bytes);
  } catch (thrown) {
    if (thrown instanceof UnreadableBytes) return null;
    throw thrown;
  }
}
