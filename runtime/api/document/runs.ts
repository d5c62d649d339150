/** The requests of a package that begins transactions (docs/internals/packages.md#beginning-a-transaction). */

import { z } from "zod";
import { limits } from "../../base/values/index.ts";
import { LONGEST_TIMER_MS } from "../../base/timers/index.ts";
import { anyText, compiled, expected, fields, read, text, whole } from "./reading.ts";

/** A text that explains an abort is cut where it is used. Its only limit here is that of the request. */
const optional = anyText.default("");
/** A server keeps names and addresses for some seconds. */
const NAME = [limits.nameLength, `expected at most ${limits.nameLength} characters`] as const;
const [name, optionalName] = [text.max(...NAME), anyText.max(...NAME).default("")];
const LONGEST_ADDRESS = 2_048;
const flag = z.boolean(expected("true or false"));
const leftMs = whole(LONGEST_TIMER_MS)
  .min(1, expected("at least 1"))
  .describe("The time that the work has left, in milliseconds.");

const attempts = whole().min(1, expected("at least 1")).default(1).describe("How often the work may run.");

function listOf<T extends z.ZodType>(item: T) {
  return z.array(item, expected("a list")).max(limits.ticketsPerTransaction).default([]);
}

/** A text that nemcon has written as JSON, and that a package sends back. A later release may add fields. */
function kept<T>(schema: z.ZodType<T>) {
  const parser = compiled(schema);
  return text.transform((json, { issues }) => {
    try {
      return parser().parse(JSON.parse(json));
    } catch {
      issues.push({ code: "custom", input: json, message: "expected the text of an earlier answer, unchanged" });
      return z.NEVER;
    }
  });
}

const past = z.object({
  runs: whole(),
  worked: whole().default(0),
  since: whole(),
  conflicts: whole(),
  troubles: whole(),
  conflict: anyText.nullable(),
});
const run = kept(
  z.object({
    transaction: name,
    participant: optionalName,
    ticket: optionalName,
    isHeld: flag.default(false),
    process: optionalName,
    isKeyed: flag,
    step: whole(),
    began: whole(),
    attempts,
    past,
  }),
).describe("The field `run` of the begin's answer.");

const target = {
  participant: name,
  address: text
    .max(LONGEST_ADDRESS, `expected at most ${LONGEST_ADDRESS} characters`)
    .describe("The origin or the name that the application calls."),
};
const answer = {
  status: whole(999),
  headers: z.record(z.string(), anyText).default({}).describe("Those that begin with `nemcon-`, in lower case."),
};

const runBegin = fields({
  participant: optionalName.describe("That of the package's own database; default: it has none."),
  process: text.max(100).describe("A random name of the package's process."),
  leftMs,
  key: anyText.min(1, "the idempotency key is empty: give the transaction one, or leave it out").default(""),
  keyAt: optionalName.describe("The participant that stores the key; default: the package's own."),
  fingerprint: anyText.optional().describe("Describes the key's request, so that another one gets KEY_REUSED."),
  protocol: optionalName,
  attempts,
  shared: listOf(name).describe("The participants at which all calls share one database session."),
  calls: listOf(fields(target)).describe("The calls that the work is expected to make. Each gets a ticket."),
  past: kept(past).nullable().default(null).describe("For a rerun: the field `past` of the previous answer."),
  joins: fields({
    ticket: text,
    call: optional,
    isHeld: flag.default(false).describe("The package has joined with this ticket already, and leaves by itself."),
  })
    .nullable()
    .default(null)
    .describe("In the middle of a chain: the request's headers Nemcon-Ticket and Nemcon-Call."),
});

const reportedCall = fields({
  ...target,
  ticket: name,
  method: name,
  path: optional,
  accept: optional.describe("The call's header Nemcon-Accept."),
  probe: fields(answer).optional(),
  answer: fields(answer).optional(),
  isUnreached: flag.default(false).describe("No connection could be made."),
});

const runTicket = fields({
  run,
  leftMs,
  ...target,
  calls: whole().default(0).describe("How many calls came before."),
  method: optionalName,
  path: optional,
  setbacks: listOf(reportedCall).describe("The earlier calls that have ended without a plain 2xx."),
});

const runReport = fields({
  run,
  leftMs: whole(LONGEST_TIMER_MS).describe("The time that the work has left, in milliseconds; 0: it is over."),
  calls: listOf(reportedCall),
  unused: listOf(name).describe("The tickets that no call has taken."),
  failure: optional.describe("Why the package's own part has failed, as in the header Nemcon-Failure."),
  isClosing: flag.default(false).describe("The package has reported without awaiting the PREPARE of its own part."),
  threw: optional.describe("The type of the error with which the work has ended."),
  response: fields({ ...answer, accept: optional })
    .optional()
    .describe(
      "The response that the work has returned, and in the middle of a chain its request's header Nemcon-Accept.",
    ),
  isUnstarted: flag.default(false).describe("The package's own part has failed before any of the work ran."),
  value: optional.describe("The work's result as JSON, which is stored with the idempotency key."),
});

export const runSchemas = { runBegin, runTicket, runReport };

const [compiledBegin, compiledReport] = [compiled(runBegin), compiled(runReport)];

/** @throws INVALID_REQUEST */
export function readRunBegin(json: string, source: string): z.output<typeof runBegin> {
  return read(compiledBegin(), json, source, "");
}

/** @throws INVALID_REQUEST */
export function readRunTicket(json: string, source: string): z.output<typeof runTicket> {
  return read(runTicket, json, source, "");
}

/** @throws INVALID_REQUEST */
export function readRunReport(json: string, source: string): z.output<typeof runReport> {
  return read(compiledReport(), json, source, "");
}
