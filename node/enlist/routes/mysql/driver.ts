/** mysql2: the stand-in is a new connection of the service's own driver, whose socket leads to a loan. */

import { mysql, WRITING_FUNCTIONS } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import { connectionLike, type MysqlCommand, type PrivateMysqlConnection } from "../../packages/mysql2.ts";
import { invalid } from "../../options.ts";
import type { Loan, PoolDriver } from "../../core/ports.ts";
import { STRAY_WRITE } from "../../core/strict.ts";
import { statusFlags, type MysqlGreeting } from "./packets.ts";
import { LoanSocket } from "./socket.ts";

export type MysqlConnection = PrivateMysqlConnection<MysqlGreeting>;

const BEGIN = /^\s*(?:BEGIN(?:\s+WORK)?[\s;]*$|START\s+TRANSACTION\b)/i;
const WRITE_IN_READ_ONLY = 1792;
/** Nothing has to be secured or compressed within a process. */
const IN_PROCESS = { ssl: false, compress: false, connectTimeout: 0, password: undefined, pipelining: 0 };

export const mysqlDriver: PoolDriver = {
  dialect: mysql(),
  standIn: (loan) => (loan.connection instanceof ConnectionMaker ? loan.connection.over(loan) : guarded(loan)),
  setReadOnly: (connection, isReadOnly) =>
    mysqlTextRows(connection as MysqlConnection, `SET SESSION TRANSACTION READ ${isReadOnly ? "ONLY" : "WRITE"}`),
  isRefusedWrite: (error) => propertyOf(error, "errno") === WRITE_IN_READ_ONLY,
  writingFunctions: (connection) => mysqlTextRows(connection as MysqlConnection, WRITING_FUNCTIONS.mysql),
};

/** Runs a query of nemcon's own, and gives each value as text, whatever options the service has set. */
export function mysqlTextRows(connection: MysqlConnection, sql: string): Promise<(string | null)[][]> {
  const options = { sql, rowsAsArray: true, nestTables: false, namedPlaceholders: false, typeCast: asText };
  return new Promise((resolve, reject) =>
    connection.query(options, (error, rows) => (error ? reject(error) : resolve(rows))),
  );
}

function asText(field: { string(encoding: string): string | null }): string | null {
  return field.string("utf8");
}

/** Makes connections with the class and the options of one that the pool has lent. */
export class ConnectionMaker {
  private readonly sample: MysqlConnection;
  private readonly config: object;
  private readonly status: number;

  constructor(sample: MysqlConnection) {
    this.sample = sample;
    this.config = { ...sample.config, ...IN_PROCESS };
    const ofSqlMode = statusFlags.noBackslashEscapes | statusFlags.ansiQuotes;
    this.status = statusFlags.autocommit | ((sample.serverStatus ?? 0) & ofSqlMode);
  }

  over(loan: Loan): object {
    const { sample, status } = this;
    const socket = new LoanSocket(loan, sample._handshakePacket, status);
    const config: unknown = Object.setPrototypeOf(
      { ...this.config, stream: socket },
      Reflect.getPrototypeOf(sample.config),
    );
    const connection = connectionLike(sample, config);
    connection.once("connect", () => (socket.isConnected = true));
    // Commands get their errors by callback, and no pool listens to this connection.
    connection.on("error", () => undefined);
    const add = connection.addCommand.bind(connection);
    return Object.assign(connection, {
      // The driver escapes values by this, also before its handshake has ended.
      serverStatus: status,
      // The ping waits for the commands that nobody has awaited.
      release: () => {
        loan.announceRelease?.();
        connection.ping(() => loan.release(false));
      },
      addCommand: (command: MysqlCommand) => {
        const options = command._queryOptions ?? command._executeOptions;
        if (options?.attributes) void socket.refuse("The option attributes is");
        if (BEGIN.test(String(propertyOf(command, "sql")))) loan.announceBegin?.();
        return add(command);
      },
    });
  }
}

/** For the option `strict`: the real, read-only connection, which explains a refused write. */
function guarded(loan: Loan): object {
  const real = loan.connection as MysqlConnection;
  let isReleased = false;
  const release = (isDestroyed: boolean): void => {
    if (!isReleased) loan.release(isDestroyed);
    isReleased = true;
  };
  const addCommand = (command: MysqlCommand): unknown => {
    const { onResult } = command;
    if (onResult !== undefined)
      command.onResult = (error, ...rest) =>
        onResult(mysqlDriver.isRefusedWrite(error) ? invalid(STRAY_WRITE) : error, ...rest);
    return real.addCommand(command);
  };
  const destroy = (): void => release(true);
  // In older versions, a promise connection applies the class's own `destroy`, which calls the last two methods.
  const own = { addCommand, release: () => release(false), destroy, _removeFromPool: destroy, close: destroy };
  return new Proxy(real, { get: (_, name): unknown => Reflect.get(Object.hasOwn(own, name) ? own : real, name) });
}
