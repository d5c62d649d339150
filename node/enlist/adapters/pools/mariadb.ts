/** The pool of the package mariadb. */

import { mariadbLimitOf, SENDERS, type PooledMariadbConnection, type MariadbPool } from "../../packages/mariadb.ts";
import { currentScope } from "../../core/context.ts";
import { XA_DIALECT } from "../../routes/xa/driver.ts";
import { refuseWrapped } from "./driver-pools.ts";
import { sizeOf, type FoundPool } from "./ports.ts";

export function ofMariadb(pool: MariadbPool): FoundPool {
  const take = pool.getConnection.bind(pool);
  return {
    owner: pool,
    dialect: XA_DIALECT,
    size: () => sizeOf(mariadbLimitOf(pool)),
    take,
    give: (connection, isBroken) => void (connection as PooledMariadbConnection)[isBroken ? "destroy" : "release"](),
    isEnded: () => pool.closed,
    intercept: (lending) => {
      refuseWrapped(pool, "getConnection");
      const takeWatched = async (): Promise<object> => {
        const connection = await take();
        const release = connection.release.bind(connection);
        const noting = (): Promise<void> => (lending.release(connection, false), release());
        return Object.assign(connection, { release: noting, end: noting, close: noting });
      };
      const lend = (): Promise<PooledMariadbConnection> | null => lending.lend(takeWatched) as ReturnType<typeof lend>;
      pool.getConnection = () => lend() ?? take();
      // The pool's own methods borrow below `getConnection`.
      for (const name of SENDERS) {
        const send = pool[name].bind(pool);
        pool[name] = (...given) =>
          lend()?.then(async (connection) => {
            try {
              return await connection[name](...given);
            } finally {
              await connection.release();
            }
          }) ?? send(...given);
      }
      const importFile = pool.importFile.bind(pool);
      pool.importFile = (...given) => {
        const refusal = currentScope()?.refuse("importFile is refused in a joined request.");
        return refusal === undefined ? importFile(...given) : Promise.reject(refusal);
      };
      pool.end = lending.afterDrain(pool.end.bind(pool));
    },
  };
}
