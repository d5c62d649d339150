/**
 * Sequelize's `findOrCreate` catches a unique violation in a temporary function, with which PostgreSQL can't prepare. In
 * joined work a savepoint does the same.
 */

import { propertyOf, type OrmMethod } from "./properties.ts";
import { queryInterfaceOf } from "./packages/sequelize.ts";

type TransactionTest = (transaction: unknown) => boolean;

interface Connection {
  query: OrmMethod;
}

const testsOf = new WeakMap<object, Set<TransactionTest>>();
/** The last such insert on each connection. */
const tails = new WeakMap<object, Promise<unknown>>();

/** @param isJoined says it of one of Sequelize's transactions */
export function insertInSavepoints(sequelize: object, isJoined: TransactionTest): void {
  const queries = queryInterfaceOf(sequelize);
  if (queries === undefined || testsOf.get(sequelize)?.add(isJoined) !== undefined) return;
  const [tests, insert] = [new Set([isJoined]), queries.insert.bind(queries)];
  testsOf.set(sequelize, tests);
  queries.insert = (row, table, values, options) => {
    const given = propertyOf(options, "transaction") as { readonly connection: Connection } | undefined;
    if (propertyOf(options, "exception") !== true || !given || ![...tests].some((test) => test(given)))
      return insert(row, table, values, options);
    const transaction: unknown = Object.create(given, { connection: { value: withSavepoints(given.connection) } });
    return insert(row, table, values, { ...(options as object), transaction, exception: false });
  };
}

function withSavepoints(connection: Connection): unknown {
  const query: OrmMethod = (...given) => {
    const onDone = given.pop() as OrmMethod;
    const result = (tails.get(connection) ?? Promise.resolve()).then(() => inSavepoint(connection, given));
    tails.set(
      connection,
      result.then((value) => onDone(null, value), onDone),
    );
  };
  return Object.create(connection, { query: { value: query } });
}

/** The transaction's other statements wait meanwhile, since the rollback would undo them too. */
async function inSavepoint(connection: Connection, given: unknown[]): Promise<unknown> {
  const [{ query }, ended] = [connection, Promise.withResolvers<void>()];
  const send = query.bind(connection);
  connection.query = (...other) => ended.promise.then(() => send(...other));
  try {
    await send("SAVEPOINT find_or_create");
    try {
      return await send(...given);
    } catch (thrown) {
      await send("ROLLBACK TO SAVEPOINT find_or_create");
      throw thrown;
    } finally {
      await send("RELEASE SAVEPOINT find_or_create");
    }
  } finally {
    connection.query = query;
    ended.resolve();
  }
}
