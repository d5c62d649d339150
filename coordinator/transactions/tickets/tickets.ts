/**
 * The tickets of open transactions (docs/reference/tickets.md). A holder joins in its database, which its participant checks
 * at the vote; or here, and then the commit needs it to have left. Like open transactions, nothing here is durable.
 */

import type { Cause, NodeId } from "../../../protocols/index.ts";
import type { Scheduler } from "../../../runtime/engine/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import {
  accidentIn,
  asksForSerializable,
  checkTicket,
  hashOfTicket,
  isSharingRequest,
  limits,
  newTicket,
  packResults,
  packWork,
  reportsConflict,
  reportsRefusedTicket,
  SERIALIZABLE_RERUN,
  unpackResults,
  withoutTickets,
  type BranchOperation,
  type TicketOperation,
} from "../../../runtime/base/values/index.ts";
import { Accidents } from "./accidents.ts";
import { LocalTurns, STUCK_TURN } from "./local-turns.ts";
import type { ExecutedWork, OpenTransaction, OpenTransactions } from "../open-transactions.ts";
import { CALLER, localControl, SharedBranch } from "./shared-branch.ts";
import { SessionSharing } from "./sharing.ts";
import { Wishes } from "./wishes.ts";

export interface GivenTicket {
  readonly hash: string;
  /** Among the transaction's tickets at its participant, from 1. */
  readonly number: number;
  readonly participant: NodeId;
  /** The name of the caller who asked for it. */
  readonly giver: string;
  state: "given" | "joined" | "left";
  /** The name of the caller who has joined. */
  holder: string;
  /** The hash of the request that has joined, if that may be repeated. */
  joinedBy?: string | undefined;
  /** Whether its participant waits for a transaction that has called `nemcon.join`. */
  joinsInSql: boolean;
  /** Whether its participant can wait for a part whose PREPARE is under way. */
  awaitsClosing?: boolean;
  /** Whether its holder has done any work through the coordinator. */
  hasWorked: boolean;
  /** Whether it has left without a holder, by `takeBack`. */
  isReturned?: boolean;
}

export interface TicketsOptions {
  readonly openTransactions: Pick<OpenTransactions, "get" | "keepAlive" | "touch">;
  readonly scheduler: Pick<Scheduler, "after">;
  readonly serviceOf: (node: NodeId) => string;
  readonly execute: (
    open: OpenTransaction,
    participant: NodeId,
    work: Uint8Array,
    timeoutMs: number,
    caller: string,
  ) => Promise<ExecutedWork>;
  readonly abandon: (open: OpenTransaction, cause: Cause) => void;
}

/** What a holder's failure suggests, and only its participant can confirm: calls that need one session, or a repeated request. */
type Suspicion =
  | { readonly kind: "unshared"; readonly participant: NodeId; readonly isOnlyTicket: boolean }
  | { readonly kind: "second-join"; readonly participant: NodeId };

/** The longest account of a failure that is stored with the outcome, in characters. */
const FAILURE_LENGTH = 600;
const WITHOUT_ROW =
  " If the service joins on its own connection to MySQL, the participant needs --parts allowed, and the rights that nemcon doctor names.";

export class Tickets {
  readonly sharing = new SessionSharing();
  private readonly options: TicketsOptions;
  private readonly accidents: Accidents;
  private readonly forSerializable = new Wishes();
  /** By hash, so that the time of a lookup says nothing about a ticket. */
  private readonly byTransaction = new WeakMap<OpenTransaction, Map<string, GivenTicket>>();
  /** No commit may begin while the participant is asked about a failure. */
  private readonly failures = new WeakMap<OpenTransaction, Cause>();
  private readonly suspicions = new WeakMap<OpenTransaction, Suspicion>();
  /** The branches in which a holder has worked. */
  private readonly shared = new WeakMap<OpenTransaction, Map<NodeId, SharedBranch>>();
  private readonly turns = new WeakMap<OpenTransaction, Map<NodeId, LocalTurns>>();

  constructor(options: TicketsOptions) {
    this.options = options;
    this.accidents = new Accidents(options.scheduler);
  }

  hasGiven(open: OpenTransaction): boolean {
    return this.byTransaction.has(open);
  }

  /** A ticket's text. `testCluster` replaces this method for its stubs. */
  draw(open: OpenTransaction, _participant: NodeId, isShared: boolean): string {
    return newTicket(open.id, isShared);
  }

