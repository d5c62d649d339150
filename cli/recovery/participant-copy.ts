/** Compares a copy of a participant's database with what other nodes know of its transactions. */

import { setTimeout } from "node:timers/promises";
import type * as proto from "../../proto/gen/index.ts";
import { decisionIn } from "../../participant/index.ts";
import { purposeOf } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { JournalCopy } from "../../runtime/journal/index.ts";
import type { Caller, TransactionService, TransactionStatus } from "../../runtime/api/index.ts";
import { withCoordinator } from "../../node/client/connection/coordinator.ts";
import { newestFirst, Respondents, type Compared, type Comparing, type KnownDecision } from "./respondents.ts";
import { serviceEntriesIn, serviceOfNode } from "./service-entries.ts";
import { using, type Operator } from "./client.ts";

/**
 * Finds out which transactions a copy lacks. Coordinators know what they decided. Where one is not asked or doesn't
 * know everything, the other participants are asked too: each transaction had a branch at one of them, unless this
 * participant's was the only one.
 *
 * @param addresses `host:port` of each coordinator that is left, or of participants
 * @throws NemconError where one of them does not answer
 */
export async function compareParticipant(
  signal: AbortSignal,
  comparing: Comparing,
  addresses: readonly string[],
): Promise<Compared> {
  const comparison = new Comparison(signal, comparing);
  for (const at of addresses) await comparison.ask(at);
  return comparison.end();
}

class Comparison {
  private readonly missing = new Map<string, proto.Committed__Output>();
  private readonly prepared: Map<string, KnownDecision | null>;
  private readonly forced: Map<string, KnownDecision | null>;
  private readonly respondents: Respondents;
  private isCoordinatorAsked = false;
  private readonly signal: AbortSignal;
  private readonly copy: JournalCopy;
  private readonly service: string;
  /**
   * The service that the copied database belongs to. Where it is not `service`, the copy can't say which transactions
   * it has.
   */
  private readonly owner: string;

  constructor(signal: AbortSignal, comparing: Comparing) {
    const { copy, service } = comparing;
    this.signal = signal;
    this.respondents = new Respondents(signal, comparing);
    this.copy = copy;
    this.service = service;
    this.owner = copy.meta?.succession?.service ?? copy.meta?.node ?? "";
    this.prepared = new Map(copy.prepared.map(({ transaction }) => [transaction, null]));
    this.forced = new Map(copy.forced.map(({ transaction, told }) => [transaction, told]));
  }

  async ask(at: string): Promise<void> {
    await using(this.signal, at, async (operator) => {
      const { node, role } = await operator.list();
      if (this.respondents.has(node)) return;
      if (role === "coordinator") await this.askDecisions(at);
      await this.askCommitted(operator, at, role === "coordinator");
    });
  }

  async end(): Promise<Compared> {
    const { copy, respondents, missing, prepared, forced } = this;
    const { gaps } = respondents;
    const services = serviceEntriesIn(copy.final);
    for (const node of copy.coordinators.filter((each) => !respondents.has(each))) {
      const isCopyAsked = respondents.hasCopyOf(serviceOfNode(node, services));
      gaps.push(isCopyAsked ? `only a restored copy of ${node} was asked` : `${node} was not asked`);
    }
    if (copy.coordinators.length === 0 && !this.isCoordinatorAsked) gaps.push("no coordinator was asked");
    if (gaps.length > 0) await respondents.askOthers((at) => this.ask(at));
    for (const [transaction, decision] of prepared) if (decision === "commit") missing.delete(transaction);
    return { missing: newestFirst(missing.values()), prepared, forced, gaps, before: respondents.before, services: [] };
  }

  private async askDecisions(at: string): Promise<void> {
    const untilMs = performance.now() + CONFIRMED_MS;
    const { meta } = this.copy;
    const nodes = meta === null ? [] : [meta.node];
    await withCoordinator(this.signal, at, async (coordinator, caller) => {
      for (const branches of [this.prepared, this.forced])
        for (const [transaction, decision] of branches)
          if (decision === null) {
            const told = await known(coordinator, caller, transaction, untilMs);
            branches.set(transaction, decisionIn(told, transaction, this.owner || this.service, nodes));
          }
    });
  }

