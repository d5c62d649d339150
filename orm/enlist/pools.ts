/**
 * Finds where a pool or an ORM lends its connections, and lends stand-ins there. The scope is chosen when a connection
 * is borrowed: a later query may run in the context of the request that released it.
 */

import { propertyOf, type OrmMethod } from "../endings.ts";
import { insertInSavepoints } from "../find-or-create.ts";
import { currentContext, currentScope, within } from "./context.ts";
import { invalid } from "./options.ts";
import type { Loan, Lender, PoolDriver } from "./ports.ts";

/** @returns null, at once or later: the pool lends a connection of its own */
export type LoanChoice = () => Promise<Loan | null> | null;

export interface FoundPool extends Lender {
  /** The object whose methods `intercept` replaces. */
  readonly owner: object;
  /** The package of the driver, or the ORM's name for its database. */
  readonly dialect: string;
  intercept(driver: PoolDriver, choose: LoanChoice): void;
}

type Methods = Record<string, OrmMethod>;
type Borrower = (error: unknown, connection?: object, release?: unknown) => void;

/** @throws NemconError INVALID_REQUEST */
export function findPool(target: unknown): FoundPool {
  const at = (...path: string[]): unknown => path.reduce(propertyOf, target);
  if (at("options", "replication"))
    throw invalid("enlist refuses the option replication: a read replica can't see a joined request's writes.");
  if (at("connectionManager", "getConnection")) return ofSequelize(target as object);
  if (at("client", "acquireConnection")) return ofKnex(at("client") as Methods);
  if (at("driver", "createQueryRunner")) {
    const pool = at("driver", "master") ?? at("driver", "pool");
    if (pool) return findPool(pool);
    throw invalid("This DataSource has no pool. Await its initialize() before enlist, and use PostgreSQL or MySQL.");
  }
  if (typeof at("connect") === "function" && typeof at("totalCount") === "number") return ofPg(target as Methods);
  if (at("pool", "config", "connectionConfig")) return findPool(at("pool"));
  if (at("config", "connectionConfig")) return ofMysql(target as Methods);
  throw invalid(
    "enlist takes a pool, Knex, Sequelize or TypeORM's DataSource. For Prisma, Drizzle and Kysely pass the pool that they were given. " +
      "A single client and Postgres.js can't be enlisted (docs/use/orms.md).",
  );
}

function methodOf(owner: Methods, name: string): OrmMethod {
  return (owner[name] as OrmMethod).bind(owner);
}

function ofPg(pool: Methods): FoundPool {
  const connect = methodOf(pool, "connect");
  const take = (): Promise<object> => connect() as Promise<object>;
  return {
    owner: pool,
    dialect: "pg",
    take,
    give: (connection, isBroken) => void methodOf(connection as Methods, "release")(isBroken),
    intercept: (driver, choose) => {
      refuseWrapped(pool, "connect");
      pool["connect"] = (given) => {
        const [borrower, context] = [given as Borrower | undefined, currentContext()];
        const lent = lend(driver, choose, take, announcing(pool, undefined));
        if (borrower === undefined) return lent ?? take();
        if (lent === null) return connect((...all: Parameters<Borrower>) => within(context, () => borrower(...all)));
        return void lent.then(
          (connection) => borrower(undefined, connection, propertyOf(connection, "release")),
          (error: unknown) => borrower(error, undefined, () => undefined),
        );
      };
    },
  };
}

/** The pool with callbacks, on which mysql2's pool with promises is built. */
function ofMysql(pool: Methods): FoundPool {
  const [acquire, release] = [methodOf(pool, "getConnection"), methodOf(pool, "releaseConnection")];
  // When a connection ends, the pool calls getConnection again for a borrower that waits, in somebody else's context.
  const waiting = new WeakSet<Borrower>();
  const borrow = (borrower: Borrower): unknown => (waiting.add(borrower), acquire(borrower));
  const take = (): Promise<object> =>
    new Promise((resolve, reject) => borrow((error, lent) => (lent ? resolve(lent) : reject(error))));
  return {
    owner: pool,
    dialect: "execute" in pool ? "mysql2" : "mysql",
    take,
    give: (connection, isBroken) => void methodOf(connection as Methods, isBroken ? "destroy" : "release")(),
    intercept: (driver, choose) => {
      refuseWrapped(pool, "getConnection");
      pool["getConnection"] = (given) => {
        const borrower = given as Borrower;
        if (waiting.has(borrower)) return acquire(borrower);
        const lent = lend(driver, choose, take, announcing(pool));
        if (lent === null) return borrow(inThisContext(borrower));
        // A borrower may return the driver's query, whose method `then` throws.
        const callBack = (...all: Parameters<Borrower>): void => process.nextTick(borrower, ...all);
        return void lent.then((connection) => callBack(null, connection), callBack);
      };
      pool["releaseConnection"] = (connection) =>
        loans.has(connection as object) ? methodOf(connection as Methods, "release")() : release(connection);
      for (const name of ["query", "execute"]) {
        const send = methodOf(pool, name);
        pool[name] = (...given) =>
          send(...given.map((each) => (typeof each === "function" ? inThisContext(each as Borrower) : each)));
      }
    },
  };
}

