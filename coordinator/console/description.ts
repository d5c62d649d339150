/** What a coordinator tells the console of itself: its decisions of the last minute, and its transactions. */

import type * as proto from "../../proto/gen/index.ts";
import { ownerOf, type TransactionId } from "../../protocols/index.ts";
import type { Clock } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import {
  MOST_DESCRIBED,
  type DescribedRole,
  type FindRequest,
  type FoundTransaction,
  type OperatedNode,
} from "../../runtime/server/operator/index.ts";
import type { TransactionStatus } from "../../runtime/api/index.ts";
import type { Coordinator } from "../coordinator.ts";
import { convoyIn } from "../convoys/outcomes.ts";
import type { DecisionTotals } from "../transactions/decision-counts.ts";
import { isIn } from "../transactions/pages.ts";
import { NO_ORIGIN } from "../../runtime/base/values/index.ts";

/** The totals are noted so often, and so many notes are kept: a minute. */
const NOTE_MS = 5_000;
const NOTES = 12;

export class CoordinatorDescription implements DescribedRole {
  readonly operated: OperatedNode;
  private readonly coordinator: Coordinator;
  private readonly clock: Clock;
  private readonly timer: NodeJS.Timeout;
  private notes: readonly { readonly atMs: number; readonly totals: DecisionTotals }[] = [];

  constructor(coordinator: Coordinator, operated: OperatedNode, clock: Clock) {
    this.coordinator = coordinator;
    this.operated = operated;
    this.clock = clock;
    const note = (): void => {
      this.notes = [...this.notes, { atMs: clock.nowMs(), totals: coordinator.runner.counts.totals() }].slice(-NOTES);
    };
    note();
    this.timer = setInterval(note, NOTE_MS).unref();
  }

  close(): void {
    clearInterval(this.timer);
  }

  describe(): proto.DescribeResponse {
    return { decisions: this.decisions() };
  }

  private decisions(): proto.Decisions {
    const now = this.coordinator.runner.counts.totals();
    const { atMs = 0, totals: before = now } = this.notes[0] ?? {};
    const aborts = Array.from(now.aborted, ([reason, all]) => ({
      reason,
      count: all - (before.aborted.get(reason) ?? 0),
    }));
    return {
      forMs: this.clock.nowMs() - atMs,
      committed: now.committed - before.committed,
      aborts: aborts.filter(({ count }) => count > 0),
      durations: now.durations.map((count, at) => count - (before.durations[at] ?? 0)),
      streaks: this.streaks(),
    };
  }

  private streaks(): proto.AbortStreak[] {
    const { runner, engine } = this.coordinator;
    const longestFirst = runner.streaks.within(NOTES * NOTE_MS).toSorted((a, b) => b.count - a.count);
    return longestFirst.slice(0, MOST_DESCRIBED).map(({ participant, count, firstMs, cause }) => ({
      participant: engine.services.serviceOf(participant),
      count,
      forMs: this.clock.nowMs() - firstMs,
      reason: cause.reason,
      detail: cause.detail,
    }));
  }

  candidates({ key }: FindRequest): TransactionId[] {
    const { recent, queries, engine } = this.coordinator;
    return key === "" ? [...queries.openIds(), ...engine.outcomes.newest(null)] : recent.foundBy(key);
  }

  listed(transaction: TransactionId, { state }: FindRequest): FoundTransaction | null {
    const status = this.coordinator.queries.listed(transaction);
    if (status === null || (state !== "" && !isIn(state, status))) return null;
    // An outcome does not name the participant that voted no.
    const { recent, engine } = this.coordinator;
    const voters = recent.votesOf(transaction).map(({ participant }) => engine.services.serviceOf(participant));
    return { ...this.foundOf(status), participants: [...new Set([...status.participants, ...voters])] };
  }

  async find(transaction: TransactionId): Promise<FoundTransaction | null> {
    const { engine, recent, runner } = this.coordinator;
    const status = await this.statusOf(transaction);
    if (status === null) return null;
    const { convoy: undecided, members } = runner.convoys.relativesOf(transaction);
    const convoy = undecided ?? convoyIn(engine.outcomes.get(transaction)?.closed);
    const votes = recent
      .votesOf(convoy ?? transaction)
      .map((vote) => ({ ...vote, participant: engine.services.serviceOf(vote.participant) }));
    return { ...this.foundOf(status), convoy: convoy ?? "", members: [...members], votes };
  }

  private async statusOf(transaction: TransactionId): Promise<TransactionStatus | null> {
    const { queries, engine, runner, recent } = this.coordinator;
    const { convoy } = runner.convoys.relativesOf(transaction);
    // The engine would answer for a member only when its convoy is decided.
    const shared = convoy === null ? null : queries.statusNow(convoy);
    if (shared !== null) return { ...shared, transaction, detail: "", key: recent.get(transaction)?.key ?? "" };
    const known = queries.statusNow(transaction);
    // A question for another coordinator's id would begin a ballot, and a look must change nothing.
    const isOwn = engine.services.serviceOf(ownerOf(transaction)) === engine.services.serviceOf(this.operated.node);
    if (known !== null || !isOwn) return known;
    try {
      return await queries.status(transaction);
    } catch (thrown) {
      if (NemconError.is(thrown, "UNKNOWN_TRANSACTION") || NemconError.is(thrown, "RECORD_LOST")) return null;
      throw thrown;
    }
  }

  private foundOf({
    startedAt,
    endedAt,
    participants,
    settled: _settled,
    ...status
  }: TransactionStatus): FoundTransaction {
    const times = { startedAtMs: startedAt?.getTime() ?? 0, endedAtMs: endedAt?.getTime() ?? 0 };
    const { key, ...origin } = this.coordinator.recent.get(status.transaction)?.origin ?? NO_ORIGIN;
    return { ...status, ...times, ...origin, ...(key !== "" && { key }), participants: [...participants] };
  }
}
