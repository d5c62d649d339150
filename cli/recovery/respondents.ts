/** The nodes that are asked what a copy of another node's files lacks, one after the other. */

import type * as proto from "../../proto/gen/index.ts";
import { isCopyName, type ServiceEntry } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { JournalCopy, Predecessors, StoppedJournal } from "../../runtime/journal/index.ts";

export type KnownDecision = "commit" | "abort";

export interface Comparing {
  readonly copy: JournalCopy;
  /** The name that clients use for the node that the copy is to replace. */
  readonly service: string;
  /** true: nothing is restored, so the node may serve meanwhile. */
  readonly isDryRun: boolean;
  /** The journals of stopped participants. Default: none. */
  readonly stopped?: readonly StoppedJournal[];
}

export interface Compared {
  /** Committed transactions that the copy lacks, newest first. */
  readonly missing: readonly proto.Committed__Output[];
  /** The decision on each branch that the copy holds prepared; null: no node knows it. */
  readonly prepared: ReadonlyMap<string, KnownDecision | null>;
  /** The decision on each branch that an operator had ended manually in the copy; null: no node knows it. */
  readonly forced: ReadonlyMap<string, KnownDecision | null>;
  /** Why the copy may lack more transactions than these; empty: it lacks no others. */
  readonly gaps: readonly string[];
  /** The nodes that served this service until now, as far as other nodes know. */
  readonly before: Predecessors;
  /** For a coordinator's copy: which nodes have served its participants, according to their journals too. */
  readonly services: readonly ServiceEntry[];
}

export class Respondents {
  /** Why the answers may lack transactions. */
  readonly gaps: string[] = [];
  private readonly signal: AbortSignal;
  private readonly comparing: Comparing;
  private readonly asked = new Set<string>();
  /** Where other participants are, `name@host:port`, by name; "": unknown. */
  private readonly others = new Map<string, string>();
  private readonly served = new Set<string>();
  private readonly journals = new Set<string>();
  private sinceMs = 0;

  constructor(signal: AbortSignal, comparing: Comparing) {
    this.signal = signal;
    this.comparing = comparing;
  }

  has(node: string): boolean {
    return this.asked.has(node);
  }

  /** Whether a restored copy of this service has answered. */
  hasCopyOf(service: string): boolean {
    return this.asked.values().some((each) => isCopyName(each, service));
  }

  get before(): Predecessors {
    return { nodes: [...this.served], sinceMs: this.sinceMs, journals: [...this.journals] };
  }

  /** Notes the answer of a node. @throws NemconError NOT_AVAILABLE if a node serves in place of the copy now */
  add(told: Omit<proto.ListCommittedResponse__Output, "transactions">): void {
    const { service, isDryRun } = this.comparing;
    const { node, serving } = told;
    if (serving !== "" && !isDryRun)
      throw new NemconError(
        "NOT_AVAILABLE",
        `${serving} serves as ${service} now, and a restore would lose what that server commits from now on. Stop it first; if it has just crashed, try again in a few seconds.`,
      );
    this.asked.add(node);
    for (const each of told.served) this.served.add(each);
    for (const each of told.journals) this.journals.add(each);
    this.sinceMs = Math.max(this.sinceMs, Number(told.servedSinceMs));
    for (const each of told.participants)
      this.others.set(each.node, each.address ? `${each.node}@${each.address}` : (this.others.get(each.node) ?? ""));
  }

  /** Asks the other participants that were named. `gaps` lists each participant that can't be reached. */
  async askOthers(ask: (at: string) => Promise<void>): Promise<void> {
    const { asked, others, gaps } = this;
    if (asked.size === 0) for (const node of this.comparing.copy.participants) others.set(node, "");
    // Each answer may add participants to `others`, which this loop then reaches too.
    for (const [node] of others) {
      const at = others.get(node) ?? "";
      if (asked.has(node)) continue;
      if (at !== "") await this.attempt(at, ask);
      if (!asked.has(node)) gaps.push(`${node} could not be asked`);
    }
  }

  /** Asks a node that may be down. Returns whether it answered. */
  async attempt(at: string, ask: (at: string) => Promise<void>): Promise<boolean> {
    try {
      await ask(at);
      return true;
    } catch (thrown) {
      if (this.signal.aborted || !NemconError.is(thrown) || thrown.reason === "NOT_AVAILABLE") throw thrown;
      return false;
    }
  }
}

export function newestFirst(transactions: Iterable<proto.Committed__Output>): readonly proto.Committed__Output[] {
  return [...transactions].toSorted((a, b) => Number(b.endedAtMs) - Number(a.endedAtMs));
}
