/** A request's ticket, and the errors with which PostgreSQL refuses it. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import { checkTicket } from "../../runtime/base/values/index.ts";

/** The header Nemcon-Ticket, as Node, `Headers` or a framework gives it. null, undefined and [] are no ticket. */
export type TicketHeader = string | readonly string[] | null | undefined;

/** The SQLSTATEs with which `nemcon.join` refuses a ticket, a role or a savepoint. */
const REFUSED = /^NC00[123]$/;
/** Those with which PostgreSQL refuses to run it. */
const UNAVAILABLE: Readonly<Record<string, string>> = {
  "3F000": "nemcon: this database has no participant. Start one, which creates nemcon.join (docs/use/databases.md).",
  42883: "nemcon: this database has no nemcon.join. See what its participant lacks: nemcon doctor --database ADDRESS.",
  42501:
    "nemcon: this role may not run nemcon.join. Use the role of the database's participant (docs/use/databases.md).",
};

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
