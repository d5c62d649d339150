/**
 * Runs of work that a package does in its own process (docs/internals/packages.md#beginning-a-transaction). The package
 * reports what has happened, and all rules are here. A run's state travels in its requests, and each report may be repeated.
 */

import { NemconError } from "../../base/errors/index.ts";
import {
  ATTEMPTS_OPTION,
  callHeader,
  checkTicket,
  limits,
  progressIn,
  Proofs,
  ticketOperation,
} from "../../base/values/index.ts";
import { aborted, unknown, withAnswer, type Aborted, type TransactionOutcome } from "../outcome.ts";
import { afterAbort, NO_RUNS, type AbortedRun } from "../reruns.ts";
import type { Caller, TransactionService } from "../transactions.ts";
import { beforeEarlierCopies } from "../lost-begins.ts";
import { RunOverlaps } from "./overlaps.ts";
import type {
  CallTarget,
  CallTicket,
  RunBegin,
  RunEnded,
  RunOpened,
  RunReport,
  RunState,
  RunTicketRequest,
} from "./requests.ts";
import { isFutile, verdictOn, type Objection } from "./verdict.ts";

export class Runs {
  private readonly service: TransactionService;
  /** A server that lacks a proof only has its address probed again. */
  private readonly proofs = new Proofs({ nowMs: () => performance.now() });
  private readonly overlaps = new RunOverlaps({ nowMs: () => performance.now() });

  constructor(service: TransactionService) {
    this.service = service;
  }

  /** @throws NemconError */
  async begin(caller: Caller, request: RunBegin): Promise<RunOpened | RunEnded> {
    if (request.joins !== null) return this.join(caller, request, request.joins);
    const { participant, process, leftMs, key, protocol, attempts, calls } = request;
    const past = request.past ?? NO_RUNS;
    const own = participant === "" ? [] : [participant];
    const startMs = performance.now();
    const begun = await this.service.begin(caller, {
      protocol,
      timeoutMs: leftMs,
      openTimeoutMs: leftMs,
      initiator: "",
      client: "",
      since: key === "" ? past.since : beforeEarlierCopies(past.since, request.repeat),
      origin: request.origin ?? null,
      key,
      keyAt: request.keyAt || (key === "" ? "" : participant),
      fingerprint: request.fingerprint ?? "",
      shared: request.shared ?? [],
      tickets: [...own, ...calls.map((call) => call.participant)],
    });
    const { transaction, began } = begun;
    // It has ended while its key was taken, and an abort tells why.
    const hasEnded = begun.used === null && own.length + calls.length > (begun.tickets?.length ?? 0);
    const used = hasEnded ? await this.service.abort(caller, transaction) : begun.used;
    if (used?.kind === "aborted") {
      const run = { began, wasLost: false, hasWorked: false, isWanted: false };
      return afterRun({ past, attempts }, used, run, startMs + leftMs);
    }
    if (used !== null) return endingOf(used, "");
    // Its package has given up on this request, and the transaction would keep the key from the next one.
    if (caller.signal?.aborted === true) await this.service.abort({ ...caller, signal: null }, transaction);
    const run = { transaction, participant, ticket: "", process, isKeyed: key !== "", step: 0, began, attempts, past };
    const tickets = [...(begun.tickets ?? [])];
    const ticket = participant === "" ? undefined : tickets.shift();
    const mayOverlap = begun.awaitingClosing?.includes(participant) === true && this.overlaps.allows(process);
    return {
      next: "work",
      transaction,
      run: JSON.stringify(run),
      ...(ticket !== undefined && { ticket }),
      ...(mayOverlap && { mayOverlap }),
      tickets: calls.map((call, at) => this.describe({ ...call, run, leftMs, calls: at }, tickets[at] ?? "")),
    };
  }

