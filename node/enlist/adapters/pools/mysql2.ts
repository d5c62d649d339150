/** The pool of mysql2. */

import { mysqlLimitOf, isMysql2, type MysqlBorrower, type MysqlPool } from "../../packages/mysql2.ts";
import { announcing, inThisContext, refuseWrapped, type LentConnection } from "./driver-pools.ts";
import type { Lending } from "./lending.ts";
import { sizeOf, type FoundPool } from "./ports.ts";

interface Pooled extends LentConnection {
  destroy(): void;
}

export function ofMysql(pool: MysqlPool): FoundPool {
  const acquire = pool.getConnection.bind(pool);
  // When a connection ends, the pool calls getConnection again for a borrower that waits, in somebody else's context.
  const waiting = new WeakSet<MysqlBorrower>();
  const borrow = (borrower: MysqlBorrower): void => {
    waiting.add(borrower);
    acquire(borrower);
  };
  const take = (): Promise<object> =>
    new Promise((resolve, reject) => borrow((error, lent) => (lent ? resolve(lent) : reject(error))));
  return {
    owner: pool,
    dialect: isMysql2(pool) ? "mysql2" : "mysql",
    size: () => sizeOf(mysqlLimitOf(pool)),
    take,
    give: (connection, isBroken) => (connection as Pooled)[isBroken ? "destroy" : "release"](),
    intercept: (lending) => {
      refuseWrapped(pool, "getConnection");
      pool.getConnection = (borrower) => {
        if (waiting.has(borrower)) return acquire(borrower);
        const lent = lending.lend(take, announcing(pool));
        if (lent === null) return borrow(inThisContext(borrower));
        // A borrower may return the driver's query, whose method `then` throws.
        const callBack: MysqlBorrower = (...all) => process.nextTick(borrower, ...all);
        return void lent.then((connection) => callBack(null, connection), callBack);
      };
      interceptRelease(pool, lending);
      for (const name of ["query", "execute"] as const) {
        const send = pool[name].bind(pool);
        pool[name] = (...given) =>
          send(...given.map((each) => (typeof each === "function" ? inThisContext(each as MysqlBorrower) : each)));
      }
      pool.end = lending.afterDrain(pool.end.bind(pool));
    },
  };
}

function interceptRelease(pool: MysqlPool, lending: Lending): void {
  for (const name of ["releaseConnection", "_removeConnection"] as const) {
    const original = pool[name].bind(pool);
    pool[name] = (connection) => {
      if (lending.isStandIn(connection)) return (connection as Pooled).release();
      lending.release(connection, false);
      return original(connection);
    };
  }
}
