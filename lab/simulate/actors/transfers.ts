/**
 * Transactions that move money between accounts at several participants, or read all accounts. Each one also leaves its
 * number, and how much it changed, in a ledger at every participant. All accounts start at 0 and may be negative, so
 * that their sum is always 0, whichever transactions commit.
 */

import type { NodeId } from "../../../protocols/index.ts";
import type { SeededRandom } from "../../random.ts";
import type { SimulatedWork } from "../setting.ts";
import { operations } from "../world/work.ts";

/** The accounts at each participant. */
export const accounts: readonly string[] = ["x", "y"];

const ENTRY = "#";

/**
 * @param number a number that no other transaction of the run has
 * @param mayOnlyRead whether all its branches may vote read-only
 */
export function drawTransfer(
  random: SeededRandom,
  participants: readonly NodeId[],
  number: number,
  mayOnlyRead: boolean,
): SimulatedWork {
  if (random.chance(0.3)) {
    const looks = accounts.map((account) => `read ${account}`);
    const leavesEntry = !mayOnlyRead || random.chance(0.4);
    const items = leavesEntry ? [...looks, entry(number, 0)] : looks;
    return Object.fromEntries(random.some(participants, participants.length).map((node) => [node, items]));
  }
  const parties = random.some(participants, random.pick([1, 2, 2, 2, 3]));
  const amount = random.between(1, 9);
  const [payer = "", ...others] = parties;
  const [from = "", to = ""] = random.some(accounts, 2);
  const pays = [...looked(random, from), `add ${from} ${-amount * Math.max(1, others.length)}`];
  if (others.length === 0) return { [payer]: [...pays, `add ${to} ${amount}`, entry(number, 0)] };
  const work: Record<NodeId, string[]> = { [payer]: [...pays, entry(number, -amount * others.length)] };
  for (const node of others) {
    const account = random.pick(accounts);
    work[node] = [...looked(random, account), `add ${account} ${amount}`, entry(number, amount)];
    if (random.chance(0.05)) work[node].push("no");
  }
  return work;
}

function looked(random: SeededRandom, account: string): string[] {
  return random.chance(0.2) ? [`read ${account}`] : [];
}

function entry(number: number, delta: number): string {
  return `add ${ENTRY}${number} ${delta}`;
}

/** @returns the number of a ledger entry with this key; null: the key is an account */
export function numberOf(key: string): number | null {
  return key.startsWith(ENTRY) ? Number(key.slice(ENTRY.length)) : null;
}

/** What a transaction does, as its work says. */
export interface Transfer {
  /** null: it leaves no ledger entry. */
  readonly number: number | null;
  /** By participant: the amount in its ledger entry. */
  readonly deltas: ReadonlyMap<NodeId, number>;
  /** By participant: by how much the sum of its accounts changes. */
  readonly brought: ReadonlyMap<NodeId, number>;
  /** `participant account` for each account that it reads. */
  readonly reads: ReadonlySet<string>;
}

export function transferOf(work: Iterable<readonly [NodeId, readonly string[]]>): Transfer {
  let number: number | null = null;
  const deltas = new Map<NodeId, number>();
  const brought = new Map<NodeId, number>();
  const reads = new Set<string>();
  for (const [node, items] of work)
    for (const operation of items.flatMap(operations)) {
      if (operation.kind === "read") reads.add(`${node} ${operation.key}`);
      if (operation.kind !== "add") continue;
      const { key, by } = operation;
      const named = numberOf(key);
      if (named === null) brought.set(node, (brought.get(node) ?? 0) + by);
      else {
        number = named;
        deltas.set(node, by);
      }
    }
  return { number, deltas, brought, reads };
}

/**
 * Whether the sum of all accounts stays the same and the ledger entries agree with the changes. A shrunk transaction
 * that lacks a branch may fail this.
 */
export function isBalanced(work: SimulatedWork): boolean {
  const { deltas, brought } = transferOf(Object.entries(work));
  const sum = [...brought.values()].reduce((all, by) => all + by, 0);
  return sum === 0 && [...brought].every(([node, by]) => deltas.get(node) === by);
}
