/**
 * Judges a trace event by event, so that every prefix of it is judged, too. The judge knows no protocol: meaning.ts
 * says what messages mean, and records and outcomes have the same names in all protocols.
 */

import { parseTransactionId } from "../../protocols/index.ts";
import type { EventDetails, EventHeader, TraceEvent } from "../../protocols/trace/index.ts";
import { Ballots } from "./ballots.ts";
import { noFacts, type Abstract, type Facts } from "./facts.ts";
import { isRequest, meaningOf, type TracedDecision, type TracedVote } from "./meaning.ts";
import type { Rule, Violation } from "./rules.ts";

export interface Judgement {
  readonly events: number;
  readonly transactions: number;
  readonly violations: readonly Violation[];
  /** Branches that are prepared but have no decision at the end of the trace, as `node transaction`. */
  readonly inDoubt: readonly string[];
  /** Branches that did not follow the decision: damage that was reported to an operator. */
  readonly heuristic: readonly string[];
}

type Of<K extends EventDetails["kind"]> = EventHeader & Extract<EventDetails, { kind: K }>;

interface NodeFacts {
  role: string;
  /** The last row that is known to be durable. */
  sequence: number;
  /** Steps since the last durable event: a crash undoes them. */
  readonly volatile: Of<"step">[];
  /**
   * Transactions that the node aborted without a forced write since the last durable event. They count at once, but a
   * crash may undo them.
   */
  readonly aborts: Facts[];
}

/** @param events in the order of `mergeTraces` */
export function judgeTrace(events: Iterable<TraceEvent>): Judgement {
  const judge = new TraceJudge();
  for (const event of events) judge.take(event);
  return judge.judgement;
}

class TraceJudge {
  private readonly nodes = new Map<string, NodeFacts>();
  private readonly facts = new Map<string, Facts>();
  /** By node: the Lamport times of the messages that it sent. */
  private readonly sent = new Map<string, Set<number>>();
  private readonly violations: Violation[] = [];
  private events = 0;

  get judgement(): Judgement {
    const all = [...this.facts.values()];
    return {
      events: this.events,
      transactions: this.facts.size,
      violations: this.violations,
      inDoubt: all.flatMap(({ transaction, states }) =>
        [...states].filter(([, state]) => state === "prepared").map(([node]) => `${node} ${transaction}`),
      ),
      heuristic: all.flatMap(({ transaction, heuristic }) => [...heuristic].map((node) => `${node} ${transaction}`)),
    };
  }

  take(event: TraceEvent): void {
    this.events += 1;
    switch (event.kind) {
      case "start":
        return this.start(event);
      case "durable":
        return this.durable(this.nodeOf(event), event.sequence);
      case "send":
        return this.send(event);
      case "receive":
        return this.receive(event);
      case "step":
        return this.step(event);
      // What a crash has undone shows when the node starts again.
      case "crash":
      case "note":
        return;
      default:
        event satisfies never;
    }
  }

  /**
   * The crash before this start has undone what was not durable. But the row that was being written may have survived.
   */
  private start({ node, role, sequence }: Of<"start">): void {
    const before = this.nodes.get(node);
    if (before !== undefined && sequence > before.sequence) this.durable(before, sequence);
    for (const facts of before?.aborts ?? []) this.takeBack(facts, node);
    this.nodes.set(node, { role, sequence, volatile: [], aborts: [] });
  }

  private send(event: Of<"send">): void {
    this.sentBy(event.node).add(event.lamport);
    this.leaves(event, `${event.message.kind} to ${event.to}`);
    const facts = this.factsOf(event);
    const meaning = meaningOf(event.message);
    switch (meaning?.says) {
      case "request":
        if (meaning.members !== null) facts.members = meaning.members;
        return;
      case "invitation":
        facts.members = meaning.members;
        return;
      case "cast":
        if (meaning.members !== null) facts.members = meaning.members;
        this.ballot(facts, event, (ballots) => ballots.proposes(event.message));
        return this.votes(facts, event, meaning.vote);
      case "proposal":
        return this.ballot(facts, event, (ballots) => ballots.proposes(event.message));
      case "acceptance":
        return this.ballot(facts, event, (ballots) => ballots.accepts(event.node, event.message));
      case "promise":
        return this.ballot(facts, event, (ballots) =>
          ballots.promises(event, event.message, this.nodeOf(event).sequence),
        );
      case "alone":
        facts.alone = facts.members.length === 0;
        return;
      case "vote":
        return this.votes(facts, event, meaning.vote);
      case "decision":
        // This node was told abort by presumption but needs no decision: it voted read-only, or it has committed
        // already and had asked before that.
        if (
          meaning.decision === "abort" &&
          (facts.votes.get(event.to) === "read-only" || facts.states.get(event.to) === "committed")
        )
          return;
        // Under presumed commit, a node that has aborted may be told commit for the same reason.
        if (
          meaning.decision === "commit" &&
          facts.states.get(event.to) === "aborted" &&
          facts.decided?.decision === "abort"
        )
          return;
        // Where participants may decide among themselves, the coordinator learns of it later and may ask for votes
        // until then.
        if (event.node === parseTransactionId(event.transaction)?.coordinator) facts.isOut = true;
        return this.decides(facts, event, event.node, meaning.decision);
      case "result":
        return this.decides(facts, event, event.node, meaning.decision);
      case "acknowledged":
        if (meaning.heuristic) facts.heuristic.add(event.node);
        return;
      case undefined:
        return;
      default:
        meaning satisfies never;
    }
  }

