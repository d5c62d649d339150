/**
 * Checks what a client may rely on besides the outcome. Its transaction is not aborted as idle while the client works
 * on it, or too early. The reason for an abort is the same whenever it asks. No node works on a commit for longer than
 * the client allowed. And a coordinator has no more open transactions than its limit.
 */

import {
  type AbortReason,
  type Answer,
  type LogRecord,
  type NodeId,
  type Step,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { RuleName } from "./judges.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import type { Envelope } from "../../../runtime/engine/index.ts";
import type { AnswerTo, Probe } from "../world/probe.ts";
import type { World } from "../world/world.ts";

interface Session {
  /** How many statements the client waits for. */
  underway: number;
  /** When the client last sent a statement. */
  askedMs: number;
  /** When the client last got an answer to a statement, or the transaction began. */
  heardMs: number;
  /** The first node that aborted it as idle. */
  givenUpBy: NodeId | null;
  /** The reason for the abort that the client was told first, and the coordinator's incarnation that said it. */
  told: { readonly reason: AbortReason; readonly incarnation: number } | null;
  /** How long its commit may take, in milliseconds. */
  readonly commitMs: number;
}

/** How long a message, a turn or a timer may take, in milliseconds. Differences below this are no violation. */
const PROMPT_MS = 25;

export class ClientRules implements Probe {
  private readonly world: World;
  private readonly report: (rule: RuleName, what: string) => void;
  /** Tells the other judges that this transaction may abort, since it was idle. */
  private readonly excuse: (id: TransactionId) => void;
  private readonly sessions = new Map<TransactionId, Session>();

  constructor(world: World, report: (rule: RuleName, what: string) => void, excuse: (id: TransactionId) => void) {
    this.world = world;
    this.report = report;
    this.excuse = excuse;
  }

  begun({ id, timeoutMs }: SchedulePlan): void {
    const { timeline, options } = this.world;
    const { nowMs } = timeline;
    const commitMs = timeoutMs || options.times.voteMs;
    this.sessions.set(id, { underway: 0, askedMs: nowMs, heardMs: nowMs, givenUpBy: null, told: null, commitMs });
    const { name, coordinator } = this.world.coordinatorOf(id);
    const { size } = coordinator.openTransactions;
    if (size > options.queue)
      this.report("limits", `${name} takes ${id}: ${size} transactions are open, and ${options.queue} may be`);
  }

  sent(from: NodeId, to: NodeId, { transaction: id, body, timeoutMs }: Envelope): void {
    if (timeoutMs === undefined || body.kind === "work") return;
    const commitMs = this.sessions.get(id)?.commitMs ?? timeoutMs;
    if (timeoutMs > commitMs)
      this.report("limits", `${from} gives ${to} ${timeoutMs} ms for ${id}, and its client gave ${commitMs} ms`);
  }

  asked(id: TransactionId): void {
    const session = this.sessions.get(id);
    if (session === undefined) return;
    session.underway += 1;
    session.askedMs = this.world.timeline.nowMs;
  }

  heard(id: TransactionId, isTaken: boolean): void {
    const session = this.sessions.get(id);
    if (session === undefined) return;
    session.underway -= 1;
    if (isTaken) session.heardMs = this.world.timeline.nowMs;
  }

  answered(id: TransactionId, answer: Answer, to: AnswerTo): void {
    const session = this.sessions.get(id);
    // Where several branches voted no, each coordinator tells the reason that it heard first.
    if (session === undefined || answer.outcome !== "aborted" || to === "elsewhere") return;
    const { reason } = answer;
    // Another coordinator that finished the transaction knows no other reason.
    if (reason === "COORDINATOR_RESTARTED") return;
    const { incarnation } = this.world.coordinatorOf(id);
    session.told ??= { reason, incarnation };
    // A restart of the coordinator may have lost the reason.
    if (session.told.incarnation === incarnation && session.told.reason !== reason)
      this.report("client truth", `${id} aborted, and the client is told ${session.told.reason}, then ${reason}`);
  }

  stepped(node: NodeId, id: TransactionId, { closed }: Step<unknown, LogRecord>): void {
    const session = this.sessions.get(id);
    if (closed?.outcome.reason !== "IDLE_TIMEOUT" || session === undefined) return;
    const { givenUpBy } = session;
    session.givenUpBy ??= node;
    this.excuse(id);
    const host = this.world.host(node);
    // A node that hears of the abort aborts its branch for the same reason. It may have done so before the client went
    // on.
    if (givenUpBy !== null || host.heldUpUntilMs > session.heardMs * host.rate) return;
    const { nowMs } = this.world.timeline;
    const { idleMs } = this.world.options.times;
    const isBranch = host.role === "participant";
    const sinceMs = isBranch ? this.world.participant(node).idleSinceMs(id) : session.heardMs * host.rate;
    const restsMs = nowMs * host.rate - (sinceMs ?? 0);
    const isAtWork = isBranch ? sinceMs === null : session.underway > 0 && nowMs - session.askedMs > PROMPT_MS;
    if (isAtWork) this.report("progress", `${node} gives ${id} up as idle, which is at work`);
    else if (restsMs < idleMs - PROMPT_MS)
      this.report(
        "progress",
        `${node} gives ${id} up as idle after ${Math.round(restsMs)} ms, and not after ${idleMs} ms`,
      );
  }
}
