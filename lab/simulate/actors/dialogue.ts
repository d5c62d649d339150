/**
 * An interactive transaction as its client runs it: statements one after the other, or several at once, and then the
 * commit.
 */

import type { Coordinator } from "../../../coordinator/coordinator.ts";
import type { Answer, NodeId, TransactionId } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { SimulatedClients } from "./clients.ts";
import type { CoordinatorHost } from "../world/hosts.ts";
import { Crash } from "../world/journal.ts";
import type { Probe } from "../world/probe.ts";
import type { WorldOptions } from "../setting.ts";
import type { Timeline } from "../world/timeline.ts";
import { bytes, invitationIn, type Invitation } from "../world/work.ts";

/** How a client works on an interactive transaction. */
export interface Manner {
  /** How long the client waits between an answer and its next request, in milliseconds. */
  readonly thinkMs: number;
  /** The client sends all its statements before it has an answer to the first one. */
  readonly isHasty: boolean;
  /** How long a statement may take, in milliseconds; 0: the coordinator's default. */
  readonly statementMs: number;
  /**
   * The client asks for the commit while all its statements are still running. That is refused, and it asks again
   * later.
   */
  readonly isImpatient: boolean;
  /** How long the transaction may stay open, in milliseconds; 0: until it is idle for too long. */
  readonly openMs: number;
  /** The client runs a transaction again that it had begun before, so that the age of the first run counts. */
  readonly isAgain: boolean;
}

/** How much later than its time limit an answer may come, in milliseconds. */
const PROMPT_MS = 25;

/** Sends one request after the other without delay, and gives up if its coordinator restarts. */
const plain: Manner = {
  thinkMs: 0,
  isHasty: false,
  statementMs: 0,
  isImpatient: false,
  openMs: 0,
  isAgain: false,
};

/** After this time a client that does not wait asks for the commit: no answer can have come yet. In milliseconds. */
const IMPATIENT_MS = 1;

export interface DialogueStatement {
  readonly participant: NodeId;
  readonly item: string;
}

/** What a dialogue uses of the simulated cluster. */
export interface DialogueWorld {
  readonly options: Pick<WorldOptions, "times">;
  readonly timeline: Timeline;
  readonly clients: SimulatedClients;
  readonly probes: readonly Probe[];
  readonly services: {
    bring(dialogue: Dialogue, participants: readonly NodeId[]): Promise<boolean>;
    invite(dialogue: Dialogue, participant: NodeId, invitation: Invitation): Promise<boolean>;
  };
  answered(id: TransactionId, answer: Answer, to: "begin"): void;
}

/** Sends a request about a ticket. */
export type SendRequest = (coordinator: Coordinator) => ReturnType<Coordinator["interactive"]["execute"]>;

/** What the client does after an answer. */
type Next = "go on" | "give up";

export class Dialogue {
  readonly at: CoordinatorHost;
  readonly id: TransactionId;
  readonly manner: Manner;
  private readonly world: DialogueWorld;
  private coordinator: Coordinator;
  /** Whether this client's promises must run before virtual time goes on. */
  private isAwaited = false;
  /** How many statements are neither answered nor refused yet. */
  private underway = 0;

  constructor(world: DialogueWorld, at: CoordinatorHost, id: TransactionId, manner: Manner | null) {
    this.world = world;
    this.at = at;
    this.id = id;
    this.manner = manner ?? plain;
    this.coordinator = at.coordinator;
  }

  /**
   * Runs the statements and then commits.
   *
   * @param isBegunByLast whether the last statement begins the commit
   * @param commit asks for the commit; called when all is done, unless the last statement has begun it
   */
  async work(statements: readonly DialogueStatement[], isBegunByLast: boolean, commit: () => void): Promise<void> {
    const { world } = this;
    this.await(true);
    try {
      const aheadMs = statements.map(({ item }) => invitationIn(item)?.aheadMs ?? -1);
      const named = statements.filter((_, at) => aheadMs[at] !== -1).map(({ participant }) => participant);
      if (named.length > 0) {
        if (!(await world.services.bring(this, named))) return;
        await this.think(Math.max(...aheadMs));
      }
      const last = isBegunByLast ? statements.at(-1) : undefined;
      const others = last === undefined ? statements : statements.slice(0, -1);
      if (this.manner.isHasty) {
        if (this.manner.isImpatient)
          world.timeline.after(IMPATIENT_MS, () => {
            if (this.underway === others.length && others.length > 0 && this.isServed) commit();
          });
        const next = await Promise.all(others.map((each) => this.run(each, false)));
        if (next.includes("give up")) return;
      } else {
        for (const each of others) {
          if ((await this.run(each, false)) === "give up") return;
          await this.think(this.manner.thinkMs);
        }
      }
      const isToCommit = last === undefined ? this.isServed : (await this.run(last, true)) === "go on";
      if (isToCommit) commit();
    } finally {
      this.await(false);
    }
  }

