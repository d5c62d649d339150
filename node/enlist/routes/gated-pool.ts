/** Takes the connections of parts from a service's pool. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { Lender } from "../core/ports.ts";
import type { RouteScope } from "../core/scope-ports.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import { EXHAUSTED_MS, Gate } from "../gate/gate.ts";

export class GatedPool {
  readonly gate: Gate;
  private readonly lender: Lender;
  private readonly waitMs: number;
  private taken = 0;

  /** @throws NemconError INVALID_REQUEST */
  constructor(lender: Lender, options: EnlistOptions) {
    if ((options.connections ?? 0) > lender.size())
      throw invalid(`The option connections is ${options.connections}, and the pool has only ${lender.size()}.`);
    this.gate = new Gate(options, () => ({ connections: lender.size(), places: lender.size() - 1 }));
    this.lender = lender;
    this.waitMs = options.waitMs ?? EXHAUSTED_MS;
  }

  /** A place at the gate is no connection yet: requests without a ticket may hold all of them. */
  async take(scope: RouteScope): Promise<object> {
    const { waitMs } = this;
    const [taking, givenUp] = [this.lender.take(), Promise.withResolvers<never>()];
    let seen = this.taken;
    const timer = setInterval(() => {
      if (seen === this.taken) givenUp.reject(exhausted(waitMs));
      seen = this.taken;
    }, waitMs);
    const stop = scope.onFailure(givenUp.reject);
    try {
      const connection = await Promise.race([taking, givenUp.promise]);
      this.taken += 1;
      this.gate.progress += 1;
      return connection;
    } catch (thrown) {
      taking.then((late) => this.lender.give(late, false)).catch(() => undefined);
      throw thrown;
    } finally {
      clearInterval(timer);
      stop();
    }
  }
}

function exhausted(waitMs: number): NemconError {
  return new NemconError(
    "OVERLOADED",
    `The service's pool has had no free connection for ${waitMs} ms. A joined request keeps one until it answers, also while it calls other services or waits for a lock: enlarge the pool, or raise the option waitMs.`,
  );
}
