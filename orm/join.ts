/** The two statements around a service's work, by which its transaction in PostgreSQL joins the caller's. */

import { checkFunction, NemconError } from "../runtime/errors/index.ts";
import { isSharedTicket, checkTicket } from "../runtime/values/index.ts";
import { EndingGuard } from "./endings.ts";
import { JOINED, OtherParts, unseenChanges, type TextQuery } from "./other-parts.ts";
import { warnIfUnwritten } from "./unwritten.ts";
import { warnOnce } from "./warnings.ts";

/** The header Nemcon-Ticket, as Node, `Headers` or a framework gives it. null, undefined and [] are no ticket. */
export type TicketHeader = string | readonly string[] | null | undefined;

export interface TicketOptions {
  /** true: a missing ticket is refused with TICKET_REFUSED. Default: without one the work commits by itself. */
  readonly required?: boolean | undefined;
  /**
   * For work that reads a table which an earlier call of its transaction has changed, and can't see those changes.
   * false: it is rolled back. true: it goes on. Default: it goes on, with a warning.
   */
  readonly independentCalls?: boolean | undefined;
}

/** Ours, beside those of the ORM's transaction. */
export type WithTicketOptions<Options> = TicketOptions & NoInfer<Options>;

export type OrmWork<Db, T> = (db: NoInfer<Db>) => T | PromiseLike<T>;

/** What differs between ORMs. `Db` is what one gives to the function of a transaction. */
export interface Orm<Db, Options> {
  /** Commits when `body` returns, and rolls back when it throws. @param options undefined: there are none */
  transaction(body: (db: Db) => Promise<unknown>, options: Options | undefined): PromiseLike<unknown>;
  /** Runs a query with a text as `$1`. A parameter keeps the ticket out of `pg_stat_activity`. */
  rows(db: Db, sql: string, ticket: string): PromiseLike<unknown>;
  /** Runs several statements in one text. */
  execute(db: Db, sql: string): PromiseLike<unknown>;
  /** Lets the guard check the work's statements. @returns `db`, or what the work gets in its place */
  guarded(db: Db, guard: EndingGuard): Db | Promise<Db>;
}

export interface RowsResult {
  readonly rows: unknown;
}

const JOIN = `SELECT ${JOINED}`;
/** The SQLSTATEs with which `nemcon.join` refuses a ticket, a role or a savepoint. */
const REFUSED = /^NC00[123]$/;
/** Those with which PostgreSQL refuses to run it. */
const UNAVAILABLE: Readonly<Record<string, string>> = {
  "3F000": "nemcon: this database has no participant. Start one, which creates nemcon.join (docs/use/databases.md).",
  42883: "nemcon: this database has no nemcon.join. See what its participant lacks: nemcon doctor --database ADDRESS.",
  42501:
    "nemcon: this role may not run nemcon.join. Use the role of the database's participant (docs/use/databases.md).",
};

export async function joinThrough<Db, Options, T>(
  orm: Orm<Db, Options>,
  header: TicketHeader,
  work: OrmWork<Db, T>,
  { required = false, independentCalls, ...rest }: TicketOptions = {},
): Promise<T> {
  checkFunction(work, "The work of a transaction");
  const ticket = ticketIn(header, required);
  if (ticket !== null && isSharedTicket(ticket))
    throw new NemconError(
      "TICKET_REFUSED",
      "The calls of this transaction share a database session, which only an enlisted service can join (docs/use/calls.md#flows).",
    );
  // Knex resolves its transaction if the work rolls it back, so the value and the error are taken from the work itself.
  let running: Promise<T> | undefined;
  const body = async (db: Db): Promise<T> => {
    if (ticket === null) return work(db);
    // An ORM's options may rename the column.
    const query: TextQuery = async (sql, given) =>
      String(Object.values(((await orm.rows(db, sql, given)) as [object])[0])[0]);
    const last = await query(JOIN, ticket).catch((thrown: unknown) => Promise.reject(asRefusal(thrown)));
    const [guard, others] = [new EndingGuard(), new OtherParts(query, last)];
    if (independentCalls !== true) await others.noteEarlier();
    const value = await runGuarded(orm, db, work, guard);
    if (!guard.hasWritten) await warnIfUnwritten(query, work);
    reportShared(await others.sharedWithEarlier(), independentCalls);
    await orm.execute(db, last);
    return value;
  };
  await orm.transaction((db) => (running = body(db)), Object.keys(rest).length === 0 ? undefined : (rest as Options));
  return running as Promise<T>;
}

/** @throws what `work` throws; NemconError INVALID_REQUEST if it has tried to end the transaction, and returns */
async function runGuarded<Db, T>(
  orm: Pick<Orm<Db, never>, "guarded">,
  db: Db,
  work: OrmWork<Db, T>,
  guard: EndingGuard,
): Promise<T> {
  try {
    const value = await work(await orm.guarded(db, guard));
    if (guard.refusal !== null) throw guard.refusal;
    return value;
  } finally {
    guard.close();
  }
}

/** @throws NemconError TICKET_REFUSED */
export function ticketIn(header: TicketHeader, required: boolean): string | null {
  const given: readonly unknown[] = [header ?? []].flat();
  if (given.length === 0 && !required) return null;
  if (given.length > 1)
    throw new NemconError(
      "TICKET_REFUSED",
      `A request may have only one ticket, and this request has ${given.length}.`,
    );
  checkTicket(given[0]);
  return given[0] as string;
}

/** Calls that use different rows of a table can't be told from the others, and programs rely on their commit. */
function reportShared(table: string | null, independentCalls: boolean | undefined): void {
  if (table === null) return;
  if (independentCalls === false) throw new NemconError("INVALID_REQUEST", unseenChanges(table));
  warnOnce(
    "NEMCON_UNSEEN_CHANGES",
    `${unseenChanges(table)} Pass independentCalls: false to abort then, or true if they use different rows (docs/reference/tickets.md#explicit-joins-in-node).`,
  );
}

/** @returns NemconError TICKET_REFUSED if that is what the error of `nemcon.join` means, and else the error itself */
export function asRefusal(thrown: unknown): unknown {
  const refusal = refusalIn(thrown);
  // Without a cause: some ORMs put the parameters into their errors, and so the ticket into logs.
  return refusal === null ? thrown : new NemconError("TICKET_REFUSED", refusal);
}

/** Each ORM keeps the server's error in another place. @returns why the ticket was refused; null: it is another error */
function refusalIn(error: unknown, depth = 0): string | null {
  if (typeof error !== "object" || error === null || depth > 4) return null;
  const { code, message, cause, parent, meta, driverAdapterError } = error as Readonly<Record<string, unknown>>;
  if (typeof code === "string" && REFUSED.test(code)) return String(message).replace(/^[^]*?(?=nemcon: )/, "");
  if (typeof code === "string" && Object.hasOwn(UNAVAILABLE, code)) return UNAVAILABLE[code] ?? null;
  const inner = [cause, parent, meta, driverAdapterError].map((each) => refusalIn(each, depth + 1));
  return inner.find((each) => each !== null) ?? null;
}
