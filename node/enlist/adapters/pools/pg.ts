/** The pool of node-postgres. */

import type { PgPool } from "../../packages/pg.ts";
import { announcing, beforeRelease, inThisContext, refuseWrapped, type LentConnection } from "./driver-pools.ts";
import { sizeOf, type FoundPool } from "./ports.ts";

export function ofPg(pool: PgPool): FoundPool {
  const connect = pool.connect.bind(pool);
  const take = (): Promise<object> => connect() as Promise<object>;
  return {
    owner: pool,
    dialect: "pg",
    size: () => sizeOf(pool.options.max),
    take,
    give: (connection, isBroken) => (connection as LentConnection).release(isBroken),
    isEnded: () => pool.ending,
    connectExtra: async () => {
      const client = new pool.Client(pool.options);
      await client.connect();
      return client;
    },
    intercept: (lending) => {
      refuseWrapped(pool, "connect");
      const hooks = announcing(pool, undefined);
      const takeLate = (): Promise<object> =>
        take().then((connection) => beforeRelease(connection, () => lending.release(connection, false)));
      pool.connect = (borrower) => {
        const lent = lending.lend(takeLate, hooks);
        if (borrower === undefined) return lent ?? take();
        if (lent === null) return connect(inThisContext(borrower));
        return void lent.then(
          (connection) => borrower(undefined, connection, (connection as LentConnection).release),
          (error: unknown) => borrower(error, undefined, () => undefined),
        );
      };
      pool.end = lending.afterDrain(pool.end.bind(pool));
    },
  };
}