  /** A request that has joined in its database asks for tickets under its own. */
  private async join(caller: Caller, request: RunBegin, joins: NonNullable<RunBegin["joins"]>) {
    const { ticket, call } = joins;
    const isHeld = joins.isHeld === true;
    const id = request.repeat?.id ?? "";
    const { step, isKeyed = false } = progressIn(call);
    // Each request for a ticket checks the holder.
    const held = { transaction: checkTicket(ticket), participant: request.participant, leftMs: 0 };
    const { transaction, participant, leftMs = 0 } = isHeld ? held : await this.service.join(caller, ticket, id);
    const { process } = request;
    const run = {
      transaction,
      participant,
      ticket,
      isHeld,
      process,
      isKeyed,
      step,
      began: 0,
      attempts: 1,
      past: NO_RUNS,
    };
    const tickets = request.calls.map((target, calls) =>
      this.ticket(caller, { ...target, run, leftMs: leftMs || request.leftMs, calls, id: id && `${id} ${calls}` }),
    );
    return { next: "work", transaction, run: JSON.stringify(run), tickets: await Promise.all(tickets) } as const;
  }

  /** For a call that the begin has not expected. @throws NemconError, NOT_ACTIVE if the transaction has ended */
  async ticket(caller: Caller, request: RunTicketRequest): Promise<CallTicket> {
    if (isFutile(request)) return { ticket: "none", call: "", probe: false, isFutile: true };
    const { results, outcome } = await this.tell(caller, request.run, request.participant, "", request.id);
    if (outcome === null) return this.describe(request, String(results[0]?.rows[0]?.[0]));
    const why = outcome.kind === "aborted" ? `it has aborted with ${outcome.reason}` : "it has ended";
    throw new NemconError("NOT_ACTIVE", `${request.run.transaction} gives no ticket, since ${why}.`);
  }

  /** Commits or aborts, or in the middle of a chain leaves. @throws NemconError */
  async end(caller: Caller, report: RunReport): Promise<RunEnded> {
    const { run, leftMs } = report;
    const deadlineMs = performance.now() + leftMs;
    const { objection, unused, proven, ledger } = verdictOn(report);
    for (const call of proven) this.proofs.add(call.participant, addressOf(run, call));
    const ending = objection === null ? this.complete(caller, report, unused) : this.abort(caller, report, objection);
    const outcome = this.overlaps.explained(await ending, report);
    const isOwn = objection?.isOwn === true && isOfReport(outcome);
    if (outcome?.kind === "aborted" && outcome.reason === "NOT_JOINED" && objection === null)
      this.proofs.end(outcome.participant);
    if (run.ticket !== "" || outcome === null) return responseAfter(run, outcome, isOwn);
    if (outcome.kind !== "aborted") return endingOf(outcome, run.transaction);
    const isWanted = ledger.wantsRerun(report.failure);
    const facts = { began: run.began, wasLost: false, hasWorked: report.isUnstarted !== true, isWanted };
    return { ...afterRun(run, outcome, facts, deadlineMs), isOwn };
  }

  /** @returns null: the transaction of a holder goes on */
  private async complete(
    caller: Caller,
    { run, leftMs, value, isClosing = false }: RunReport,
    unused: readonly string[],
  ): Promise<TransactionOutcome | null> {
    const { service } = this;
    // A ticket that is not taken back still counts, so the commit aborts, and says why.
    await Promise.allSettled(unused.map((ticket) => service.leave(caller, { ticket, failed: "", unused: true })));
    if (run.ticket !== "")
      return run.isHeld === true ? null : service.leave(caller, { ticket: run.ticket, failed: "" });
    if (!run.isKeyed || value.length <= limits.keyValueLength)
      return service
        .commit(caller, { transaction: run.transaction, timeoutMs: leftMs, value: run.isKeyed ? value : "", isClosing })
        .catch((thrown: unknown) => {
          // Another copy of this report is at work, and its package is to ask again.
          if (NemconError.is(thrown, "NOT_ACTIVE")) return unknown(run.transaction, thrown.message);
          throw thrown;
        });
    const outcome = await service.abort(caller, run.transaction);
    // A package cuts a result that might not fit into its report, so the length is not known.
    const detail = `The work's result is too long: with an idempotency key it may have at most ${limits.keyValueLength} characters as JSON. Return a reference to it.`;
    return outcome.kind === "aborted" ? { ...outcome, detail } : outcome;
  }

