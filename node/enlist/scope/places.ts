/** A scope's places at the gates of its pools, and how far its transaction has got. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { CallProgress } from "../../../runtime/base/values/index.ts";
import { withoutContext } from "../core/context.ts";
import type { EnlistedPool, TransactionScope } from "../core/scope-ports.ts";
import { TransactAdmission } from "./admission.ts";
import { enterGate } from "./enter-gate.ts";
import type { Place } from "../gate/gate.ts";

/** The caller's own timeout says more than a failed call, so it has this long to come first, in milliseconds. */
const GRACE_MS = 250;

export class ScopePlaces {
  private readonly scope: TransactionScope;
  /** null: a request with a ticket has opened the scope. */
  private readonly admission: TransactAdmission | null;
  private readonly untilMs: number;
  private readonly expiry: NodeJS.Timeout | undefined;
  private readonly places: Place[] = [];
  private step: number;

  constructor(scope: TransactionScope, origin: CallProgress | TransactAdmission) {
    const isOwn = origin instanceof TransactAdmission;
    this.scope = scope;
    this.admission = isOwn ? origin : null;
    this.step = origin.step;
    this.untilMs = performance.now() + origin.leftMs;
    // Behind a proxy, the request's connection may stay open after the caller has given up.
    if (!isOwn && Number.isFinite(origin.leftMs))
      this.expiry = withoutContext(() => setTimeout(() => this.expire(), origin.leftMs + GRACE_MS).unref());
  }

  nextCall(): CallProgress {
    this.step += 1;
    return this.progress;
  }

  /** @throws NemconError OVERLOADED; the scope's failure */
  async enter(pool: EnlistedPool): Promise<void> {
    const { scope } = this;
    const admission = pool === scope.home ? this.admission : null;
    // The scope keeps its connections while it waits for a further pool, as it does during a call.
    const { step, leftMs } = pool === scope.home ? this.progress : this.nextCall();
    const place =
      admission?.takePlace() ??
      (await enterGate(pool, {
        step: admission?.step ?? step,
        leftMs,
        kind: admission === null ? "call" : "own",
        transaction: scope.transactionId,
        onCancel: (listener) => scope.onFailure(listener),
      }));
    pool.gate.remember(scope.transactionId);
    this.places.push(place);
  }

  /** A prepared part has no connection, so the places are free before the commit. */
  free(): void {
    clearTimeout(this.expiry);
    // The response or the commit leaves before the next work begins, since rows stay locked until then.
    for (const place of this.places) setImmediate(() => place.free());
  }

  private get progress(): CallProgress {
    return { step: this.step, leftMs: Math.max(0, this.untilMs - performance.now()) };
  }

  private expire(): void {
    if (!this.scope.isClosed)
      this.scope.fail(
        new NemconError("NOT_ACTIVE", "The caller's deadline has passed, so its request is rolled back."),
      );
  }
}
