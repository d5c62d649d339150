/**
 * Checks requests with an idempotency key, by what clients are told and what participants write and hold. The same
 * request has its effect once, however often and wherever it is sent, and always the same answer. Its key is free again
 * after an abort, and neither after a commit nor while a participant does not know the outcome.
 */

import type { Answer, NodeId, TransactionId } from "../../../protocols/index.ts";
import type { Entry } from "../../../runtime/engine/index.ts";
import type { DiskRow } from "../world/disk.ts";
import type { SchedulePlan, SentRequest } from "../schedule/plan.ts";
import type { Probe } from "../world/probe.ts";
import type { KeyedRequest } from "../schedule/scheduled.ts";
import { mayChange, text } from "../world/work.ts";
import type { World } from "../world/world.ts";

export type KeyRule = "one effect per key" | "equal answers" | "taken keys" | "free keys";

interface Keyed {
  readonly key: string;
  /** The work of all its branches, as text. */
  readonly work: string;
}

/** What is known of a request that has committed. */
interface Committed {
  /** Since when anybody knew it. */
  readonly sinceMs: number;
  /** The transaction that clients were told, and what its branches returned; null: nobody was told. */
  told: { readonly transaction: TransactionId; readonly results: Map<NodeId, string> } | null;
}

export class KeyRules implements Probe {
  private readonly world: World;
  private readonly report: (rule: KeyRule, what: string) => void;
  private readonly transactions = new Map<TransactionId, Keyed>();
  /** Keys that have a home: each has one effect, whatever work it comes with, and wherever that is. */
  private readonly homed: ReadonlySet<string>;
  /** By key and work. */
  private readonly committed = new Map<string, Committed>();
  /** By participant and key: its branches that are prepared or have committed. */
  private readonly holders = new Map<string, Map<TransactionId, "in doubt" | "committed">>();
  /** By participant and transaction: branches whose abort is recorded, and that stay until all sites have heard of it. */
  private readonly decidedAborts = new Set<string>();
  /** Everything has ended: a request is carried out, unless its work or an earlier one with its key forbids that. */
  isQuiet = false;

  constructor(world: World, requests: readonly KeyedRequest[], report: (rule: KeyRule, what: string) => void) {
    this.world = world;
    this.homed = new Set(requests.flatMap(({ key, keyAt }) => (keyAt === undefined ? [] : [key])));
    this.report = report;
  }

  begun({ id, key, work }: SchedulePlan): void {
    if (typeof key === "string" && isChange(work)) this.transactions.set(id, { key, work: textOf(work) });
  }

  wrote(node: NodeId, { entries }: DiskRow): void {
    for (const entry of entries) this.noted(node, entry);
  }

  private noted(node: NodeId, entry: Entry): void {
    if (entry.kind !== "record" && entry.kind !== "closed") return;
    const id = entry.transaction;
    const known = this.transactions.get(id);
    if (known === undefined || !node.startsWith("P")) return;
    const name = `${node} ${known.key}`;
    const holders = this.holders.get(name) ?? new Map<TransactionId, "in doubt" | "committed">();
    this.holders.set(name, holders);
    if (entry.kind === "closed") {
      if (entry.outcome.outcome === "committed") {
        this.commits(known);
        if (holders.has(id)) holders.set(id, "committed");
      } else if (entry.outcome.outcome === "aborted") holders.delete(id);
      return;
    }
    const { record } = entry;
    // When the journal's tail moves, the records of such a branch are written again, its prepare too.
    if (this.decidedAborts.has(`${node} ${id}`)) return;
    if (record.kind === "decided") {
      if (record.decision === "abort") this.decidedAborts.add(`${node} ${id}`);
      if (record.decision === "abort") holders.delete(id);
      else if (holders.has(id)) holders.set(id, "committed");
    }
    // A branch that only reads leaves its key free.
    if ((record.kind !== "prepare" && record.kind !== "paxos-prepare") || !record.redo?.length) return;
    // A database rolls a one-phase branch back when its connection ends, and the participant learns that later.
    const { database } = this.world.participant(node);
    for (const [other, state] of holders)
      if (other !== id && (state === "committed" || database?.lacks(other) !== true))
        this.report(
          "taken keys",
          `${node} prepares ${id}, and ${other} with the same key ${known.key} is ${state} there`,
        );
    if (!holders.has(id)) holders.set(id, "in doubt");
  }

