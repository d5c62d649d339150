/**
 * Moves names from a holder that can't reach what it needs to a replica that can (protocols §A.19-8). The holder tells the
 * others what it lacks, through the store. A replica that lacks only a part of that offers to take over, and the holder
 * releases its names when the offers last. So a name stays where it is while no replica would serve it better.
 */

import { createHmac } from "node:crypto";
import type { Head, ReplicaStore } from "./log.ts";

/** What the nodes of a replica need beside the store. A need is a text that all replicas of a role understand. */
export interface ReplicaReach {
  /** The needs of its own node; none at a standby. */
  needs(): readonly string[];
  /** Those of the needs that this process does not reach. It never rejects. */
  lacks(needs: readonly string[]): Promise<readonly string[]>;
  /** Whether a holder that lacks this need serves nothing. Default: no need is vital. */
  isVital?(need: string): boolean;
  /** For how long offers have to last, in milliseconds: replicas notice at different times that a peer comes or goes. */
  readonly patienceMs: number;
}

type Notice =
  | { readonly kind: "plea"; readonly needs: readonly string[]; readonly lacks: readonly string[] }
  | { readonly kind: "offer" };

export interface HandoverOptions {
  readonly store: Pick<ReplicaStore, "notify" | "takeNotices">;
  readonly reach: ReplicaReach;
  readonly leaseMs: number;
  readonly nowMs: () => number;
}

/** A holder checks its needs so often in a lease. */
const CHECKS = 3;
/** A plea or an offer counts for so many leases. */
const VALID_LEASES = 2;
const SIGNATURE_LENGTH = 64;

export class Handover {
  /** What its own node lacked at the last check. */
  lacking: readonly string[] = [];
  private readonly options: HandoverOptions;
  private own: string | null = null;
  private ownSinceMs = 0;
  private checkedMs = Number.NEGATIVE_INFINITY;
  /** When the first and the last of the offers for its own name came. */
  private offers: { readonly firstMs: number; readonly lastMs: number } | null = null;
  /** The holders for which needs are being checked. */
  private readonly checking = new Set<string>();
  /** By holder, when this replica last found that it would serve no better. */
  private readonly declined = new Map<string, number>();
  /** By holder, when a replica last offered to take over. */
  private readonly offered = new Map<string, number>();
  /** By holder, its last plea. */
  private readonly pleas = new Map<string, { readonly atMs: number; readonly lacks: readonly string[] }>();
  private readonly unsent: string[] = [];

  constructor(options: HandoverOptions) {
    this.options = options;
  }

  /** Whether this replica should release its names. */
  get isDue(): boolean {
    const { offers } = this;
    return offers !== null && offers.lastMs - offers.firstMs >= this.options.reach.patienceMs;
  }

  /** Whether others have had time to make an offer for its name, and make none. */
  get isUnrivalled(): boolean {
    const { nowMs, leaseMs } = this.options;
    return this.offers === null && nowMs() - this.ownSinceMs > VALID_LEASES * leaseMs;
  }

  /**
   * Whether it should leave the name of this holder to the replica for which it was released. A holder that nobody has made an
   * offer has released its name because it stops, and then any replica is better than none.
   */
  hasDeclined(holder: string): boolean {
    return this.declined.has(holder) && this.offered.has(holder);
  }

  /** What another holder has lately said that it lacks. A holder that lacks nothing is silent. */
  lackedBy(holder: string): readonly string[] {
    return this.pleas.get(holder)?.lacks ?? [];
  }

  /**
   * To be called after each look at the store.
   *
   * @param own the holder of its own name; null: it serves none
   * @param others the names that it could take over
   */
  async step(own: string | null, others: readonly Pick<Head, "holder">[]): Promise<void> {
    const { store, leaseMs } = this.options;
    const nowMs = this.options.nowMs();
    const isOld = (atMs: number): boolean => nowMs - atMs > VALID_LEASES * leaseMs;
    if (own !== this.own) [this.own, this.ownSinceMs, this.offers, this.lacking] = [own, nowMs, null, []];
    if (this.offers !== null && isOld(this.offers.lastMs)) this.offers = null;
    for (const times of [this.declined, this.offered])
      for (const [holder, atMs] of times) if (isOld(atMs)) times.delete(holder);
    for (const [holder, { atMs }] of this.pleas) if (isOld(atMs)) this.pleas.delete(holder);
    for (const text of store.takeNotices()) {
      if (own !== null && this.lacking.length > 0 && noticeIn(text, own)?.kind === "offer")
        this.offers = { firstMs: this.offers?.firstMs ?? nowMs, lastMs: nowMs };
      for (const { holder } of others) {
        const notice = noticeIn(text, holder);
        if (notice?.kind === "offer") this.offered.set(holder, nowMs);
        if (notice?.kind !== "plea") continue;
        this.pleas.set(holder, { atMs: nowMs, lacks: notice.lacks });
        this.checkFor(holder, () => this.answer(holder, notice));
      }
    }
    if (own !== null && this.isDue) for (const times of [this.declined, this.offered]) times.set(own, nowMs);
    if (own !== null && nowMs - this.checkedMs >= leaseMs / CHECKS) {
      this.checkedMs = nowMs;
      this.checkFor(own, () => this.plead(own));
    }
    for (const text of this.unsent.splice(0)) await store.notify(text);
  }

  /** A check may wait for a peer that is silent, and must not hold up the look. */
  private checkFor(holder: string, check: () => Promise<void>): void {
    if (this.checking.has(holder)) return;
    this.checking.add(holder);
    void check().finally(() => this.checking.delete(holder));
  }

  private async plead(own: string): Promise<void> {
    const { reach } = this.options;
    const needs = reach.needs();
    const lacks = await reach.lacks(needs);
    if (own !== this.own) return;
    // Offers were made for what it lacked then.
    if (this.lacking.some((need) => !lacks.includes(need))) this.offers = null;
    this.lacking = lacks;
    if (lacks.length === 0) return;
    this.unsent.push(signed({ kind: "plea", needs, lacks }, own));
  }

  private async answer(holder: string, plea: Notice & { readonly kind: "plea" }): Promise<void> {
    const { reach, nowMs } = this.options;
    const lacks = await reach.lacks([...new Set([...plea.needs, ...reach.needs()])]);
    const isBetter = lacks.length < plea.lacks.length && lacks.every((need) => plea.lacks.includes(need));
    if (!isBetter) return void this.declined.set(holder, nowMs());
    this.declined.delete(holder);
    this.unsent.push(signed({ kind: "offer" }, holder));
  }
}

/** Any role of the database can send a notice, and a plea has addresses. Only those who read the log know a holder. */
function signed(notice: Notice, holder: string): string {
  const json = JSON.stringify(notice);
  return signatureOf(json, holder) + json;
}

/** @returns null: the text is not about this holder */
function noticeIn(text: string, holder: string): Notice | null {
  const json = text.slice(SIGNATURE_LENGTH);
  return text.startsWith(signatureOf(json, holder)) ? (JSON.parse(json) as Notice) : null;
}

function signatureOf(json: string, holder: string): string {
  return createHmac("sha256", holder).update(json).digest("hex");
}
