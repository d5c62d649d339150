/**
 * Notices the local transactions of work without a ticket. A message or a hook from within one would not follow its
 * rollback, though the same code is right with a ticket.
 */

import { factsOf, type Dialect } from "../../../runtime/databases/sql/index.ts";
import { propertyOf, type OrmMethod } from "../properties.ts";
import { currentContext, type Unjoined } from "../core/context.ts";
import { enclosingMarks, markSender, startingMark, type LocalMark } from "./local-context.ts";
import { invalid, type EnlistOptions } from "../options.ts";

/** The connections on which one request has a transaction open. */
type OpenTransactions = Set<object>;

/** Every statement of a plain request passes here, so only those are read that may control a transaction. */
const MAY_CONTROL = /(?:^|[;/\n\r])[ \t]*(?:BEGIN|START|COMMIT|END|ABORT|ROLLBACK|PREPARE)\b/i;

/** null: the connection is watched, and no such work has it now. */
const borrowers = new WeakMap<object, OpenTransactions | null | undefined>();
/** The open transaction of each connection. Outside a request, only its mark tells which code belongs to it. */
const marks = new WeakMap<object, LocalMark>();

/** A service without a client can neither send nor begin a transaction, so its plain requests are left alone. */
export function plainContext({ client }: EnlistOptions): Unjoined {
  return { kind: "unjoined", isOver: false, ...(client !== undefined && { openTransactions: new Set() }) };
}

/** @returns the same connection */
export function watchTransactions(connection: object, open: OpenTransactions | undefined, dialect: Dialect): object {
  if (!borrowers.has(connection)) wrapQuery(connection as { query: OrmMethod }, dialect);
  borrowers.set(connection, open);
  return connection;
}

export function noteRelease(connection: object): void {
  endMark(connection);
  if (!borrowers.has(connection)) return;
  borrowers.get(connection)?.delete(connection);
  borrowers.set(connection, null);
}

/** @param open undefined: the work is in no request; null: the connection is not lent to plain work */
export function noteStatement(
  open: OpenTransactions | null | undefined,
  connection: object,
  text: unknown,
  dialect: Dialect,
): void {
  if (open === null || typeof text !== "string" || !MAY_CONTROL.test(text)) return;
  for (const control of factsOf(text, dialect).controls) {
    const isPrepare = control.kind === "other" && control.ending === "PREPARE TRANSACTION";
    if (control.kind === "begin") {
      if (open === undefined) beginMark(connection);
      else open.add(connection);
    } else if (control.kind === "commit" || control.kind === "rollback" || isPrepare) {
      open?.delete(connection);
      endMark(connection);
    }
  }
}

function beginMark(connection: object): void {
  if (marks.has(connection) || currentContext()?.kind === "scope") return;
  const mark = startingMark() ?? markSender();
  mark.state = "open";
  marks.set(connection, mark);
}

function endMark(connection: object): void {
  const mark = marks.get(connection);
  if (mark !== undefined) mark.state = "ended";
  marks.delete(connection);
}

/** @param remedy what else the code can do @throws NemconError INVALID_REQUEST */
export function refuseWithinPlainTransaction(call: string, remedy: string): void {
  const context = currentContext();
  if (context?.kind === "scope") return;
  if ((context?.openTransactions?.size ?? 0) > 0 || enclosingMarks().some(({ state }) => state === "open"))
    throw invalid(
      `${call} is refused while its request or job has a local transaction open, whose rollback it could not follow. Put service.atomic around that transaction, or ${remedy}.`,
    );
}

function wrapQuery(connection: { query: OrmMethod }, dialect: Dialect): void {
  const own = Object.hasOwn(connection, "query") ? connection.query : null;
  connection.query = function (...given) {
    const [first] = given;
    const text = typeof first === "string" ? first : (propertyOf(first, "text") ?? propertyOf(first, "sql"));
    noteStatement(borrowers.get(connection), connection, text, dialect);
    // Instrumentation may patch the driver's class later.
    return (own ?? (Reflect.getPrototypeOf(connection) as typeof connection).query).apply(this, given);
  };
}
