/** Which names a replica follows and claims. */

import { POOL } from "../../base/values/index.ts";
import type { WatchedHead } from "./leases.ts";
import { isInDirectory } from "./log.ts";

export interface Wish {
  readonly name: string;
  /** follow: only read its log. take: claim it if its last row is still the one that was judged. oust: claim it anyway. */
  readonly act: "follow" | "take" | "oust";
}

/** How long a free name is left to the replica that follows it, in milliseconds. */
const SUCCESSOR_MS = 1_000;

/** For a participant, and for a node whose local journal moves in: all its replicas want one name. */
export function wishFor(name: string, heads: readonly WatchedHead[]): Wish {
  const head = heads.find((each) => each.name === name);
  return { name, act: head === undefined || head.free !== null ? "take" : "follow" };
}

/** @param held the names that this replica has, its own first */
export function wishesOfCoordinator(
  all: readonly WatchedHead[],
  held: readonly string[],
  unreadable: ReadonlySet<string> = new Set(),
): Wish[] {
  const heads = all.filter(
    (head) =>
      head.role === "coordinator" && head.state !== "stale" && !isInDirectory(head) && !unreadable.has(head.name),
  );
  const [own] = held;
  if (own === undefined) return ownName(heads, new Set(all.map(({ name }) => name)));
  return heads.flatMap((head): Wish[] => {
    const { name, free, freeMs } = head;
    if (held.includes(name)) return [];
    const isSuccessor = successorOf(head, heads) === own;
    if (free !== null && (isSuccessor || freeMs >= SUCCESSOR_MS)) return [{ name, act: "take" }];
    return isSuccessor ? [{ name, act: "follow" }] : [];
  });
}

/** Names are kept for good, by the store and by all participants, so a new one is the last choice. */
function ownName(heads: readonly WatchedHead[], used: ReadonlySet<string>): Wish[] {
  const free = heads.find((head) => head.free !== null);
  if (free !== undefined) return [{ name: free.name, act: "take" }];
  const adopted = heads.find(({ state }) => state === "adopted");
  if (adopted !== undefined) return [{ name: adopted.name, act: "oust" }];
  // A holder that was not seen to append may be dead, and one that opens may be adopting.
  if (heads.some(({ hasAppended, state }) => !hasAppended || state === "opening")) return [];
  let number = 1;
  while (used.has(`${POOL}-${number}`)) number += 1;
  return [{ name: `${POOL}-${number}`, act: "take" }];
}

/** One replica follows each name, so that a further replica costs the others nothing: the next by its own name. */
function successorOf(head: WatchedHead, heads: readonly WatchedHead[]): string | undefined {
  const others = heads.filter(
    ({ state, free, address }) => state === "active" && free === null && address !== head.address,
  );
  return (others.find(({ name }) => name > head.name) ?? others[0])?.name;
}
