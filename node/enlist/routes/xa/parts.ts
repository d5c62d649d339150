/** Joins on MySQL by XA, on a connection of the service's pool (docs/internals/packages.md#parts-on-mysql). */

import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { mysql, type IsolationName } from "../../../../runtime/databases/sql/index.ts";
import { hashOfTicket, isSharedTicket } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import type { PooledMariadbConnection } from "../../packages/mariadb.ts";
import { pollDecision } from "../../core/decision.ts";
import { markOutage } from "../../core/outage.ts";
import type { Lender, PartRoute } from "../../core/ports.ts";
import type { EnlistedPool, RouteScope } from "../../core/scope-ports.ts";
import { markUnverified } from "../../core/unverified.ts";
import type { Gate } from "../../gate/gate.ts";
import { GatedPool } from "../gated-pool.ts";
import { invalid, type EnlistOptions } from "../../options.ts";
import { dialects, xaTextRows } from "./driver.ts";
import { XaRoute } from "./route.ts";

type XaLender = Lender & { isEnded?(): boolean };

const TICKET = `SELECT state, first, last, abandon, outcome, unsafe_tables, @@transaction_isolation, @@sql_mode
  FROM nemcon_tickets WHERE hash = ?`;
/** The user lacks a right on a table, or on a column. */
const NO_RIGHT: ReadonlySet<unknown> = new Set([1142, 1143]);
const NO_TABLE = 1146;
const NAME_IN_USE = 1440;
const USED = "nemcon: this ticket is in use, used, over, or not for this database";

export class XaParts implements EnlistedPool {
  readonly options: EnlistOptions;
  readonly gate: Gate;
  private readonly lender: XaLender;
  private readonly pool: GatedPool;
  /** Questions for outcomes take turns, so that they use one connection at most, however many parts wait. */
  private lastQuestion: Promise<unknown> = Promise.resolve();

  /** @throws NemconError INVALID_REQUEST */
  constructor(lender: XaLender, options: EnlistOptions) {
    if (options.route === "branch") throw invalid("The package mariadb has no route branch. Use mysql2 for that.");
    if (options.isolation !== undefined)
      throw invalid(
        "A part on MySQL has its connection's level. In place of the option isolation, give the pool an initSql such as SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED.",
      );
    this.options = options;
    this.lender = lender;
    this.pool = new GatedPool(lender, options);
    this.gate = this.pool.gate;
  }

  async openRoute(scope: RouteScope): Promise<PartRoute> {
    const ticket = await scope.ticketFor(this);
    if (ticket === null)
      throw invalid(
        "A joined request uses a second pool, which has no ticket. Give that pool's enlist the options client and participant.",
      );
    if (isSharedTicket(ticket))
      throw new NemconError(
        "TICKET_REFUSED",
        "The calls of this transaction share a database session, which a part on MySQL can't join. Take its participant out of the option shared.",
      );
    const connection = (await this.pool.take(scope)) as PooledMariadbConnection;
    const onError = (error: unknown): void => void scope.fail(markOutage(error));
    connection.on("error", onError);
    const run = async (list: string): Promise<void> => {
      for (const sql of list.split("; ")) await connection.query(sql);
    };
    const give = (isBroken: boolean): void => {
      if (!isBroken) connection.off("error", onError);
      this.lender.give(connection, isBroken);
    };
    const row = await readTicket(connection, ticket).catch((thrown: unknown) => {
      give(!NemconError.is(thrown));
      throw thrown;
    });
    const [, first = "", last = "", abandon = "", outcome = "", listed = "", level = "", sqlMode] = row;
    // A pool's ROLLBACK fails within XA, and the next request's writes would never commit.
    const rollBack = (): Promise<void> =>
      run(abandon).then(
        () => give(false),
        () => give(true),
      );
    const failing =
      (explain: (thrown: unknown) => unknown) =>
      async (thrown: unknown): Promise<never> => {
        await rollBack();
        throw explain(thrown);
      };
    await run(first).catch(failing(failureOfFirst));
    const dialect = mysql(sqlMode);
    dialects.set(connection, dialect);
    return new XaRoute({
      scope,
      connection,
      dialect,
      isolation: level.toLowerCase().replace("-", " ") as IsolationName,
      listed: new Set(listed.split("\n")),
      hasGuard: this.options.guard ?? true,
      end: () => (scope.failure === null ? run(last).then(() => give(false), failing(failureOfLast)) : rollBack()),
      hasCommitted: () => this.hasCommitted(outcome, scope.transactionId),
    });
  }

  private hasCommitted(outcome: string, transaction: string): Promise<boolean> {
    return pollDecision({
      transaction,
      ask: async () => {
        const answer = this.lastQuestion.then(() => this.ask(outcome));
        this.lastQuestion = answer.catch(() => undefined);
        const [[state] = []] = await answer;
        if (state === undefined)
          throw new NemconError("NOT_ACTIVE", "The database no longer has the outcome of this part.");
        return state === "committed" || state === "aborted" ? state === "committed" : null;
      },
      isPermanent: (error) => NemconError.is(error) || this.lender.isEnded?.() === true,
    });
  }

  private async ask(query: string): Promise<string[][]> {
    const connection = (await this.lender.take()) as PooledMariadbConnection;
    return xaTextRows(connection, query).finally(() => this.lender.give(connection, false));
  }
}

/** @throws NemconError unless the ticket is unused */
async function readTicket(connection: PooledMariadbConnection, ticket: string): Promise<string[]> {
  const [row] = await xaTextRows(connection, TICKET, [hashOfTicket(ticket)]).catch(async (thrown: unknown) => {
    if (String(await xaTextRows(connection, "SELECT VERSION()")).includes("MariaDB"))
      throw invalid(
        "MariaDB can lose the commit of a part, so the package mariadb and Prisma can't join there. Use MySQL or PostgreSQL, or an ORM over mysql2.",
      );
    const number = propertyOf(thrown, "errno");
    if (number !== NO_TABLE && !NO_RIGHT.has(number)) throw thrown;
    throw new NemconError(
      "TICKET_REFUSED",
      `The service can't read its ticket. Its participant needs the setting parts: allowed, and nemcon doctor names missing rights. MySQL says: ${serverTextOf(thrown)}`,
    );
  });
  if (row === undefined) throw markUnverified(new NemconError("TICKET_REFUSED", USED));
  // A repeated request must get a 5xx. After a 4xx its caller could commit the work of the first request.
  if (row[0] !== "unused") throw new NemconError("TICKET_REFUSED", USED);
  return row;
}

function failureOfFirst(thrown: unknown): unknown {
  const number = propertyOf(thrown, "errno");
  if (NO_RIGHT.has(number))
    return invalid(
      `The service's user may not join, and nemcon doctor names missing rights. MySQL says: ${serverTextOf(thrown)}`,
    );
  const cause = number === NAME_IN_USE ? USED : participantsCauseIn(thrown);
  return cause === undefined ? thrown : new NemconError("TICKET_REFUSED", cause);
}

function failureOfLast(thrown: unknown): unknown {
  const cause = participantsCauseIn(thrown);
  return cause === undefined ? thrown : invalid(cause);
}

/** The participant's statements refuse by provoking an error that quotes the cause. */
function participantsCauseIn(thrown: unknown): string | undefined {
  return /nemcon: [^']*/.exec(serverTextOf(thrown))?.[0];
}

function serverTextOf(thrown: unknown): string {
  return String(propertyOf(thrown, "sqlMessage"));
}
