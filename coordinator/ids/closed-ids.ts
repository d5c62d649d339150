/**
 * Reports which of the coordinator's own ids are closed (closed-ids-report.ts): to other nodes and, where acceptors
 * decide, to its own journal. If this coordinator has replaced others, it also reports all of their ids closed, once it
 * knows that (earlier-ids.ts).
 */

import type { NodeId, TransactionId } from "../../protocols/index.ts";
import type { IdRange, Scheduler } from "../../runtime/engine/index.ts";
import { EarlierIds, type EarlierIdsOptions } from "./earlier-ids.ts";
import type { Groups } from "../cluster/groups.ts";
import type { Ids } from "./ids.ts";
import { closesAll, watermarkOf, type ClosedIdsReport } from "./closed-ids-report.ts";

const TICK_MS = 1_000;
/** An unchanged report is repeated after this many ticks, since an acceptor may have missed that an id is closed. */
const AGAIN_TICKS = 10;
/** All ids: replaced coordinators may have begun transactions with any group of acceptors. */
const ANY_ID: IdRange = { first: "", last: "\u{10ffff}" };

export interface ClosedIdsOptions extends EarlierIdsOptions {
  readonly groups: Groups;
  readonly ids: Ids;
  readonly scheduler: Scheduler;
  /** Ids of transactions that have begun but are not in the engine yet. */
  readonly held: () => Iterable<TransactionId>;
  /** Ids that have ended, and have to stay open as long as these are. */
  readonly neededBy: (open: readonly TransactionId[]) => readonly TransactionId[];
  /** Nodes that have a link now. */
  readonly up: () => ReadonlySet<NodeId>;
  readonly send: (to: NodeId, below: TransactionId, except: readonly string[]) => void;
  /** Called when acceptors were released that no transaction needs any more. */
  readonly acceptorsChanged: () => void;
}

export class ClosedIds {
  readonly earlier: EarlierIds;
  private readonly options: ClosedIdsOptions;
  private lastNoted = "";
  /** The last report that was sent to all nodes, as text. */
  private lastTold = "";
  /** Ticks since the last report to all nodes. */
  private age = 0;
  private timer: { cancel(): void } | null = null;

  constructor(options: ClosedIdsOptions) {
    this.options = options;
    this.earlier = new EarlierIds(options);
  }

  /** Starts the reports. The journal must be replayed before. */
  begin(): void {
    this.earlier.begin(this.decidesAlone);
    this.later();
  }

  /** Ids of which this coordinator does not know whether they are closed, so that their acceptors must be kept. */
  get unknown(): readonly IdRange[] {
    const { ranges, replaced } = this.earlier;
    return replaced.length === 0 ? ranges : [ANY_ID];
  }

  /** Writes the last report before the node stops: ids that were not used by now never will be. */
  end(): void {
    this.timer?.cancel();
    this.note(watermarkOf(this.options.ids.end, this.open(), this.earlier.ranges));
  }

  /** The coordinator's own ids that have not ended. It does not report on ids of others. */
  open(): TransactionId[] {
    const { node, engine, held, neededBy } = this.options;
    const prefix = `${node}.`;
    const open = [...engine.openIds().filter((id) => id.startsWith(prefix)), ...held()];
    return [...open, ...neededBy(open)];
  }

  /** Whether there are no acceptors. Then the coordinator's own journal knows every transaction that has not ended. */
  get decidesAlone(): boolean {
    return this.options.groups.all().length === 0;
  }

  /** Sends the report. @param to null: all nodes, if the report has changed or is due again */
  tell(to: NodeId | null): void {
    const { ids, groups, up, send, acceptorsChanged } = this.options;
    const word = watermarkOf(ids.end, this.open(), [...ids.unused(), ...this.earlier.ranges]);
    const { below, except } = word;
    const { closedService } = this.earlier;
    const text = [below, ...except, closedService].join(" ");
    if (text !== this.lastNoted) this.note(word);
    this.lastNoted = text;
    // Only after the report is in the journal and sent: it closes the ids for which the acceptors were needed.
    const isRetired =
      this.earlier.replaced.length === 0 && groups.retire((from, before) => closesAll(word, from, before));
    const one = isRetired ? null : to;
    this.age += 1;
    if (one === null) {
      const isNews = text !== this.lastTold || isRetired;
      if (!isNews && this.age < AGAIN_TICKS) return;
      this.age = 0;
      this.lastTold = text;
    }
    for (const node of one === null ? up() : [one]) {
      send(node, below, except);
      if (closedService !== null) send(node, closedService, []);
    }
    if (isRetired) acceptorsChanged();
  }

  private later(): void {
    this.timer = this.options.scheduler.after(TICK_MS, () => {
      this.earlier.tick(this.options.up());
      this.tell(null);
      this.later();
    });
  }

  /**
   * Writes the report to the journal before any other node gets it. After a restart nothing else tells which ids are
   * closed, and an acceptor that knows more would refer to an outcome that this coordinator does not keep.
   */
  private note({ below, except }: ClosedIdsReport): void {
    if (!this.decidesAlone) this.options.engine.applyWatermark(this.options.node, below, except, true);
  }
}
