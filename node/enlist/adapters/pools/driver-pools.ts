/** What the pools of node-postgres and mysql2 have in common: callbacks, events, and connections that release themselves. */

import type { EventEmitter } from "node:events";

import { currentContext, within } from "../../core/context.ts";
import { invalid } from "../../options.ts";
import type { AcquireHooks } from "./lending.ts";

export interface LentConnection {
  release: (error?: unknown) => void;
}

/** A driver calls back in the context in which its socket was opened. */
export function inThisContext<Given extends unknown[]>(callback: (...given: Given) => void): (...given: Given) => void {
  const context = currentContext();
  return (...given) => within(context, () => callback(...given));
}

export function beforeRelease(connection: object, listener: () => unknown): object {
  const pooled = connection as LentConnection;
  const release = pooled.release.bind(pooled);
  pooled.release = (error) => {
    listener();
    release(error);
  };
  return connection;
}

/** @param released the arguments of the event `release` before the connection */
export function announcing(pool: EventEmitter, ...released: unknown[]): AcquireHooks {
  return (standIn, loan) => {
    // Under `strict` a real connection is lent, which its pool announces.
    if (loan.period === undefined) return;
    beforeRelease(standIn, () => pool.emit("release", ...released, standIn));
    pool.emit("acquire", standIn);
  };
}

/** These pools have no layer below that method, so stand-ins are lent without a call of the service's wrapper. */
export function refuseWrapped(pool: object, name: string): void {
  let definitions = 0;
  for (let each: object | null = pool; each !== null; each = Reflect.getPrototypeOf(each))
    if (Object.hasOwn(each, name)) definitions += 1;
  if (definitions > 1)
    throw invalid(
      `This pool's ${name} is wrapped or overridden, which joined requests would skip. Wrap it after enlist.`,
    );
}
