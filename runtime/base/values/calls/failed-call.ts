/**
 * How a call with a ticket has failed. A callee's header and the field `failed` of the coordinator's API share one form:
 * if the first word is CONFLICT, the transaction aborts for that reason and may run again. The rest is for people.
 */

import { isError, NemconError, shareAcrossCopies } from "../../errors/index.ts";

export const FAILURE_HEADER = "Nemcon-Failure";
/** A service's own word that its request has failed, although the status is below 400 (docs/reference/tickets.md). */
export const ROLLBACK_HEADER = "Nemcon-Rollback";
/**
 * Begins a failure that another run may not have, but that the request itself may cause each time, as when it kills its
 * worker. Such a transaction runs again only a few times.
 */
export const ACCIDENT = "CONFLICT ACCIDENT";
/** Begins the failure of a part on MySQL whose next run needs the server to lock all reads (docs/internals/packages.md). */
export const SERIALIZABLE_RERUN = "CONFLICT NEEDS_SERIALIZABLE";

const HEADER_LENGTH = 300;
/** Serialization failure and deadlock as SQLSTATE, and Prisma's code for both. */
const CONFLICT_CODES: ReadonlySet<unknown> = new Set(["40001", "40P01", "P2034"]);
const USED_TICKET_CODES: ReadonlySet<unknown> = new Set(["NC001"]);
const OF_OUTAGE = /^(RESOURCE_FAILED|COORDINATOR_UNREACHABLE|PARTICIPANT_UNREACHABLE) /;
const UNAVAILABLE: ReadonlySet<unknown> = new Set([502, 503, "UNAVAILABLE"]);
const UNREACHED = /^(ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/;
const CODE_FIELDS = ["code", "sqlState", "originalCode"];
/** The fields in which Drizzle, Sequelize, TypeORM and Prisma keep their driver's error. */
const WRAPPER_FIELDS = ["cause", "original", "driverError", "meta", "driverAdapterError"];

/** A request with a ticket got no answer, or a status that aborts. Its `cause` is the response or the error. */
export class FailedCall extends Error {
  static {
    shareAcrossCopies(this, "FailedCall");
  }

  override readonly name = "FailedCall";
  /** Whether the callee has refused the call for its load. */
  isOverloaded = false;
  /** Whether the callee or its database is down. A request that it has dropped may itself be the cause, and does not count. */
  isUnavailable = false;
  /** Whether the client has already tried it again, with the same ticket. */
  wasRepeated = false;

  /** @param status of HTTP, or the name of gRPC's code @param header the response's Nemcon-Failure */
  static answered(call: string, status: number | string, header: unknown, cause?: unknown): FailedCall {
    const said = typeof header === "string" ? printable(header) : "";
    const text = `${call} answered ${status}${said === "" ? "." : `: ${said}`}`;
    const failure = new FailedCall(reportsConflict(said) ? `CONFLICT ${text}` : text, { cause });
    failure.isOverloaded = said.startsWith("OVERLOADED ");
    failure.isUnavailable = UNAVAILABLE.has(status) || OF_OUTAGE.test(said);
    return failure;
  }

  /** @param failure of a service's own part, in the form of the header Nemcon-Failure */
  static reported(failure: string): FailedCall {
    const failed = new FailedCall(failure);
    failed.isOverloaded = failure.startsWith("OVERLOADED ");
    failed.isUnavailable = OF_OUTAGE.test(failure);
    return failed;
  }

  static unanswered(call: string, cause: unknown): FailedCall {
    const code = [...wrappedIn(cause)].map((error) => error["code"]).find((each) => typeof each === "string");
    const failure = new FailedCall(`${call} gave no answer${code === undefined ? "" : ` (${code})`}.`, { cause });
    failure.isUnavailable = UNREACHED.test(String(code));
    return failure;
  }
}

export interface RefusedCall {
  /** As `describeCall` gives it. */
  readonly name: string;
  readonly status: number;
}

/** A text as the value of one of nemcon's headers. */
export function printable(text: string): string {
  return text.slice(0, HEADER_LENGTH).replaceAll(/[^ -~]/g, "?");
}

/** Leaves out credentials and the query, since an abort's detail is stored and other callers can read it. */
export function describeCall(method: string, { origin, pathname }: Pick<URL, "origin" | "pathname">): string {
  return `${method} ${origin}${pathname}`;
}

/** The field `failed` for an error. It is stored with the outcome, so it has no message of the application. */
export function failureOf(thrown: unknown): string {
  if (thrown instanceof FailedCall) return thrown.message;
  const what = `it threw ${isError(thrown) ? thrown.name : typeof thrown}`;
  const hasCode = (codes: ReadonlySet<unknown>): boolean =>
    wrappedIn(thrown).some((error) => CODE_FIELDS.some((field) => codes.has(error[field])));
  if (hasCode(CONFLICT_CODES)) return `CONFLICT ${what} for a serialization failure or a deadlock.`;
  const isRefused = hasCode(USED_TICKET_CODES) || NemconError.is(thrown, "TICKET_REFUSED");
  return isRefused ? `${what} for TICKET_REFUSED.` : `${what}.`;
}

/**
 * Work that fails after a callee's refusal mostly passes it on, so an abort's detail names both.
 *
 * @param refused null: no call was refused
 */
export function afterRefusal(failure: string, refused: RefusedCall | null): string {
  const text = refused === null ? "" : `${refused.name} answered ${refused.status}`;
  return failure.includes(text) ? failure : `${failure} Before that, ${text}.`;
}

export function reportsConflict(failure: string): boolean {
  return /^CONFLICT( |$)/.test(failure);
}

/** A caller puts its own words before its callee's. */
export function asksForSerializable(failure: string): boolean {
  return failure.includes(SERIALIZABLE_RERUN);
}

/** @returns the failure without its first words; null: it is no accident */
export function accidentIn(failure: string): string | null {
  return failure.startsWith(`${ACCIDENT} `) ? failure.slice(ACCIDENT.length + 1) : null;
}

/** Whether a failure names the reason TICKET_REFUSED, as that of a callee's header or of an error. */
export function reportsRefusedTicket(failure: string): boolean {
  return /\bTICKET_REFUSED\b/.test(failure);
}

/** An error and those that it wraps, each once. */
function* wrappedIn(thrown: unknown): Generator<Readonly<Record<string, unknown>>> {
  const seen = new Set([thrown]);
  for (const each of seen) {
    if (typeof each !== "object" || each === null) continue;
    const error = each as Readonly<Record<string, unknown>>;
    yield error;
    for (const field of WRAPPER_FIELDS) seen.add(error[field]);
  }
}
