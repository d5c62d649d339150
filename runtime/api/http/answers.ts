/** What the answers of the HTTP API contain (runtime/api/json.ts writes them), for its description in OpenAPI. */

import { z } from "zod";
import { schemasOf } from "../document/index.ts";
import type { TransactionStatus } from "../index.ts";
import { consoleRequests } from "./console.ts";
import { consoleAnswers } from "./pages/console/views.ts";

export const states = [
  "active",
  "preparing",
  "committing",
  "aborting",
  "committed",
  "aborted",
  "in-doubt",
  "heuristic",
  "forgotten",
] as const satisfies readonly TransactionStatus["state"][];

const text = z.string();
const texts = z.array(text);
const flag = z.boolean();
const count = z.number().min(0).meta({ type: "integer" });
const time = text.nullable().meta({ format: "date-time" });

/** @param place where the schema of a name is, for references to it */
export function answerSchemas(place: (name: string) => string): Readonly<Record<string, unknown>> {
  const ofRequests = (name: string) => z.unknown().meta({ $ref: place(name) });
  const result = z.object({
    rowsAffected: count,
    columns: texts,
    types: texts.optional().describe("The type of each column, as PostgreSQL, MariaDB or MySQL names it."),
    rows: z.array(z.array(ofRequests("value"))),
    unlocked: flag
      .optional()
      .describe("The statement asked to lock rows, but the database can't lock rows for such a statement."),
  });
  const outcome = z.object({
    transaction: text.nullable(),
    outcome: z.enum(["committed", "aborted", "unknown", "forgotten"]),
    reason: text.optional(),
    detail: text.optional(),
    participant: text.optional(),
    retryable: flag.optional().describe("After an abort: the same transaction may commit if it is run again."),
    sqlState: text.optional().describe("The SQLSTATE with which a database server refused a statement, such as 23505."),
    errorNumber: count.optional().describe("The error number from MariaDB or MySQL."),
    constraint: text.optional().describe("The constraint or unique index that the statement violated."),
    heuristic: flag.optional(),
    value: z.unknown().optional().describe("After a used idempotency key: the value that its commit stored."),
    branches: z
      .array(z.object({ participant: text, results: z.array(result) }))
      .optional()
      .describe("In the order of the request."),
  });
  const status = z.object({
    transaction: text,
    protocol: text,
    state: z.enum(states),
    settled: flag.optional(),
    reason: text.optional(),
    detail: text.optional(),
    participants: texts,
    key: text.optional(),
    caller: text.optional(),
    startedAt: time,
    endedAt: time,
  });
  const waits = z.object({
    node: text,
    role: text,
    transaction: text,
    protocol: text,
    state: text,
    coordinator: text,
    coordinatorConnected: flag,
    participants: texts,
    forMs: count,
    locks: texts,
    detail: text,
    replacedBy: text,
  });
  const message = z.object({ position: count, key: text, body: z.unknown(), transaction: text, committedAt: text });
  const callTicket = z.object({
    ticket: text,
    call: text.describe("The value of the call's header Nemcon-Call."),
    probe: flag.describe("The service has to answer a probe before it gets the call."),
  });
  const run = z.object({
    next: z.enum(["work", "again", "return"]),
    transaction: text,
    run: text.optional().describe("For the run's further requests."),
    ticket: text.optional().describe("For the package's own database."),
    tickets: z.array(callTicket).optional().describe("One for each expected call."),
    outcome: z.enum(["committed", "aborted", "unknown", "open"]).optional(),
    isRepeat: flag.optional().describe("An earlier transaction has committed with the key, and this run has not."),
    value: text.optional().describe("What that transaction has stored, as JSON."),
    reason: text.optional(),
    detail: text.optional(),
    retryable: flag.optional(),
    isOwn: flag.optional().describe("The work's own error or response has caused the abort."),
    afterMs: count.optional().describe("How long to wait before the next run."),
    past: text.optional().describe("For the begin of the next run."),
  });
  return schemasOf(place, {
    callTicket,
    run,
    result,
    outcome,
    begun: z.object({
      transaction: text,
      protocol: text,
      idleTimeoutMs: count,
      began: count,
      tickets: z.array(text).optional(),
    }),
    joined: z.object({ transaction: text, participant: text }),
    status,
    list: z.object({ transactions: z.array(status), next: text.optional() }),
    waiting: z.object({ node: text, role: text, transactions: z.array(waits) }),
    holding: z.object({ lock: text, holder: text, token: count, leftMs: count }),
    members: z.object({
      version: text,
      members: z.array(
        z.object({ name: text, role: text, holder: text, address: text, zone: text, state: text, up: flag }),
      ),
      peers: z.array(z.object({ name: text, role: text, address: text, holder: text, zone: text, up: flag })),
      coordinators: z.array(z.object({ name: text, role: text, address: text, up: flag })),
    }),
    topics: z.object({ topics: z.array(z.object({ topic: text, last: count, messages: count, bytes: count })) }),
    messages: z.object({
      messages: z.array(message),
      failures: count.optional(),
      operation: ofRequests("operation").optional(),
      operations: z.array(ofRequests("operation")).optional(),
    }),
    ...consoleAnswers,
    ...consoleRequests,
    problem: z.object({ type: text, title: text, status: count, reason: text, detail: text, retryable: flag }),
  });
}