  /** Makes a ticket. @returns it as the result of the operation @throws NemconError */
  async give(open: OpenTransaction, participant: NodeId, timeoutMs: number, giver: string): Promise<ExecutedWork> {
    const all = this.byTransaction.get(open) ?? new Map<string, GivenTicket>();
    this.byTransaction.set(open, all);
    if (all.size >= limits.ticketsPerTransaction)
      throw new NemconError("TOO_MANY_OPERATIONS", `${open.id} has ${all.size} tickets, and may have no more.`);
    // A transaction whose last work is in flight takes no ticket, which only the request to the participant finds.
    const isShared = this.sharing.has(open, participant) && !open.isEnding;
    const text = this.draw(open, participant, isShared);
    const hash = hashOfTicket(text);
    const number = 1 + [...all.values()].filter((other) => other.participant === participant).length;
    const unused = { state: "given", holder: "", joinsInSql: false, hasWorked: false } as const;
    const ticket: GivenTicket = { hash, number, participant, giver, ...unused };
    all.set(hash, ticket);
    const given = {
      kind: "done",
      result: packResults([{ rowsAffected: 1, columns: ["ticket"], rows: [[text]] }]),
    } as const;
    if (isShared) {
      this.options.openTransactions.touch(open);
      return given;
    }
    const failure = this.forSerializable.of(open)?.has(participant) === true ? SERIALIZABLE_RERUN : "";
    const told = await this.tell(open, ticket, { act: "give", failure }, timeoutMs).catch((thrown: unknown) => {
      all.delete(hash);
      throw thrown;
    });
    if (told.kind !== "done") return told;
    const [joinsInSql, awaitsClosing] = unpackResults(told.result)[0]?.rows[0] ?? [];
    [ticket.joinsInSql, ticket.awaitsClosing] = [joinsInSql === 1n, awaitsClosing === 1n];
    if (ticket.joinsInSql) this.options.openTransactions.keepAlive(open);
    return given;
  }

  /**
   * Makes the tickets of a new transaction, at all their participants at once.
   *
   * @returns a result for each, as `give` does @throws NemconError, after the transaction's abort
   */
  async giveAll(open: OpenTransaction, participants: readonly NodeId[], timeoutMs: number): Promise<ExecutedWork> {
    const all = await Promise.all(participants.map((node) => this.give(open, node, timeoutMs, open.caller))).catch(
      (thrown: unknown) => {
        if (NemconError.is(thrown))
          this.abort(open, { reason: "CANCELLED", detail: thrown.message, participant: null });
        throw thrown;
      },
    );
    const results = all.flatMap((given) => (given.kind === "done" ? unpackResults(given.result) : []));
    return all.find(({ kind }) => kind !== "done") ?? { kind: "done", result: packResults(results) };
  }

  /**
   * Lets the transaction commit without a ticket that no service was sent. If a service has tried to join with it in the
   * database nevertheless, the participant keeps that part, and its vote needs it to be prepared.
   *
   * @returns null: the transaction goes on @throws NemconError
   */
  async takeBack(open: OpenTransaction, ticket: GivenTicket): Promise<ExecutedWork | null> {
    if (ticket.state !== "given" && !ticket.isReturned)
      throw refused("A service has joined with this ticket, so it can't be returned.");
    [ticket.state, ticket.isReturned] = ["left", true];
    const told = ticket.joinsInSql ? await this.tell(open, ticket, { act: "release", failure: "" }, 0) : null;
    return told?.kind === "done" ? null : told;
  }

  /** The participants that have said that they can wait for a closing part. */
  awaitingClosing(open: OpenTransaction): ReadonlySet<NodeId> {
    const all = [...(this.byTransaction.get(open)?.values() ?? [])];
    return new Set(all.filter(({ awaitsClosing }) => awaitsClosing).map(({ participant }) => participant));
  }

  /** Lets the requests to prepare say that a part may be closing. */
  noteClosing(open: OpenTransaction): void {
    open.closingAt = this.awaitingClosing(open);
  }

  /** Gives a ticket once the part of an earlier one is no longer closing. @throws NemconError */
  giveAfter(
    open: OpenTransaction,
    earlier: string | undefined,
    give: () => Promise<ExecutedWork>,
  ): Promise<ExecutedWork> {
    if (earlier === undefined) return give();
    const ticket = this.byTransaction.get(open)?.get(hashOfTicket(earlier));
    if (ticket?.awaitsClosing !== true)
      throw refused(`${open.id} has given no such ticket at a participant that waits for closing parts.`);
    const awaited = this.tell(open, ticket, { act: "await", failure: "" }, 0);
    return awaited.then((told) => (told.kind === "done" ? give() : told));
  }