/** A driver calls back in the context in which its socket was opened. */
function inThisContext(callback: Borrower): Borrower {
  const context = currentContext();
  return (...all) => within(context, () => callback(...all));
}

function ofKnex(client: Methods): FoundPool {
  const [acquire, release] = [methodOf(client, "acquireConnection"), methodOf(client, "releaseConnection")];
  return {
    owner: client,
    dialect: String(propertyOf(client, "driverName")),
    take: async () => (await acquire()) as object,
    give: (connection, isBroken) =>
      void release(isBroken ? Object.assign(connection, { __knex__disposed: "it has failed" }) : connection),
    intercept: (driver, choose) => {
      replaceAcquire(client, "acquireConnection", driver, choose, (standIn) =>
        (propertyOf(client, "pool") as Methods | undefined)?.["_executeEventHandlers"]?.("acquireSuccess", 0, standIn),
      );
      replaceRelease(client, "releaseConnection", false);
      // Knex would cancel by a connection of its own, and the statement may not be running in the session that it names.
      const cancel = methodOf(client, "cancelQuery");
      client["cancelQuery"] = async (connection) => {
        const scope = currentScope();
        if (scope === undefined || !loans.has(connection as object)) return cancel(connection);
        return void scope.refuse("A statement has exceeded its timeout. A joined request can't cancel it and go on.");
      };
    },
  };
}

function ofSequelize(sequelize: object): FoundPool {
  const manager = propertyOf(sequelize, "connectionManager") as Methods;
  const acquire = methodOf(manager, "getConnection");
  const [release, destroy] = [methodOf(manager, "releaseConnection"), methodOf(manager, "destroyConnection")];
  const dialect = String(propertyOf(manager, "dialectName"));
  return {
    owner: manager,
    dialect: dialect === "postgres" ? "pg" : dialect === "mysql" ? "mysql2" : dialect,
    take: async () => (await acquire({ type: "write" })) as object,
    give: (connection, isBroken) =>
      void Promise.resolve((isBroken ? destroy : release)(connection)).catch(() => undefined),
    intercept: (driver, choose) => {
      replaceAcquire(manager, "getConnection", driver, choose, async (standIn, options) => {
        const runHooks = methodOf(sequelize as Methods, "runHooks");
        await runHooks("beforePoolAcquire", options);
        await runHooks("afterPoolAcquire", standIn, options);
      });
      replaceRelease(manager, "releaseConnection", false);
      replaceRelease(manager, "destroyConnection", true);
      if (dialect === "postgres") insertInSavepoints(sequelize, () => currentScope() !== undefined);
    },
  };
}

const loans = new WeakMap<object, Loan>();

/** Runs what the service does to each connection that it borrows, such as setting the request's tenant. */
type AcquireHooks = (standIn: object, options?: unknown) => unknown;

/** @param released the arguments of the event `release` before the connection */
function announcing(pool: Methods, ...released: unknown[]): AcquireHooks {
  return (standIn) => {
    const [emit, release] = [methodOf(pool, "emit"), methodOf(standIn as Methods, "release")];
    // Under `strict` a real connection is lent, which its pool announces.
    if (loans.get(standIn)?.period === undefined) return;
    (standIn as Methods)["release"] = (error) => (emit("release", ...released, standIn), release(error));
    emit("acquire", standIn);
  };
}

/** Stand-ins are lent without a call of the replaced method, so the service's wrapper around it would not run. */
function refuseWrapped(owner: object, name: string): void {
  let definitions = 0;
  for (let each: object | null = owner; each !== null; each = Reflect.getPrototypeOf(each))
    if (Object.hasOwn(each, name)) definitions += 1;
  if (definitions > 1)
    throw invalid(
      `This pool's ${name} is wrapped or overridden, which joined requests would skip. Wrap it after enlist.`,
    );
}

function lend(
  driver: PoolDriver,
  choose: LoanChoice,
  take: () => unknown,
  hooks: AcquireHooks,
): Promise<object> | null {
  const chosen = choose()?.then(async (loan) => {
    if (loan === null) return (await within(undefined, take)) as object;
    const standIn = driver.standIn(loan);
    loans.set(standIn, loan);
    try {
      await hooks(standIn);
    } catch (thrown) {
      loan.release(false);
      throw thrown;
    }
    return standIn;
  });
  return chosen ?? null;
}

function replaceAcquire(
  owner: Methods,
  name: string,
  driver: PoolDriver,
  choose: LoanChoice,
  hooks: AcquireHooks,
): void {
  refuseWrapped(owner, name);
  const acquire = methodOf(owner, name);
  owner[name] = (...given) =>
    lend(
      driver,
      choose,
      () => acquire(...given),
      (standIn) => hooks(standIn, given[0]),
    ) ?? acquire(...given);
}

function replaceRelease(owner: Methods, name: string, isDestroyed: boolean): void {
  const release = methodOf(owner, name);
  owner[name] = (connection) => {
    const loan = loans.get(connection as object);
    return loan === undefined ? release(connection) : Promise.resolve(loan.release(isDestroyed));
  };
}