  /**
   * Sends a request of the client, or of a service that holds one of its tickets.
   *
   * @returns its result; null: it was refused, or the transaction has aborted
   */
  async request(participant: NodeId, what: string, send: SendRequest): Promise<Uint8Array | null> {
    let result: Uint8Array | null = null;
    await this.execute({ participant, item: what }, false, async (coordinator) => {
      const done = await send(coordinator);
      if (done.kind === "done") ({ result } = done);
      return done;
    });
    return result;
  }

  /** Called when the coordinator's process has ended: no answer to the client's requests will come. */
  lost(): void {
    this.await(false);
  }

  private get isServed(): boolean {
    const { at, manner, coordinator } = this;
    return at.isAlive && (manner !== plain || at.coordinator === coordinator);
  }

  private run(statement: DialogueStatement, isLast: boolean): Promise<Next> {
    const invitation = invitationIn(statement.item);
    if (invitation === null) return this.execute(statement, isLast);
    const invited = this.world.services.invite(this, statement.participant, invitation);
    return invited.then((goesOn) => (goesOn ? "go on" : "give up"));
  }

  /** @param send replaces the statement by a request about a ticket */
  private async execute(statement: DialogueStatement, isLast: boolean, send?: SendRequest): Promise<Next> {
    const { world, at, id, manner } = this;
    const { participant, item } = statement;
    const { coordinator } = at;
    if (!this.isServed) return "give up";
    this.coordinator = coordinator;
    const askedMs = world.timeline.nowMs;
    // If it is not open, the answer is the transaction's outcome, which has no time limit: other nodes may have to be
    // asked.
    const isOpen = coordinator.openTransactions.get(id) !== undefined;
    const isAnswered = world.clients.send(at, () => `work "${item}" of ${id} at ${participant}`);
    this.tell((probe) => probe.asked?.(id));
    this.underway += 1;
    try {
      const done = await (send?.(coordinator) ??
        coordinator.interactive.execute(id, participant, bytes(item), manner.statementMs, isLast));
      this.underway -= 1;
      isAnswered();
      this.tell((probe) => probe.heard?.(id, true));
      if (isOpen && !isLast && send === undefined) this.judgeTime(askedMs, statement);
      // Work that was sent with the commit gives no result if the commit failed.
      const hasResult = done.kind === "done" || (done.kind === "ended" && done.result.length > 0);
      if (hasResult && send === undefined) this.tell((probe) => probe.worked?.(id, participant, done.result, item));
      if (done.kind === "done") return "go on";
      if (done.kind === "ended") {
        world.answered(id, done.answer, "begin");
        return "give up";
      }
      const { reason, detail } = done;
      world.answered(id, { outcome: "aborted", reason, detail, participant: null }, "begin");
      // A client that sent all its statements at once may ignore this answer: it is told again when it asks for the
      // commit.
      return manner.isHasty ? "go on" : "give up";
    } catch (error) {
      this.underway -= 1;
      isAnswered();
      const isTaken = error instanceof NemconError && error.reason === "OPERATION_FAILED";
      this.tell((probe) => probe.heard?.(id, isTaken));
      if (error instanceof Crash) at.crash(error.tail);
      else if (!(error instanceof NemconError)) throw error;
      else if (isTaken) {
        // Only `fail` makes a statement fail alone and leaves its branch usable.
        if (!item.startsWith("fail"))
          this.tell((probe) =>
            probe.violated?.("results", `${participant} ${id}: "${item}" is told to have failed alone`),
          );
        return "go on";
      } else if (error.reason === "OVERLOADED" && manner !== plain) {
        await this.think(error.retryAfterMs ?? 0);
        return this.execute(statement, isLast, send);
      } else this.tell((probe) => probe.refused?.(id));
      return "give up";
    }
  }

  /**
   * Checks that a coordinator which is not held up answers a statement within its time limit, whatever its participants
   * do.
   */
  private judgeTime(askedMs: number, { participant, item }: DialogueStatement): void {
    const { world, at, id, manner } = this;
    const { nowMs } = world.timeline;
    const limitMs = (manner.statementMs || world.options.times.voteMs) / at.rate;
    if (nowMs - askedMs <= limitMs + PROMPT_MS || at.heldUpUntilMs > askedMs * at.rate) return;
    const what = `${participant} ${id}: "${item}" is answered after ${Math.round(nowMs - askedMs)} ms`;
    this.tell((probe) => probe.violated?.("client answered", `${what}, and has ${Math.round(limitMs)} ms`));
  }

  private async think(forMs: number): Promise<void> {
    if (forMs === 0) return;
    // A client that sent all its statements at once still waits for the others, so its promises must run before time
    // goes on.
    this.await(this.manner.isHasty);
    await new Promise<void>((resolve) => {
      this.world.timeline.after(forMs, () => {
        this.await(true);
        resolve();
      });
    });
  }

  private tell(each: (probe: Probe) => void): void {
    for (const probe of this.world.probes) each(probe);
  }

  private await(isAwaited: boolean): void {
    if (this.isAwaited === isAwaited) return;
    this.isAwaited = isAwaited;
    this.world.timeline.promises += isAwaited ? 1 : -1;
  }
}