  /** Aborts the transaction, since work under a ticket has failed. The participant is asked first: it may know why. */
  async fail(
    open: OpenTransaction,
    about: Pick<GivenTicket, "participant" | "giver">,
    how: string,
  ): Promise<ExecutedWork> {
    const { participant } = about;
    const all = [...(this.byTransaction.get(open)?.values() ?? [])];
    const last = all.findLast((each) => each.participant === participant);
    const hasNoRow = reportsRefusedTicket(how) && last?.state === "given" && !last.joinsInSql;
    const failure = withoutTickets(how).slice(0, FAILURE_LENGTH).toWellFormed() + (hasNoRow ? WITHOUT_ROW : "");
    const accident = accidentIn(failure);
    const cause = this.cause(participant, `The call with its ticket failed: ${accident ?? failure}`);
    if (accident !== null) return this.abort(open, this.accidents.causeFor(open, cause));
    if (asksForSerializable(failure)) this.forSerializable.add(open, participant);
    // Only the holder's connection is told of a serialization failure, so the participant has nothing to add.
    if (reportsConflict(failure)) return this.abort(open, { ...cause, reason: "CONFLICT" });
    this.failures.set(open, cause);
    const hash = last === undefined || last.state === "given" ? "" : last.hash;
    if (isSharingRequest(failure) && !this.sharing.has(open, participant))
      this.suspicions.set(open, { kind: "unshared", participant, isOnlyTicket: last?.number === 1 });
    else if (reportsRefusedTicket(failure)) this.suspicions.set(open, { kind: "second-join", participant });
    const told = await this.tell(open, { ...about, hash }, { act: "fail", failure }, 0).catch((thrown: unknown) =>
      NemconError.is(thrown) ? null : Promise.reject(thrown as Error),
    );
    return told?.kind === "aborted" ? told : this.abort(open, cause);
  }

  /** Combines a participant's cause with what the holder of a ticket has reported. */
  causeAfter(open: OpenTransaction, said: Cause): Cause {
    const suspicion = this.suspicions.get(open);
    if (suspicion === undefined) return said;
    const { participant } = suspicion;
    const service = this.options.serviceOf(participant);
    if (suspicion.kind === "second-join") {
      const repeat = accidentIn(said.detail);
      if (repeat !== null) return this.accidents.causeFor(open, this.cause(participant, repeat));
      // The ticket was withdrawn since two other calls waited for each other. Their request for one session would come too late.
      const isLate = said.reason === "STATEMENT_REFUSED" && !this.sharing.has(open, participant);
      return isLate && said.participant === participant ? this.sharing.request(open, said, service) : said;
    }
    const isConfirmed =
      said.participant === participant && (!suspicion.isOnlyTicket || said.reason === "STATEMENT_REFUSED");
    return isConfirmed ? this.sharing.request(open, said, service) : said;
  }

  /** @throws NemconError TICKET_REFUSED */
  join(text: string, holder: string, requestId = ""): { readonly open: OpenTransaction; readonly ticket: GivenTicket } {
    const { open, ticket } = this.find(text);
    const request = requestId === "" ? undefined : hashOfTicket(`${holder} ${requestId}`);
    if (request !== undefined && request === ticket.joinedBy) return { open, ticket };
    if (open.isEnding) throw refused(`The commit of ${open.id} has started.`);
    if (ticket.isReturned) throw refused("The caller has returned this ticket as unused.");
    if (ticket.state !== "given") {
      const cause = this.cause(
        ticket.participant,
        `Ticket ${ticket.number} was joined twice, as by a repeated request.`,
      );
      this.abort(open, this.accidents.causeFor(open, cause));
      throw refused(`This ticket was joined before, so ${open.id} is aborted.`);
    }
    [ticket.state, ticket.holder, ticket.joinedBy] = ["joined", holder, request];
    this.options.openTransactions.touch(open);
    return { open, ticket };
  }

  /** The ticket under which a holder sends work. @throws NemconError TICKET_REFUSED */
  held(open: OpenTransaction, text: string): GivenTicket {
    const found = this.find(text);
    if (found.open !== open) throw refused(`This ticket is for ${found.open.id}, not for ${open.id}.`);
    if (found.ticket.state === "joined") return found.ticket;
    throw refused(
      `This ticket takes no work: its holder has ${found.ticket.state === "left" ? "left" : "not joined"}.`,
    );
  }

