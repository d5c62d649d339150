/** Tickets, by which other services join a transaction (docs/reference/tickets.md). One is `ID~SECRET`. */

import { hash, randomFillSync } from "node:crypto";
import { NemconError } from "../../errors/index.ts";
import { unpackResults } from "../packed.ts";
import type { OperationResult, TicketOperation } from "../values.ts";

export const TICKET_HEADER = "Nemcon-Ticket";
export const CONTEXT_HEADER = "Nemcon-Context";
/** The context of a request without a transaction, and of a background job. */
export const NO_TRANSACTION = "none";

const TICKET = /^([\w.-]+)~[\w-]{22}$/;
const SECRETS = /(?<=\.[0-9a-z]{8}(?:-[0-9a-z]{8})?)(?:~|%7[Ee])[\w-]{22}/g;

/** 16 bytes in base64url never end with this letter, and every release accepts it in a ticket. */
const SHARED = "S";
/** Begins the secret of a stub's ticket, which only `testCluster` gives. It is too long to be drawn by chance. */
const OF_STUB = "~for-a-stub-";
const UNSHARED = "UNSHARED ";

const SECRET_BYTES = 16;
/** A call for random bytes costs about the same for one secret as for all of these. */
const secrets = Buffer.alloc(256 * SECRET_BYTES);
let usedBytes = secrets.length;

export function newTicket(transaction: string, isShared = false): string {
  if (usedBytes === secrets.length) {
    randomFillSync(secrets);
    usedBytes = 0;
  }
  const secret = secrets.toString("base64url", usedBytes, (usedBytes += SECRET_BYTES));
  return `${transaction}~${isShared ? secret.slice(0, -1) + SHARED : secret}`;
}

/** The holder of a shared ticket sends its statements through the coordinator. No database knows such a ticket. */
export function isSharedTicket(ticket: string): boolean {
  return ticket.endsWith(SHARED);
}

export function asStubTicket(ticket: string): string {
  return ticket.replace(/~.{11}/, OF_STUB);
}

/** Nobody has to join with a stub's ticket, so its service needs no probe. */
export function isStubTicket(ticket: string): boolean {
  return ticket.includes(OF_STUB);
}

/** The account of a failure by which a holder asks for shared tickets in the transaction's next attempt. */
export function sharingRequest(why: string): string {
  return UNSHARED + why;
}

export function isSharingRequest(failure: string): boolean {
  return failure.startsWith(UNSHARED);
}

/** @returns the id of its transaction @throws NemconError TICKET_REFUSED if it does not have the form of a ticket */
export function checkTicket(ticket: unknown): string {
  const transaction = typeof ticket === "string" ? TICKET.exec(ticket)?.[1] : undefined;
  if (transaction !== undefined) return transaction;
  const what = typeof ticket === "string" && ticket !== "" ? "This is no ticket" : "There is no ticket";
  throw new NemconError(
    "TICKET_REFUSED",
    `${what}. The calling service must send its ticket in the header ${TICKET_HEADER}.`,
  );
}

/** `nemcon.join` computes the same in SQL. */
export function hashOfTicket(ticket: string): string {
  return hash("sha256", ticket);
}

/** For text that is stored or logged. */
export function withoutTickets(text: string): string {
  return text.replaceAll(SECRETS, "~…");
}

/** The operation as callers send it. @param failure absent or empty: it asks for a ticket */
export function ticketOperation(failure = "", afterClosing = "", requestId = ""): TicketOperation {
  return {
    kind: "ticket",
    act: failure === "" ? "give" : "fail",
    hash: "",
    failure,
    ...(afterClosing && { afterClosing }),
    ...(requestId && { requestId }),
  };
}

/**
 * A participant's answer to a `TicketOperation`.
 *
 * @param joinsInSql whether its database has `nemcon.join`
 * @param awaitsClosing whether it can wait for a part whose PREPARE is under way
 */
export function ticketAnswer(joinsInSql: boolean, awaitsClosing = false): OperationResult {
  const row = [BigInt(joinsInSql), BigInt(awaitsClosing)];
  return { rowsAffected: 1, columns: ["joinsInSql", "awaitsClosing"], rows: [row] };
}

/** The tickets in a coordinator's answer to requests for them. */
export function ticketsIn(result: Uint8Array): string[] {
  return unpackResults(result).map(({ rows }) => String(rows[0]?.[0]));
}

/** The context that a package gives the calls of a request whose ticket has not come through the proxy. */
export const UNPROXIED = "unproxied";

/** The context of a call that has come from within a transaction without a ticket, and of its own calls. They may only read. */
export const READ_ONLY = "readonly";

/** Whether a header Nemcon-Context is that of a call within a transaction. */
export function isContextOfTransaction(context: unknown): boolean {
  return (
    typeof context === "string" && (context === UNPROXIED || context === READ_ONLY || /^[\da-f]{32}$/.test(context))
  );
}