  private async askCommitted(operator: Operator, at: string, isCoordinator: boolean): Promise<void> {
    const { copy, service, respondents } = this;
    const { gaps } = respondents;
    const from = copy.coordinators.map((node) => this.openFrom(node)).filter((id) => id !== "");
    const lacking: string[] = [];
    let lastHeld = "";
    const told = await operator.committed({ participant: service }, from, (transactions) => {
      for (const each of transactions) {
        this.take(each, isCoordinator);
        if (!this.holds(each.transaction)) lacking.push(each.transaction);
        else if (each.transaction > lastHeld) lastHeld = each.transaction;
      }
    });
    respondents.add(told);
    const { node, forgotten } = told;
    if (!isCoordinator) return;
    this.isCoordinatorAsked = true;
    // A convoy gets its id after its members, so the many transactions since the copy need no question each.
    const candidates = lacking.filter((transaction) => transaction < lastHeld);
    await this.dropMembersOfHeldConvoys(at, candidates);
    if (told.undecided) gaps.push(`${node} does not know yet how its last transactions ended`);
    if (forgotten !== "" && forgotten >= this.openFrom(node))
      gaps.push(`${node} no longer keeps all outcomes of its transactions up to ${forgotten}`);
  }

  /** A coordinator lists the members of a convoy, which the copy knows only by the convoy's id. */
  private async dropMembersOfHeldConvoys(at: string, candidates: readonly string[]): Promise<void> {
    await withCoordinator(this.signal, at, async (coordinator, caller) => {
      for (const transaction of candidates) {
        const told = await known(coordinator, caller, transaction, 0);
        const purpose = told && purposeOf(told.state, told.detail);
        if (purpose?.kind === "convoy-member" && this.holds(purpose.convoy)) this.missing.delete(transaction);
      }
    });
  }

  /** Whether the copy has this committed transaction once it is restored. */
  private holds(transaction: string): boolean {
    return this.owner === this.service && (this.copy.has(transaction) || this.prepared.get(transaction) === "commit");
  }

  private take(told: proto.Committed__Output, isCoordinator: boolean): void {
    const { transaction } = told;
    const isOwn = this.owner === this.service;
    if (isOwn && this.copy.has(transaction)) return;
    // A coordinator's answer replaces a participant's: it also says whether all branches have committed.
    if (isCoordinator || !this.missing.has(transaction)) this.missing.set(transaction, told);
    if (isCoordinator || !isOwn || this.prepared.get(transaction) !== null) return;
    const branch = this.copy.prepared.find((each) => each.transaction === transaction);
    if (branch?.isBound === true) this.prepared.set(transaction, "commit");
  }

  private openFrom(coordinator: string): string {
    return this.owner === this.service ? this.copy.openFrom(coordinator) : "";
  }
}

/** How long to wait for a coordinator that has just started and waits for its journal to be confirmed. */
const CONFIRMED_MS = 10_000;
const AGAIN_MS = 50;

/**
 * Asks a coordinator for the state of a transaction. Returns null where it doesn't know the transaction or may not
 * answer: after a start it waits until its peers have confirmed its journal, and may wait for the very node that is
 * being restored.
 *
 * @param untilMs the end of the wait for that, in terms of `performance.now()`
 */
export async function known(
  coordinator: Pick<TransactionService, "get">,
  caller: Caller,
  transaction: string,
  untilMs: number,
): Promise<TransactionStatus | null> {
  try {
    return await coordinator.get(caller, transaction);
  } catch (thrown) {
    if (!NemconError.is(thrown)) throw thrown;
    const { reason, retryAfterMs } = thrown;
    if (reason === "UNKNOWN_TRANSACTION" || reason === "NOT_MINE" || reason === "RECORD_LOST") return null;
    const isLate = performance.now() > untilMs;
    // A replica learns only at its next look at the store that the transaction's coordinator serves again.
    const isPassing = reason === "JOURNAL_UNAVAILABLE" && !isLate;
    if (reason !== "NOT_CONFIRMED" && !isPassing) throw thrown;
    if (isLate) return null;
    await setTimeout(retryAfterMs ?? AGAIN_MS, null, caller.signal === null ? {} : { signal: caller.signal });
    return known(coordinator, caller, transaction, untilMs);
  }
}