  /** Sends a native statement as soon as no other party has a local transaction open in that branch. */
  async inTurn(
    open: OpenTransaction,
    participant: NodeId,
    holder: GivenTicket | null,
    statement: string,
    send: () => Promise<ExecutedWork>,
  ): Promise<ExecutedWork> {
    const all = this.turns.get(open) ?? new Map<NodeId, LocalTurns>();
    const turns = all.get(participant) ?? new LocalTurns(() => this.options.openTransactions.get(open.id) === open);
    this.turns.set(open, all.set(participant, turns));
    const executed = await turns.run(holder?.hash ?? CALLER, statement, send);
    return executed ?? this.abort(open, { ...this.cause(participant, STUCK_TURN), reason: "STATEMENT_REFUSED" });
  }

  /**
   * Notes a call that has succeeded, before its sender hears of it, or the last work before it is sent.
   *
   * @param holder null: the caller has sent it
   * @returns the abort, if another party's work in the same branch has changed its meaning; null: the transaction goes on
   */
  noteWork(
    open: OpenTransaction,
    participant: NodeId,
    holder: GivenTicket | null,
    operations: readonly BranchOperation[],
  ): ExecutedWork | null {
    let branch = this.shared.get(open)?.get(participant);
    if (branch === undefined) {
      if (holder === null || !operations.some(({ kind }) => kind === "sql" || kind === "call")) return null;
      branch = new SharedBranch();
      this.shared.set(open, (this.shared.get(open) ?? new Map<NodeId, SharedBranch>()).set(participant, branch));
    }
    const found = branch.add(holder?.hash ?? CALLER, operations);
    return found === null ? null : this.abort(open, { ...this.cause(participant, found.detail), reason: found.reason });
  }

  /** @param failed empty: the holder has done its part @returns null: the transaction goes on @throws NemconError */
  async leave(open: OpenTransaction, ticket: GivenTicket, failed: string): Promise<ExecutedWork | null> {
    if (ticket.state === "given" || ticket.isReturned) throw refused("Nobody has joined with this ticket.");
    if (failed !== "") return this.fail(open, ticket, failed);
    if (ticket.state === "joined" && ticket.joinsInSql && ticket.hasWorked) {
      const told = await this.tell(open, ticket, { act: "release", failure: "" }, 0);
      if (told.kind !== "done") return told;
    }
    ticket.state = "left";
    // A holder saves the release of its last savepoint, which then lasts until the branch ends.
    for (const [node, turns] of this.turns.get(open) ?? [])
      if (turns.end(ticket.hash)) this.noteWork(open, node, ticket, [localControl("end")]);
    this.options.openTransactions.touch(open);
    return null;
  }

  /** Why the transaction can't commit; null: no holder is missing, as far as the coordinator knows. */
  whyUnfinished(open: OpenTransaction): Cause | null {
    for (const { state, joinsInSql, participant, number } of this.byTransaction.get(open)?.values() ?? []) {
      if (state === "joined")
        return this.cause(participant, `The holder of ticket ${number} has not left: it died, or is still at work.`);
      if (state === "given" && !joinsInSql)
        return this.cause(
          participant,
          `Nobody joined with ticket ${number}. Its service has to call client.join, or /v1/transactions/join, or to put the middleware of enlist before its routes. What it has written may have committed alone.`,
        );
    }
    return this.failures.get(open) ?? null;
  }

  /** @throws NemconError TICKET_REFUSED */
  find(text: string): { readonly open: OpenTransaction; readonly ticket: GivenTicket } {
    const id = checkTicket(text);
    const open = this.options.openTransactions.get(id);
    if (open === undefined) throw refused(`${id} is not open: it has ended, or its commit has started.`);
    const ticket = this.byTransaction.get(open)?.get(hashOfTicket(text));
    if (ticket === undefined) throw refused(`${id} has given no such ticket.`);
    return { open, ticket };
  }

  private tell(
    open: OpenTransaction,
    { participant, hash, giver }: Pick<GivenTicket, "participant" | "hash" | "giver">,
    what: Pick<TicketOperation, "act" | "failure">,
    timeoutMs: number,
  ): Promise<ExecutedWork> {
    return this.options.execute(open, participant, packWork([{ kind: "ticket", hash, ...what }]), timeoutMs, giver);
  }

  private abort(open: OpenTransaction, cause: Cause): ExecutedWork {
    if (this.options.openTransactions.get(open.id) === open) this.options.abandon(open, cause);
    return { kind: "aborted", reason: cause.reason, detail: cause.detail };
  }

  private cause(participant: NodeId, why: string): Cause {
    return { reason: "NOT_JOINED", detail: `${this.options.serviceOf(participant)}: ${why}`, participant };
  }
}

function refused(message: string): NemconError {
  return new NemconError("TICKET_REFUSED", message);
}
