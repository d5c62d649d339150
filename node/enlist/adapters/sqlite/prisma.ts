/** Prisma's driver adapter for a service from `enlistSqlite`. */

import { currentScope } from "../../core/context.ts";
import { invalid } from "../../options.ts";
import { WITHOUT_EXTENSION } from "../../packages/prisma.ts";
import type { Service } from "../service.ts";
import { prismaError, prismaParameter, prismaRows, type PrismaRows, type TimestampFormat } from "./prisma-values.ts";
import { lenderOf, runAlone, type SqliteConnection, type SqliteLender } from "./service.ts";
import type { SqliteResult } from "../../routes/sqlite/statement.ts";

interface PrismaQuery {
  readonly sql: string;
  readonly args: readonly unknown[];
  readonly argTypes: readonly { readonly scalarType: string }[];
}

const NAMES = { provider: "sqlite", adapterName: "nemcon" } as const;
type AdapterNames = typeof NAMES;

interface Queryable extends AdapterNames {
  queryRaw(query: PrismaQuery): Promise<PrismaRows>;
  executeRaw(query: PrismaQuery): Promise<number>;
}

interface AdapterTransaction extends Queryable {
  readonly options: { readonly usePhantomQuery: boolean };
  commit(): Promise<void>;
  rollback(): Promise<void>;
  createSavepoint(name: string): Promise<void>;
  rollbackToSavepoint(name: string): Promise<void>;
  releaseSavepoint(name: string): Promise<void>;
}

interface Adapter extends Queryable {
  startTransaction(): Promise<AdapterTransaction>;
  executeScript(): Promise<void>;
  dispose(): Promise<void>;
}

/**
 * For `new PrismaClient({ adapter: prismaAdapter(service) }).$extends(prismaExtension)`.
 *
 * @param options `timestampFormat` says how dates are stored, as in Prisma's own adapters. Default: `iso8601`
 * @throws NemconError INVALID_REQUEST
 */
export function prismaAdapter(
  service: Service,
  options: { readonly timestampFormat?: TimestampFormat } = {},
): AdapterNames & { connect(): Promise<Adapter> } {
  const [lender, { timestampFormat = "iso8601", ...others }] = [lenderOf(service), options];
  if (!["iso8601", "unixepoch-ms"].includes(timestampFormat) || Object.keys(others).length > 0)
    throw invalid('The only option of prismaAdapter is timestampFormat: "iso8601" or "unixepoch-ms".');
  const adapter: Adapter = {
    ...queryable({ run: (text, values = []) => runAlone(lender, text, values) }, timestampFormat),
    startTransaction: () => startTransaction(lender, timestampFormat),
    executeScript: () => Promise.reject(invalid("Migrations are refused: run them on the file itself.")),
    dispose: () => Promise.resolve(),
  };
  return { ...NAMES, connect: () => Promise.resolve(adapter) };
}

function queryable(connection: Pick<SqliteConnection, "run">, format: TimestampFormat): Queryable {
  const run = async ({ sql, args, argTypes }: PrismaQuery): Promise<SqliteResult> => {
    const scope = currentScope();
    if (scope?.isClosed === false && scope.prismaOperations === 0) throw scope.refuse(WITHOUT_EXTENSION);
    const values = args.map((value, at) => prismaParameter(value, argTypes[at]?.scalarType, format));
    return connection.run(sql, values).catch((thrown: unknown) => {
      throw prismaError(thrown);
    });
  };
  return {
    ...NAMES,
    queryRaw: async (query) => prismaRows(await run(query)),
    executeRaw: async (query) => (await run(query)).changes,
  };
}

async function startTransaction(lender: SqliteLender, format: TimestampFormat): Promise<AdapterTransaction> {
  const connection = await lender();
  const send = async (text: string): Promise<void> => void (await connection.run(text));
  await send("BEGIN").catch((thrown: unknown) => {
    connection.release();
    throw thrown;
  });
  return {
    ...queryable(connection, format),
    // Prisma then leaves COMMIT and ROLLBACK to the adapter.
    options: { usePhantomQuery: true },
    commit: () => send("COMMIT").finally(() => connection.release()),
    rollback: () => send("ROLLBACK").finally(() => connection.release()),
    createSavepoint: (name) => send(`SAVEPOINT ${name}`),
    rollbackToSavepoint: (name) => send(`ROLLBACK TO ${name}`),
    releaseSavepoint: (name) => send(`RELEASE ${name}`),
  };
}
