/**
 * Checks the rules of protocols §D.1 in one run, by messages, durable rows, answers to clients and the resources' data.
 * The checks don't depend on a protocol's name: a protocol with new messages adds them to `mustHave`.
 */

import { transactionOf } from "../../../participant/resources/external/parts.ts";
import {
  ownerOf,
  decisionOfRow,
  isForced,
  parseTransactionId,
  protocols,
  type Answer,
  type Decision,
  type LogRecord,
  type Step,
  type Message,
  type NodeId,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { Entry, Envelope } from "../../../runtime/engine/index.ts";
import { mustHave } from "./write-ahead.ts";
import { ClosedRules } from "./closed-rules.ts";
import { Disk, type DiskRow } from "../world/disk.ts";
import type { Probe } from "../world/probe.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import { cycleIn } from "../../check/serializability.ts";
import { Histories } from "./histories.ts";
import { unattended } from "../actors/operator.ts";
import { PaxosRules } from "./paxos-rules.ts";
import type { Host } from "../world/host.ts";
import { RecoveryRules } from "./recovery-rules.ts";
import { invitationIn, mayChange, withServicesWork } from "../world/work.ts";
import type { World } from "../world/world.ts";

export const rules = [
  "agreement",
  "commit validity",
  "abort validity",
  "refinement",
  "write-ahead",
  "client truth",
  "client answered",
  "results",
  "lock discipline",
  "whole work",
  "one effect per key",
  "equal answers",
  "taken keys",
  "free keys",
  "message positions",
  "message order",
  "taken once",
  "relayed once",
  "fencing",
  "serializability",
  "money",
  "collected once",
  "paxos",
  "recovery",
  "closed ids",
  "admission",
  "by hand",
  "no alarm",
  "progress",
  "limits",
  "earlier ids",
  "at rest",
  "termination",
] as const;
export type RuleName = (typeof rules)[number];

export interface ScheduleViolation {
  readonly rule: RuleName;
  readonly what: string;
}

interface Decided {
  readonly by: string;
  readonly decision: Decision;
}

interface Facts {
  readonly plan: SchedulePlan;
  readonly firstVotes: Map<NodeId, "yes" | "read-only" | "no">;
  /** The first participant that voted last. */
  lastResource: NodeId | null;
  decided: Decided | null;
  /**
   * When a node or client was first told the decision: no votes may be collected after that. A single branch that
   * aborts by itself does not count.
   */
  collectionEndedAtMs: number;
  collectedIn: number;
  told: Decision | null;
  /** By node that was told abort before it had voted: when it was able to process that message. */
  readonly toldAbort: Map<NodeId, number>;
  /** Nodes that have asked their journal to force an abort, which that journal has not reported as written yet. */
  readonly forcingAbort: Set<NodeId>;
  /** By node: when it has made its prepare record last. */
  readonly preparedAtMs: Map<NodeId, number>;
  excused: boolean;
  isLost: boolean;
  /** By node: how an operator ended its branch, as its journal says. */
  readonly byHand: Map<NodeId, Decision>;
  /** An operator made the coordinator answer, and the coordinator knew no decision. */
  isForced: boolean;
}

/** If a node crashes so soon after a message arrived, it may not have processed the message. In milliseconds. */
const TURN_MS = 5;

export class Judges implements Probe {
  readonly violations: ScheduleViolation[] = [];
  /** The participant that operators retire, with all its data; null: none. */
  retired: NodeId | null = null;
  private readonly facts = new Map<TransactionId, Facts>();
  /** `node id kind` for every entry that was ever durable. */
  private readonly durable = new Set<string>();
  private readonly volatile = new Map<NodeId, string[]>();
  private nowMs: () => number = () => 0;
  /** When a node can process a message that arrives now. */
  private nextTurnMs: (node: NodeId) => number = () => 0;
  /** The incarnation of the transaction's coordinator. */
  private incarnation: (id: TransactionId) => number = () => 0;
  /** Whether the transaction's coordinator has dropped outcomes up to this id. */
  private isDropped: (id: TransactionId) => boolean = () => false;
  private diskOf: (node: NodeId) => Disk = () => new Disk("nobody's");
  private readonly closedIds = new ClosedRules((what) => this.violated("closed ids", what));
  private readonly histories = new Histories();
  private readonly paxos = new PaxosRules((what) => this.violated("paxos", what));
  private readonly recovery = new RecoveryRules((what) => this.violated("recovery", what));

  watch(world: World): void {
    this.diskOf = (node) => world.host(node).disk;
    this.nowMs = () => world.timeline.nowMs;
    this.nextTurnMs = (node) => {
      const { heldUpUntilMs, rate } = world.host(node);
      return Math.max(world.timeline.nowMs, heldUpUntilMs / rate);
    };
    this.incarnation = (id) => world.coordinatorOf(id).disk.incarnation;
    this.recovery.watch(world);
    this.isDropped = (id) => {
      return world.coordinatorOf(id).engine.outcomes.isForgotten(id);
    };
  }

  /**
   * Notes an event that may abort any transaction which has begun by now; with `only`, just that one, for example
   * because of a short timeout.
   */
  excuse(only: TransactionId | null = null): void {
    for (const [id, facts] of this.facts) if (only === null || only === id) facts.excused = true;
  }

  /** Whether the transaction may abort although nothing in its work asks for it. */
  isExcused(id: TransactionId): boolean {
    return this.facts.get(id)?.excused === true;
  }

  begun(plan: SchedulePlan): void {
    this.paxos.begun(plan);
    this.facts.set(plan.id, {
      plan,
      firstVotes: new Map(),
      lastResource: null,
      decided: null,
      collectionEndedAtMs: Number.POSITIVE_INFINITY,
      collectedIn: 0,
      told: null,
      toldAbort: new Map(),
      forcingAbort: new Set(),
      preparedAtMs: new Map(),
      excused: false,
      isLost: false,
      byHand: new Map(),
      isForced: false,
    });
  }

  violated(rule: string, what: string): void {
    const known = rules.find((each) => each === rule);
    if (known === undefined) throw new Error(`no rule is called ${rule}`);
    this.violations.push({ rule: known, what });
  }

  /** Whether an operator ended any branch, or retired a participant. */
  get isByHand(): boolean {
    if (this.retired !== null) return true;
    return this.facts.values().some(({ byHand, isForced }) => byHand.size > 0 || isForced);
  }

  /**
   * Checks that each branch which an operator ended against the decision is listed as damage by its node and by a
   * coordinator. Called after all faults, before the damage is acknowledged.
   */
  listed(world: World): void {
    if (this.retired !== null) this.lostWith(world, this.retired);
    for (const { plan, decided, byHand } of this.facts.values())
      for (const [node, did] of byHand) {
        const { id } = plan;
        // What was done at a participant that is lost for good is lost with it, and it may have told nobody.
        if (decided === null || decided.decision === did || node === this.retired) continue;
        if (!unattended(world.host(node)).includes(id))
          this.violated("by hand", `${node} ${did} ${id}, ${decided.decision} was decided, and ${node} hides it`);
        const isTold = world.coordinators.some(
          (host) =>
            unattended(host).includes(id) && host.engine.outcomes.get(id)?.closed.detail.includes(`${node} `) === true,
        );
        if (!isTold)
          this.violated("by hand", `${node} ${did} ${id}, ${decided.decision} was decided, and no coordinator says so`);
      }
  }

  /** Checks that each transaction which committed, and whose changes were lost with a participant, is listed. */
  private lostWith(world: World, retired: NodeId): void {
    for (const { plan, decided, firstVotes } of this.facts.values()) {
      const { id, protocol, work } = plan;
      const isAcknowledged =
        protocols[protocol].acknowledgesCommits && work.size > 1 && firstVotes.get(retired) === "yes";
      const hasApplied = this.durable.has(`${retired} ${id} committed`);
      if (decided?.decision !== "commit" || !isAcknowledged || hasApplied) continue;
      if (!world.coordinators.some((host) => unattended(host).includes(id)))
        this.violated(
          "by hand",
          `${id} committed, ${retired} was lost without its changes, and no coordinator says so`,
        );
    }
  }

  alarm(node: NodeId, id: TransactionId, alarm: string, detail: string): void {
    const facts = this.facts.get(id);
    if (alarm === "heuristic" && facts !== undefined && (facts.byHand.size > 0 || facts.isForced)) return;
    if (alarm === "heuristic" && this.retired !== null && detail.startsWith(`${this.retired} unknown: retired`)) return;
    if (alarm === "heuristic" && facts === undefined && detail.includes("unknown: replaced by the restored copy"))
      return;
    this.violated("no alarm", `${node} ${id} ${alarm}: ${detail}`);
  }

  /** A node that died while it forced an abort has sent nothing since, so it is as if that message had been lost. */
  started(node: NodeId): void {
    for (const { forcingAbort, toldAbort } of this.facts.values())
      if (forcingAbort.delete(node)) toldAbort.delete(node);
  }

  restored(node: NodeId): void {
    this.recovery.restored(node);
  }

  wrote(node: NodeId, row: DiskRow): void {
    this.recovery.wrote(node, row);
    const said: string[] = [];
    for (const entry of row.entries) {
      const what = saidBy(entry);
      if (what !== null) said.push(`${node} ${what}`);
      if (entry.kind === "closed") this.facts.get(entry.transaction)?.forcingAbort.delete(node);
    }
    if (row.volatile !== null) {
      this.volatile.set(node, [...(this.volatile.get(node) ?? []), ...said]);
      return;
    }
    for (const each of [...(this.volatile.get(node) ?? []), ...said]) this.durable.add(each);
    this.volatile.delete(node);
    for (const entry of row.entries) this.decidedBy(node, entry);
    this.paxos.durable(node, row.entries);
  }

  closed(node: NodeId, below: TransactionId, except: readonly string[]): void {
    this.closedIds.told(node, this.diskOf(node), below, except, this.recovery.durable(node));
  }

  appended(node: NodeId, entries: readonly Entry[]): void {
    for (const entry of entries) this.paxos.appended(node, entry);
  }

  stepped(node: NodeId, id: TransactionId, { records, closed }: Step<unknown, LogRecord>): void {
    const facts = this.facts.get(id);
    if (closed?.force === true && closed.outcome.outcome === "aborted") facts?.forcingAbort.add(node);
    if (facts === undefined || records?.some(({ record }) => record.kind.endsWith("prepare")) !== true) return;
    facts.preparedAtMs.set(node, this.nowMs());
  }

  crashed(node: NodeId): void {
    this.volatile.delete(node);
    for (const facts of this.facts.values()) {
      const atMs = facts.toldAbort.get(node);
      if (atMs !== undefined && atMs >= this.nowMs() - TURN_MS) facts.toldAbort.delete(node);
    }
  }

  delivered(_from: NodeId, to: NodeId, { transaction, body }: Envelope): void {
    const facts = this.facts.get(transaction);
    if (facts === undefined || body.kind !== "decision" || body.decision !== "abort") return;
    const prepared = ["prepare", "paxos-prepare"].some((each) => this.durable.has(`${to} ${transaction} ${each}`));
    if (facts.firstVotes.has(to) || prepared || facts.toldAbort.has(to)) return;
    facts.toldAbort.set(to, this.nextTurnMs(to));
  }

  sent(from: NodeId, to: NodeId, envelope: Envelope): void {
    const { transaction, protocol, body } = envelope;
    this.closedIds.sent(from, this.diskOf(from), transaction, body.kind);
    const facts = this.facts.get(transaction);
    if (facts === undefined) return;
    this.paxos.sent(from, envelope);
    // Where acceptors decide, the decision is in their journals, and not in that of the node which reports it.
    const isVain = body.kind === "decision" && this.isVain(facts, to, body.decision);
    if (!isVain && (body.kind !== "decision" || protocols[protocol].acceptor === null))
      this.writeAhead(from, facts.plan, body);
    switch (body.kind) {
      case "vote":
        // A branch loses its work only through a fault; every other no vote has its reason in the work itself.
        if (body.vote === "no" && body.reason === "BRANCH_LOST") facts.isLost = true;
        // A second last resource aborts the transaction.
        if (body.vote === "last" && (facts.lastResource ??= from) !== from) facts.excused = true;
        this.voted(facts, from, body.vote === "last" ? "yes" : body.vote);
        return;
      case "phase-2a":
        if (body.ballot.counter > 0) return;
        for (const { participant, value } of body.proposals)
          this.voted(facts, participant, value === "prepared" ? "yes" : "no");
        return;
      case "prepare":
      case "last-work":
      case "commit-one-phase":
        this.collects(facts, to);
        return;
      case "paxos-prepare":
      case "paxos-last-work":
        // A copy of the request changes no branch's vote, which paxos-rules.ts checks. But a restarted coordinator,
        // which has forgotten the first request, must not ask again.
        if (facts.collectedIn !== 0 && facts.collectedIn !== this.incarnation(transaction))
          this.violated("collected once", `${from} asks ${to} to prepare ${transaction} and has no memory of it`);
        facts.collectedIn = this.incarnation(transaction);
        return;
      case "decision":
        // Where participants may decide among themselves, the coordinator learns of it later and may ask for votes
        // until then.
        if (from === parseTransactionId(transaction)?.coordinator) this.endCollection(facts);
        if (isVain) return;
        this.decides(facts, `${from} to ${to}`, body.decision);
        return;
      case "state-report":
        if (body.state === "aborted" && this.isHarmless(facts, to)) return;
        if (body.state === "committed" || body.state === "aborted")
          this.decides(facts, `${from} to ${to}`, body.state === "committed" ? "commit" : "abort");
        return;
      case "conflict":
        facts.excused = true;
        return;
      case "lock-report":
        if (body.blocks !== null) facts.excused = true;
        return;
      case "work-failed":
        if (!body.usable) facts.excused = true;
        return;
      case "decision-reply":
        if (body.answer === "commit" || body.answer === "abort") this.decides(facts, `${from} to ${to}`, body.answer);
        return;
      case "one-phase-result":
        if (body.outcome !== "committed") facts.excused = true;
        if (body.outcome === "unknown") return;
        this.decides(facts, `${from} to ${to}`, body.outcome === "committed" ? "commit" : "abort");
        return;
      default:
    }
  }

  read(node: NodeId, id: TransactionId, seen: ReadonlyMap<string, TransactionId | null>, readOnly: boolean): void {
    this.histories.read(node, id, seen, readOnly);
  }

  applied(node: NodeId, id: TransactionId, keys: readonly string[]): void {
    this.histories.applied(node, id, keys);
  }

  refused(id: TransactionId): void {
    this.excuse(id);
  }

  answered(id: TransactionId, answer: Answer): void {
    if (answer.outcome === "forgotten" && !this.isDropped(id))
      this.violated("client truth", `${id}: the client is told forgotten, and no outcome was dropped`);
    const facts = this.facts.get(id);
    if (answer.outcome === "pending" || answer.outcome === "forgotten") return;
    if (facts === undefined) {
      if (answer.outcome !== "aborted")
        this.violated("client truth", `${id} was never begun and the client is told ${answer.outcome}`);
      return;
    }
    if (answer.outcome !== "committed" && answer.outcome !== "aborted") {
      this.violated("client truth", `${id} was begun and the client is told ${answer.outcome}`);
      return;
    }
    const decision = answer.outcome === "committed" ? "commit" : "abort";
    // This answer comes from an operator. The participants' own decision may contradict it later.
    if (facts.isForced) return;
    if (facts.told !== null && facts.told !== decision)
      this.violated("client truth", `${id}: the client was told ${facts.told}, then ${decision}`);
    facts.told = decision;
    this.endCollection(facts);
    this.decides(facts, "client", decision, "client truth");
  }

  /** Called when the process is about to end between two turns: its memory must agree with its journal. */
  remembers(host: Host): void {
    const what = host.forgotten();
    if (what !== null) this.violated("recovery", `${host.name} would forget something in a restart: ${what}`);
  }

  /**
   * Called after all faults have ended: no transaction may be open, and the data must be that of the committed
   * transactions.
   */
  final(world: World): void {
    for (const host of world.all()) {
      if (host.isGone) continue;
      const open = host.isAlive ? [...host.engine.liveIds()] : ["everything"];
      if (open.length > 0) this.violated("termination", `${host.name} still has ${open.join(", ")}`);
    }
    // The data of a retired participant are lost with it.
    const participants = world.participants.filter(({ name }) => name !== this.retired);
    for (const { name, lockCount } of participants)
      if (lockCount > 0) this.violated("termination", `${name} still holds ${lockCount} locks`);
    for (const facts of this.facts.values()) this.finalOf(world, facts);
    for (const what of world.clients.unanswered()) this.violated("client answered", `nobody has answered the ${what}`);
    const cycle = cycleIn(this.histories.of((id, node) => this.nameOf(transactionOf(id), node)));
    if (cycle !== null) this.violated("serializability", cycle);
    for (const { name, image } of participants) {
      const expected = new Map<string, number>();
      for (const [id, works] of image.applied) {
        if (!this.facts.has(transactionOf(id)))
          this.violated("whole work", `${name} applied ${id}, which was never begun`);
        for (const work of works)
          for (const [, key, by] of work.matchAll(/add (\S+) (-?\d+)/gu))
            expected.set(key ?? "", (expected.get(key ?? "") ?? 0) + Number(by));
      }
      for (const [key, value] of expected)
        if (image.values.get(key) !== value)
          this.violated("lock discipline", `${name}: ${key} is ${image.values.get(key)}, and ${value} was added`);
    }
  }

  /** Where an operator ended a branch, the branches may differ, so that each one counts as a transaction of its own. */
  private nameOf(id: TransactionId, node: NodeId): string | null {
    const facts = this.facts.get(id);
    if (facts === undefined) return null;
    if ((facts.byHand.get(node) ?? facts.decided?.decision) !== "commit") return null;
    return facts.byHand.size === 0 ? id : `${id} at ${node}`;
  }

  private finalOf(world: World, { plan, decided, excused, isLost, firstVotes, byHand }: Facts): void {
    const { id } = plan;
    for (const [node, planned] of plan.work) {
      if (node === this.retired) continue;
      const { image } = world.participant(node);
      const items = withServicesWork(planned).filter((item) => !item.startsWith("fail"));
      const due =
        (byHand.get(node) ?? decided?.decision) === "commit" && firstVotes.get(node) !== "read-only" && writes(items);
      const expected = due ? [items.join("; ")] : [];
      const [is, was] = planned.some((item) => invitationIn(item) !== null)
        ? [
            changesIn([...image.applied].flatMap(([part, works]) => (transactionOf(part) === id ? works : []))),
            changesIn(expected),
          ]
        : [(image.applied.get(id) ?? []).join(" | "), expected.join(" | ")];
      if (is !== was) this.violated("whole work", `${node} ${id}: applied "${is}", not "${was}"`);
    }
    const no = !isLost && [...firstVotes.values()].includes("no");
    // A retired participant stays down when all faults stop.
    const hasFailed = excused || (this.retired !== null && plan.work.has(this.retired));
    if (decided?.decision === "abort" && !hasFailed && !no && ![...plan.work.values()].flat().some(isRefusal))
      this.violated("abort validity", `${id} aborted though nobody refused and nothing failed`);
  }

  private voted(facts: Facts, node: NodeId, vote: "yes" | "read-only" | "no"): void {
    const first = facts.firstVotes.get(node);
    if (first === "no" && vote === "yes")
      this.violated("refinement", `${node} ${facts.plan.id} voted no, and now votes yes`);
    const toldAtMs = facts.toldAbort.get(node);
    // With a journal that answers later, a vote leaves some time after it was made.
    const madeAtMs = facts.preparedAtMs.get(node) ?? this.nowMs();
    if (vote === "yes" && toldAtMs !== undefined && toldAtMs < madeAtMs - TURN_MS)
      this.violated("refinement", `${node} ${facts.plan.id} was told abort, and now prepares`);
    if (first === undefined) facts.firstVotes.set(node, vote);
  }

  /**
   * The node was told abort by presumption but needs no decision: it voted read-only, or it has committed already and
   * had asked before that.
   */
  private isHarmless({ plan, firstVotes }: Facts, to: NodeId): boolean {
    return firstVotes.get(to) === "read-only" || this.durable.has(`${to} ${plan.id} committed`);
  }

  /**
   * A decision that follows from the presumption and was sent to a node that needs none. Under presumed commit, for
   * example, a node that has aborted may be told commit, since it had asked before.
   */
  private isVain(facts: Facts, to: NodeId, decision: Decision): boolean {
    return decision === "abort"
      ? this.isHarmless(facts, to)
      : this.durable.has(`${to} ${facts.plan.id} aborted`) && facts.decided?.decision === "abort";
  }

  private endCollection(facts: Facts): void {
    facts.collectionEndedAtMs = Math.min(facts.collectionEndedAtMs, this.nowMs());
  }

  private collects(facts: Facts, to: NodeId): void {
    const incarnation = this.incarnation(facts.plan.id);
    if (facts.collectedIn === 0) facts.collectedIn = incarnation;
    // All messages of one turn are sent at the same time.
    if (facts.collectionEndedAtMs < this.nowMs() || facts.collectedIn !== incarnation)
      this.violated("collected once", `${to} is asked to prepare ${facts.plan.id} after its votes were collected`);
  }

  private decides(facts: Facts, by: string, decision: Decision, rule: RuleName = "agreement"): void {
    const { id, work } = facts.plan;
    // Only the retired participant knew how a transaction ended that it was to decide alone.
    if (this.retired !== null && work.size === 1 && work.has(this.retired)) return;
    if (facts.decided === null) facts.decided = { by, decision };
    else if (facts.decided.decision !== decision)
      this.violated(rule, `${id}: ${facts.decided.by} ${facts.decided.decision}, ${by} ${decision}`);
    if (decision !== "commit") return;
    if (work.size === 1 && facts.firstVotes.size === 0) {
      const told = [ownerOf(id), ...work.keys()].some((node) => this.durable.has(`${node} ${id} committed`));
      if (!told) this.violated("commit validity", `${id} committed in one phase, and no row says so`);
      return;
    }
    for (const node of work.keys()) {
      const vote = facts.firstVotes.get(node);
      if (vote === undefined || vote === "no")
        this.violated("commit validity", `${id} committed by ${by}, and ${node} voted ${vote ?? "nothing"}`);
    }
  }

  private decidedBy(node: NodeId, entry: Entry): void {
    if (entry.kind !== "closed" && entry.kind !== "record") return;
    const facts = this.facts.get(entry.transaction);
    if (facts === undefined) return;
    if (entry.kind === "record") {
      const { kind } = entry.record;
      if (kind === "commit" || kind === "abort") this.decides(facts, node, kind);
      if (kind === "decided") this.decides(facts, node, entry.record.decision);
      if (kind === "heuristic") facts.byHand.set(node, entry.record.did);
      return;
    }
    const { outcome } = entry.outcome;
    if (outcome === "read-only") return;
    if (outcome === "heuristic") {
      // Such a row of a participant says what an operator did to the branch, and not what was decided.
      if (facts.plan.work.has(node)) return;
      if (isForced(entry.outcome)) facts.isForced = true;
      else this.decides(facts, node, decisionOfRow(entry.outcome));
      return;
    }
    if (outcome === "aborted" && facts.firstVotes.get(node) === "read-only") return;
    this.decides(facts, node, outcome === "aborted" ? "abort" : "commit");
  }

  private writeAhead(node: NodeId, plan: SchedulePlan, body: Message): void {
    const { id } = plan;
    const rule = mustHave[body.kind] as
      | ((body: Message, plan: SchedulePlan, has: (what: string) => boolean) => readonly string[] | null)
      | undefined;
    const has = (each: string): boolean => this.durable.has(`${node} ${id} ${each}`);
    const what = rule?.(body, plan, has) ?? null;
    if (what === null || what.some(has)) return;
    this.violated("write-ahead", `${node} sends ${body.kind} of ${id}, and has no durable ${what.join(" or ")}`);
  }
}

function saidBy(entry: Entry): string | null {
  if (entry.kind === "record") return `${entry.transaction} ${entry.record.kind}`;
  if (entry.kind === "closed") return `${entry.transaction} ${entry.outcome.outcome}`;
  return null;
}

/** The changes of a branch and its parts, which commit in any order. */
function changesIn(works: readonly string[]): string {
  return works
    .flatMap((work) => work.split("; "))
    .filter(mayChange)
    .toSorted()
    .join("; ");
}

function isRefusal(item: string): boolean {
  return item === "no" || item === "die";
}

function writes(items: readonly string[]): boolean {
  return items.some(mayChange);
}

/** @returns the first violation of one of these rules, or of any rule where `among` is null; null: there is none */
export function found(
  violations: readonly ScheduleViolation[],
  among: readonly RuleName[] | null = null,
): ScheduleViolation | null {
  return violations.find(({ rule }) => among === null || among.includes(rule)) ?? null;
}
