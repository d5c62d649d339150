/** Transactions over HTTP: whole ones, and interactive ones call by call. An abort that was not asked for has the status 424. */

import type { HttpBindings } from "@hono/node-server";
import { Hono, type Context } from "hono";
import { streamSSE } from "hono/streaming";
import { parseItem } from "structured-headers";
import { NemconError } from "../../base/errors/index.ts";
import { TICKET_HEADER } from "../../base/values/index.ts";
import { readBegin, readCommit, readLeave, readTransaction, readWork } from "../document/index.ts";
import {
  asNative,
  nativeReplyToJson,
  outcomeToJson,
  resultsToJson,
  statusToJson,
  type Caller,
  type TransactionOutcome,
  type TransactionService,
  withKeyHome,
} from "../index.ts";
import { answer, bodyOf, callerOf, checkAgain, originIn, textOf, wholeOf } from "./exchange.ts";
import { keyProblem, problemOf } from "./problem.ts";

const BODY = "the body";

export function transactionEndpoints(service: TransactionService): Hono {
  const endpoints = new Hono();
  endpoints.post("/", async (context) => {
    const { key: ownKey, keyAt, protocol, timeoutMs, ...rest } = readTransaction(await bodyOf(context), BODY);
    const key = keyOf(context, ownKey);
    const branches = withKeyHome(rest.branches, key, keyAt);
    const request = {
      transaction: null,
      protocol: protocol ?? "",
      timeoutMs: timeoutMs ?? 0,
      ageMs: 0,
      key,
      ...rest,
      branches,
    };
    return told(context, await service.submit(callerOf(context, request.timeoutMs), request));
  });
  endpoints.get("/", async (context) => {
    const { state = "", page = "" } = context.req.query();
    const request = { state, pageSize: wholeOf(context, "limit", 0), pageToken: page };
    const { transactions, next } = await service.list(callerOf(context), request);
    return context.json({ transactions: transactions.map(statusToJson), ...(next === "" ? {} : { next }) });
  });
  for (const path of ["/begin", "/join", "/leave"]) endpoints.get(path, (context) => context.notFound());
  endpoints.post("/begin", async (context) => {
    const body = readBegin(await textOf(context), BODY);
    const request = { since: 0, ...body, key: keyOf(context, body.key ?? ""), client: "", origin: originIn(context) };
    const { transaction, protocol, idleTimeoutMs, began, used, tickets } = await service.begin(
      callerOf(context),
      request,
    );
    if (used !== null) return told(context, used);
    const begun = { transaction, protocol, idleTimeoutMs, began, ...(request.tickets && { tickets: tickets ?? [] }) };
    return context.json(begun, 201, { Location: placeOf(transaction) });
  });
  endpoints.post("/join", async (context) => {
    const { transaction, participant } = await service.join(callerOf(context), ticketOf(context));
    return context.json({ transaction, participant });
  });
  endpoints.post("/leave", async (context) => {
    const request = { ...readLeave(await textOf(context), BODY), ticket: ticketOf(context) };
    const outcome = await service.leave(callerOf(context), request);
    return outcome === null ? context.json({}) : told(context, outcome, request.failed === "" ? 424 : 200);
  });
  endpoints.post("/:id/branches/:participant", async (context) => {
    const { id: transaction, participant } = context.req.param();
    const { native, ...work } = readWork(await bodyOf(context), BODY);
    const operations = native ? [asNative(work.operations, native, work.last)] : work.operations;
    const request = { ...work, operations, transaction, participant, ticket: ticketOf(context) };
    const { results, outcome } = await service.execute(callerOf(context, work.timeoutMs), request);
    if (outcome !== null) return told(context, outcome);
    return context.json(native ? { reply: nativeReplyToJson(results) } : { results: resultsToJson(results) });
  });
  endpoints.post("/:id/commit", async (context) => {
    const commit = readCommit(await textOf(context), BODY);
    const caller = callerOf(context, commit.timeoutMs);
    return told(context, await service.commit(caller, { ...commit, transaction: context.req.param("id") }));
  });
  endpoints.post("/:id/abort", async (context) =>
    told(context, await service.abort(callerOf(context), context.req.param("id")), 200),
  );
  endpoints.get("/:id", async (context) =>
    context.json(statusToJson(await service.get(callerOf(context), context.req.param("id")))),
  );
  return endpoints;
}

/** Every change of a transaction's state, or of all, as server-sent events. */
export function eventEndpoints(service: TransactionService, stopping: AbortSignal): Hono<{ Bindings: HttpBindings }> {
  return new Hono<{ Bindings: HttpBindings }>().get("/", (context) =>
    streamSSE(context, async (stream) => {
      const gone = new AbortController();
      stream.onAbort(() => gone.abort());
      // Nothing else tells that a client has gone while there is no event to write.
      context.env.incoming.socket.once("end", () => gone.abort());
      const signal = AbortSignal.any([gone.signal, stopping]);
      const caller: Caller = { ...callerOf(context), leftMs: Number.POSITIVE_INFINITY, signal };
      try {
        for await (const status of service.watch(caller, context.req.query("transaction") ?? "")) {
          checkAgain(context);
          await stream.writeSSE({ event: "transaction", data: JSON.stringify(statusToJson(status)) });
        }
      } catch (thrown) {
        // The response has begun, so that its status can't tell of an error any more.
        const { body } = problemOf(NemconError.from(thrown));
        if (!signal.aborted) await stream.writeSSE({ event: "error", data: JSON.stringify(body) });
      }
    }),
  );
}

function ticketOf({ req }: Context): string {
  return req.header(TICKET_HEADER) ?? "";
}

function placeOf(transaction: string): string {
  return `/v1/transactions/${transaction}`;
}

function told(context: Context, outcome: TransactionOutcome, ofAbort: 200 | 424 = 424): Response {
  const problem = outcome.kind === "aborted" ? keyProblem(outcome) : null;
  if (problem !== null) return answer(context, problem);
  const json = outcomeToJson(outcome);
  if (outcome.kind === "aborted") return context.json(json, ofAbort);
  if (outcome.kind !== "unknown" || outcome.transaction === null) return context.json(json);
  return context.json(json, 202, { Location: placeOf(outcome.transaction) });
}

/**
 * The request's idempotency key: text in quotes, as the header's draft wants it, or as it stands.
 *
 * @param own the key in the body; empty: there is none
 */
function keyOf(context: Context, own: string): string {
  const header = context.req.header("idempotency-key")?.trim();
  if (header === undefined) return own;
  const key = header.startsWith('"') ? quoted(header) : header;
  // Such as of a variable that is not set. Without a key the request would be done again each time that it is sent.
  if (key === "")
    throw new NemconError("INVALID_REQUEST", "The Idempotency-Key is empty. Give the request a key, or leave it out.");
  if (own === "" || key === own) return key;
  throw new NemconError("INVALID_REQUEST", `The request has two keys: ${key} in its header, and ${own} in its body.`);
}

function quoted(header: string): string {
  try {
    return String(parseItem(header)[0]);
  } catch {
    const key = jsonStringOf(header);
    if (key !== null) return key;
    throw new NemconError("INVALID_REQUEST", `The Idempotency-Key ${header} is not a valid string in double quotes.`);
  }
}

/** The draft's strings have only ASCII, but programs quote any key as JSON does. Node reads a header's bytes as Latin-1. */
function jsonStringOf(header: string): string | null {
  try {
    const key: unknown = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(Buffer.from(header, "latin1")));
    return typeof key === "string" && key.isWellFormed() ? key : null;
  } catch {
    return null;
  }
}
