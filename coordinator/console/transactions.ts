/** Joins what the nodes know of transactions: into a page of a list, and into one transaction with its branches. */

import { ownerOf } from "../../protocols/index.ts";
import { PAGE_SIZE, type AnswerOf } from "../../runtime/server/operator/index.ts";
import type { BranchAtParticipant, ListedView, ListView } from "../../runtime/api/http/index.ts";
import { diagramOf, diagramSvg, eventOf, inOrder } from "../../protocols/trace/index.ts";
import type { Described, Unanswered } from "./nodes.ts";
import { timeOf } from "./words.ts";

/** A transaction at one node. */
export type Sighting = AnswerOf<"FindTransactions">["transactions"][number] & { readonly at: Described };

/** States of a branch, by how much they say of the whole transaction. */
const TELLING = ["heuristic", "committing", "in-doubt", "committed", "preparing", "active", "aborting", "aborted"];
const VOTED_YES: ReadonlySet<string> = new Set(["heuristic", "committing", "in-doubt", "committed"]);
const MOST_ROWS = 120;

/** That of the coordinator which has begun it, or else of another one; undefined: no coordinator knows it. */
export function atCoordinator(sightings: readonly Sighting[]): Sighting | undefined {
  const coordinators = sightings.filter(({ at }) => at.role === "coordinator");
  return coordinators.find(({ at, transaction }) => at.node === ownerOf(transaction)) ?? coordinators[0];
}

export function summaryOf(transaction: string, sightings: readonly Sighting[]): ListedView {
  const own = atCoordinator(sightings);
  const rank = ({ state }: Sighting): number => (TELLING.includes(state) ? TELLING.indexOf(state) : TELLING.length);
  // A coordinator that has lost its journal, too, presumes an abort.
  const orphans = sightings.filter(({ state }) => state === "orphaned");
  const all = [...orphans, ...(own === undefined ? [] : [own]), ...sightings.toSorted((a, b) => rank(a) - rank(b))];
  const first = (field: "protocol" | "key" | "caller" | "request" | "traceId"): string =>
    all.find((each) => each[field] !== "")?.[field] ?? "";
  const starts = all.map(({ startedAtMs }) => startedAtMs).filter((ms) => ms > 0);
  const branches = all.flatMap(({ at, participants }) => [
    ...participants,
    ...(at.role === "participant" ? [at.service] : []),
  ]);
  return {
    transaction,
    state: all[0]?.state ?? "unknown",
    protocol: first("protocol"),
    participants: [...new Set([...branches, ...(own?.votes ?? []).map(({ participant }) => participant)])],
    startedAt: timeOf(starts[0]),
    endedAt: timeOf(own?.endedAtMs),
    reason: all[0]?.reason ?? "",
    detail: all[0]?.detail ?? "",
    key: first("key"),
    caller: first("caller"),
    request: first("request"),
    traceId: first("traceId"),
  };
}

export function rowsOf(sightings: readonly Sighting[]): ListedView[] {
  return Array.from(
    Map.groupBy(sightings, ({ transaction }) => transaction),
    ([id, own]) => summaryOf(id, own),
  );
}

export function isCommit({ state }: ListedView): boolean {
  return state === "committed" || state === "committing";
}

/**
 * Takes the newest of each coordinator's ids in turn, so that the last id of each is an exact place to go on from.
 *
 * @param before those places after the page before
 * @param commitsFirst for a search: the first page begins with the commits, also those whose turn is on a later page
 */
export function pageOfAll(
  sightings: readonly Sighting[],
  before: readonly string[],
  commitsFirst = false,
): Omit<ListView, "unanswered"> {
  const rows = rowsOf(sightings);
  const sorted = rows.toSorted((a, b) => (a.transaction < b.transaction ? 1 : -1));
  const queues = [...Map.groupBy(sorted, ({ transaction }) => ownerOf(transaction)).values()];
  const timeOfNext = ([row]: readonly ListedView[]): string =>
    row === undefined ? "" : (row.startedAt ?? row.endedAt ?? "0");
  const places = new Map(before.map((id) => [ownerOf(id), id]));
  const transactions: ListedView[] = [];
  while (transactions.length < Math.min(PAGE_SIZE, rows.length)) {
    const row = queues
      .reduce((one, other) => (timeOfNext(other) > timeOfNext(one) ? other : one))
      .shift() as ListedView;
    transactions.push(row);
    places.set(ownerOf(row.transaction), row.transaction);
  }
  const commits =
    commitsFirst && before.length === 0
      ? [...new Set([...transactions, ...sorted])].filter(isCommit).slice(0, PAGE_SIZE)
      : [];
  return {
    transactions: [...new Set([...commits, ...transactions])],
    next: rows.length > PAGE_SIZE ? [...places.values()].join(",") : "",
  };
}

export function branchOf(
  participant: string,
  sightings: readonly Sighting[],
  { answered, unanswered }: { readonly answered: readonly Described[]; readonly unanswered: readonly Unanswered[] },
): BranchAtParticipant {
  const own = sightings.find(({ at }) => at.role === "participant" && at.service === participant);
  const heard = atCoordinator(sightings)?.votes.find((vote) => vote.participant === participant);
  const isKnown = answered.some(({ service }) => service === participant);
  const state = own?.state ?? (isKnown ? "" : "unknown");
  const shown = state === "read-only" ? state : VOTED_YES.has(state) ? "yes" : "";
  return {
    participant,
    state,
    vote: heard?.vote ?? shown,
    votedAt: timeOf(heard?.atMs),
    startedAt: timeOf(own?.startedAtMs),
    endedAt: timeOf(own?.endedAtMs),
    detail: own?.detail ?? unanswered.find(({ node }) => node === participant)?.why ?? "",
    locks: own?.locks ?? [],
    locksUnknown: own?.locksUnknown ?? "",
    waitsFor: own?.waitsFor ?? [],
    waiters: own?.waiters ?? [],
    waitingSessions: own?.waitingSessions ?? [],
  };
}

/** @param lines of the nodes' trace files @returns null: there are none, or a node sent lines that can't be drawn */
export function diagramIn(transaction: string, lines: readonly string[]): string | null {
  if (lines.length === 0) return null;
  try {
    const read = lines.map((line) => eventOf(line, null)).toSorted(inOrder);
    const traced = new Set(read.map(({ node }) => node));
    // A sender that has not answered counts as one that writes no trace.
    const events = read.map((event) =>
      event.kind === "receive" && !traced.has(event.from) ? { ...event, sent: null } : event,
    );
    return diagramSvg(diagramOf(events, { transaction, mostRows: MOST_ROWS, underwaySinceMs: Date.now() - 1_000 }));
  } catch {
    return null;
  }
}
