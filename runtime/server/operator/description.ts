/** What a node of any role tells the console: its health, and its transactions. A role adds what it alone has. */

import type * as proto from "../../../proto/gen/index.ts";
import { ownerOf, type TransactionId } from "../../../protocols/index.ts";
import { durableCalls, type OperatorCalls } from "./calls.ts";
import type { AskedNode } from "./committed.ts";
import { KeptAnswer } from "./kept.ts";
import { knownServers, operatorActs, type OperatedNode } from "./service.ts";
import { isStuck, waitingOf, waitingTransactions, type WaitingTransaction } from "./waiting.ts";
import { detailWithoutValues, locksWithoutValues, withoutValues } from "./values.ts";

export type FindRequest = proto.FindTransactionsRequest__Output;
export type FoundTransaction = proto.NodeTransaction & {
  readonly transaction: TransactionId;
  readonly state: string;
};

export type ReplicaHealth = Readonly<proto.ReplicaState__Output>;

export interface DescribedNode {
  readonly software: string;
  readonly ofProcess?: () => Pick<proto.DescribeResponse, "replicas" | "certificateEndsAtMs">;
  readonly isDiskFull: () => boolean;
  /** The lines of a transaction in its trace file. */
  readonly eventsOf: (transaction: TransactionId) => Promise<string[]>;
}

/** A node that has transactions. */
export interface DescribedRole {
  readonly operated: OperatedNode;
  describe(): proto.DescribeResponse;
  /** All that it knows of one; null: nothing. */
  find(transaction: TransactionId): Promise<FoundTransaction | null>;
  /** The commits whose keys fit the request, by a reading of all keys. */
  readKeys?(request: FindRequest): Promise<FoundTransaction[]>;
  /** Those that may fit the request. */
  candidates(request: FindRequest): Iterable<TransactionId>;
  /** One of these, if it fits the request's key and state. */
  listed(transaction: TransactionId, request: FindRequest): FoundTransaction | null;
}

/** The most items of a list in a description. */
export const MOST_DESCRIBED = 100;
/** The transactions on a page. A node lists one more, by which the console knows of a further page. */
export const PAGE_SIZE = 50;

/** @param role null: an acceptor */
export function consoleCalls(asked: AskedNode, described: DescribedNode, role: DescribedRole | null): OperatorCalls {
  const { node, engine } = asked;
  const waiting = new KeptAnswer(() => (role === null ? {} : waitingAt(role.operated)));
  const reads: OperatorCalls = {
    Describe: async () => ({
      node,
      role: asked.role,
      service: engine.services.serviceOf(node),
      software: described.software,
      servers: [...knownServers(asked)],
      diskFull: described.isDiskFull(),
      ...described.ofProcess?.(),
      ...waiting.get(),
      ...role?.describe(),
    }),
    FindTransactions: async (request) => {
      const { transaction } = request;
      const withKeys = (request.readsKeys && (await role?.readKeys?.(request))) || [];
      if (transaction === "") return { transactions: role === null ? [] : pageAt(role, request, withKeys).map(shown) };
      const events = (await described.eventsOf(transaction)).map(eventWithoutValues);
      const own = (await role?.find(transaction)) ?? null;
      const [withKey = null] = withKeys;
      const known = own === null ? withKey : { ...withKey, ...own };
      if (role === null) return { events };
      // A member is repaired and forgotten with its convoy.
      const listed = waitingOf(role.operated, (known?.state === "heuristic" && known.convoy) || transaction);
      // A branch has not ended while its database may still have it.
      const isEnding = asked.role === "participant" && listed?.state === "aborting";
      const found = isEnding ? { ...known, transaction, state: listed.state } : known;
      if (found === null) return { events };
      return {
        events,
        transactions: [shown({ ...found, waiting: listed && waitingShown(listed) })],
      };
    },
  };
  if (role === null) return durableCalls(engine, reads);
  const { Resolve, Forget } = operatorActs(role.operated);
  return durableCalls<OperatorCalls>(engine, {
    ...reads,
    Resolve: (...call) => Resolve(...call).finally(() => waiting.drop()),
    Forget: (...call) => Forget(...call).finally(() => waiting.drop()),
  });
}

function waitingAt(operated: OperatedNode): proto.DescribeResponse {
  // Locks are put into words only for those that are listed.
  const all = [...waitingTransactions(operated, false)].toSorted((a, b) => b.forMs - a.forMs);
  const groups = Map.groupBy(all, (each) =>
    [each.state, each.coordinator, isStuck(each), each.state === "heuristic" ? "" : each.detail].join("\0"),
  );
  return {
    waiting: all
      .slice(0, MOST_DESCRIBED)
      .map((each) => waitingShown({ ...each, locks: [...each.locks, ...operated.locks(each.transaction)] })),
    waitingGroups: [...groups.values()].slice(0, MOST_DESCRIBED).map((group) => {
      const oldest = group[0] as WaitingTransaction;
      const { state, coordinator, coordinatorConnected, transaction, forMs } = oldest;
      const detail = detailWithoutValues(oldest);
      const sum = { stuck: isStuck(oldest), count: group.length, oldest: transaction, longestMs: forMs };
      return { state, coordinator, coordinatorConnected, detail, ...sum };
    }),
  };
}

function pageAt(role: DescribedRole, request: FindRequest, withKeys: readonly FoundTransaction[]): FoundTransaction[] {
  const { participant, coordinator, caller, before } = request;
  const fits = (found: FoundTransaction | null): found is FoundTransaction =>
    found !== null &&
    (caller === "" || found.caller === caller) &&
    (participant === "" || found.participants?.includes(participant) === true);
  const byId = new Map([...withKeys, ...waitingFor(role, request)].map((each) => [each.transaction, each]));
  return [...Map.groupBy(new Set([...role.candidates(request), ...byId.keys()]), ownerOf)].flatMap(([owner, ids]) => {
    if (coordinator !== "" && owner !== coordinator) return [];
    const last = before.find((id) => ownerOf(id) === owner);
    const newest = (last === undefined ? ids : ids.filter((id) => id < last)).toSorted().toReversed();
    const found = newest.values().map((id) => byId.get(id) ?? role.listed(id, request));
    return found
      .filter(fits)
      .take(PAGE_SIZE + 1)
      .toArray();
  });
}

/** The filter `in-doubt` also lets through what waits for a server, in whatever state. */
function waitingFor(role: DescribedRole, request: FindRequest): FoundTransaction[] {
  if (request.state !== "in-doubt" || request.key !== "") return [];
  return waitingTransactions(role.operated, false)
    .filter(({ state }) => state !== "heuristic")
    .map(({ transaction, state, detail }) => ({
      ...role.listed(transaction, { ...request, state: "" }),
      transaction,
      state,
      detail,
    }))
    .toArray();
}

function shown(found: FoundTransaction): FoundTransaction {
  const locks = locksWithoutValues(found.locks ?? []).slice(0, MOST_DESCRIBED);
  return { ...found, detail: detailWithoutValues(found), locks };
}

function waitingShown(waiting: WaitingTransaction): WaitingTransaction {
  const locks = locksWithoutValues(waiting.locks).slice(0, MOST_DESCRIBED);
  return { ...waiting, detail: detailWithoutValues(waiting), locks };
}

/** A vote against the commit has the database's message. */
function eventWithoutValues(line: string): string {
  const hide = (name: string, value: unknown): unknown =>
    typeof value === "string" && ["detail", "report", "heuristic"].includes(name) ? withoutValues(value) : value;
  return JSON.stringify(JSON.parse(line, hide));
}