  /** The participant is asked first, since it may know that the failure stems from a conflict. */
  private async abort(caller: Caller, { run, leftMs }: RunReport, objection: Objection): Promise<TransactionOutcome> {
    const { failure, participant } = objection;
    // The transaction may have ended before, and then the abort gives its outcome.
    const asked =
      participant === "" ? null : await this.tell(caller, run, participant, failure.message).catch(unlessBug);
    const told = asked?.outcome?.kind === "unknown" ? null : asked?.outcome;
    const outcome = told ?? (await this.service.abort(caller, run.transaction));
    if (outcome.kind !== "aborted") return outcome;
    const isUntold = participant === "" && outcome.reason === "CANCELLED";
    const own = isUntold ? aborted(run.transaction, "NOT_JOINED", `The work failed: ${failure.message}`) : outcome;
    const explained = withAnswer(own, participant, failure);
    if (leftMs > 0 || own.reason !== "NOT_JOINED") return explained;
    return aborted(run.transaction, "TIMEOUT", `The transaction's timeout is over. ${explained.detail}`);
  }

  /** @param failure empty: it asks for a ticket */
  private tell(caller: Caller, { transaction, ticket }: RunState, participant: string, failure: string, id = "") {
    const operations = [ticketOperation(failure, "", id)];
    return this.service.execute(caller, { transaction, participant, operations, timeoutMs: 0, last: false, ticket });
  }

  private describe(request: RunTicketRequest, ticket: string): CallTicket {
    const { run, participant, leftMs, calls } = request;
    return {
      ticket,
      call: callHeader({ step: run.step + calls + 1, leftMs, isKeyed: run.isKeyed }),
      probe: this.proofs.needsProbe(participant, addressOf(run, request), ticket),
    };
  }
}

function unlessBug(thrown: unknown): null {
  if (NemconError.is(thrown)) return null;
  throw thrown;
}

function addressOf({ process }: RunState, { address }: CallTarget): string {
  return `${process} ${address}`;
}

/** Whether the report has caused this abort. */
function isOfReport(outcome: TransactionOutcome | null): boolean {
  return outcome?.kind === "aborted" && outcome.reason === "NOT_JOINED";
}

function afterRun(
  { past, attempts }: Pick<RunState, "past" | "attempts">,
  abort: Aborted,
  run: AbortedRun,
  deadlineMs: number,
): RunEnded {
  const { outcome, rerun } = afterAbort(past, abort, run, { most: attempts, option: ATTEMPTS_OPTION });
  const { transaction, reason, detail } = outcome;
  const ended = {
    transaction,
    outcome: "aborted",
    reason,
    detail,
    retryable: outcome.retryable || outcome.isOverloaded === true,
  } as const;
  const afterMs = rerun?.pauseMs(Math.random()) ?? Number.POSITIVE_INFINITY;
  if (rerun === null || performance.now() + afterMs >= deadlineMs) return { next: "return", ...ended };
  return { next: "again", ...ended, afterMs, past: JSON.stringify(rerun.past) };
}

/** @param own the run's transaction; empty: none has begun @throws NemconError if the package is to ask again */
function endingOf(outcome: Exclude<TransactionOutcome, Aborted>, own: string): RunEnded {
  if (outcome.kind === "unknown")
    throw new NemconError("DEADLINE_EXCEEDED", `${own} has no outcome yet: ${outcome.detail}`);
  const { transaction } = outcome;
  if (outcome.kind === "forgotten")
    return { next: "return", transaction, outcome: "unknown", detail: "Its outcome is no longer kept." };
  const repeat = transaction !== own && { isRepeat: true as const, value: outcome.returned ?? "null" };
  return { next: "return", transaction, outcome: "committed", ...repeat };
}

/** The caller who has begun the transaction learns the cause of an abort from the coordinator. */
function responseAfter(run: RunState, outcome: TransactionOutcome | null, isOwn: boolean): RunEnded {
  const ended = { next: "return", transaction: run.transaction } as const;
  if (outcome === null) return { ...ended, outcome: "open" };
  const [reason, detail] =
    outcome.kind === "aborted"
      ? [reasonForCaller(outcome), outcome.detail]
      : ["NOT_ACTIVE", `${run.transaction} is no longer open.`];
  return { ...ended, outcome: "aborted", reason, detail, isOwn };
}

/** Says whether the first caller may try again. */
function reasonForCaller({ reason, isOverloaded, isUnavailable }: Aborted): string {
  if (reason === "CONFLICT") return reason;
  if (isOverloaded === true) return "OVERLOADED";
  return isUnavailable === true ? "RESOURCE_FAILED" : "NOT_ACTIVE";
}
