/** Knex. Stand-ins are lent by its pool, below the client's methods, so that a framework's wrappers of those still run. */

import { knexLimitOf, hasOwnPool, markDisposed, type KnexClient, type KnexPool } from "../../packages/knex.ts";
import { currentScope, unjoined } from "../../core/context.ts";
import { markCallbacks } from "../../effects/local-context.ts";
import type { Lending } from "./lending.ts";
import { sizeOf, type FoundPool } from "./ports.ts";

/** @param adapt changes how a pool lends its real connections */
export function ofKnex(client: KnexClient, adapt?: (pool: KnexPool, lending: Lending) => void): FoundPool {
  const acquire = client.acquireConnection.bind(client);
  const release = client.releaseConnection.bind(client);
  return {
    owner: client,
    dialect: client.driverName,
    size: () => sizeOf(knexLimitOf(client)),
    take: () => unjoined(acquire),
    give: (connection, isBroken) => void release(isBroken ? markDisposed(connection) : connection),
    isEnded: () => client.pool === undefined,
    ...(hasOwnPool(client) && { connectExtra: () => client.acquireRawConnection() }),
    intercept: (lending) => {
      const intercept = (pool: KnexPool): KnexPool => {
        adapt?.(pool, lending);
        return interceptPool(pool, lending);
      };
      let intercepted: KnexPool | undefined;
      client.acquireConnection = (...given) => {
        if (client.pool !== undefined && client.pool !== intercepted) intercepted = intercept(client.pool);
        return lending.throughWrappers(() => acquire(...given), release);
      };
      intercepted = client.pool && intercept(client.pool);
      markCallbacks(client);
      refuseCancelling(client, lending);
      client.destroy = lending.afterDrain(client.destroy.bind(client));
    },
  };
}

function interceptPool(pool: KnexPool, lending: Lending): KnexPool {
  const acquire = pool.acquire.bind(pool);
  const release = pool.release.bind(pool);
  const announce = (standIn: object): void => pool._executeEventHandlers?.("acquireSuccess", 0, standIn);
  pool.acquire = () => {
    const promise = lending.lend(() => acquire().promise, announce);
    return promise === null ? acquire() : { promise };
  };
  pool.release = (connection) => lending.release(connection, false) || release(connection);
  return pool;
}

/** Knex would cancel by a connection of its own, and the statement may not be running in the session that it names. */
function refuseCancelling(client: KnexClient, lending: Lending): void {
  const cancel = client.cancelQuery.bind(client);
  client.cancelQuery = async (connection) => {
    const scope = currentScope();
    if (scope === undefined || !lending.isStandIn(connection)) return cancel(connection);
    return void scope.refuse("A statement has exceeded its timeout. A joined request can't cancel it and go on.");
  };
}
