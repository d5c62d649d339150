/** Public API: what an application imports as "nemcon". */

import { NemconError } from "../../runtime/base/errors/index.ts";
import { ConnectedClient, type Client } from "./client.ts";
import { checkOptionsOf, type ConnectOptions } from "./options.ts";
import { checkDial, checkToken, environmentSecurity, securityOf, type Security } from "../../runtime/net/index.ts";
import { grpcDial } from "./connection/connection.ts";
import { systemTime } from "./time.ts";

/**
 * Creates a client of the coordinator at `host:port`, or of several. New transactions go to each coordinator in turn, and
 * stay with the coordinator that began them. The client connects at the first call. An application beside `nemcon sidecar`
 * needs no address: the environment variable NEMCON_COORDINATORS has it.
 *
 * @throws NemconError INVALID_REQUEST, ADDRESS_INVALID, ADDRESS_NOT_LOOPBACK
 * @example
 * ```ts
 * const client = connect("127.0.0.1:7410");
 * const outcome = await client.transact((tx) => tx.on("orders").send("placed", { id: 7 }));
 * client.close();
 * ```
 */
export function connect(
  addresses: string | readonly string[] = addressesGiven(),
  options: ConnectOptions = {},
): Client {
  if (typeof addresses === "string" && addresses.includes(","))
    throw new NemconError(
      "ADDRESS_INVALID",
      `"${addresses}" is a list in one string: pass an array, such as ["10.0.0.1:7410", "10.0.0.2:7410"].`,
    );
  const all = typeof addresses === "string" ? [addresses] : addresses;
  const security = securityGiven(options);
  for (const address of all) checkDial(address, security);
  return new ConnectedClient(all, options, { dial: grpcDial(security), time: systemTime });
}

function securityGiven({ tls, token }: ConnectOptions): Security {
  checkOptionsOf.tls(tls);
  const usual = environmentSecurity();
  const { identity, plaintext } =
    tls === undefined ? usual : securityOf({ tls: { certificate: "", key: "", ...tls }, plaintext: "refused" });
  return { identity, plaintext, token: checkToken(token ?? usual.token ?? "") };
}

function addressesGiven(): readonly string[] {
  const given = process.env["NEMCON_COORDINATORS"];
  if (given) return given.split(",");
  throw new NemconError(
    "INVALID_REQUEST",
    "connect() needs the address of a coordinator, such as 127.0.0.1:7410, or nemcon sidecar around this program, which sets NEMCON_COORDINATORS.",
  );
}

export { NemconError } from "../../runtime/base/errors/index.ts";
export { Decimal, decimal, newKey, Real, real, Result } from "../../runtime/base/values/index.ts";
export type { Expectation, Parameter, Parameters, SqlStatement, Value } from "../../runtime/base/values/index.ts";
export type { BudgetOptions } from "./connection/budget.ts";
export type { Client } from "./client.ts";
export type { BeginOptions, ConnectOptions, SubmitOptions, TransactOptions } from "./options.ts";
export type {
  ConsumeOptions,
  ConsumerNotice,
  Handler as MessageHandler,
  HandlingFailure,
  ReceivedMessage,
} from "./messaging/consume.ts";
export type { JoinedTransaction } from "./join.ts";
export type { HeldLock, LockOptions } from "./messaging/lock.ts";
export { AlreadyCommitted, TransactionAborted } from "./outcome.ts";
export type { Aborted, AbortReason, Forgotten, TransactionStatus, Unknown } from "../../runtime/api/index.ts";
export type { Committed, Outcome } from "./outcome.ts";
export type { Transacted } from "./transact.ts";
export type { Branch, CallOptions, Transaction } from "./transaction.ts";
export type {
  Arguments,
  DefinedCall,
  Fence,
  MessageOptions,
  MessagingOperation,
  Operation,
  TicketRequest,
} from "./values.ts";
