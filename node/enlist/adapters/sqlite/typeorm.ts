/**
 * TypeORM over better-sqlite3. It has one query runner for all requests, which those without a ticket go on sharing. Work
 * with a ticket gets runners of its own, as on a server.
 */

import { factsOf, sqlite } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import {
  newSqliteRunner,
  queryWith,
  type TypeOrmSqliteDriver,
  type TypeOrmSqliteRunner,
} from "../../packages/typeorm.ts";
import { currentScope, within } from "../../core/context.ts";
import { enclosingMarks, markCallbacks, startingMark, type LocalMark } from "../../effects/local-context.ts";
import { meaningOfFacts } from "../../core/meaning.ts";
import type { Lending } from "../pools/lending.ts";
import type { FoundPool } from "../pools/ports.ts";
import { deferCommitEvents } from "../pools/typeorm.ts";
import {
  NO_CHANGE,
  OWN_CONNECTION,
  ownCall,
  type DriverResult,
  type QueryConnection,
} from "../../routes/sqlite/driver.ts";
import { OwnConnection } from "../../routes/sqlite/own-connection.ts";

const SHARED_RUNNER =
  "This query runner was made outside the joined request, and would commit alone. Call createQueryRunner within the request.";
/** TypeORM sends this for an isolation level. It has no effect, since better-sqlite3 has no shared cache. */
const SETS_LEVEL = /^PRAGMA read_uncommitted = /;

export function ofTypeOrmSqlite(dataSource: object, driver: TypeOrmSqliteDriver): FoundPool {
  let latest: OwnConnection | undefined;
  let onWait: Lending["delayShutdown"] = () => undefined;
  const take = async (): Promise<QueryConnection> => {
    // The DataSource may have been destroyed and initialized again.
    if (latest?.database !== driver.databaseConnection) latest = new OwnConnection(driver.databaseConnection, onWait);
    const own = latest;
    const connection: QueryConnection = {
      [OWN_CONNECTION]: own,
      query: (text, values) => own.run(ownCall(connection, text, values, own.hasSafeIntegers)),
    };
    return connection;
  };
  return {
    owner: driver,
    dialect: "better-sqlite3",
    size: () => Number.POSITIVE_INFINITY,
    take,
    give: () => undefined,
    isEnded: () => propertyOf(dataSource, "isInitialized") === false,
    intercept: (lending) => {
      onWait = lending.delayShutdown;
      markCallbacks(propertyOf(dataSource, "manager"));
      interceptRunners(
        dataSource,
        driver,
        lending,
        async () => (await (lending.lend(take) ?? take())) as QueryConnection,
      );
      driver.disconnect = lending.afterDrain(driver.disconnect.bind(driver));
    },
  };
}

type Borrow = () => Promise<QueryConnection>;

function interceptRunners(dataSource: object, driver: TypeOrmSqliteDriver, lending: Lending, borrow: Borrow): void {
  const createShared = driver.createQueryRunner.bind(driver);
  const ofTransactions = new WeakMap<LocalMark, TypeOrmSqliteRunner>();
  let shared: TypeOrmSqliteRunner | undefined;
  driver.createQueryRunner = () => {
    if (shared !== createShared()) shared = redirect(createShared(), lending, borrow, refuseJoinedWork);
    const scope = currentScope();
    if (scope === undefined) return shared;
    // On SQLite's one connection, all repositories take part in the transaction whose callback uses them.
    const enclosing = enclosingMarks().findLast((mark) => ofTransactions.get(mark)?.isTransactionActive);
    const known = enclosing && ofTransactions.get(enclosing);
    if (known !== undefined) return known;
    const runner = redirect(newSqliteRunner(driver, shared), lending, () =>
      scope.isClosed ? borrow() : within(scope, borrow),
    );
    deferCommitEvents(dataSource, runner, lending);
    const mark = startingMark();
    if (mark?.state === "unused") ofTransactions.set(mark, runner);
    return runner;
  };
  driver.createQueryRunner();
}

function refuseJoinedWork(): void {
  const scope = currentScope();
  if (scope?.isClosed === false) throw scope.refuse(SHARED_RUNNER);
}

/** Makes the runner borrow a connection for each statement, and keep it during a transaction. */
function redirect(
  runner: TypeOrmSqliteRunner,
  lending: Lending,
  borrow: Borrow,
  check?: () => void,
): TypeOrmSqliteRunner {
  /** The connection of its open transaction. */
  let kept: QueryConnection | null = null;
  /** Whether the BEGIN that TypeORM is about to send was sent ahead. */
  let hasBegun = false;

  const sendOn = async (
    connection: QueryConnection,
    text: string,
    values: readonly unknown[],
  ): Promise<DriverResult> => {
    const { kind } = meaningOfFacts(factsOf(text, sqlite));
    let isOpen = kept === connection && kind !== "commit" && kind !== "rollback";
    const wasKept = kept === connection;
    try {
      const result = await connection.query(text, values);
      isOpen ||= kind === "begin";
      return result;
    } finally {
      isOpen = connection[OWN_CONNECTION]?.isOwnedBy(connection) ?? isOpen;
      if (isOpen && !wasKept) kept = runner.databaseConnection = connection;
      if (!isOpen && kept === connection) kept = null;
      if (!isOpen) lending.release(connection, false);
    }
  };

  runner.query = queryWith(runner, async (text, values) => {
    check?.();
    if (SETS_LEVEL.test(text) || (hasBegun && text === "BEGIN TRANSACTION")) return NO_CHANGE;
    return sendOn(kept ?? (await borrow()), text, values);
  });

  // The wait for the turn comes first. Once the runner counts as in a transaction, other requests begin none of their own.
  const start = runner.startTransaction.bind(runner);
  runner.startTransaction = async (level) => {
    check?.();
    if (runner.isTransactionActive) return start(level);
    const connection = await borrow();
    // Statements that were called before are still on their way through TypeORM. No other request gets in during a tick.
    await new Promise((resolve) => process.nextTick(resolve));
    await sendOn(connection, "BEGIN", []);
    hasBegun = true;
    try {
      await start(level);
    } catch (thrown) {
      if (!(runner.isTransactionActive as boolean)) await sendOn(connection, "ROLLBACK", []);
      throw thrown;
    } finally {
      hasBegun = false;
    }
  };
  return runner;
}
