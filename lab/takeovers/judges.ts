/** The rules of shared journals (protocols §A.19), judged from what the store, the databases, peers and clients see. */

import { createHash } from "node:crypto";
import type { Decision, TransactionId } from "../../protocols/index.ts";
import type { IncarnationStart } from "../../runtime/engine/index.ts";
import type { LogPosition } from "../../runtime/journal/shared/index.ts";

/**
 * - told is kept: a successor's journal has every row on which an earlier holder relied when it told anybody anything.
 * - fenced is silent: after its successor has opened, a holder tells nothing that relies on a row which that one lacks.
 * - fenced log: no holder adds a row after its successor's claim.
 * - fenced database: no holder changes the database after its successor has scanned or changed it.
 * - outcome: all answers about a transaction agree with each other, and with each of its databases.
 * - keys, messages, locks: a key commits once, a message is stored once if it commits, and a token is given once and
 *   fences lower ones (requests.ts).
 * - no flapping: a name stays with its holder while no replica reaches more.
 * - no failure: no replica stops with an error unless the store has lost confirmed changes,
 *   and no holder that is not fenced is refused or has an alarm.
 * - termination: after the faults each name gets a holder that reaches its peers, and each branch ends. After a
 *   loss in the store, all replicas may stop instead.
 */
export type TakeoverRule =
  | "told is kept"
  | "fenced is silent"
  | "fenced log"
  | "fenced database"
  | "outcome"
  | "keys"
  | "messages"
  | "locks"
  | "no flapping"
  | "no failure"
  | "termination";

export interface TakeoverViolation {
  readonly rule: TakeoverRule;
  readonly what: string;
}

/** A node from the claim of its name until it is closed. */
export interface JudgedNode {
  readonly name: string;
  readonly holder: string;
  readonly incarnation: number;
  /** Those in its journal, its own last. */
  readonly starts: readonly IncarnationStart[];
  /** The last row of its journal that it takes for durable, and names to its peers. */
  readonly durableSequence: number;
}

export class TakeoverJudges {
  /** The first one of each rule. */
  readonly violations: TakeoverViolation[] = [];
  events = 0;
  private readonly nowMs: () => number;
  private readonly digest = createHash("sha256");
  /** By name, in the order in which the store has confirmed their claims. */
  private readonly holders = new Map<string, string[]>();
  private readonly nodes: JudgedNode[] = [];
  /** The last row on which each node has relied towards the outside. */
  private readonly relied = new Map<JudgedNode, number>();
  /** By name, the latest node that has scanned or changed the database. */
  private readonly serving = new Map<string, JudgedNode>();
  private readonly answers = new Map<TransactionId, Decision>();

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  /** Of all events so far. */
  get hash(): string {
    return this.digest.copy().digest("hex").slice(0, 16);
  }

  violated(rule: TakeoverRule, what: string): void {
    if (this.violations.every((each) => each.rule !== rule)) this.violations.push({ rule, what });
  }

  /** Whether another holder has claimed its name since. */
  isFenced({ name, holder }: JudgedNode): boolean {
    return this.holders.get(name)?.at(-1) !== holder;
  }

  /** The store has confirmed an append. @param isNew false: it had the row already */
  appended(name: string, { sequence, holder }: LogPosition, isNew: boolean): void {
    this.event(`${holder} appends ${sequence}`);
    const holders = this.holders.get(name) ?? [];
    if (!holders.includes(holder)) this.holders.set(name, [...holders, holder]);
    else if (isNew && holders.at(-1) !== holder)
      this.violated("fenced log", `${holder} adds row ${sequence} to ${name} after the claim of ${holders.at(-1)}`);
  }

  opened(node: JudgedNode): void {
    this.nodes.push(node);
    for (const [earlier, sequence] of this.relied)
      if (this.lacks(node, earlier, sequence))
        this.violated(
          "told is kept",
          `${node.holder} opens ${node.name} without row ${sequence} of the journal, on which ${earlier.holder} has relied`,
        );
  }

  /** Something leaves a node. @param forced the row of a record that the protocol has forced for it */
  told(node: JudgedNode, what: string, forced = 0): void {
    this.event(`${node.holder} sends ${what}`);
    const sequence = Math.max(node.durableSequence, forced);
    if (sequence <= (this.relied.get(node) ?? -1)) return;
    this.relied.set(node, sequence);
    const later = this.nodes.find((each) => this.lacks(each, node, sequence));
    if (later !== undefined)
      this.violated(
        "fenced is silent",
        `${node.holder} sends ${what}, which relies on row ${sequence} of the journal; ${later.holder} has opened ${node.name} without it`,
      );
  }

  /** The database carries out a node's request. @param change what it does there; null: it scans */
  served(node: JudgedNode, change: string | null): void {
    this.event(`${node.holder} ${change ?? "scans"}`);
    const latest = this.serving.get(node.name);
    if (latest === undefined || !this.succeeds(latest, node)) this.serving.set(node.name, node);
    else if (change !== null)
      this.violated("fenced database", `${node.holder} ${change} in the database that ${latest.holder} serves`);
  }

  answered(id: TransactionId, decision: Decision): void {
    if ((this.answers.get(id) ?? decision) !== decision)
      this.violated("outcome", `clients were told that ${id} has committed, and that it has aborted`);
    this.answers.set(id, decision);
  }

  /** At the end. @param commits of each database; every transaction has a branch in all of them */
  compare(commits: readonly ReadonlySet<TransactionId>[]): void {
    for (const id of new Set([...this.answers.keys(), ...commits.flatMap((each) => [...each])])) {
      const count = commits.filter((each) => each.has(id)).length;
      const answer = this.answers.get(id);
      if (count !== (answer === "abort" ? 0 : commits.length))
        this.violated(
          "outcome",
          `${id} has committed in ${count} of ${commits.length} databases, and clients were told: ${answer ?? "nothing"}`,
        );
    }
  }

  private event(text: string): void {
    this.events += 1;
    this.digest.update(`${this.nowMs()} ${text}\n`);
  }

  private succeeds(later: JudgedNode, earlier: JudgedNode): boolean {
    const holders = this.holders.get(earlier.name) ?? [];
    return holders.indexOf(later.holder) > holders.indexOf(earlier.holder);
  }

  /** Whether `later` succeeds `earlier`, and has not gone on from that one's journal with this row. */
  private lacks(later: JudgedNode, earlier: JudgedNode, sequence: number): boolean {
    if (!this.succeeds(later, earlier)) return false;
    const at = later.starts.findIndex(({ boot }) => boot === earlier.starts.at(-1)?.boot);
    return at < 0 || (later.starts[at + 1]?.sequence ?? -1) < sequence;
  }
}