  private receive(event: Of<"receive">): void {
    const { from, sent } = event;
    if (sent !== null && this.nodes.has(from) && !this.sentBy(from).has(sent))
      this.violated("messages", event, `${event.message.kind} from ${from} arrives, which ${from} never sent`);
    if (event.message.kind === "phase-1a") (this.factsOf(event).ballots ??= new Ballots()).asks(event, event.message);
  }

  private step(event: Of<"step">): void {
    const facts = this.factsOf(event);
    const node = this.nodeOf(event);
    if (event.sends.some(isRequest)) this.asks(facts, event);
    if (event.outcome?.outcome === "heuristic") facts.heuristic.add(event.node);
    node.volatile.push(event);
    if (isForced(event)) return;
    // This step has no forced write, so that it counts at once.
    this.settle(node, event);
    node.volatile.pop();
    const isOwnAbort = node.role === "participant" && event.outcome?.outcome === "aborted";
    if (isOwnAbort && !facts.prepared.has(event.node)) node.aborts.push(facts);
  }

  /** A branch that had never prepared, and whose abort was lost in a crash, may start again. */
  private takeBack(facts: Facts, node: string): void {
    facts.states.delete(node);
    facts.decisions.delete(node);
    if (facts.decided?.by !== node) return;
    const [other] = facts.decisions;
    facts.decided = other === undefined ? null : { by: other[0], decision: other[1] };
  }

  private durable(node: NodeFacts, sequence: number): void {
    node.sequence = sequence;
    node.aborts.length = 0;
    for (const event of node.volatile.splice(0)) this.settle(node, event);
  }

  /** Takes a step that a crash can't undo any more, or can undo without harm. */
  private settle({ role }: NodeFacts, event: Of<"step">): void {
    const facts = this.factsOf(event);
    const { node, records, outcome, answers } = event;
    for (const { kind, decision } of records) {
      if (kind === "prepare" || kind === "paxos-prepare") {
        facts.prepared.add(node);
        this.becomes(facts, event, "prepared");
      }
      if (kind === "commit" || decision === "commit") this.decides(facts, event, node, "commit");
      if (kind === "abort" || decision === "abort") this.decides(facts, event, node, "abort");
    }
    if (outcome !== null && outcome.outcome !== "read-only") this.ends(facts, event, role, outcome.outcome);
    for (const answer of answers) this.tells(facts, event, answer);
  }

  private ends(facts: Facts, event: Of<"step">, role: string, outcome: string): void {
    const decision: TracedDecision = outcome === "aborted" ? "abort" : "commit";
    const { node } = event;
    if (role === "acceptor") return this.decides(facts, event, node, decision);
    if (role === "participant") {
      // A branch that voted read-only takes no part any more. It may write an abort only to answer late copies of
      // messages.
      if (decision === "abort" && facts.votes.get(node) === "read-only") return;
      this.becomes(facts, event, decision === "commit" ? "committed" : "aborted");
    }
    this.decides(facts, event, node, decision);
  }

  private asks(facts: Facts, event: Of<"step">): void {
    const who = `${event.node} in incarnation ${event.incarnation}`;
    const others = [...facts.askedBy].filter((each) => each !== who);
    facts.askedBy.add(who);
    if (facts.isOut) this.violated("collected once", event, `${who} asks for votes after the decision was told`);
    else if (others.length > 0)
      this.violated("collected once", event, `${who} asks for votes that ${others.join(", ")} had asked for`);
  }

  private ballot(facts: Facts, event: Of<"send">, look: (ballots: Ballots) => string | null): void {
    const wrong = look((facts.ballots ??= new Ballots()));
    if (wrong !== null) this.violated("chosen", event, wrong);
  }

  private votes(facts: Facts, event: Of<"send">, vote: TracedVote): void {
    const { node } = event;
    const first = facts.votes.get(node);
    if (first === undefined) facts.votes.set(node, vote);
    else if (first === "no" && vote === "yes")
      this.violated("refinement", event, `${node} voted no, and now votes yes`);
    if (vote === "yes" && !facts.prepared.has(node))
      this.violated("write-ahead", event, `${node} votes yes, and its prepare record is not durable`);
  }