  answeredKeyed({ key, work, at, sentMs }: SentRequest, answer: Answer, transaction: TransactionId): void {
    // Requests that only read are carried out anew each time.
    if (!isChange(Object.entries(work))) return;
    const request = { key, work: textOf(Object.entries(work)) };
    const before = this.committed.get(nameOf(request));
    const what = `the request with the key ${key}, sent to ${at} at ${Math.round(sentMs)} ms,`;
    if (answer.outcome !== "committed") {
      const isKnown =
        answer.outcome === "aborted" && (answer.reason === "KEY_IN_PROGRESS" || answer.reason === "KEY_USED");
      // Only a retired participant knew how an attempt ended that it was to decide alone.
      const isLost = answer.outcome === "pending" && Object.keys(work).every((node) => this.isRetired(at, node));
      if (before !== undefined && before.sinceMs < sentMs && !isKnown && !isLost)
        this.report(
          "equal answers",
          `${what} is told ${whyOf(answer)}, and it had committed at ${Math.round(before.sinceMs)} ms`,
        );
      const isRefused =
        (answer.outcome === "aborted" && (answer.reason === "KEY_REUSED" || answer.reason === "CANNOT_PREPARE")) ||
        Object.values(work).flat().includes("no");
      if (this.isQuiet && !isRefused && before === undefined)
        this.report(
          "free keys",
          `${what} is told ${whyOf(answer)}, and nothing with the key is under way or has committed`,
        );
      return;
    }
    const used = this.transactions.get(transaction);
    if (used === undefined || nameOf(used) !== nameOf(request))
      this.report("equal answers", `${what} is told that ${transaction} has committed, which was another request`);
    const committed = this.commits(request);
    committed.told ??= { transaction, results: new Map() };
    const { told } = committed;
    if (told.transaction !== transaction)
      this.report(
        "equal answers",
        `${what} is told that ${transaction} has committed, and before it was ${told.transaction}`,
      );
    for (const [node, packed] of answer.results) {
      const result = text(packed);
      const earlier = told.results.get(node);
      if (earlier === undefined) told.results.set(node, result);
      else if (earlier !== result)
        this.report(
          "equal answers",
          `${what} is told that ${node} returned "${result}", and before it was "${earlier}"`,
        );
    }
  }

  /** Called when everything has ended. */
  final({ participants }: World): void {
    const effects = new Map<string, Set<TransactionId>>();
    for (const { name: node, image } of participants)
      for (const id of image.applied.keys()) {
        const known = this.transactions.get(id);
        if (known === undefined) continue;
        for (const name of [
          `the request with the key ${known.key}: ${known.work}`,
          `the key ${known.key}${this.homed.has(known.key) ? "" : ` at ${node}`}`,
        ])
          effects.set(name, (effects.get(name) ?? new Set()).add(id));
      }
    for (const [name, ids] of effects)
      if (ids.size > 1) this.report("one effect per key", `${name} has the effects of ${[...ids].join(" and ")}`);
  }

  private isRetired(at: NodeId, node: NodeId): boolean {
    return this.world.coordinators.some((host) => host.name === at && host.engine.services.isRetired(node));
  }

  private commits(request: Keyed): Committed {
    const name = nameOf(request);
    let committed = this.committed.get(name);
    if (committed === undefined) {
      committed = { sinceMs: this.world.timeline.nowMs, told: null };
      this.committed.set(name, committed);
    }
    return committed;
  }
}

function whyOf(answer: Answer): string {
  return answer.outcome === "aborted" ? `aborted (${answer.reason}: ${answer.detail})` : answer.outcome;
}

function isChange(work: Iterable<readonly [NodeId, readonly string[]]>): boolean {
  return [...work].some(([, items]) => items.some(mayChange));
}

function textOf(work: Iterable<readonly [NodeId, readonly string[]]>): string {
  return [...work]
    .map(([node, items]) => `${node} "${items.join("; ")}"`)
    .toSorted()
    .join(", ");
}

function nameOf({ key, work }: Keyed): string {
  return `${key}: ${work}`;
}