  private tells(facts: Facts, event: Of<"step">, answer: string): void {
    if (answer !== "committed" && answer !== "aborted") return;
    // An operator may make a coordinator answer before there is a decision. That is listed as heuristic.
    if (facts.heuristic.has(event.node)) return;
    const decision: TracedDecision = answer === "committed" ? "commit" : "abort";
    facts.isOut = true;
    if (facts.told !== null && facts.told !== decision)
      this.violated("client truth", event, `a client was told ${facts.told}, then ${decision}`);
    facts.told = decision;
    this.decides(facts, event, "a client", decision, "client truth");
  }

  private decides(
    facts: Facts,
    event: Of<"step"> | Of<"send">,
    by: string,
    decision: TracedDecision,
    rule: Rule = "agreement",
  ): void {
    if (facts.heuristic.has(by)) return;
    const known = facts.decisions.get(by);
    facts.decisions.set(by, decision);
    if (known !== undefined && known !== decision)
      this.violated("stability", event, `${by} decided ${known}, and now ${decision}`);
    else if (facts.decided !== null && facts.decided.decision !== decision)
      this.violated(rule, event, `${facts.decided.by}: ${facts.decided.decision}; ${by}: ${decision}`);
    facts.decided ??= { by, decision };
    if (known !== undefined) return;
    // A participant that never proposed "prepared" may abort by itself, since no other value can be chosen then.
    const alone = decision === "abort" && by === event.node && this.nodeOf(event).role === "participant";
    const against = alone ? null : (facts.ballots?.against(decision) ?? null);
    if (against !== null) this.violated("chosen", event, `${by}: ${against}`);
    if (decision === "commit") this.validCommit(facts, event, by);
  }

  private validCommit(facts: Facts, event: Of<"step"> | Of<"send">, by: string): void {
    if (facts.alone) return;
    for (const member of facts.members) {
      const vote = facts.votes.get(member);
      if (vote === "read-only" || (vote === "yes" && facts.prepared.has(member))) continue;
      this.violated("commit validity", event, `${by} commits, and ${member} voted ${vote ?? "nothing"}`);
    }
  }

  /** Checks that the change of state is a step of TCommit (protocols §0.2). */
  private becomes(facts: Facts, event: Of<"step">, next: Abstract): void {
    const { node } = event;
    if (facts.heuristic.has(node)) return;
    const now = facts.states.get(node) ?? "working";
    if (now === next) return;
    const others = facts.members.filter((member) => member !== node && facts.votes.get(member) !== "read-only");
    const stateOf = (member: string): Abstract => facts.states.get(member) ?? "working";
    const allowed =
      (next === "prepared" && now === "working") ||
      (next === "committed" &&
        (facts.alone ||
          (now === "prepared" && others.every((member) => ["prepared", "committed"].includes(stateOf(member)))))) ||
      (next === "aborted" &&
        (now === "working" || now === "prepared") &&
        others.every((member) => stateOf(member) !== "committed"));
    facts.states.set(node, next);
    if (!allowed) {
      const rest = others.map((member) => `${member} ${stateOf(member)}`).join(", ");
      this.violated("refinement", event, `${node} goes from ${now} to ${next} (${rest})`);
    }
  }

  /** Checks §0.1 W1: a message may leave only after every earlier forced record of the same journal is durable. */
  private leaves(event: Of<"send">, what: string): void {
    const waiting = this.nodeOf(event).volatile.find(isForced);
    if (waiting === undefined) return;
    const record = waiting.records.find(({ forced }) => forced)?.kind ?? waiting.outcome?.outcome ?? "";
    this.violated(
      "write-ahead",
      event,
      `${what} leaves ${event.node} before ${record} of ${waiting.transaction} is durable`,
    );
  }

  private violated(rule: Rule, event: EventHeader & { readonly transaction?: string }, what: string): void {
    const { node, lamport, transaction = null } = event;
    this.violations.push({ rule, transaction, what, node, lamport });
  }

  private nodeOf({ node }: EventHeader): NodeFacts {
    let facts = this.nodes.get(node);
    if (facts === undefined) this.nodes.set(node, (facts = { role: "", sequence: 0, volatile: [], aborts: [] }));
    return facts;
  }

  private sentBy(node: string): Set<number> {
    let sent = this.sent.get(node);
    if (sent === undefined) this.sent.set(node, (sent = new Set()));
    return sent;
  }

  private factsOf({ transaction, protocol }: { readonly transaction: string; readonly protocol: string }): Facts {
    let facts = this.facts.get(transaction);
    if (facts === undefined) this.facts.set(transaction, (facts = noFacts(transaction, protocol)));
    return facts;
  }
}

function isForced({ records, outcome }: Of<"step">): boolean {
  return records.some(({ forced }) => forced) || outcome?.forced === true;
}
